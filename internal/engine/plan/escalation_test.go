package plan_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

func TestRestartsMustBeAnnounced(t *testing.T) {
	hung := func() *plan.Plan { return plantest.WithFailingProbe(t, plantest.RunningUnit(), condition.Suspended) }
	healthy := plantest.WithFailingProbe(t, plantest.RunningUnit(), "")
	if hung().Digest() == healthy.Digest() {
		t.Error("a plan that was saved without the restart would allow it")
	}

	for first, want := range map[*plan.Plan]int{hung(): 1, healthy: 0} {
		later := hung()
		if first.Announcement().Withhold(later); len(later.Steps[0].Escalations) != want {
			t.Errorf("the later plan has the escalations %v; want %d", later.Steps[0].Escalations, want)
		}
	}

	a := staticpod.Inputs{Name: "a"}
	b := staticpod.Inputs{Name: "b"}
	s := plan.StepChange{Step: plan.Step{Resources: []resource.Resource{a, b, systemd.Unit{}}},
		Changes: []plan.ResourceChange{{Resource: b.ID()}}}
	if got := s.Planned().Resources; len(got) != 2 || got[0].ID() != b.ID() {
		t.Errorf("the step applies %v", got)
	}
}

// Once the manifest is corrected, the Pod no longer crashes, and apply may kill the API server that waits for it.
func TestRepairOfACrashingMemberAnnouncesItsRestarts(t *testing.T) {
	manifest := files.NewFile("/etc/kubernetes/manifests/etcd.yaml", "corrected")
	runs := staticpod.Runs{Name: "etcd", Manifest: manifest.Path, BlocksAPIServer: true}
	steps := []plan.Step{{StepID: id("m1", "etcd"), Resources: []resource.Resource{manifest},
		Health: plan.Health{Ensures: []resource.Probe{runs}}}}
	o := resource.Observation{
		Resources: map[string]resource.Observed{manifest.ID().String(): plantest.Present("type", "file")},
		Unhealthy: condition.Set{runs.ID().String(): condition.New(condition.Crashed, "etcd", "bad flag")}}

	p, err := plan.Make(plan.Input{Steps: steps, Hosts: []string{"m1"},
		Found: plantest.Compare(steps, map[string]resource.Observation{"m1": o})})
	if err != nil {
		t.Fatal(err)
	}
	want := runs.Escalation(condition.Condition{Reason: condition.NotStarted}).Action
	if got := p.Steps[0].Escalations; len(got) != 1 || got[0].Action != want {
		t.Errorf("the plan has the escalations %+v; want %q", got, want)
	}
}

func TestRestartsAfterOtherStepsArePredicted(t *testing.T) {
	const name = "kubelet.service"
	program := files.Program{Name: "kubernetes", Blob: "b"}
	steps := []plan.Step{{StepID: id("m1", "programs"), Resources: []resource.Resource{program}},
		{StepID: id("m1", "kubelet"), Resources: []resource.Resource{
			systemd.Unit{Name: name, Active: true, Enabled: true},
			systemd.Inputs{Unit: name, Writers: []resource.ID{program.ID()}}}}}
	for what, c := range map[string]struct {
		program, unit resource.Observed
		restarts      bool
	}{
		"the binary is replaced": {plantest.Present("type", "file"), plantest.RunningUnit(), true},
		"only its mode changes":  {plantest.Present("type", "file", "blob", "b"), plantest.RunningUnit(), false},
		"the unit starts anyway": {plantest.Present("type", "file"),
			plantest.Present("active", "failed", "enabled", "enabled"), false},
	} {
		o := resource.Observation{Resources: map[string]resource.Observed{program.ID().String(): c.program,
			"unit " + name: c.unit}}
		p, err := plan.Make(plan.Input{Steps: steps, Hosts: []string{"m1"},
			Found: plantest.Compare(steps, map[string]resource.Observation{"m1": o})})
		if err != nil {
			t.Fatal(err)
		}
		last := p.Steps[len(p.Steps)-1]
		if got := last.Disturbs() && len(last.Planned().Resources) == 2; got != c.restarts {
			t.Errorf("%s: the plan has the steps %+v", what, p.Steps)
		}
	}
}
