package build

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/bundle"
)

// putComponentImage stores one of a component's images and returns its descriptor for the bundle index. built holds the
// component's compiled layers, and packageLayers holds the distributions' layers by name.
func putComponentImage(store *bundle.Store, c Component, recipe ImageRecipe, platform v1.Platform, built record,
	packageLayers map[string]osLayer) (v1.Descriptor, error) {
	name := recipe.Name + ":" + c.expand(recipe.Tag)
	created := v1.Time{Time: c.version.Date.UTC()}
	// A recipe has its own licence only if the image holds other software than the component, such as a shell from
	// Debian's packages. Describe such an image with its own licence, version and source.
	isOtherSoftware := recipe.Licence != ""
	if isOtherSoftware {
		c = c.ForImage(recipe.Name)
		built = record{Source: "packages of the distribution"}
	}

	annotations := c.annotations(built)
	annotations[bundle.TitleAnnotation] = recipe.Name[strings.LastIndex(recipe.Name, "/")+1:]
	if len(recipe.Layers) > 0 {
		annotations[bundle.LicencesAnnotation] += " AND LicenseRef-see-usr-share-doc-of-the-image"
	}
	switch {
	case c.pin.own:
		annotations[bundle.AboutAnnotation] = "Kubewright's own, built from " + annotations[bundle.SourceAnnotation]
	case isOtherSoftware:
		annotations[bundle.AboutAnnotation] = "Built by Kubewright from packages of the distribution, not by upstream"
	default:
		annotations[bundle.AboutAnnotation] = fmt.Sprintf(
			"Built by Kubewright from upstream's module %s, not by upstream", annotations[bundle.SourceAnnotation])
	}

	var imageLayers []mutate.Addendum
	addLayer := func(l Layer, layerAnnotations map[string]string, createdBy string) {
		imageLayers = append(imageLayers, mutate.Addendum{
			Layer: storedLayer{l, store}, Annotations: layerAnnotations, MediaType: types.OCILayerZStd,
			History: v1.History{Created: created, CreatedBy: "kubewright bundle build: " + createdBy},
		})
	}
	addProgram := func(p string) {
		addLayer(built.Programs[p].Layer, c.layerAnnotations(p, built), p+" of "+built.Source)
	}

	// The layers that the recipe lists come first, and may include programs. The other programs follow.
	origins := bundle.PackageOrigins{}
	for _, l := range recipe.Layers {
		if slices.Contains(recipe.Programs, l) {
			addProgram(l)
			continue
		}
		layer := packageLayers[l]
		maps.Copy(origins, layer.Origins)
		addLayer(layer.Layer, layer.annotations(l), "packages "+strings.Join(layer.Packages, ", "))
	}
	for _, p := range recipe.Programs {
		if !slices.Contains(recipe.Layers, p) {
			addProgram(p)
		}
	}

	if len(recipe.Files) > 0 {
		addLayer(built.Files[recipe.Name], c.layerAnnotations("files", built), "files of "+built.Source)
	}
	if len(recipe.Links) > 0 {
		links := map[string]entry{}
		for link, to := range recipe.Links {
			links[link] = entry{link: "/" + built.Programs[to].Path}
		}
		layer, err := putLayer(store, links)
		if err != nil {
			return v1.Descriptor{}, err
		}
		addLayer(layer, map[string]string{bundle.TitleAnnotation: "links", bundle.LicencesAnnotation: "Apache-2.0",
			bundle.SourceAnnotation: "kubewright"}, "links to "+strings.Join(recipe.Programs, ", "))
	}

	d, err := putImage(store, name, recipe, platform, created, annotations, imageLayers...)
	if err == nil {
		c.addChoiceAnnotations(d.Annotations)
		err = origins.Annotate(d)
	}
	return d, err
}

