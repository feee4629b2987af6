package content

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/google/go-containerregistry/pkg/authn"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
)

// Size limits of downloads.
const (
	maxChart           = 16 * limited.MiB
	maxRepositoryIndex = 64 * limited.MiB
	maxManifest        = 4 << 20 // registries need not accept more (OCI distribution specification)
)

// maxChartManifests limits the manifests and indexes that are downloaded in search of a chart.
const maxChartManifests = 32

// chartSource returns the name under which the store keeps a remote chart.
func chartSource(c v1alpha1.Chart) string {
	if c.Repository == "" {
		return c.Chart
	}
	return strings.TrimRight(c.Repository, "/") + "/" + c.Chart
}

// fetchChart downloads and verifies the archive of a remote chart.
func (a Access) fetchChart(ctx context.Context, c v1alpha1.Chart) (archive []byte, err error) {
	if c.Repository == "" {
		archive, err = a.fromRegistry(ctx, strings.TrimPrefix(c.Chart, "oci://"), c.Version)
	} else {
		archive, err = a.fromRepository(ctx, c)
	}
	if err == nil && !bytes.HasPrefix(archive, []byte{0x1f, 0x8b}) { // gzip's magic number
		err = errors.New("the download is not a gzipped archive")
	}
	if err != nil {
		return nil, remoteError{err}
	}
	return archive, nil
}

// fromRegistry downloads the archive of a chart version from an OCI registry. address names the repository, without
// oci://.
func (a Access) fromRegistry(ctx context.Context, address, version string) ([]byte, error) {
	repository, err := a.repository(address, authn.NewMultiKeychain(helmLogins{}, authn.DefaultKeychain))
	if err != nil {
		return nil, err
	}
	tag := strings.ReplaceAll(version, "+", "_") // as Helm does: tags cannot contain "+"
	layer, err := repository.chartLayer(ctx, tag)
	if err != nil {
		return nil, err
	}

	blob, err := repository.blob(ctx, layer.Digest)
	if err != nil {
		return nil, err
	}
	defer func() { _ = blob.Close() }()
	return limited.ReadAll(blob, maxChart)
}

// chartLayer returns the layer that holds a chart's archive. If the tag names an index, it takes the first chart there.
func (r *repository) chartLayer(ctx context.Context, tag string) (v1.Descriptor, error) {
	versions := []string{tag}
	for i := 0; i < min(len(versions), maxChartManifests); i++ {
		descriptor, err := r.manifest(ctx, versions[i])
		if err != nil {
			return v1.Descriptor{}, err
		}
		var m struct{ Layers, Manifests []v1.Descriptor } // a manifest has the first, and an index the second
		if err := json.Unmarshal(descriptor.Manifest, &m); err != nil {
			return v1.Descriptor{}, fmt.Errorf("parsing the manifest: %w", err)
		}

		for _, l := range m.Layers {
			if l.MediaType == bundle.ChartArchive || l.MediaType == "application/tar+gzip" { // before Helm 3.7
				return l, nil
			}
		}
		for _, entry := range m.Manifests {
			versions = append(versions, entry.Digest.String())
		}
	}
	return v1.Descriptor{}, errors.New("the artifact is not a Helm chart")
}

// fromRepository looks a chart up in the index.yaml of its Helm repository, and downloads its archive. It verifies the
// archive's digest if the index states one.
func (a Access) fromRepository(ctx context.Context, c v1alpha1.Chart) ([]byte, error) {
	base, err := url.Parse(strings.TrimRight(c.Repository, "/") + "/")
	if err != nil {
		return nil, errors.New("the repository is not a valid URL")
	}
	index, err := a.index(ctx, base)
	if err != nil {
		return nil, err
	}

	entry, err := index.findVersion(c.Chart, c.Version)
	if err != nil {
		return nil, err
	}
	address, err := base.Parse(entry.URLs[0])
	if err != nil {
		return nil, fmt.Errorf("index.yaml has an invalid URL: %w", err)
	}

	wantDigest := strings.ToLower(strings.TrimPrefix(entry.Digest, "sha256:"))
	switch {
	case address.Scheme == "oci":
		// wantDigest cannot be checked: some repositories state the digest of the manifest, others that of the archive.
		path, tag, _ := strings.Cut(address.Path, ":")
		return a.fromRegistry(ctx, address.Host+path, cmp.Or(tag, entry.Version))
	case wantDigest == "" && base.Scheme == "https" && address.Scheme != "https":
		return nil, errors.New("index.yaml has no digest for the chart, and its URL uses plain HTTP")
	}

	archive, err := a.download(ctx, address, maxChart)
	if err != nil {
		return nil, err
	}
	if sum := sha256.Sum256(archive); wantDigest != "" && hex.EncodeToString(sum[:]) != wantDigest {
		return nil, fmt.Errorf("verification failed: the archive has the digest %x, but index.yaml states %s; if "+
			"you trust it, download it and set chart to its path", sum, wantDigest)
	}
	return archive, nil
}

