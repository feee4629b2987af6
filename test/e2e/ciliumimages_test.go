package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"sigs.k8s.io/yaml"
)

// ciliumWithoutEnvoy holds the values that the images of cilium-images.sh need.
const ciliumWithoutEnvoy = "envoy: {enabled: false}\nl7Proxy: false\n"

// publishCilium serves Cilium's unchanged chart and the test-only images, which it builds unless they are cached. file
// is a cluster file with Cilium's entry. The result is that file with this server as the repository, and with the
// values file cilium.yaml. agentLayers are added to the agent's image.
func (s origin) publishCilium(t *testing.T, file string, agentLayers ...v1.Layer) string {
	t.Helper()
	dir := strings.TrimSpace(must(t, "./cilium-images.sh"))
	metadata, err := os.ReadFile(filepath.Join(dir, "chart/Chart.yaml"))
	noError(t, err)
	var chart struct{ Version string }
	noError(t, yaml.Unmarshal(metadata, &chart))

	layers := map[string]v1.Layer{}
	for _, name := range []string{"tools", "agent", "operator"} {
		layers[name], err = tarball.LayerFromFile(filepath.Join(dir, name+".tar.gz"))
		noError(t, err)
	}

	publish := func(repository string, names []string, extra ...v1.Layer) {
		path := "cilium/" + repository + ":v" + chart.Version
		image, err := mutate.AppendLayers(substituteImage{layers: names}.assemble(t, "quay.io/"+path, layers), extra...)
		noError(t, err)
		noError(t, remote.Write(s.tag(t, path), image))
	}
	publish("cilium", []string{"tools", "agent"}, agentLayers...)
	publish("operator-generic", []string{"operator"})

	before, after, found := strings.Cut(file, "https://helm.cilium.io\n")
	if !found {
		t.Fatalf("the cluster file does not name Cilium's repository:\n%s", file)
	}
	return before + s.publishInRepository(t, filepath.Join(dir, "chart"), "cilium", chart.Version) +
		"\n  valuesFiles: [cilium.yaml]\n" + after
}

// lastingClangLayer returns a layer that puts testdata/lasting-clang.sh before clang in the PATH.
func lastingClangLayer(t *testing.T) v1.Layer {
	t.Helper()
	root := t.TempDir()
	must(t, "install", "-D", "testdata/lasting-clang.sh", filepath.Join(root, "usr/local/bin/clang"))
	archive := filepath.Join(t.TempDir(), "clang.tar")
	must(t, "tar", "-C", root, "-cf", archive, "usr/local/bin/clang")

	layer, err := tarball.LayerFromFile(archive)
	noError(t, err)
	return layer
}
