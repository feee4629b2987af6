package engine

import (
	"errors"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/revisions"
)

type intactFence struct{ Fence }

func (intactFence) Superseded() error { return nil }

func TestDowngradeIsRecordedOnlyWhenAllHostsHaveIt(t *testing.T) {
	for name, c := range map[string]struct {
		limit *plan.Limit
		err   error
		want  string
	}{
		"succeeded": {want: "v1.5.3"},
		"failed":    {err: errors.New("a host is unreachable"), want: "v1.5.4"},
		"limited":   {limit: &plan.Limit{}, want: "v1.5.4"},
	} {
		r := &Recorder{Spec: &v1alpha1.Cluster{}, Store: revisions.New(nil, nil), Fence: intactFence{}}
		x := &execution{}
		x.latest.Cluster = &cluster.Cluster{Cluster: r.Spec}
		x.latest.Complete = &Complete{File: []byte("file"), Limit: c.limit, Installation: history.Installation{
			Software: history.Software{Revision: 1, Versions: map[string]string{"runc": "v1.5.3"}},
			During:   map[string]string{"runc": "v1.5.4"}}}
		x.latest.plan = &plan.Plan{Steps: []plan.StepChange{{Changes: []plan.ResourceChange{{Action: plan.Remove}}}}}
		if err := r.beforeSteps(t.Context(), x.latest, x.latest.plan); err != nil {
			t.Fatal(err)
		}

		r.end(t.Context(), x, c.err)
		if got := r.Store.Log().Versions["runc"]; got != c.want {
			t.Errorf("%s: recorded %q, want %s", name, got, c.want)
		}
	}
}
