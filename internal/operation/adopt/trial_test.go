package adopt

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
)

// plannedTrial returns the trial for a cluster file that supplies one drop-in.
func plannedTrial(t *testing.T, dropIn string) takeover.ContainerdTrial {
	in := alltest.Topologies(t)["running, nothing changes"].Input(t)
	in.Cluster.Files = []cluster.File{{Content: []byte(dropIn),
		File: v1alpha1.File{Path: "/etc/containerd/conf.d/00-imported.toml"}}}
	var w applyRound
	w.Steps, _ = all.Standard(clustertest.Everything())(in)
	steps := w.trialSteps()
	if len(steps) != len(in.Cluster.Hosts) {
		t.Fatalf("%d of %d hosts have a trial", len(steps), len(in.Cluster.Hosts))
	}
	return resourcesOf[takeover.ContainerdTrial](steps[0])[0]
}

func TestTrialUsesTheFutureFilesButNotTheirPaths(t *testing.T) {
	trial := plannedTrial(t, "version = 3")
	if !strings.Contains(trial.Config, trial.DropInDir+"/*.toml") || trial.DropIns["00-imported.toml"] == "" ||
		trial.Program.From != bundle.ProgramPath("containerd") || trial.Program.Path == trial.Program.From {
		t.Errorf("the trial is %+v; want it to use its own drop-in directory with the imported file, and a copy of "+
			"the bundle's containerd", trial)
	}
}
