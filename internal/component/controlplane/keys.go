package controlplane

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/rotation"
)

// followKeys has a control plane restart for the keys that it reads only when it starts, or keeps connections by. All
// its Pods are replaced: leaders end with their API server anyway, and the kubelet would wait longer each time before
// it restarts them.
func followKeys(pod *corev1.Pod, keys rotation.State) {
	component.MarkKeys(pod, keys.Content(rotation.Kubernetes), keys.At(rotation.Kubelet, rotation.Issuing),
		keys.Accepts(rotation.Etcd), keys.Content(rotation.ServiceAccounts), keys.Content(rotation.Encryption))
	command := pod.Spec.Containers[0].Command
	for i, arg := range command {
		flag, _, _ := strings.Cut(arg, "=")
		signs := flag == "--cluster-signing-cert-file" || flag == "--cluster-signing-key-file"
		if signs && keys.Files[rotation.Signer] != "" {
			command[i] = flag + "=" + rotation.Signer
		}
	}
}
