package operation

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// checkPreparation enforces that joined hosts are prepared one per group at a time. Without faults, one host of the
// whole cluster goes first.
func (w *clusterModel) checkPreparation(step plan.StepID) {
	if _, joined := w.existing[step.Host]; !w.prepares || !joined || step.Name != hostprep.Step {
		return
	}
	group := func(id plan.StepID) string { return cluster.GroupOf(*w.input.Cluster.Host(id.Host)) }
	for i, other := range w.round.prepared {
		canary := i == 0 && len(w.faults) == 0 && !w.healed &&
			!w.machines[other.Host].inactive[systemd.KubeletUnit] // a broken host proves nothing
		if !w.round.done[other] && !w.round.failed[other] && (canary || group(other) == group(step)) {
			w.violation("%s starts during %s", step, other)
		}
	}
	w.round.prepared = append(w.round.prepared, step)
}

func TestHostPreparationRollsDespiteFaults(t *testing.T) {
	for _, name := range []string{"running, nothing changes", "running, hosts are added"} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, alltest.Topologies(t)[name])
			c := trial{rollout: true, prepares: true}
			for _, c.faults = range faultCases(s.explore(t, c), rand.New(rand.NewPCG(hash(name), 1))) {
				if !t.Failed() && inSample(name, c) {
					s.explore(t, c)
				}
			}
		})
	}
}

func TestRollingPreparationDoesNotBlockRepairs(t *testing.T) {
	s := newScenario(t, alltest.Topologies(t)["running, nothing changes"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{prepares: true})
		for _, m := range w.machines {
			m.inactive[systemd.KubeletUnit] = true
		}
		w.converge(w.apply())
	})
}
