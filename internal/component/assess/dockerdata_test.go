package assess_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestDockerIsNotRemovedWithTheUsersData(t *testing.T) {
	const keepsDocker = "runtime: {name: docker}"
	onlyPods := facts.Host{Docker: facts.Docker{Bundled: true}}
	volume := facts.Host{Docker: facts.Docker{Bundled: true, UserVolumes: []string{"pages"}}}
	both := volume
	both.Docker.UserContainers = []string{"db", "wiki"}

	for _, c := range []struct {
		name, file string
		host       facts.Host
		removed    *facts.Host
		want       string
	}{
		{name: "Docker stays", file: keepsDocker, host: both},
		{name: "only Pods", host: onlyPods, removed: &onlyPods},
		{name: "to containerd", host: both, want: "containers db, wiki; volume pages"},
		{name: "to CRI-O", file: "runtime: {name: cri-o}", host: volume, want: "Pods: volume pages"},
		{name: "a removed host", file: keepsDocker, removed: &volume, want: "removes old, so Docker on old"},
	} {
		leaving := []facts.Leaver{{InventoryHost: facts.InventoryHost{Name: "old"}, Host: c.removed}}
		got := assess.DockerDataLoss(clustertest.Addressed(t, c.file), map[string]facts.Host{"cp1": c.host}, leaving)
		if c.want == "" {
			if len(got) > 0 {
				t.Errorf("%s: got %+v; want no finding", c.name, got)
			}
			continue
		}

		if len(got) != 1 || !got[0].Blocks() || got[0].Host != "" || !strings.Contains(got[0].Message, c.want) {
			t.Fatalf("%s: got %+v; want one finding that blocks the plan with %q", c.name, got, c.want)
		}
		if got[0].Reason != condition.DockerDataLoss || got[0].Override().Blocks() {
			t.Errorf("%s: --allow DockerDataLoss does not override %+v", c.name, got[0])
		}
	}
}