// putHostImage stores an image that hosts run without a container runtime. The image contains no timestamp and no
// bundle-specific data, so it changes, and causes restarts, only when its packages change.
func putHostImage(store *bundle.Store, d *Distribution, name string, platform v1.Platform,
	collected collection) (v1.Descriptor, error) {
	title := bundle.HostImagePrefix + name
	layer := collected.Layers[title]

	// The image takes its version from the first package of its recipe.
	version := ""
	for _, p := range layer.Packages { // each has the form "NAME VERSION"
		if v, matches := strings.CutPrefix(p, d.HostImages[name].Packages[0]+" "); matches {
			version = v
		}
	}

	annotations := map[string]string{
		bundle.TitleAnnotation: title, bundle.ComponentAnnotation: d.name, bundle.VersionAnnotation: version,
		bundle.LicencesAnnotation: "LicenseRef-see-usr-share-doc-of-the-image", bundle.VendorAnnotation: "Kubewright",
		bundle.SourceAnnotation: d.Collector + " " + d.Release, bundle.ChoiceAnnotation: newestPackages,
		bundle.AboutAnnotation: "Built by Kubewright from packages of the distribution, for systemd to run",
	}

	epoch := v1.Time{Time: time.Unix(0, 0).UTC()}
	imageLayer := mutate.Addendum{
		Layer: storedLayer{layer.Layer, store}, MediaType: types.OCILayerZStd, Annotations: layer.annotations(title),
		History: v1.History{Created: epoch, CreatedBy: "kubewright bundle build"},
	}

	part, err := putImage(store, "kubewright.dev/"+title+":"+d.name, ImageRecipe{}, platform, epoch, annotations,
		imageLayer)
	if err == nil {
		err = layer.Origins.Annotate(part)
	}
	return part, err
}

// newestPackages is the value of bundle.ChoiceAnnotation for distribution packages.
const newestPackages = "the newest in the package sources of the computer that collected them"

func (l osLayer) annotations(title string) map[string]string {
	return map[string]string{
		bundle.TitleAnnotation: title, bundle.LicencesAnnotation: "see usr/share/doc/*/copyright in it",
		bundle.SourceAnnotation: bundle.PackagesSource + strings.Join(l.Packages, ", "),
	}
}

// putImage stores the configuration and manifest of an image, and returns its descriptor. Its layers must already be in
// the store. annotations become the image's labels and annotations; putImage then adds the image's name to that map,
// and uses it for the descriptor.
func putImage(store *bundle.Store, name string, recipe ImageRecipe, platform v1.Platform, created v1.Time,
	annotations map[string]string, layers ...mutate.Addendum) (v1.Descriptor, error) {
	base := mutate.MediaType(empty.Image, types.OCIManifestSchema1)
	base = mutate.ConfigMediaType(base, types.OCIConfigJSON)
	img, err := mutate.ConfigFile(base, &v1.ConfigFile{
		OS: platform.OS, Architecture: platform.Architecture, Created: created, Author: "Kubewright",
		Config: v1.Config{
			Env: append([]string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
				recipe.Env...),
			Entrypoint: recipe.Entrypoint, Cmd: recipe.Command, User: recipe.User, WorkingDir: "/", Labels: annotations,
		},
		RootFS: v1.RootFS{Type: "layers", DiffIDs: []v1.Hash{}},
	})
	if err != nil {
		return v1.Descriptor{}, err
	}
	if img, err = mutate.Append(img, layers...); err != nil {
		return v1.Descriptor{}, err
	}

	img = mutate.Annotations(img, annotations).(v1.Image)
	config, err := img.RawConfigFile()
	if err != nil {
		return v1.Descriptor{}, err
	}

	manifest, err := img.RawManifest()
	if err != nil {
		return v1.Descriptor{}, err
	}
	if _, _, err := store.Put(bytes.NewReader(config)); err != nil {
		return v1.Descriptor{}, err
	}
	annotations[bundle.RefNameAnnotation] = name
	return putManifest(store, manifest, v1.Descriptor{MediaType: types.OCIManifestSchema1, Platform: &platform,
		Annotations: annotations})
}

