package controlplane

import (
	"strings"

	"github.com/kubewright/kubewright/internal/component"
)

// hardened are flags of all three programs that the CIS Kubernetes Benchmark asks for, and that no workload notices.
func hardened() map[string]string {
	return map[string]string{"profiling": "false", "tls-cipher-suites": strings.Join(component.CipherSuites(), ",")}
}
