package controlplane

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/rotation"
)

// followKeys has a program restart for the keys that it reads only when it starts.
func followKeys(pod *corev1.Pod, keys rotation.State) {
	marks := []string{keys.Content(rotation.Kubernetes)}
	switch pod.Name {
	case apiServer:
		// It reads its client certificate for kubelets again, but keeps connections that it made with the old one.
		marks = append(marks, keys.At(rotation.Kubelet, rotation.Issuing), keys.Accepts(rotation.Etcd),
			keys.Content(rotation.ServiceAccounts), keys.Content(rotation.Encryption))
	case controllerManager:
		marks = append(marks, keys.Content(rotation.ServiceAccounts)) // its controllers keep their tokens, too
		command := pod.Spec.Containers[0].Command
		for i, arg := range command {
			flag, _, _ := strings.Cut(arg, "=")
			signs := flag == "--cluster-signing-cert-file" || flag == "--cluster-signing-key-file"
			if signs && keys.Files[rotation.Signer] != "" {
				command[i] = flag + "=" + rotation.Signer
			}
		}
	}
	component.MarkKeys(pod, marks...)
}
