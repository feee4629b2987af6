package network

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
)

// bundledRelease is what we take of upstream's manifest, for the version in bundles.
//
//go:embed calico-release.yaml
var bundledRelease []byte

// calicoRelease is what depends on the version of Calico.
type calicoRelease struct {
	definitions, roles []map[string]any
	// images by the names of containers.
	images map[string]string
}

// calicoImages are the images of bundles by the names of upstream's containers.
func calicoImages() map[string]string {
	return map[string]string{"calico-node": "calico/node", "install-cni": "calico/cni",
		"calico-kube-controllers": "calico/kube-controllers", "calico-typha": "calico/typha"}
}

// releaseOf is that of the cluster file's manifest, or of the bundle.
func releaseOf(in component.Context) (calicoRelease, []plan.Finding) {
	own, text := in.Cluster.Network.Calico.Manifest, bundledRelease
	if own != "" {
		text = in.Cluster.CalicoManifest
	}
	r, err := readRelease(text)
	for _, container := range slices.Sorted(maps.Keys(calicoImages())) {
		if part, _ := in.Bundle.Image(calicoImages()[container]); own == "" {
			r.images[container] = part.Name
		} else if err == nil && r.images[container] == "" {
			err = fmt.Errorf("it has no container %s", container)
		}
	}
	if err != nil {
		return r, []plan.Finding{{Blocks: true, Message: fmt.Sprintf("network.calico.manifest: %s: %v", own, err),
			Remedy: "Take manifests/calico-typha.yaml of a release of Calico"}}
	}
	return r, Lacking(in.Cluster, in.Bundle)
}

// Lacking blocks a bundle without the Calico that a cluster needs of it.
func Lacking(c *cluster.Cluster, b *bundle.Bundle) []plan.Finding {
	if _, has := b.Image("calico/node"); has || !c.Network.UsesCalico() || c.Network.Calico.Manifest != "" {
		return nil
	}
	return []plan.Finding{{Blocks: true, Message: "the bundle of Kubernetes " + b.Kubernetes + " has no Calico",
		Remedy: "Add it: \"kubewright bundle build --kubernetes " + b.Kubernetes + " --with calico\""}}
}

func readRelease(manifest []byte) (calicoRelease, error) {
	r := calicoRelease{images: map[string]string{}}
	documents := yaml.NewYAMLToJSONDecoder(bytes.NewReader(manifest))
	for n := 1; ; n++ {
		var object map[string]any
		if err := documents.Decode(&object); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return r, fmt.Errorf("document %d: %w", n, err)
		}
		switch object["kind"] {
		case "CustomResourceDefinition":
			// It is false, which the API does not return: each plan would need a dry run to see that nothing differs.
			unstructured.RemoveNestedField(object, "spec", "preserveUnknownFields")
			r.definitions = append(r.definitions, object)
		case "ClusterRole":
			r.roles = append(r.roles, object)
		}
		for _, field := range []string{"initContainers", "containers"} {
			containers, _, _ := unstructured.NestedSlice(object, "spec", "template", "spec", field)
			for _, item := range containers {
				container, _ := item.(map[string]any)
				name, _ := container["name"].(string)
				r.images[name], _ = container["image"].(string)
			}
		}
	}
	if len(r.definitions) == 0 || len(r.roles) == 0 {
		return r, errors.New("it lacks Calico's CRDs or ClusterRoles")
	}
	return r, nil
}
