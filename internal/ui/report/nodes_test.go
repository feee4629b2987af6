package report

import (
	"bytes"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

func TestNodesTable(t *testing.T) {
	var out bytes.Buffer
	if err := Nodes(&out, []kubenode.NodeFound{
		{Name: "cp1", Ready: true, Kubelet: "v1.37.1", Addresses: []string{"10.0.0.11", "fd00::11"},
			Roles: []string{"control-plane"}}, {Name: "worker07", Cordoned: true},
	}); err != nil {
		t.Fatal(err)
	}

	want := `NAME       ROLES           READY   CORDONED   VERSION   ADDRESS
cp1        control-plane   yes     no         v1.37.1   10.0.0.11
worker07   -               no      yes        -         -
`
	if got := out.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// The drain preview shows a duplicated change only once.
func TestShowDrain(t *testing.T) {
	cordoned := resource.Change{What: "cordoned", Old: "no", New: "yes"}
	p := &plan.Plan{Steps: []plan.StepChange{{Changes: []plan.ResourceChange{
		{Changes: []resource.Change{cordoned}},
		{Changes: []resource.Change{cordoned, {What: "Pods", Old: "1 (default/a)",
			New: "moved to other nodes"}}},
	}}}}
	var out bytes.Buffer
	if err := Drain(&out, "worker07", p); err != nil {
		t.Fatal(err)
	}

	if got, want := out.String(),
		"worker07\n  cordoned: no → yes\n  Pods: 1 (default/a) → moved to other nodes\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
