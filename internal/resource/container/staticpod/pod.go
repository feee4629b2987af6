// Package staticpod builds static Pod manifests in the same form as kubeadm 1.37 (cmd/kubeadm/app/util/staticpod and
// util/arguments.go), and starts, checks and stops their Pods. It never calls the Kubernetes API.
package staticpod

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Dir is the kubelet's static Pod directory.
const Dir = "/etc/kubernetes/manifests"

// systemNodeCritical is the value of the system-node-critical PriorityClass. A static Pod must set it explicitly,
// because no admission controller resolves the class name.
const systemNodeCritical = 2000001000

// Pod returns a host-network Pod with a single container (ComponentPod in kubeadm).
func Pod(c corev1.Container, mounts []Mount, annotations map[string]string) corev1.Pod {
	c.ImagePullPolicy = corev1.PullIfNotPresent
	var volumes []corev1.Volume
	c.VolumeMounts, volumes = mountsAndVolumes(mounts)
	return corev1.Pod{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: metav1.ObjectMeta{
			Name: c.Name, Namespace: metav1.NamespaceSystem,
			Labels:      map[string]string{"component": c.Name, "tier": "control-plane"},
			Annotations: annotations,
		},
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{c}, Volumes: volumes,
			Priority: new(int32(systemNodeCritical)), PriorityClassName: "system-node-critical",
			HostNetwork: true,
			SecurityContext: &corev1.PodSecurityContext{SeccompProfile: &corev1.SeccompProfile{
				Type: corev1.SeccompProfileTypeRuntimeDefault}},
		},
	}
}

// Requests converts a map such as {"cpu": "100m"} into resource requests.
func Requests(of map[corev1.ResourceName]string) corev1.ResourceRequirements {
	list := corev1.ResourceList{}
	for name, quantity := range of {
		list[name] = resource.MustParse(quantity)
	}
	return corev1.ResourceRequirements{Requests: list}
}
