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
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// bundledRelease is the part of the upstream manifest that Kubewright uses, for the Calico version in bundles.
//
//go:embed calico-release.yaml
var bundledRelease []byte

// calicoRelease holds the objects and images that depend on the Calico version.
type calicoRelease struct {
	definitions, roles []map[string]any
	// images holds the image names, by container name.
	images map[string]string
}

// calicoImages maps the upstream container names to the image names in bundles.
func calicoImages() map[string]string {
	return map[string]string{"calico-node": "calico/node", "install-cni": "calico/cni",
		"calico-kube-controllers": "calico/kube-controllers", "calico-typha": "calico/typha"}
}

// releaseOf returns the Calico release from the manifest that the cluster file names, or else the bundled release.
func releaseOf(in component.Context) (calicoRelease, []plan.Finding) {
	userManifest := in.Cluster.Network.Calico.Manifest
	text := bundledRelease
	if userManifest != "" {
		text = in.Cluster.CalicoManifest
	}

	release, err := readRelease(text)
	for _, container := range slices.Sorted(maps.Keys(calicoImages())) {
		if userManifest == "" { // the bundled release takes its images from the bundle
			part, _ := in.Bundle.Image(calicoImages()[container]) // Lacking reports a missing image
			release.images[container] = part.Name
		} else if err == nil && release.images[container] == "" { // a user's manifest must name all images itself
			err = fmt.Errorf("the manifest has no container named %s", container)
		}
	}
	if err != nil {
		remedy := "Use manifests/calico-typha.yaml from a Calico release"
		if errors.Is(err, errUnknownLayout) {
			remedy += " before v3.33. A new cluster can instead list any release in manifests, with provides: network"
		}
		return release, []plan.Finding{{Severity: plan.Error, Message: fmt.Sprintf("network.calico.manifest: %s: %v",
			userManifest, err),
			Remedy: remedy}}
	}
	return release, Lacking(in.Cluster, in.Bundle)
}

// Lacking returns a blocking finding if the cluster needs Calico from the bundle and the bundle does not contain it.
func Lacking(c *cluster.Cluster, b *bundle.Set) []plan.Finding {
	if _, has := b.Image("calico/node"); has || !slices.Contains(c.OptionalComponents(), "calico") {
		return nil
	}
	return []plan.Finding{component.Lacks(c, b, "Calico")}
}

// readRelease extracts the CRDs, the ClusterRoles and the container images from an upstream Calico manifest. It returns
// an error if they do not fit the workloads that Kubewright deploys for Calico.
func readRelease(manifest []byte) (calicoRelease, error) {
	release := calicoRelease{images: map[string]string{}}
	documents := yaml.NewYAMLToJSONDecoder(bytes.NewReader(manifest))
	for documentNumber := 1; ; documentNumber++ {
		var object map[string]any
		if err := documents.Decode(&object); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return release, fmt.Errorf("document %d: %w", documentNumber, err)
		}

		switch object["kind"] {
		case "CustomResourceDefinition":
			// The API omits this field when it is false, so every plan would need a dry run to confirm that nothing
			// differs.
			unstructured.RemoveNestedField(object, "spec", "preserveUnknownFields")
			release.definitions = append(release.definitions, object)
		case "ClusterRole":
			release.roles = append(release.roles, object)
		}

		for _, field := range []string{"initContainers", "containers"} {
			containers, _, _ := unstructured.NestedSlice(object, "spec", "template", "spec", field)
			for _, item := range containers {
				container, _ := item.(map[string]any)
				name, _ := container["name"].(string)
				release.images[name], _ = container["image"].(string)
				if err := checkContainerLayout(name, container); err != nil {
					return release, err
				}
			}
		}
	}

	if len(release.definitions) == 0 || len(release.roles) == 0 {
		return release, errors.New("the manifest lacks Calico's CRDs or ClusterRoles")
	}
	return release, release.checkObjectLayout()
}
