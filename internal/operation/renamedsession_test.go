package operation_test

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// withResets returns the simulation's components, plus a step that resets each host being removed.
func withResets(o *simOperator) all.Components {
	return func(w all.Input) ([]plan.Step, []plan.Finding) {
		steps, problems := o.components(1)(w)
		for _, l := range w.Leaving {
			if l.Host != nil {
				steps = append(steps, plan.Step{StepID: plan.StepID{Host: l.Name, Name: "reset"},
					Disruption: plan.Disruption{Leaves: l.Name}, Action: plan.Reset{}})
			}
		}
		return steps, problems
	}
}

func (f *simFleet) rename(from, to string) {
	spec := *f.spec
	spec.Hosts = slices.Clone(spec.Hosts)
	spec.Hosts[slices.IndexFunc(spec.Hosts, func(h v1alpha1.Host) bool { return h.Name == from })].Name = to
	f.spec = &spec
	f.hosts[to] = f.hosts[from]
}

// TestRenamedHostLeavesAndJoins renames a worker and a control plane. In a single run, each is removed under its old
// name and joins under the new one, and no changes remain afterwards.
func TestRenamedHostLeavesAndJoins(t *testing.T) {
	for _, from := range []string{"w3", "c1"} {
		t.Run(from, func(t *testing.T) {
			calm(t, func(f *simFleet) {
				if err := f.operator("a").apply(context.Background(), 1); err != nil {
					t.Fatal(err)
				}

				to := from[:1] + "9"
				f.rename(from, to)
				o := f.operator("b")
				var h listener
				p := o.with(withResets(o))
				p.Events = h.record
				p.LockFirst = true
				if err := apply(p); err != nil {
					t.Fatal(err)
				}

				left := h.index(func(v event.Event) bool {
					return v.Kind == event.StepDone && v.Host == from && v.Step == "reset"
				})
				came := h.index(func(v event.Event) bool { return v.Kind == event.StepStarted && v.Host == to })
				if left < 0 || came < left {
					t.Errorf("the host was removed at event %d and joined at event %d", left, came)
				}
				if got := f.hosts[to].config(); got != "version 1 of "+to+"\n" {
					t.Errorf("the service's configuration is %q", got)
				}

				r, err := f.hosts["c0"].machine.Env(nil).Files.Open(protocol.InventoryFile)
				if err != nil {
					t.Fatal(err)
				}
				known, err := io.ReadAll(r)
				if err != nil || strings.Contains(string(known), `"name": "`+from+`"`) ||
					!strings.Contains(string(known), `"name": "`+to+`"`) {
					t.Errorf("the inventory is %s, %v", known, err)
				}

				o = f.operator("c")
				s, err := open(context.Background(), o.with(withResets(o)))
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close()
				if p, err := s.Plan(context.Background()); err != nil || !p.Empty() || len(p.Problems) > 0 {
					t.Errorf("the next plan is %+v, %v", p, err)
				}
			})
		})
	}
}
