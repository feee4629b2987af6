package kubelet

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

// Validation accepts managed fields that have Kubewright's own value, so it must know those values.
func TestOwnConfigurationIsValidInTheClusterFile(t *testing.T) {
	const file = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: c\n" +
		"hosts: [{name: m1, address: 192.0.2.1, roles: [control-plane]}]\nkubelet:\n  kubeReserved: {cpu: 1}\n"
	own, err := Configuration(clustertest.LoadCluster(t, file))
	if err != nil {
		t.Fatal(err)
	}
	pasted := file + "  config:\n    " + strings.ReplaceAll(own, "\n", "\n    ")
	if got, err := Configuration(clustertest.LoadCluster(t, pasted)); err != nil || got != own {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got, own)
	}
}
