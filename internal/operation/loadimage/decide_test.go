package loadimage

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle/content"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
)

const pause = "registry.k8s.io/pause:3.10"

// decideFor decides on images for one architecture. The cluster has one host for each runtime, a host that was never
// applied, and one that is down.
func decideFor(architecture string, names ...string) (Load, decision, error) {
	spec := &v1alpha1.Cluster{Runtime: v1alpha1.Runtime{Name: v1alpha1.Containerd}}
	v := engine.Snapshot{Cluster: &cluster.Cluster{Cluster: spec},
		Hosts:   map[string]facts.Host{"new": {Arch: "amd64"}},
		Missing: facts.UnreachableHosts{"down": {Detail: "timeout"}}}
	managed := map[string]collected.Managed{}
	for _, name := range []string{"down", v1alpha1.Containerd, v1alpha1.CRIO, v1alpha1.Docker, "new"} {
		spec.Hosts = append(spec.Hosts, v1alpha1.Host{Name: name, Roles: []v1alpha1.Role{v1alpha1.Worker}})
		if name != "down" && name != "new" {
			v.Hosts[name] = facts.Host{Arch: "amd64", Kubernetes: facts.Kubernetes{Runtime: name}}
			managed[name] = collected.Managed{Bundled: []string{pause}, Collected: []string{"r.test/chart:1"}}
		}
	}

	l := Load{Hosts: spec.Hosts}
	for _, name := range names {
		l.Images = append(l.Images, content.ArchivedImage{Name: name,
			Manifests: []v1.Descriptor{{Platform: &v1.Platform{OS: "linux", Architecture: architecture}}}})
	}
	d, err := l.decide(v, managed, nil)
	return l, d, err
}

func TestEachHostLoadsIntoTheRuntimeInUse(t *testing.T) {
	l, d, err := decideFor("amd64", "r.test/app:1", "r.test/chart:1", pause)
	if err != nil || len(d.steps) != 3 {
		t.Fatalf("decide() = %d steps, %v; want 3", len(d.steps), err)
	}
	loader := func(i int) collected.Loader { return d.steps[i].Resources[0].(collected.Archived).Loader }
	if c := loader(0).Containerd; c == nil || !c.Unmanaged || len(c.Images) != 1 || c.Images[0].Name != "r.test/app:1" {
		t.Errorf("containerd gets %+v; want only r.test/app:1, unmanaged", c)
	}
	if loader(1).CRIO == nil || loader(2).Docker == nil {
		t.Errorf("CRI-O and Docker get %+v and %+v", loader(1), loader(2))
	}

	for _, s := range d.steps {
		d.outcomes[s.Host] = Outcome{Status: Loaded}
	}
	result := d.result(l.Hosts)
	var statuses []Status
	for _, g := range result.Groups {
		statuses = append(statuses, g.Status)
	}
	if result.Succeeded() || !slices.Equal(statuses, []Status{Loaded, Unreachable, Failed}) ||
		!slices.Equal(result.Skipped, []string{"r.test/chart:1", pause}) {
		t.Errorf("the result is %+v; want two failures last, and two skipped images", result)
	}
}

func TestUnfitArchiveIsRefusedForAllHosts(t *testing.T) {
	for _, c := range []struct{ architecture, name, want string }{
		{"arm64", "r.test/app:1", "for linux/arm64, but not for linux/amd64"},
		{"amd64", pause, "never replaced: " + pause},
		{"amd64", "r.test/app@sha256:0", "docker: r.test/app@sha256:0 is named by a digest"},
	} {
		if _, _, err := decideFor(c.architecture, c.name); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("decide(%s for %s) = %v; want %q", c.name, c.architecture, err, c.want)
		}
	}
}
