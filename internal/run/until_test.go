package run_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/plan"
)

// A node that is drained counts as disrupted until it is back, also if a run before drained it. So there is never more
// than one here.
func TestDisruptedUntilAnotherStep(t *testing.T) {
	for before, want := range map[string]string{
		"":   "drain w1, kubelet, node w1, drain w2, kubelet, node w2, drain w3, kubelet, node w3",
		"w3": "kubelet, node w3, drain w1, kubelet, node w1, drain w2, kubelet, node w2",
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &lab{groups: []plan.Group{{Name: "workers", Members: []string{"w1", "w2", "w3"}, AtOnce: 1,
				StopAfter: 1}}}
			for _, w := range []string{"w1", "w2", "w3"} {
				drain := plan.Step{StepID: id("cp", "drain "+w), Group: "workers", About: w, Until: id("cp", "node "+w)}
				if w == before {
					l.steps = append(l.steps, drain)
				} else {
					l.step(drain, disrupts)
				}
				l.step(plan.Step{StepID: id(w, "kubelet"), Group: "workers", Requires: after(drain.StepID)}, disrupts)
				l.step(plan.Step{StepID: drain.Until, About: w, Requires: after(id(w, "kubelet"))}, adds)
			}
			if r, err := l.run(t, t.Context()); err != nil || len(r.Failed)+len(r.Skipped) > 0 {
				t.Fatal(err, r)
			}
			var begun []string
			for _, line := range l.log {
				if words := strings.SplitN(line, " ", 4); words[1] == "begin" {
					begun = append(begun, words[3])
				}
			}
			if got := strings.Join(slices.Compact(begun), ", "); got != want {
				t.Errorf("drained before: %q: steps begin as %s; want %s", before, got, want)
			}
		})
	}
}
