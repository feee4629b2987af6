package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

func TestSelectHosts(t *testing.T) {
	worker := []v1alpha1.Role{v1alpha1.Worker}
	hosts := []v1alpha1.Host{{Name: "c1", Roles: []v1alpha1.Role{v1alpha1.ControlPlane}},
		{Name: "w1", Roles: worker}, {Name: "w2", Roles: worker, Pool: "gpu"}}
	for args, want := range map[string]string{
		"w2 c1":          "[c1 w2], unnamed []",
		"worker":         "[w1 w2], unnamed [w1 w2]",
		"gpu,c1":         "[c1 w2], unnamed [w2]",
		"all host=w1 w2": "[c1 w1 w2], unnamed [c1]",
		"w1 wroker":      `"wroker" matches no host`,
		"w1,":            `"" matches no host`,
	} {
		selected, unnamed, err := selectHosts(hosts, strings.Fields(args))
		got := fmt.Sprintf("%v, unnamed %v", cluster.Names(selected), unnamed)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("selectHosts(%q) = %s; want %s", args, got, want)
		}
	}
}
