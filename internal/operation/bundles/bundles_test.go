package bundles

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestChooseReference(t *testing.T) {
	plane := []v1alpha1.Role{v1alpha1.ControlPlane}
	c := &cluster.Cluster{Cluster: &v1alpha1.Cluster{Hosts: []v1alpha1.Host{
		{Name: "w1", Roles: []v1alpha1.Role{v1alpha1.Worker}}, {Name: "c1", Roles: plane}, {Name: "c2", Roles: plane}}}}
	arm := &bundle.Bundle{Kubernetes: "v1.37.3", Platform: "linux/arm64"}
	amd := &bundle.Bundle{Kubernetes: "v1.37.1", Platform: "linux/amd64"}
	member := facts.Host{Arch: "arm64", Identity: facts.Identity{Cluster: "x"}}
	for name, test := range map[string]struct {
		hosts map[string]facts.Host
		want  *bundle.Bundle
	}{
		"no host is reachable":    {nil, amd},
		"only a worker is arm64":  {map[string]facts.Host{"w1": member, "c1": {Arch: "amd64"}}, amd},
		"only a worker is amd64":  {map[string]facts.Host{"w1": {Arch: "amd64"}, "c1": {Arch: "arm64"}}, arm},
		"new, mixed":              {map[string]facts.Host{"c1": {Arch: "arm64"}, "c2": {Arch: "amd64"}}, amd},
		"an amd64 host is added":  {map[string]facts.Host{"c1": member, "c2": {Arch: "amd64"}}, arm},
		"no bundle for any plane": {map[string]facts.Host{"w1": member, "c1": {Arch: "s390x"}}, nil},
	} {
		if got := Reference([]*bundle.Bundle{arm, amd}, CorePlatforms(c, test.hosts)); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}

func TestSavedPlanNamesEveryBundle(t *testing.T) {
	arm := &bundle.Bundle{Kubernetes: "v1.37.1", Platform: "linux/arm64", Digest: "arm"}
	stored := []*bundle.Bundle{{Kubernetes: "v1.37.1", Platform: "linux/amd64", Digest: "amd"}, arm}
	saved := plan.Saved{Kubernetes: "v1.37.1", Bundle: "amd", OtherBundles: OtherDigests(
		bundle.NewSet(stored[0], stored...), map[string]facts.Host{"c1": {Arch: "amd64"}, "w1": {Arch: "arm64"}})}
	if got, err := SavedReference(stored, saved); err != nil || len(got) != 1 || got[0] != stored[0] {
		t.Errorf("SavedReference(%+v) = %v, %v; want only the amd64 bundle", saved, got, err)
	}
	arm.Digest = "rebuilt"
	if _, err := SavedReference(stored, saved); err == nil || !strings.Contains(err.Error(),
		"linux/arm64 has changed") {
		t.Errorf("after a rebuild: %v", err)
	}
}
