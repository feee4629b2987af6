package build

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/bundle"
)

// Assembly creates the bundle for a release from prebuilt binaries and images, without running a compiler.
type Assembly struct {
	Release    Release     // as declared, excluding the selected optional components
	Components []Component // including the selected optional components
	Platform   v1.Platform
	// Close unlocks the store and removes the temporary copy of distro/, if any.
	Close func()

	builder *builder
	spec    *bundleSpec
}

// NewAssembly prepares to assemble a bundle from pulled parts. It loads the bundle's definition from distro/ and locks
// the store for adding blobs. The caller must call Close on the result.
func NewAssembly(ctx context.Context, store *bundle.Store, o Options) (_ *Assembly, err error) {
	distro, removeDistro, err := source(o.Distro)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			removeDistro()
		}
	}()

	releases, err := readReleases(distro)
	if err != nil {
		return nil, err
	}
	release, err := chooseForPull(releases, o.Kubernetes, o.Platform)
	if err != nil {
		return nil, err
	}
	spec, err := loadRelease(ctx, store, distro, release, o)
	if err != nil {
		return nil, err
	}
	a := &Assembly{Release: release, Components: spec.components, Platform: spec.platform, spec: spec}

	// Loading a recipe requires a module file for its version, and distro/ has none for an untested Kubernetes patch.
	// The recipe was therefore loaded with the tested patch, and gets the requested version only now.
	for i, c := range a.Components {
		if release.untested && c.name == "kubernetes" {
			a.Components[i].version = Version{Version: release.Kubernetes, Date: c.version.Date,
				Source: "requested with --kubernetes; the newest tested patch is " + c.version.Version}
		}
	}

	// A pull compiles nothing, so the builder needs neither the components nor the distributions that only optional
	// components use.
	spec.components = nil
	spec.distributions = slices.DeleteFunc(spec.distributions, func(d *Distribution) bool {
		return !slices.Contains(a.Release.Distributions, d.name)
	})
	a.builder = &builder{store: store, distro: distro,
		tools: toolchain{goos: spec.platform.OS, goarch: spec.platform.Architecture, version: "upstream's releases"}}
	unlock, err := store.Add(ctx)
	if err != nil {
		return nil, err
	}
	a.Close = func() { unlock(); removeDistro() }
	return a, nil
}

// Untested reports whether the Kubernetes version is a newer patch than any that distro/ declares.
func (a *Assembly) Untested() bool { return a.Release.untested }

// Invalid returns an InvalidError with a formatted message.
func Invalid(format string, a ...any) error { return invalid(format, a...) }

// Read decodes a YAML file from distro/ into v.
func (a *Assembly) Read(file string, v any) error {
	return readYAML(filepath.Join(a.spec.distro, file), v)
}

// Collect stores the host images and the package repository in the same way as a build, and returns their descriptors,
// annotated with what was verified. If updatePackages is true, it queries the package sources again instead of reusing
// an earlier result.
func (a *Assembly) Collect(ctx context.Context, from DebianSource, updatePackages bool) ([]v1.Descriptor, error) {
	const verifiedByApt = "what apt verifies of the package sources that it is configured with"
	a.builder.debian = from
	if err := a.builder.checkRequirements(ctx, a.spec, updatePackages); err != nil {
		return nil, err
	}

	var all []v1.Descriptor
	for _, d := range a.spec.distributions {
		collected, _, err := a.builder.collect(ctx, d, updatePackages, func(string) {})
		if err != nil {
			return nil, err
		}
		parts, err := d.parts(a.builder.store, a.spec.platform, collected)
		if err != nil {
			return nil, err
		}
		for _, part := range parts {
			part.Annotations[bundle.VerifiedAnnotation] = cmp.Or(collected.Verified, verifiedByApt)
		}
		all = append(all, parts...)
	}
	return all, nil
}

// Layer stores executables as a layer. files maps each path on a host to a local file. It uses fast compression,
// because the best level would take longer than the download.
func (a *Assembly) Layer(files map[string]string) (Layer, error) {
	entries := map[string]entry{}
	for name, file := range files {
		entries[strings.TrimPrefix(name, "/")] = entry{mode: 0o755, file: file}
	}
	return putLayerAt(a.builder.store, entries, zstd.SpeedDefault)
}

