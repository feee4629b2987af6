package plan_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
)

func TestCleanUpIsGuarded(t *testing.T) {
	t.Run("incomplete", func(t *testing.T) { checkCleanUp(t, plan.Incomplete{}) })
	t.Run("unavailable", func(t *testing.T) { checkCleanUp(t, plan.Unavailable{}) })
}

func checkCleanUp(t *testing.T, onM3 plan.Action) {
	orphan := resource.ID{Kind: "unit", Name: "b.service"}
	all := append(plantest.Steps(), plan.Step{StepID: id("m3", "incomplete"), Action: onM3})
	p, err := plan.Make(plan.Input{Steps: all, Groups: plantest.Groups, Hosts: []string{"m1", "m2", "m3"},
		Found: plantest.Compare(all, map[string]resource.Observation{
			"m1": {Removals: []resource.ID{orphan}},
			"m2": {Removals: []resource.ID{orphan}, Running: []resource.ID{orphan}},
			"m3": {Removals: []resource.ID{orphan}},
		})})
	if err != nil {
		t.Fatal(err)
	}
	if len(p.Steps) != 2 {
		t.Fatalf("got %d steps; want cleanups on m1 and m2, and none on the host whose steps are incomplete", len(p.Steps))
	}

	if s := p.Steps[0]; s.Group != "" || s.Disturbs() {
		t.Errorf("a removal that stops nothing is disruptive or has the group %q", s.Group)
	}
	if s := p.Steps[1]; s.Group != "members" || !s.Disturbs() || len(s.Restores) != 1 {
		t.Errorf("a removal that stops a unit has the group %q and the probes %v", s.Group, s.Restores)
	}
}

func TestSettingsOfASuspectHostAreRemovedFirst(t *testing.T) {
	file := resource.ID{Kind: "file", Name: "/etc/a"}
	sysctl := resource.ID{Kind: "sysctl", Name: "b"}
	key := resource.ID{Kind: "file", Name: "/etc/kubernetes/k"}
	unit := resource.ID{Kind: "unit", Name: "u"}
	all := []plan.Step{{StepID: id("m1", "prepare"), Disruption: plan.Disruption{Rollout: "members"}},
		{StepID: id("m1", "pod"), Resources: []resource.Resource{plantest.Config},
			Disruption: plan.Disruption{Group: "members", Outages: []plan.Outage{{Service: "etcd"}}}}}
	for want, found := range map[string]resource.Observation{
		"/etc/a b after;": {Removals: []resource.ID{file, sysctl}},
		"/etc/a after; /etc/kubernetes/k after prepare pod;": {Removals: []resource.ID{file, key}},
		"b after; /etc/a u after prepare pod;": {Removals: []resource.ID{file, sysctl, unit},
			Running: []resource.ID{unit}},
		"/etc/a after pod;": {Removals: []resource.ID{file},
			Resources: map[string]resource.Observed{plantest.Config.ID().String(): {State: resource.Absent}}},
	} {
		p, err := plan.Make(plan.Input{Steps: all, Groups: plantest.Groups, Hosts: []string{"m1"},
			Untested: []string{"m1"},
			Found:    plantest.Compare(all, map[string]resource.Observation{"m1": found})})
		if err != nil {
			t.Fatal(err)
		}

		got := ""
		for _, s := range p.Steps[len(found.Resources):] {
			for _, c := range s.Changes {
				got += " " + c.Resource.Name
			}
			got += " after"
			for _, c := range s.Requires {
				got += " " + c.Of[0].Name
			}
			got += ";"
		}

		if got != " "+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFileIsRemovedAfterTheConfigurationThatNamesIt(t *testing.T) {
	all := []plan.Step{{StepID: id("m1", "prepare"), Disruption: plan.Disruption{Rollout: "members"}},
		{StepID: id("m1", "kubelet"), Resources: []resource.Resource{plantest.Config}}}
	for text, waits := range map[string]bool{"resolvConf: /etc/own\n": true, "maxPods: 1\n": false} {
		found := resource.Observation{Removals: []resource.ID{{Kind: "file", Name: "/etc/own"}},
			Resources: map[string]resource.Observed{plantest.Config.ID().String(): {State: resource.Present, Text: text,
				Values: map[string]string{"type": "file"}}}}
		p, err := plan.Make(plan.Input{Steps: all, Groups: plantest.Groups, Hosts: []string{"m1"},
			Untested: []string{"m1"},
			Found:    plantest.Compare(all, map[string]resource.Observation{"m1": found})})
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Steps[len(p.Steps)-1].Requires; len(got) > 0 != waits {
			t.Errorf("with %q, the removal waits for %v", text, got)
		}
	}
}
