package preflight

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestSwitchedOff(t *testing.T) {
	c := clustertest.RingCluster(t, `
apiServer:
  extraArgs: {disable-admission-plugins: "AlwaysPullImages,NodeRestriction", authorization-mode: "Node,RBAC"}
controllerManager: {extraArgs: {controllers: "*,-tokencleaner,-nodeipam"}}
etcd: {extraArgs: {feature-gates: InitialCorruptCheck=false}}
`)
	var got []string
	for _, p := range extraArgs(c) {
		if p.Blocks || p.Remedy == "" {
			t.Errorf("%+v blocks, or has no remedy", p)
		}
		got = append(got, p.Message)
	}

	want := []string{
		"etcd.extraArgs.feature-gates contains InitialCorruptCheck=false: an etcd member with corrupt data starts " +
			"and serves that data",
		"apiServer.extraArgs.disable-admission-plugins contains NodeRestriction: a kubelet can modify other nodes " +
			"and delete their Pods",
		"controllerManager.extraArgs.controllers contains -tokencleaner: expired bootstrap tokens are not deleted",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got warnings %q; want %q", got, want)
	}
}

func TestRelativePathOfAFlag(t *testing.T) {
	got := extraArgs(clustertest.RingCluster(t, "scheduler: {extraArgs: {config: profiles.yaml}}\n"))
	if len(got) != 1 || !got[0].Blocks || !strings.Contains(got[0].Message, "scheduler.extraArgs.config") {
		t.Errorf("got findings %+v", got)
	}
}
