package build

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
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

// Assembly makes the bundle of a release out of what others compiled. It runs no compiler.
type Assembly struct {
	Release    Release     // as declared, without the optional components that were chosen
	Components []Component // with them
	Platform   v1.Platform
	// Close releases the store and the directory distro.
	Close func()

	b *builder
	w *wanted
}

// NewAssembly reads what is declared of a bundle, and holds the store for adding to it.
func NewAssembly(ctx context.Context, store *bundle.Store, o Options) (_ *Assembly, err error) {
	distro, remove, err := source(o.Distro)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			remove()
		}
	}()
	w, err := load(ctx, store, distro, o)
	if err != nil {
		return nil, err
	}
	releases, err := releasesOf(distro)
	if err != nil {
		return nil, err
	}
	a := &Assembly{Components: w.components, Platform: w.platform, w: w}
	if a.Release, err = choose(releases, o.Kubernetes, o.Platform); err != nil {
		return nil, err
	}
	w.components = nil // none is compiled, so none needs tools or layers
	w.distributions = slices.DeleteFunc(w.distributions, func(d *Distribution) bool {
		return !slices.Contains(a.Release.Distributions, d.name)
	})
	a.b = &builder{store: store, distro: distro, say: func(Progress) {},
		tools: toolchain{goos: w.platform.OS, goarch: w.platform.Architecture, version: "upstream's releases"}}
	release, err := store.Add(ctx)
	if err != nil {
		return nil, err
	}
	a.Close = func() { release(); remove() }
	return a, nil
}

// Invalid makes an InvalidError.
func Invalid(format string, a ...any) error { return invalid(format, a...) }

// Read reads a YAML file of distro.
func (a *Assembly) Read(file string, v any) error {
	return readYAML(filepath.Join(a.w.distro, file), v)
}

// Collect gives the host images and the repository of packages, as a build does.
func (a *Assembly) Collect(ctx context.Context, update bool) ([]v1.Descriptor, error) {
	if err := a.b.checkRequirements(ctx, a.w, update); err != nil {
		return nil, err
	}
	parts, _, err := a.b.distributions(ctx, a.w, update)
	return parts, err
}

// Layer stores executable files of this computer by their paths on a host. It compresses quickly: the best compression
// would take longer than the download.
func (a *Assembly) Layer(files map[string]string) (Layer, error) {
	entries := map[string]entry{}
	for name, file := range files {
		entries[strings.TrimPrefix(name, "/")] = entry{mode: 0o755, file: file}
	}
	return putLayerAt(a.b.store, entries, zstd.SpeedDefault)
}

// Programs stores an artifact of binaries for hosts. Settings may be nil.
func (a *Assembly) Programs(artifactType string, layers []v1.Descriptor, settings *bundle.Settings,
	about map[string]string) (v1.Descriptor, error) {
	var config *v1.Descriptor
	if settings != nil {
		content, err := json.Marshal(settings)
		if err != nil {
			return v1.Descriptor{}, err
		}
		config = &v1.Descriptor{MediaType: bundle.SettingsConfig}
		if config.Digest, config.Size, err = a.b.store.Put(bytes.NewReader(content)); err != nil {
			return v1.Descriptor{}, err
		}
	}
	return putArtifact(a.b.store, artifactType, config, layers,
		v1.Descriptor{Platform: &a.Platform, Annotations: about})
}

// Image stores an image of a component that has one layer in place of those of its recipe.
func (a *Assembly) Image(c Component, i ImageRecipe, l Layer, about map[string]string) (v1.Descriptor, error) {
	d, err := putImage(a.b.store, i.Name+":"+c.expand(i.Tag), i, a.Platform, v1.Time{Time: c.version.Date.UTC()},
		map[string]string{}, mutate.Addendum{Layer: storedLayer{l, a.b.store}, MediaType: types.OCILayerZStd,
			Annotations: map[string]string{bundle.TitleAnnotation: c.name}})
	if err == nil {
		maps.Copy(d.Annotations, about)
	}
	return d, err
}

// Publish makes a bundle of parts, in the place of that of the same version.
func (a *Assembly) Publish(ctx context.Context, parts []v1.Descriptor) (*bundle.Bundle, error) {
	return a.b.publish(ctx, a.w, parts)
}

// Name is that of its directory in distro.
func (c Component) Name() string { return c.name }

// Expand fills in what is known of the version.
func (c Component) Expand(s string) string { return c.expand(s) }

// About are the annotations of a part that was not built here: where it is from, and what was verified of it.
func (c Component) About(source, verified string) map[string]string {
	a := c.annotations(record{Source: source})
	delete(a, bundle.VendorAnnotation)
	a[bundle.TitleAnnotation], a[bundle.VerifiedAnnotation] = c.name, verified
	c.choice(a)
	return a
}

// Commands are the names that a program of the component is called by.
func (c Component) Commands(program string) []string {
	for _, p := range c.Programs {
		if p.Name == program {
			return p.commands()
		}
	}
	return nil
}

// Asked are the binaries of the component whose settings a bundle records.
func (c Component) Asked() []string { return asked[c.name] }

// Ask runs a binary of the component. It makes sure of its version, and adds the settings that its help lists.
func (c Component) Ask(ctx context.Context, file string, s *bundle.Settings) error {
	said, err := answerOf(ctx, file, "--version", filepath.Dir(file))
	if err != nil {
		return err
	}
	if words := strings.Fields(said); !slices.Contains(words, c.version.Version) &&
		!slices.Contains(words, c.expand("${number}")) {
		return fmt.Errorf("%s --version says %.100q, expected %s", filepath.Base(file), said, c.version.Version)
	}
	help, err := answerOf(ctx, file, "--help", filepath.Dir(file))
	if err != nil {
		return err
	}
	return addHelp(s, filepath.Base(file), help, nil)
}
