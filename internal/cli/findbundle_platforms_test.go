package cli

import (
	"os"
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
	arm, amd := &bundle.Bundle{Kubernetes: "v1.37.3", Platform: "linux/arm64"},
		&bundle.Bundle{Kubernetes: "v1.37.1", Platform: "linux/amd64"}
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
		if got := chooseReference([]*bundle.Bundle{arm, amd}, corePlatforms(c, test.hosts)); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}

func TestSavedPlanNamesEveryBundle(t *testing.T) {
	arm := &bundle.Bundle{Kubernetes: "v1.37.1", Platform: "linux/arm64", Digest: "arm"}
	stored := []*bundle.Bundle{{Kubernetes: "v1.37.1", Platform: "linux/amd64", Digest: "amd"}, arm}
	saved := plan.Saved{Kubernetes: "v1.37.1", Bundle: "amd", OtherBundles: otherDigests(
		bundle.NewSet(stored[0], stored...), map[string]facts.Host{"c1": {Arch: "amd64"}, "w1": {Arch: "arm64"}})}
	if got, err := savedReference(stored, saved); err != nil || len(got) != 1 || got[0] != stored[0] {
		t.Errorf("got %v, %v", got, err)
	}
	arm.Digest = "rebuilt"
	if _, err := savedReference(stored, saved); err == nil || !strings.Contains(err.Error(),
		"linux/arm64 has changed") {
		t.Errorf("after a rebuild: %v", err)
	}
}

func TestBundlesOfUnusedPlatformsAreIgnored(t *testing.T) {
	c := newMemoryCluster(t)
	c.arch = "amd64"
	c.run("plan --out before.plan")
	addEmptyBundlesFor(t, "linux/arm64", "v1.37.1", "v1.37.3")
	if out, code := c.run("apply --yes"); code != 0 {
		t.Fatalf("apply exited with %d:\n%s", code, out)
	}
	if out, code := c.run("plan --out after.plan"); code != 0 {
		t.Fatalf("plan exited with %d:\n%s", code, out)
	}
	read := func(file string) plan.Saved {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		saved, _, err := plan.ParseSaved(content)
		if err != nil {
			t.Fatal(err)
		}
		return saved
	}
	before, after := read("before.plan"), read("after.plan")
	if after.Kubernetes != "v1.37.1" || after.Bundle != before.Bundle || after.OtherBundles != nil {
		t.Errorf("saved %+v, and before that %+v", after, before)
	}
	if out, code := c.run("apply after.plan"); code != 0 {
		t.Errorf("applying the saved plan exited with %d:\n%s", code, out)
	}
	const want = `"kubewright bundle pull --kubernetes v1.37.3 --platform linux/amd64"`
	for _, command := range []string{"plan", "apply --yes"} {
		if out, code := c.run(command + " --kubernetes v1.37.3"); code == 0 || !strings.Contains(out, want) {
			t.Errorf("%s without a bundle for the host exited with %d:\n%s", command, code, out)
		}
	}
}

func TestSavedPlanForAnotherPlatformIsStale(t *testing.T) {
	c := newMemoryCluster(t)
	c.arch = "amd64"
	addEmptyBundlesFor(t, "linux/arm64", "v1.37.1")
	c.run("plan --out amd64.plan")
	c.arch = "arm64"
	if out, code := c.run("apply amd64.plan"); code == 0 || !strings.Contains(out, errStale.Error()) {
		t.Errorf("apply exited with %d:\n%s", code, out)
	}
}
