package cluster_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

func TestSelectMatchesNamesPoolsAndRoles(t *testing.T) {
	worker := []v1alpha1.Role{v1alpha1.Worker}
	hosts := []v1alpha1.Host{
		{Name: "c1", Roles: []v1alpha1.Role{v1alpha1.ControlPlane, v1alpha1.Worker}},
		{Name: "w1", Roles: worker, Pool: "gpu"},
		{Name: "db", Roles: worker, Pool: "gpu"},
		{Name: "w3", Roles: worker, Pool: "db"},
		{Name: "registry", Roles: []v1alpha1.Role{v1alpha1.RegistryRole}},
	}

	const unknown = " matches no host in the cluster file"
	for terms, want := range map[string]string{
		"all":                "c1 w1 db w3 registry",
		"worker":             "c1 w1 db w3",
		"w3 gpu w1":          "w1 db w3",
		"role=control-plane": "c1",
		"host=db":            "db",
		"pool=db":            "w3",
		"registry":           "registry", // both meanings match the same host
		"db":                 `"db" is ambiguous`,
		"w1 w9":              `"w9"` + unknown,
		"etcd":               `"etcd"` + unknown,
		"pool=":              `"pool="` + unknown,
		"host=gpu":           `"host=gpu"` + unknown,
		"":                   "no hosts are selected",
	} {
		selected, err := cluster.Select(hosts, strings.Fields(terms))
		got := strings.Join(cluster.Names(selected), " ")
		if err != nil {
			got, _, _ = strings.Cut(err.Error(), ";")
		}
		if got != want {
			t.Errorf("Select(%s) = %s, want %s", terms, got, want)
		}
	}

	hosts[1].Pool = "all"
	for _, term := range []string{"all", ""} {
		if selected, err := cluster.Select(hosts, []string{term}); err == nil {
			t.Errorf("with a pool named all, %q selects %s", term, cluster.Names(selected))
		}
	}
}
