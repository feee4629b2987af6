package build

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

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
}

// collector downloads packages for one family of distributions.
type collector interface {
	// tools returns the programs that the collector runs.
	tools() []tool
	// collect downloads and stores everything that the distribution declares. It uses dir for temporary files.
	collect(ctx context.Context, store *bundle.Store, t toolchain, dir string, say func(string)) (collection, error)
}

// tool is a required program and the Debian package that provides it.
type tool struct{ program, debianPackage string }

// collectors maps the "collector" field of a distribution to its implementation.
var collectors = map[string]func(*Distribution) collector{
	"debian": func(d *Distribution) collector { return debian{d} },
}

func (d *Distribution) collector() collector { return collectors[d.Collector](d) }

// collection is the build record for the packages collected from a distribution.
type collection struct {
	Collected  time.Time          `json:"collected"`
	Repository Layer              `json:"repository,omitzero"` // repository metadata
	Packages   []hostPackage      `json:"packages"`            // packages for hosts
	Layers     map[string]osLayer `json:"layers"`
}

// osLayer is a layer of unpacked packages.
type osLayer struct {
	Layer
	Packages []string `json:"packages"` // "nftables 1.0.6-2+deb12u2"
}

// hostPackage is an unmodified distribution package for hosts.
type hostPackage struct {
	File      string          `json:"file"` // name in the repository: "haproxy_2.6.12-1+deb12u2_amd64.deb"
	MediaType types.MediaType `json:"mediaType"`
	Version   string          `json:"version"`
	Source    string          `json:"source"`
	Licences  string          `json:"licences"` // the distribution's own licence names
	Digest    v1.Hash         `json:"digest"`
	Size      int64           `json:"size"` // bytes

	name string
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

func readDistribution(distro, name string) (*Distribution, error) {
	d := &Distribution{name: name, file: filepath.Join(distro, name+".yaml")}
	if err := readYAML(d.file, d); err != nil {
		return nil, err
	}
	if collectors[d.Collector] == nil || d.Release == "" || len(d.Hosts)+len(d.Layers)+len(d.HostImages) == 0 {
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
	b, err := os.ReadFile(d.file)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	fmt.Fprintln(sum, layoutVersion, compressor(), d.name, t.goarch)
	sum.Write(b)
	return hex.EncodeToString(sum.Sum(nil))[:16], nil
}
