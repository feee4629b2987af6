package run_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// The add-on's Pod can start only on a worker that takes ten minutes, which is longer than the add-on's time limit.
func TestAddonWaitsForAHostThatIsBeingInstalled(t *testing.T) {
	const installation = 10 * time.Minute
	for name, c := range map[string]struct {
		workerAction plan.Verb
		podStarts    bool
		wantFailures int
	}{
		"a new worker":              {plan.Create, true, 0},
		"the Pod never starts":      {plan.Create, false, 1},
		"a change to an old worker": {plan.Update, true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				object := kubeapi.Object{Object: []byte(`{"kind": "Deployment", "metadata": {"name": "add-on"}}`)}
				probe := systemd.HTTPAnswers{Name: "add-on"}
				var l lab
				l.step(plan.Step{StepID: id("m1", "add-on"), Resources: []resource.Resource{object},
					Health: plan.Health{Ensures: []resource.Probe{probe}}},
					plan.StepChange{Changes: []plan.ResourceChange{{Resource: object.ID(), Action: plan.Create}}})
				l.step(plan.Step{StepID: id("m2", "runtime")},
					plan.StepChange{Changes: []plan.ResourceChange{{Action: c.workerAction}}})

				var installed atomic.Bool
				l.apply = func(_ context.Context, s plan.StepID) error {
					if s.Host == "m2" {
						time.Sleep(installation)
						installed.Store(true)
					}
					return nil
				}
				l.check = func(plan.StepID) (map[string]string, error) {
					if installed.Load() && c.podStarts {
						return nil, nil
					}
					return map[string]string{probe.ID().String(): "unschedulable"}, nil
				}

				r, err := l.run(t, t.Context())
				if err != nil || len(r.Failed) != c.wantFailures {
					t.Errorf("the run has the failures %v and the error %v; want %d failures", failures(r.Failed), err,
						c.wantFailures)
				}
			})
		})
	}
}
