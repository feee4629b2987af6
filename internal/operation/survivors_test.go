package operation_test

import (
	"errors"
	"maps"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
)

func TestApplyCreatesNoClusterOverSurvivors(t *testing.T) {
	for name, addFlag := range map[string]func(o *options, workers []string){
		"no flag": func(*options, []string) {},
		"--force": func(o *options, _ []string) { o.Allow.All = true },
		"--limit": func(o *options, _ []string) { o.Limit = []string{"c0", "c1", "c2"} },
		"--exclude": func(o *options, workers []string) {
			for _, w := range workers {
				o.Skipped = append(o.Skipped, facts.Skip{Host: w, Reason: facts.SkipExcluded})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			calm(t, func(f *simFleet) {
				if err := f.operator("a").apply(f.t.Context(), 1); err != nil {
					t.Fatal(err)
				}
				for _, name := range f.names[:3] {
					f.hosts[name] = newSimHost(f, name)
				}
				before := f.hosts["c0"].state()

				o := f.operator("b").options(1)
				addFlag(&o, f.names[3:])
				err := apply(o)
				refusal, refused := errors.AsType[*engine.IncompleteError](err)
				if !refused || len(refusal.Plan.Problems) != 1 ||
					refusal.Plan.Problems[0].Reason != condition.ControlPlaneLost {
					t.Errorf("the apply returned %v; want only ControlPlaneLost", err)
				}
				if after := f.hosts["c0"].state(); !maps.Equal(before, after) {
					t.Errorf("the apply changed c0 from %v to %v", before, after)
				}

				// A reset is the way to a new cluster.
				if err := errors.Join(f.operator("c").reset(f.t.Context()), apply(o)); err != nil && o.Limit == nil {
					t.Errorf("the reset and the next apply returned %v", err)
				}
			})
		})
	}
}
