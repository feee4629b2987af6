package component

import (
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// APIVersion returns the Kubernetes version in a host's API server manifest, such as "v1.37.1", or "" if there is no
// manifest.
func APIVersion(f facts.Host) string {
	_, tag, _ := strings.Cut(path.Base(f.Kubernetes.Manifests["kube-apiserver.yaml"]), ":")
	return tag
}