// annotations returns the annotations that describe a part and its origin.
func (c Component) annotations(built record) map[string]string {
	a := map[string]string{
		bundle.ComponentAnnotation: c.name, bundle.VersionAnnotation: c.version.Version,
		bundle.LicencesAnnotation: c.Licence,
		bundle.SourceAnnotation:   built.Source, bundle.SumAnnotation: built.Sum,
		bundle.VendorAnnotation: "Kubewright", bundle.ToolchainAnnotation: built.Toolchain,
		bundle.RevisionAnnotation: c.version.Commit,
	}
	maps.DeleteFunc(a, func(_, v string) bool { return v == "" })
	return a
}

// layerAnnotations returns the annotations that describe a binary and its origin.
func (c Component) layerAnnotations(program string, built record) map[string]string {
	return map[string]string{
		bundle.TitleAnnotation: program, bundle.VersionAnnotation: c.version.Version,
		bundle.LicencesAnnotation: c.Licence, bundle.SourceAnnotation: built.Source,
	}
}

// addChoiceAnnotations adds the annotations that state why this version was chosen. They apply only to this bundle:
// another bundle may include the same part for a different reason.
func (c Component) addChoiceAnnotations(a map[string]string) {
	a[bundle.ChoiceAnnotation] = c.version.Source
	if c.version.Kubeadm != "" {
		a[bundle.KubeadmAnnotation] = c.version.Kubeadm
	}
}

// putPrograms stores an artifact with a component's host binaries, or returns nil if it has none. If settings is not
// nil, it becomes the artifact's config blob.
func putPrograms(store *bundle.Store, c Component, platform v1.Platform, built record,
	settings *v1.Descriptor) (*v1.Descriptor, error) {
	annotations := c.annotations(built)
	annotations[bundle.TitleAnnotation] = c.name
	var layers []v1.Descriptor
	for _, p := range c.Programs {
		if !p.Host {
			continue
		}
		l := built.Programs[p.Name]
		layerAnnotations := c.layerAnnotations(p.Name, built)
		layerAnnotations[bundle.ContentAnnotation] = l.DiffID.String()
		if names := p.commands(); len(names) > 0 {
			layerAnnotations[bundle.CommandsAnnotation] = strings.Join(names, ",")
		}
		layers = append(layers, v1.Descriptor{MediaType: bundle.ProgramLayer, Digest: l.Digest, Size: l.Size,
			Annotations: layerAnnotations})
	}

	if len(layers) == 0 {
		return nil, nil
	}
	d, err := putArtifact(store, bundle.ProgramsType, settings, layers, v1.Descriptor{Platform: &platform,
		Annotations: annotations})
	if err != nil {
		return nil, err
	}
	c.addChoiceAnnotations(d.Annotations)
	return &d, nil
}

// putPackages stores an artifact with the packages for hosts. Its first layer is the repository metadata, and each
// package is a further layer.
func putPackages(store *bundle.Store, d *Distribution, platform v1.Platform,
	collected collection) (v1.Descriptor, error) {
	layers := []v1.Descriptor{{
		MediaType: bundle.RepositoryLayer, Digest: collected.Repository.Digest, Size: collected.Repository.Size,
		Annotations: map[string]string{bundle.TitleAnnotation: "repository", bundle.LicencesAnnotation: "Apache-2.0",
			bundle.SourceAnnotation: "kubewright"},
	}}
	for _, p := range collected.Packages {
		layers = append(layers, v1.Descriptor{
			MediaType: p.MediaType, Digest: p.Digest, Size: p.Size,
			Annotations: map[string]string{
				bundle.TitleAnnotation: p.File, bundle.VersionAnnotation: p.Version,
				bundle.LicencesAnnotation: p.Licences,
				bundle.SourceAnnotation:   p.Source,
			},
		})
	}

	annotations := map[string]string{
		bundle.TitleAnnotation:        d.name,
		bundle.ComponentAnnotation:    d.name,
		bundle.DistributionAnnotation: d.name,
		bundle.LicencesAnnotation:     "LicenseRef-each-package-its-own",
		bundle.SourceAnnotation:       d.Collector + " " + d.Release,
		bundle.ChoiceAnnotation:       newestPackages,
	}
	var noConfig *v1.Descriptor
	return putArtifact(store, bundle.PackagesType, noConfig, layers,
		v1.Descriptor{Platform: &platform, Annotations: annotations})
}

