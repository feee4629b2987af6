package component

import (
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// HasAPIServer reports whether a host currently has an API server manifest.
func HasAPIServer(f facts.Host) bool {
	_, exists := f.Kubernetes.Manifests["kube-apiserver.yaml"]
	return exists
}

// ControlPlanePods returns the names of the control plane's static Pods. It excludes etcd, which must keep running
// until its member is removed.
func ControlPlanePods() []string {
	return []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"}
}

// SeparatesEvents reports whether a host's API server stores events in a separate etcd cluster.
func SeparatesEvents(f facts.Host) bool { return f.Kubernetes.Settings[facts.EtcdOverrides] != "" }

// APIVersion returns the Kubernetes version in a host's API server manifest, such as "v1.37.1", or "" if there is no
// manifest.
func APIVersion(f facts.Host) string {
	_, tag, _ := strings.Cut(path.Base(f.Kubernetes.Manifests["kube-apiserver.yaml"]), ":")
	return tag
}
