package controlplane

import (
	"strings"

	"github.com/kubewright/kubewright/internal/component"
)

// hardened returns the flags, common to all three components, that the CIS Kubernetes Benchmark requires and that do
// not affect workloads.
func hardened() map[string]string {
	return map[string]string{"profiling": "false", "tls-cipher-suites": strings.Join(component.CipherSuites(), ",")}
}