// putArtifact stores the manifest of an artifact (OCI image specification 1.1, "Guidelines for Artifact Usage"). config
// may be nil. d supplies the platform and annotations. The result is a copy of d that describes the stored manifest.
func putArtifact(store *bundle.Store, artifactType string, config *v1.Descriptor, layers []v1.Descriptor,
	d v1.Descriptor) (v1.Descriptor, error) {
	if config == nil {
		empty := []byte("{}")
		h, n, err := store.Put(bytes.NewReader(empty))
		if err != nil {
			return v1.Descriptor{}, err
		}
		config = &v1.Descriptor{MediaType: bundle.EmptyConfig, Digest: h, Size: n, Data: empty}
	}

	manifest, err := json.Marshal(v1.Manifest{
		SchemaVersion: 2, MediaType: types.OCIManifestSchema1, ArtifactType: artifactType, Layers: layers,
		Annotations: d.Annotations,
		Config:      *config,
	})
	if err != nil {
		return v1.Descriptor{}, err
	}

	d.MediaType = types.OCIManifestSchema1
	d.ArtifactType = artifactType
	return putManifest(store, manifest, d)
}

// putManifest stores a manifest and returns d with the digest and size filled in.
func putManifest(store *bundle.Store, manifest []byte, d v1.Descriptor) (v1.Descriptor, error) {
	h, n, err := store.Put(bytes.NewReader(manifest))
	d.Digest = h
	d.Size = n
	return d, err
}

// programLayer stores a binary as a layer that is used both in images and on hosts.
func programLayer(store *bundle.Store, p Program, file string) (Layer, error) {
	if _, err := os.Stat(file); err != nil {
		return Layer{}, errors.Join(fmt.Errorf("the build did not produce the binary %s", p.Name), err)
	}
	return putLayer(store, map[string]entry{path.Clean(p.Path): {mode: 0o755, file: file, capability: p.Capability}})
}

// putIndex stores the index of a bundle, and returns its digest and size. It sorts parts in place, so that the digest
// does not depend on their order.
func putIndex(store *bundle.Store, spec *bundleSpec, toolchain string, parts []v1.Descriptor) (v1.Hash, int64, error) {
	slices.SortFunc(parts, func(a, b v1.Descriptor) int {
		return strings.Compare(a.Annotations[bundle.ComponentAnnotation]+a.Annotations[bundle.RefNameAnnotation],
			b.Annotations[bundle.ComponentAnnotation]+b.Annotations[bundle.RefNameAnnotation])
	})

	release := spec.release
	platform := spec.platform.String()
	annotations := map[string]string{
		bundle.TitleAnnotation:    "Kubernetes " + release.Kubernetes + " for " + platform,
		bundle.VersionAnnotation:  release.Kubernetes,
		bundle.PlatformAnnotation: platform, bundle.ToolchainAnnotation: toolchain,
		bundle.VendorAnnotation: "Kubewright", bundle.BundleRevisionAnnotation: strconv.Itoa(release.Revision),
	}
	if release.untested {
		annotations[bundle.UntestedAnnotation] = "true"
	}
	if release.Experimental != "" {
		annotations[bundle.ExperimentalAnnotation] = release.Experimental
	}
	if len(spec.untested) > 0 {
		annotations[bundle.UntestedVersionsAnnotation] = spec.untested.String()
	}
	if len(spec.optional) > 0 {
		annotations[bundle.OptionalAnnotation] = strings.Join(spec.optional, ",")
	}

	index, err := json.Marshal(v1.IndexManifest{
		SchemaVersion: 2, MediaType: types.OCIImageIndex, ArtifactType: bundle.BundleType, Manifests: parts,
		Annotations: annotations,
	})
	if err != nil {
		return v1.Hash{}, 0, err
	}
	return store.Put(bytes.NewReader(index))
}
