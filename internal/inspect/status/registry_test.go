package status

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestPublicRegistryFailsUntilDecided(t *testing.T) {
	for public, want := range map[*bool]string{nil: "wrong RegistryUndecided;", new(true): "", new(false): ""} {
		spec := &v1alpha1.Cluster{Registry: v1alpha1.OwnRegistry{Public: public},
			Hosts: []v1alpha1.Host{{Name: "r1", Roles: []v1alpha1.Role{v1alpha1.RegistryRole}}}}
		checker := &checker{statusData: &statusData{cluster: &cluster.Cluster{Cluster: spec},
			hosts: map[string]facts.Host{"r1": {Registry: facts.Registry{Installed: true, Public: true}}}}}
		checker.addRegistryFindings()

		got := ""
		for _, f := range checker.list {
			got += fmt.Sprintf("%s %s;", f.Severity, f.Reason)
		}
		if got != want {
			t.Errorf("with registry.public set = %t, the findings are %q; want %q", public != nil, got, want)
		}
	}
}