// index returns the index of a Helm repository. All its charts share one download, because a large index takes seconds
// and hundreds of megabytes to parse.
func (a Access) index(ctx context.Context, base *url.URL) (repositoryIndex, error) {
	get, _ := a.indexes.LoadOrStore(base.String(), sync.OnceValues(func() (repositoryIndex, error) {
		content, err := a.download(ctx, base.JoinPath("index.yaml"), maxRepositoryIndex)
		if err != nil {
			return repositoryIndex{}, err
		}
		return parseIndex(content)
	}))
	return get.(func() (repositoryIndex, error))()
}

// repositoryIndex is a repository's index.yaml. The entries of a chart are decoded only if they are needed.
type repositoryIndex struct {
	Entries map[string]yaml.Node `yaml:"entries"`
}

func parseIndex(content []byte) (index repositoryIndex, err error) {
	if err := yaml.Unmarshal(content, &index); err != nil {
		return index, fmt.Errorf("parsing index.yaml: %w", err)
	}
	return index, nil
}

// indexEntry is one version of a chart in a repository's index.yaml.
type indexEntry struct {
	Version string   `yaml:"version"`
	Digest  string   `yaml:"digest"`
	URLs    []string `yaml:"urls"`
}

// findVersion returns the entry of a chart version, which has at least one URL. Like Helm, it ignores a leading "v".
func (index repositoryIndex) findVersion(chart, version string) (indexEntry, error) {
	node, found := index.Entries[chart]
	if !found {
		return indexEntry{}, fmt.Errorf("the repository has no chart %s", chart)
	}
	var entries []indexEntry
	if err := node.Decode(&entries); err != nil {
		return indexEntry{}, fmt.Errorf("parsing index.yaml: %w", err)
	}

	var others []string
	for _, e := range entries {
		if strings.TrimPrefix(e.Version, "v") != strings.TrimPrefix(version, "v") {
			others = append(others, e.Version)
		} else if len(e.URLs) > 0 {
			return e, nil
		}
	}

	// Suggest the full version if only its build metadata, such as "+up1", was left out.
	for _, other := range others {
		if strings.HasPrefix(strings.TrimPrefix(other, "v"), strings.TrimPrefix(version, "v")+"+") {
			return indexEntry{}, fmt.Errorf("the repository has %s only with build metadata; set version: %s", version,
				other)
		}
	}
	return indexEntry{}, fmt.Errorf("the repository has no archive of version %s; other versions: %s", version,
		cmp.Or(words.List(others, 5), "none"))
}

// download reads a file from a Helm repository or its mirror. A login is sent only to its own host, and only over TLS
// or loopback.
func (a Access) download(ctx context.Context, address *url.URL, limit limited.Size) ([]byte, error) {
	origin := address.Host
	if mirror := a.mirror(origin); mirror != nil {
		mirrored := *mirror
		mirrored.Path = mirror.Path + address.Path
		mirrored.RawPath = ""
		mirrored.RawQuery = address.RawQuery
		address = &mirrored
	}

	authorize := func(r *http.Request) {
		r.Header.Del("Authorization")
		if login := a.login(r.URL.Host); login != nil && (r.URL.Scheme == "https" || isLoopback(r.URL.Host)) {
			r.SetBasicAuth(login.Username, login.Password)
		}
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("User-Agent", "kubewright")
	authorize(request)

	allowPlainHTTP := address.Scheme == "http"
	client := http.Client{Transport: a.transport(origin, allowPlainHTTP),
		CheckRedirect: func(r *http.Request, via []*http.Request) error {
			if len(via) >= 10 {
				return errors.New("too many redirects")
			}
			authorize(r)
			return nil
		}}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()

	switch status := response.StatusCode; status {
	case http.StatusOK: // read the body below
	case http.StatusUnauthorized, http.StatusForbidden:
		return nil, fmt.Errorf("%s returned HTTP %d %s (to log in, add credentials for %s under registries)",
			address.Redacted(), status, http.StatusText(status), address.Host)
	default:
		return nil, fmt.Errorf("%s returned HTTP %d %s", address.Redacted(), status, http.StatusText(status))
	}

	content, err := limited.ReadAll(response.Body, limit)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address.Redacted(), err)
	}
	return content, nil
}
