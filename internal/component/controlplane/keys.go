package controlplane

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
)

// followKeys marks a Pod so that it is replaced when a key changes that is read only at startup or that long-lived
// connections depend on. All control plane Pods on the host are replaced: leaders exit when their API server stops
// anyway, and the kubelet would restart them with a growing back-off.
func followKeys(pod *corev1.Pod, keys rotation.State) {
	keyuse.Mark(pod, keys.Content(rotation.Kubernetes), keys.At(rotation.Kubelet, rotation.Issuing),
		keys.Accepts(rotation.Etcd), keys.Content(rotation.ServiceAccounts), keys.Content(rotation.Encryption))

	// During a CA rotation ca.crt may hold two CAs, and the controller manager refuses to sign with such a file. Point
	// it to the file that holds only the signing CA and its key.
	command := pod.Spec.Containers[0].Command
	for i, arg := range command {
		flag, _, _ := strings.Cut(arg, "=")
		isSigningFlag := flag == "--cluster-signing-cert-file" || flag == "--cluster-signing-key-file"
		if isSigningFlag && keys.Files[rotation.Signer] != "" {
			command[i] = flag + "=" + rotation.Signer
		}
	}
}
