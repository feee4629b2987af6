package files_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func readIdentity(t *testing.T, env *resource.Env) facts.Identity {
	t.Helper()
	r, err := env.Files.Open(files.IdentityPath)
	if err != nil {
		t.Fatal(err)
	}
	var id facts.Identity
	if err := json.NewDecoder(r).Decode(&id); err != nil {
		t.Fatal(err)
	}
	return id
}

func TestIdentityIsTheClusters(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	resourcetest.Settled(t, files.Identity{Cluster: "abc", ClusterName: "prod"}, env)
	first := readIdentity(t, env)
	if first.Cluster != "abc" || first.ClusterName != "prod" {
		t.Errorf("the identity is %+v; want cluster abc, named prod", first)
	}

	renamed := files.Identity{Cluster: "abc", ClusterName: "production"}
	o, err := renamed.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	d := renamed.Diff(o)
	if len(d) != 1 || d[0].String() != "cluster: prod → production" {
		t.Errorf("after renaming the cluster: got diff %v", d)
	}

	resourcetest.Settled(t, renamed, env)
	if second := readIdentity(t, env); second.Cluster != "abc" || second.ClusterName != "production" {
		t.Errorf("after renaming, the identity is %+v; want cluster abc, named production", second)
	}
}

func TestIdentityOfOthersStays(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	resourcetest.Write(files.IdentityPath, `{"machine":"1","cluster":"xyz","clusterName":"test"}`)(t, m, env)
	if err := (files.Identity{Cluster: "abc"}).Undo(t.Context(), env,
		resource.Observed{State: resource.Absent}); err != nil {
		t.Fatal(err)
	}

	if id := readIdentity(t, env); id.Cluster != "xyz" {
		t.Errorf("after Undo for cluster abc, the identity is %+v; want cluster xyz to remain", id)
	}
	resourcetest.Write(files.IdentityPath, `{"machine`)(t, m, env)
	if _, err := (files.Identity{Cluster: "abc"}).Observe(t.Context(), env); err == nil ||
		!strings.Contains(err.Error(), "is corrupt") {
		t.Errorf("with a corrupt file: %v", err)
	}
}