// Programs stores an artifact whose layers are host binaries, and returns its descriptor. settings, which may be nil,
// becomes its config blob.
func (a *Assembly) Programs(artifactType string, layers []v1.Descriptor, settings *bundle.Settings,
	annotations map[string]string) (v1.Descriptor, error) {
	var config *v1.Descriptor
	if settings != nil {
		content, err := json.Marshal(settings)
		if err != nil {
			return v1.Descriptor{}, err
		}
		config = &v1.Descriptor{MediaType: bundle.SettingsConfig}
		if config.Digest, config.Size, err = a.builder.store.Put(bytes.NewReader(content)); err != nil {
			return v1.Descriptor{}, err
		}
	}
	return putArtifact(a.builder.store, artifactType, config, layers,
		v1.Descriptor{Platform: &a.Platform, Annotations: annotations})
}

// HostImageLayers returns the layers of the named host image, which must be among parts.
func (a *Assembly) HostImageLayers(name string, parts []v1.Descriptor) ([]mutate.Addendum, error) {
	title := bundle.HostImagePrefix + name
	hasTitle := func(d v1.Descriptor) bool { return d.Annotations[bundle.TitleAnnotation] == title }
	index := slices.IndexFunc(parts, hasTitle)
	if index < 0 {
		return nil, fmt.Errorf("the packages lack the image %s", title)
	}
	manifest, err := readBlob(a.builder.store, parts[index].Digest, v1.ParseManifest)
	if err != nil {
		return nil, err
	}
	config, err := readBlob(a.builder.store, manifest.Config.Digest, v1.ParseConfigFile)
	if err != nil {
		return nil, err
	}
	if len(config.RootFS.DiffIDs) != len(manifest.Layers) {
		return nil, fmt.Errorf("the image %s is damaged: its manifest and its configuration differ", title)
	}

	var layers []mutate.Addendum
	for i, l := range manifest.Layers {
		layer := Layer{Digest: l.Digest, Size: l.Size, DiffID: config.RootFS.DiffIDs[i]}
		layers = append(layers, mutate.Addendum{Layer: storedLayer{layer, a.builder.store}, MediaType: l.MediaType,
			Annotations: l.Annotations})
	}
	return layers, nil
}

func readBlob[T any](store *bundle.Store, digest v1.Hash, parse func(io.Reader) (*T, error)) (*T, error) {
	blob, err := store.Blob(digest)
	if err != nil {
		return nil, err
	}
	defer func() { _ = blob.Close() }()
	return parse(blob)
}

// Image stores a component's image with base and l instead of the layers in its recipe.
func (a *Assembly) Image(c Component, i ImageRecipe, base []mutate.Addendum, l Layer,
	about map[string]string) (v1.Descriptor, error) {
	top := mutate.Addendum{Layer: storedLayer{l, a.builder.store}, MediaType: types.OCILayerZStd,
		Annotations: map[string]string{bundle.TitleAnnotation: c.name}}
	d, err := putImage(a.builder.store, i.Name+":"+c.expand(i.Tag), i, a.Platform, v1.Time{Time: c.version.Date.UTC()},
		map[string]string{}, append(slices.Clip(base), top)...)
	if err == nil {
		maps.Copy(d.Annotations, about)
	}
	return d, err
}

// Publish creates a bundle from parts, replacing any bundle for the same version.
func (a *Assembly) Publish(ctx context.Context, parts []v1.Descriptor) (*bundle.Bundle, error) {
	return a.builder.publish(ctx, a.spec, parts)
}

// Name returns the name of the component's directory in distro/.
func (c Component) Name() string { return c.name }

// Expand replaces version variables such as ${version} in s.
func (c Component) Expand(s string) string { return c.expand(s) }

// About returns the annotations for a pulled part, including its source and the checks that it passed.
func (c Component) About(source, verified string) map[string]string {
	a := c.annotations(record{Source: source})
	delete(a, bundle.VendorAnnotation)
	a[bundle.TitleAnnotation] = c.name
	a[bundle.VerifiedAnnotation] = verified
	c.addChoiceAnnotations(a)
	return a
}

// Commands returns the command names of one of the component's programs.
func (c Component) Commands(program string) []string {
	for _, p := range c.Programs {
		if p.Name == program {
			return p.commands()
		}
	}
	return nil
}

// QueriedBinaries returns the names of the component's binaries whose settings a bundle records.
func (c Component) QueriedBinaries() []string { return queriedBinaries[c.name] }

// QuerySettings runs a binary and adds the settings from its --help output to s.
func QuerySettings(ctx context.Context, file string, s *bundle.Settings) error {
	help, err := toolchain{}.runWithFlag(ctx, file, "--help", filepath.Dir(file))
	if err != nil {
		return err
	}
	return addHelp(s, filepath.Base(file), help, nil)
}
