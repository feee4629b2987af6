package run_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Steps that start while their prerequisite only has to stay healthy can finish before it. They must not hide its later
// failure from the steps that follow them.
func TestEarlyStartHidesNoFailure(t *testing.T) {
	const never = -1
	for name, c := range map[string]struct {
		breaks bool
		host   string
		change plan.StepChange
		start  int // of the last step, in seconds
	}{
		"the same host goes on":         {host: "m1", change: disrupts, start: 3},
		"another host waits":            {host: "m2", change: disrupts, start: 13},
		"a failure stops the same host": {breaks: true, host: "m1", change: disrupts, start: never},
		"a failure stops another host":  {breaks: true, host: "m2", change: disrupts, start: never},
		"a failure allows a new file":   {breaks: true, host: "m2", change: adds, start: 43},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := lab{options: run.Options{HealthyWithin: 30 * time.Second}}
				runtime := id("m1", "runtime")
				kubelet := id("m1", "kubelet")
				labels := id("m1", "labels")
				l.step(plan.Step{StepID: runtime, Health: plan.Health{HealthyFor: 12 * time.Second,
					Ensures: []resource.Probe{systemd.UnitActive{Name: "containerd"}}}}, disrupts)
				l.step(plan.Step{StepID: kubelet, Order: plan.Order{Requires: after(runtime)}}, disrupts)
				l.step(plan.Step{StepID: labels, Order: plan.Order{Requires: after(kubelet)}}, adds)
				l.step(plan.Step{StepID: id(c.host, "last"), Order: plan.Order{Requires: after(labels)}}, c.change)

				l.check = func(plan.StepID) (map[string]string, error) {
					if c.breaks && time.Since(l.start) > 2*time.Second {
						return map[string]string{"containerd": "it crashed"}, nil
					}
					return nil, nil
				}

				r, err := l.run(t, t.Context())
				if got := l.at("begin " + c.host + " last"); err != nil || r.Interrupted || got != c.start {
					t.Errorf("the last step started after %d s, want %d: %+v, %v: %q", got, c.start, r, err, l.log)
				}
				if c.start == never {
					checkLines(t, "skipped", failures(r.Skipped), c.host+` last: step "runtime" failed on m1`)
				}
			})
		})
	}
}
