package engine

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

func TestUnchangedEntryAwaitsCustomResourcesOnlyForANewEntry(t *testing.T) {
	scope := workload.Scope{CustomResources: true}
	db := plan.Step{StepID: plan.StepID{Name: "manifest db"}, Application: "db",
		Health: plan.Health{Ensures: []resource.Probe{objectset.Ready{Scope: scope}, helm.Ready{Scope: scope}}}}
	web := plan.Step{StepID: plan.StepID{Name: "manifest web"}, Application: "web",
		Order: plan.Order{Requires: []plan.Prerequisite{plan.After(db.StepID)}}}
	create := []plan.ResourceChange{{Action: plan.Create}}
	update := []plan.ResourceChange{{Action: plan.Update}}
	for name, c := range map[string]struct {
		db, web     []plan.ResourceChange
		reason      condition.Reason
		runs, waits bool
	}{
		"no changes":         {nil, nil, condition.Unreconciled, false, false},
		"web changes":        {nil, update, condition.Unreconciled, false, false},
		"a Pod is not ready": {nil, nil, condition.NotReady, true, false},
		"db changes":         {update, nil, condition.Unreconciled, true, true},
		"web is new":         {nil, create, condition.Unreconciled, true, true},
	} {
		p := &plan.Plan{Graph: []plan.Step{db, web}, Steps: []plan.StepChange{{Step: web, Changes: c.web},
			{Step: db, Changes: c.db, Unhealthy: []plan.Remark{{Reason: c.reason}}}}}
		limitCustomResourceWaits(p)
		steps, left := []plan.Step{p.Graph[0]}, unfinished(p)[db.StepID]
		if (left != nil) != c.runs {
			t.Errorf("%s: db runs: %t, want %t", name, left != nil, c.runs)
		} else if c.runs {
			steps = append(steps, left.Step)
		}

		for _, s := range steps {
			if s.Ensures[0].(objectset.Ready).Scope.CustomResources != c.waits ||
				s.Ensures[1].(helm.Ready).Scope.CustomResources != c.waits {
				t.Errorf("%s: got the probes %+v, want custom resources: %t", name, s.Ensures, c.waits)
			}
		}
	}
}
