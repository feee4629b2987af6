package content

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/zstd"
)

// testArchive maps paths to their content. Content that starts with "-> " is a symbolic link.
type testArchive map[string]string

func (a testArchive) tar(t *testing.T) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if target, isLink := strings.CutPrefix(a[name], "-> "); isLink {
			check(t, w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: target}))
			continue
		}
		check(t, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(a[name]))}))
		_, err := w.Write([]byte(a[name]))
		check(t, err)
	}
	check(t, w.Close())
	return b.Bytes()
}

func (a testArchive) blob(mediaType types.MediaType, content string) v1.Descriptor {
	digest := v1.Hash{Algorithm: "sha256", Hex: fmt.Sprintf("%x", sha256.Sum256([]byte(content)))}
	a["blobs/sha256/"+digest.Hex] = content
	return v1.Descriptor{MediaType: mediaType, Digest: digest, Size: int64(len(content))}
}

func toJSON(v any) string {
	content, _ := json.Marshal(v)
	return string(content)
}

func configOf(architecture string, layers ...string) string {
	config := v1.ConfigFile{OS: "linux", Architecture: architecture}
	for _, layer := range layers {
		config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, testArchive{}.blob("", layer).Digest)
	}
	return toJSON(config)
}

func (a testArchive) image(architecture string) v1.Descriptor {
	return a.blob(types.OCIManifestSchema1, toJSON(v1.Manifest{
		Config: a.blob(types.OCIConfigJSON, configOf(architecture, architecture)),
		Layers: []v1.Descriptor{a.blob(types.OCIUncompressedLayer, architecture)}}))
}

// layoutWith returns an OCI layout with one entry. Its index lists three platforms, of which two were exported.
func layoutWith(annotations map[string]string) testArchive {
	a := testArchive{}
	entry := a.blob(types.OCIImageIndex, toJSON(v1.IndexManifest{
		Manifests: []v1.Descriptor{testArchive{}.image("s390x"), a.image("amd64"), a.image("arm64")}}))
	entry.Annotations = annotations
	a["index.json"] = toJSON(v1.IndexManifest{Manifests: []v1.Descriptor{entry}})
	return a
}

// dockerArchive returns an archive in Docker's older format, whose second layer is a link to the first.
func dockerArchive(layer string, tags ...string) testArchive {
	return testArchive{"a/layer.tar": layer, "b/layer.tar": "-> ../a/layer.tar",
		"config.json": configOf("amd64", "files", "files"),
		"manifest.json": `[{"Config": "config.json", "Layers": ["a/layer.tar", "b/layer.tar"], "RepoTags": ` +
			toJSON(tags) + "}]"}
}

func gzipped(t *testing.T, content []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(content)
	check(t, err)
	check(t, w.Close())
	return b.Bytes()
}

func TestReadArchive(t *testing.T) {
	const refName = "org.opencontainers.image.ref.name"
	docker := dockerArchive("files", "app:1", "r.test/app:2").tar(t)
	const dockerImages = "docker.io/library/app:1 [linux/amd64]; r.test/app:2 [linux/amd64]"
	encoder, err := zstd.NewWriter(nil)
	check(t, err)
	withoutLayers := layoutWith(map[string]string{refName: "app:1"})
	maps.DeleteFunc(withoutLayers, func(_, content string) bool { return content == "amd64" || content == "arm64" })
	compressed := gzipped(t, docker)

	for name, c := range map[string]struct {
		archive []byte
		want    string // the images, or a part of the error
	}{
		"docker save": {docker, dockerImages},
		"gzip":        {compressed, dockerImages},
		"zstd":        {encoder.EncodeAll(docker, nil), dockerImages},
		"ctr export": {layoutWith(map[string]string{nameAnnotation: "r.test/app:1", refName: "1"}).tar(t),
			"r.test/app:1 [linux/amd64 linux/arm64]"},
		"podman save": {layoutWith(map[string]string{refName: "localhost/app:1"}).tar(t),
			"localhost/app:1 [linux/amd64 linux/arm64]"},

		"only a tag":  {layoutWith(map[string]string{refName: "latest"}).tar(t), "has no name"},
		"saved by ID": {dockerArchive("files").tar(t), "has no name"},
		"a wrong digest": {layoutWith(map[string]string{refName: "app@sha256:" + strings.Repeat("0", 64)}).tar(t),
			"another digest"},
		"an invalid name":     {dockerArchive("files", "App:1").tar(t), "not a valid image name"},
		"a changed layer":     {dockerArchive("other", "app:1").tar(t), "truncated or damaged"},
		"missing layers":      {withoutLayers.tar(t), "truncated or damaged"},
		"cut inside a file":   {docker[:514], "truncated or damaged"},
		"cut inside a header": {docker[:1100], "truncated or damaged"},
		"cut checksum":        {compressed[:len(compressed)-4], "truncated or damaged"},
		"empty":               {nil, "not an image archive"},
		"text":                {[]byte("hello"), "not an image archive"},
		"docker export":       {testArchive{"bin/sh": "x"}.tar(t), "not an image archive"},
	} {
		store := newStore(t)
		images, err := ReadArchive(t.Context(), bytes.NewReader(c.archive), store)
		var got []string
		for _, image := range images {
			got = append(got, fmt.Sprint(image.Name, " ", image.Platforms()))
			for _, m := range image.Manifests {
				check(t, store.Check(m.Digest, m.Size))
			}
		}
		if strings.Join(got, "; ") != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: ReadArchive() = %q, %v; want %q", name, got, err, c.want)
		}
	}
}
