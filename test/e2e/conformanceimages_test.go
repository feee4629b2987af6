package e2e

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// substituteImage describes a replacement for an upstream image.
type substituteImage struct {
	// layers names files that testdata/conformance-layers.sh or cilium-images.sh writes.
	layers              []string
	entrypoint, command string
}

// conformanceImages returns the images that the conformance cases run, by name.
func conformanceImages() map[string]substituteImage {
	return map[string]substituteImage{
		"agnhost":           {[]string{"tools", "agnhost"}, "/agnhost", "pause"},
		"busybox":           {[]string{"busybox"}, "", "sh"},
		"glibc-dns-testing": {[]string{"tools"}, "", "bash"},
		"kitten":            {[]string{"tools", "agnhost", "kitten"}, "/agnhost", "test-webserver"},
		"nautilus":          {[]string{"tools", "agnhost", "nautilus"}, "/agnhost", "test-webserver"},
		"nginx":             {[]string{"tools"}, "", "nginx"},
		"nonewprivs":        {[]string{"busybox", "nonewprivs"}, "", "nnp"},
		"sample-apiserver":  {[]string{"busybox", "sample-apiserver"}, "/sample-apiserver", ""},
	}
}

// serveConformanceImages starts a mirror of registry.k8s.io at an address of this computer, and returns its URL. The
// nodes must pull the images, because some cases set imagePullPolicy to Always.
func serveConformanceImages(t *testing.T, address string, suite conformanceSuite) string {
	t.Helper()
	start := time.Now()
	listener, err := net.Listen("tcp", address+":0")
	noError(t, err)
	mirror := origin{Server: &httptest.Server{Listener: listener,
		Config: &http.Server{Handler: registry.New(registry.Logger(log.New(io.Discard, "", 0)))}}}
	mirror.Start()
	t.Cleanup(mirror.Close)

	layers := conformanceLayers(t, suite.programs)
	images := conformanceImages()
	references := strings.Fields(must(t, filepath.Join(suite.runner, "e2e.test"), "-list-images"))
	slices.Sort(references)
	for _, reference := range slices.Compact(references) {
		path := strings.TrimPrefix(reference, "registry.k8s.io/")
		repository, _, _ := strings.Cut(path, ":")
		if image, used := images[strings.TrimPrefix(repository, "e2e-test-images/")]; used {
			noError(t, remote.Write(mirror.tag(t, path), image.assemble(t, reference, layers)))
		} else if repository == "etcd" {
			mirror.publishImage(t, "etcd", path)
		}
	}
	testlog.Printf(t, "%5.1fs  publishing the images", time.Since(start).Seconds())
	return mirror.URL
}

// conformanceLayers returns the layers of the images by name.
func conformanceLayers(t *testing.T, programs string) map[string]v1.Layer {
	t.Helper()
	script, err := filepath.Abs("testdata/conformance-layers.sh")
	noError(t, err)
	dir := t.TempDir()
	must(t, "env", "-C", dir, script, programs, filepath.Join(upstreamModule(t, "Dir"), "test/images"))

	files, err := filepath.Glob(filepath.Join(dir, "*.tar"))
	noError(t, err)
	layers := map[string]v1.Layer{}
	for _, file := range files {
		layer, err := tarball.LayerFromFile(file, tarball.WithCompressedCaching)
		noError(t, err)
		layers[strings.TrimSuffix(filepath.Base(file), ".tar")] = layer
	}
	return layers
}

// assemble returns the image. A label gives each reference its own image ID, so that a Pod's status shows the tag that
// the Pod asked for.
func (i substituteImage) assemble(t *testing.T, reference string, layers map[string]v1.Layer) v1.Image {
	t.Helper()
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		Architecture: runtime.GOARCH, OS: "linux", RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			Entrypoint: strings.Fields(i.entrypoint), Cmd: strings.Fields(i.command),
			Env:    []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
			Labels: map[string]string{"replaces": reference},
		},
	})
	noError(t, err)
	for _, name := range i.layers {
		image, err = mutate.AppendLayers(image, layers[name])
		noError(t, err)
	}
	return image
}
