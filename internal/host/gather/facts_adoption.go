package gather

import (
	"path"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// adoption adds the facts about a node that another installer created.
func (g *gatherer) adoption(k *facts.Kubernetes) {
	var record facts.AdoptionRecord
	g.decodeRecord(facts.AdoptionFile, &record)
	k.Adoption = record.Stage
	if k.Joined && k.Runtime == "" {
		k.ForeignRuntime = container.Foreign(g.content)
		k.ForeignMinor, _ = container.RunningMinor(g.ctx, g.env) // empty if it does not respond
	}
}

// encryptionConfigPath returns the host path of the API server's encryption configuration. It differs from the
// standard path only while another installer's manifest is in use.
func encryptionConfigPath(host resource.Files) string {
	manifest, _ := owned.ReadFile(host, manifests+"/kube-apiserver.yaml") // gathering the manifests reports errors
	_, flags := parseManifest(manifest)
	inPod := flags["encryption-provider-config"]
	var pod corev1.Pod
	// Only Kubewright's own manifests have the annotation.
	if inPod == "" || yaml.Unmarshal(manifest, &pod) != nil || pod.Annotations[resource.ManifestAnnotation] != "" {
		return credential.EncryptionConfig
	}

	// Translate the path through the deepest hostPath mount that contains it, because that mount hides the others.
	onHost := credential.EncryptionConfig
	deepest := ""
	for _, m := range pod.Spec.Containers[0].VolumeMounts {
		mountPath := path.Clean(m.MountPath) + "/"
		rest, within := strings.CutPrefix(path.Clean(inPod)+"/", mountPath)
		volume := lists.First(pod.Spec.Volumes, func(volume corev1.Volume) bool { return volume.Name == m.Name })
		if within && volume.HostPath != nil && len(mountPath) > len(deepest) {
			onHost = path.Join(volume.HostPath.Path, m.SubPath, rest)
			deepest = mountPath
		}
	}
	return onHost
}
