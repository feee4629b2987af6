package plan_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

func TestLimitKeepsOnlyChangesOfItsHosts(t *testing.T) {
	p := &plan.Plan{}
	add := func(s plan.Step, verb plan.Verb, unhealthy ...plan.Remark) {
		p.Graph = append(p.Graph, s)
		p.Steps = append(p.Steps, plan.StepChange{Step: s, Changes: []plan.ResourceChange{{Action: verb}},
			Unhealthy: unhealthy})
	}

	node := []resource.Resource{kubenode.Node{}}
	add(plan.Step{StepID: id("m1", "kubelet")}, plan.Update)
	add(plan.Step{StepID: id("m1", "node m1"), NodeKey: "node", Resources: node}, plan.Update)
	add(plan.Step{StepID: id("m1", "record"), Phase: plan.RecordPhase}, plan.Update)
	add(plan.Step{StepID: id("m1", "node m2"), NodeKey: "node", Resources: node,
		Disruption: plan.Disruption{Target: "m2"}}, plan.Update)
	add(plan.Step{StepID: id("m1", "DNS"), Resources: []resource.Resource{kubeapi.Object{}}}, plan.Update)
	add(plan.Step{StepID: id("m1", "orphans")}, plan.Remove)
	add(plan.Step{StepID: id("m1", "drain m9"), Disruption: plan.Disruption{Leaves: "m9"}}, plan.Update)
	add(plan.Step{StepID: id("m2", "etcd"), Disruption: plan.Disruption{Group: "g"}}, plan.Update, plan.Remark{})
	p.Restrict(plan.Limit{Hosts: map[string]bool{"m1": true}})

	if left := fmt.Sprint(p.Left); len(p.Steps) != 2 || left != "[m1 node m2 m1 DNS m1 orphans m1 drain m9 m2 etcd]" {
		t.Errorf("%d steps are kept, and these are left: %s", len(p.Steps), left)
	}
	if len(p.Removals()) > 0 || p.Failed[id("m2", "etcd")] == nil || !strings.Contains(p.LeftSummary(), "etcd on m2") {
		t.Errorf("got the removals %v, the failed steps %v and the summary %q", p.Removals(), p.Failed, p.LeftSummary())
	}
}

func TestLimitedPlanNeedsOnlyItsOwnHosts(t *testing.T) {
	for host, want := range map[string]bool{"m1": true, "m2": false} {
		p := &plan.Plan{Missing: map[string]string{"m2": "no route"}}
		if p.Restrict(plan.Limit{Hosts: map[string]bool{host: true}}); p.Empty() != want || len(p.Missing) != 1 {
			t.Errorf("limited to %s, Empty is %t and %v are missing", host, p.Empty(), p.Missing)
		}
	}
}

func TestLimitDoesNotSplitAJointChange(t *testing.T) {
	link := resource.ID{Kind: "link", Name: "cni"}
	for _, both := range []bool{false, true} {
		p := &plan.Plan{}
		for _, host := range []string{"m1", "m2"} {
			p.Steps = append(p.Steps, plan.StepChange{
				Step:    plan.Step{StepID: id(host, "network"), Disruption: plan.Disruption{Together: link}},
				Changes: []plan.ResourceChange{{Resource: link, Action: plan.Update}}})
		}
		if p.Restrict(plan.Limit{Hosts: map[string]bool{"m1": true, "m2": both}}); p.Blocked() == both {
			t.Errorf("with both hosts selected: %t; got the findings %v", both, p.Problems)
		}
	}
}

func TestLimitedPlanAnnouncesNoRevert(t *testing.T) {
	p := &plan.Plan{Problems: []plan.Finding{{Host: "m1", Reason: condition.ManualChange}}}
	p.Restrict(plan.Limit{Hosts: map[string]bool{"m1": true}})
	if len(p.Problems) > 0 {
		t.Errorf("Restrict() kept the problems %v; want none, because no step reverts the manual change", p.Problems)
	}
}

func TestHostNamesChangeNoKeyOrScope(t *testing.T) {
	s := plan.Step{StepID: id("network", "pod network"), Resources: []resource.Resource{kubeapi.Object{}}}
	if s.Key() != "pod network" || s.Scope() != plan.ClusterScope {
		t.Errorf("%s has the key %q and the scope %d", s.StepID, s.Key(), s.Scope())
	}
}
