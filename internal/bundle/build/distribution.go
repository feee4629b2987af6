package build

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/bundle"
)

// Distribution lists the distribution packages that hosts and images need. It is read from distro/NAME.yaml.
type Distribution struct {
	Collector  string                     `json:"collector"` // distribution family: "debian"
	Release    string                     `json:"release"`   // "bookworm"
	Hosts      []string                   `json:"hosts"`     // packages available for installation on hosts
	Layers     map[string]LayerRecipe     `json:"layers"`    // image layers, by name
	HostImages map[string]HostImageRecipe `json:"hostImages"`

	name, file string
}

// LayerRecipe describes an image layer that consists of unpacked packages.
type LayerRecipe struct {
	Packages []string `json:"packages"` // packages to include with their dependencies
	Alone    []string `json:"alone"`    // packages to include without their dependencies
	// Files lists path.Match patterns. If it is not empty, the layer contains only the matching files and their shared
	// libraries.
	Files []string `json:"files"`
	// Commands maps the path of a multi-call binary to the names of the symlinks to create next to it.
	Commands map[string][]string `json:"commands"`
}

// layerNames returns the names of the distribution's image layers, followed by those of its host images' layers.
func (d *Distribution) layerNames() []string {
	names := slices.Sorted(maps.Keys(d.Layers))
	for _, name := range slices.Sorted(maps.Keys(d.HostImages)) {
		names = append(names, bundle.HostImagePrefix+name)
	}
	return names
}

// hostImage returns the recipe of the host image that a layer belongs to, if there is one.
func (d *Distribution) hostImage(layer string) (HostImageRecipe, bool) {
	name, prefixed := strings.CutPrefix(layer, bundle.HostImagePrefix)
	r, found := d.HostImages[name]
	return r, prefixed && found
}

// recipe returns the recipe of a layer. For a host image, it has only the packages.
func (d *Distribution) recipe(layer string) LayerRecipe {
	if r, found := d.hostImage(layer); found {
		return LayerRecipe{Packages: r.Packages}
	}
	return d.Layers[layer]
}

// tool is a required program and the Debian package that provides it.
type tool struct{ program, debianPackage string }

// tools returns the programs that are required to collect the distribution's packages.
func (d *Distribution) tools() []tool {
	for _, r := range d.HostImages {
		if len(r.Relinked) > 0 {
			return []tool{{"patchelf", "patchelf"}}
		}
	}
	return nil
}

// parts stores the bundle parts for hosts: the host images, and the package repository if it was collected.
func (d *Distribution) parts(store *bundle.Store, platform v1.Platform, collected collection) ([]v1.Descriptor, error) {
	var parts []v1.Descriptor
	if collected.Repository != (Layer{}) {
		part, err := putPackages(store, d, platform, collected)
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
	}

	for name := range d.HostImages {
		part, err := putHostImage(store, d, name, platform, collected)
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
	}
	return parts, nil
}

// collection is the build record for the packages collected from a distribution.
type collection struct {
	Collected  time.Time          `json:"collected"`
	Repository Layer              `json:"repository,omitzero"` // repository metadata
	Packages   []hostPackage      `json:"packages"`            // packages for hosts
	Layers     map[string]osLayer `json:"layers"`
	Verified   string             `json:"verified,omitempty"` // DebianSource.Verified; empty if apt downloaded
}

// osLayer is a layer of unpacked packages.
type osLayer struct {
	Layer
	Packages []string              `json:"packages"` // "nftables 1.0.6-2+deb12u2"
	Origins  bundle.PackageOrigins `json:"origins,omitempty"`
}

// layerPackage is a package in an osLayer.
type layerPackage struct{ name, version, source string }

func (p layerPackage) String() string { return p.name + " " + p.version }

// hostPackage is an unmodified distribution package for hosts.
type hostPackage struct {
	File      string          `json:"file"` // name in the repository: "haproxy_2.6.12-1+deb12u2_amd64.deb"
	MediaType types.MediaType `json:"mediaType"`
	Version   string          `json:"version"`
	Source    string          `json:"source"`
	Licences  string          `json:"licences"` // the distribution's own licence names
	Digest    v1.Hash         `json:"digest"`
	Size      int64           `json:"size"` // bytes
}

func (c collection) blobs() map[v1.Hash]int64 {
	all := map[v1.Hash]int64{}
	if c.Repository != (Layer{}) {
		all[c.Repository.Digest] = c.Repository.Size
	}
	for _, p := range c.Packages {
		all[p.Digest] = p.Size
	}
	for _, l := range c.Layers {
		all[l.Digest] = l.Size
	}
	return all
}

// readDistribution reads and validates NAME.yaml in the directory distro.
func readDistribution(distro, name string) (*Distribution, error) {
	d := &Distribution{name: name, file: filepath.Join(distro, name+".yaml")}
	if err := readYAML(d.file, d); err != nil {
		return nil, err
	}
	if d.Collector != "debian" || d.Release == "" || len(d.Hosts)+len(d.Layers)+len(d.HostImages) == 0 {
		return nil, invalid("%s: expected collector: debian, release, and hosts, layers or hostImages", d.file)
	}

	for name, r := range d.HostImages {
		if len(r.Packages) == 0 {
			return nil, invalid("%s: expected packages for host image %s", d.file, name)
		}
		if len(r.Relinked) > 0 && !filepath.IsAbs(r.Home) {
			return nil, invalid("%s: home of host image %s must be an absolute path", d.file, name)
		}
	}
	return d, nil
}

// key returns the cache key of the distribution. It covers the requested packages but not their available versions, so
// the package sources are queried again only on request.
func (d *Distribution) key(t toolchain) (string, error) {
	b, err := limited.ReadFile(d.file, limited.Settings)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	fmt.Fprintln(sum, layoutVersion, compressor(), d.name, t.goarch)
	sum.Write(b)
	return hex.EncodeToString(sum.Sum(nil))[:16], nil
}
