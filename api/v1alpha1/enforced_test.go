package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestEnforceNodeAllocatable(t *testing.T) {
	for _, c := range [][2]string{
		{"[pods, kube-reserved], kubeReserved: {memory: 2Gi}", "<nil>"},
		{"[pods], config: {reservedSystemCPUs: '0'}", "<nil>"},
		{"[pod]", `[0]: "pod" is invalid`},
		{"[pods, kube-reserved]", "[1]: nothing is reserved; expected reservations in kubelet.kubeReserved"},
		{"[system-reserved-compressible]", "expected reservations in kubelet.systemReserved"},
		{"[kube-reserved, kube-reserved-compressible], kubeReserved: {cpu: 1m}", "kube-reserved is given twice"},
		{"[kube-reserved], kubeReserved: {cpu: 1m}, config: {kubeReservedCgroup: /a}", "Cgroup: it conflicts"},
	} {
		_, err := Parse("cluster.yaml", []byte(small+"kubelet: {enforceNodeAllocatable: "+c[0]+"}\n"))
		if !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%s: %v; expected %s", c[0], err, c[1])
		}
	}
}
