package e2e

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/bundle"
)

// origin is a loopback server that replaces Docker Hub, other registries and Helm repositories.
type origin struct {
	*httptest.Server
	// repository is the directory that is served below /charts.
	repository string
}

func newOrigin(t *testing.T) origin {
	t.Helper()
	dir := t.TempDir()
	mux := http.NewServeMux()
	mux.Handle("/v2/", registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	mux.Handle("/charts/", http.StripPrefix("/charts/", http.FileServer(http.Dir(dir))))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return origin{server, dir}
}

func (s origin) host() string { return s.Listener.Addr().String() }

func (s origin) tag(t *testing.T, repositoryAndTag string) name.Tag {
	t.Helper()
	tag, err := name.NewTag(s.host()+"/"+repositoryAndTag, name.Insecure)
	noError(t, err)
	return tag
}

// publishImage serves an image of the newest bundle under another name, such as library/busybox:1.37.0. It merges the
// layers, so that nodes cannot start the image from what the bundle gave them.
func (s origin) publishImage(t *testing.T, shortName, as string) {
	t.Helper()
	digest, err := v1.NewHash(bundledImage(t, shortName).Digest)
	noError(t, err)
	original, err := layout.Path(store(t)).Image(digest)
	noError(t, err)
	config, err := original.ConfigFile()
	noError(t, err)
	files, err := io.ReadAll(mutate.Extract(original))
	noError(t, err)

	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(files)), nil
	}, tarball.WithCompressedCaching)
	noError(t, err)
	config.Config.Labels = nil
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: runtime.GOARCH, Config: config.Config, RootFS: v1.RootFS{Type: "layers"},
	})
	noError(t, err)

	image, err = mutate.AppendLayers(image, layer)
	noError(t, err)
	noError(t, remote.WriteIndex(s.tag(t, as), mutate.AppendManifests(
		mutate.IndexMediaType(empty.Index, types.DockerManifestList),
		mutate.IndexAddendum{Add: image,
			Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: runtime.GOARCH}}})))
}

// publishInRepository makes a chart the only content of the Helm repository, and returns the repository's URL.
func (s origin) publishInRepository(t *testing.T, dir, chart, version string) string {
	t.Helper()
	archive := packChart(t, dir, chart)
	file := chart + "-" + version + ".tgz"
	index := fmt.Appendf(nil, "apiVersion: v1\nentries:\n  %s:\n  - {apiVersion: v2, name: %[1]s, version: %s, "+
		"digest: \"%x\", urls: [%s]}\n", chart, version, sha256.Sum256(archive), file)
	noError(t, errors.Join(os.WriteFile(filepath.Join(s.repository, file), archive, 0o600),
		os.WriteFile(filepath.Join(s.repository, "index.yaml"), index, 0o600)))
	return s.URL + "/charts"
}

// publishInRegistry stores a chart as "helm push" does, and returns its oci:// address.
func (s origin) publishInRegistry(t *testing.T, dir, chart, version string) string {
	t.Helper()
	tag := s.tag(t, "oci-charts/"+chart+":"+version)
	upload := func(content []byte, kind types.MediaType) v1.Descriptor {
		blob := static.NewLayer(content, kind)
		noError(t, remote.WriteLayer(tag.Repository, blob))
		digest, err := blob.Digest()
		noError(t, err)
		return v1.Descriptor{MediaType: kind, Size: int64(len(content)), Digest: digest}
	}

	manifest, err := json.Marshal(v1.Manifest{
		SchemaVersion: 2, MediaType: types.OCIManifestSchema1,
		Config: upload(fmt.Appendf(nil, `{"apiVersion":"v2","name":%q,"version":%q}`, chart, version),
			"application/vnd.cncf.helm.config.v1+json"),
		Layers: []v1.Descriptor{
			upload(packChart(t, dir, chart), "application/vnd.cncf.helm.chart.content.v1.tar+gzip")},
	})
	noError(t, err)
	noError(t, remote.Put(tag, chartManifest(manifest)))
	return "oci://" + tag.Repository.Name()
}

// chartManifest is an OCI manifest for remote.Put.
type chartManifest []byte

func (m chartManifest) RawManifest() ([]byte, error)      { return m, nil }
func (chartManifest) MediaType() (types.MediaType, error) { return types.OCIManifestSchema1, nil }

// packChart returns a chart's directory as an archive, whose top directory has the chart's name.
func packChart(t *testing.T, dir, chart string) []byte {
	t.Helper()
	parent := t.TempDir()
	noError(t, os.CopyFS(filepath.Join(parent, chart), os.DirFS(dir)))
	var archive bytes.Buffer
	compressed := gzip.NewWriter(&archive)
	files := tar.NewWriter(compressed)
	noError(t, errors.Join(files.AddFS(os.DirFS(parent)), files.Close(), compressed.Close()))
	return archive.Bytes()
}

// bundledImage returns an image of the newest bundle.
func bundledImage(t *testing.T, shortName string) bundle.Part {
	t.Helper()
	b := showJSON(t)
	part, found := b.Image(shortName)
	if !found {
		t.Fatalf("the bundle has no image %s; run: make bundles WITH=helm,local-storage,metallb,traefik", shortName)
	}
	return part
}

// usePrivateStore makes the rest of the test use a copy of the default bundle store, which it may change or delete.
func usePrivateStore(t *testing.T) {
	t.Helper()
	original := store(t)
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	private := bundle.DefaultDir()
	noError(t, os.MkdirAll(filepath.Dir(private), 0o755))
	must(t, "cp", "-a", original+"/.", private)
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
