package report

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
)

// The golden file shows the fields, values and omissions of "plan --output json".
func TestPlanJSON(t *testing.T) {
	unit := resource.ID{Kind: "unit", Name: "a.service"}
	file := resource.ID{Kind: "file", Name: "/etc/a"}
	id := plan.StepID{Host: "m1", Name: "a"}
	lost := plan.Finding{Message: "9 of 12 hosts leave", Remedy: "Correct the file", Severity: plan.Error,
		Loss: "all on them"}
	p := &plan.Plan{
		Steps: []plan.StepChange{{
			Step: plan.Step{StepID: id}, ID: id,
			Changes: []plan.ResourceChange{{Resource: file, Action: plan.Update,
				Changes: []resource.Change{{What: "mode"}}}},
			Unhealthy: []plan.Remark{{Resource: unit, Text: "it is inactive"}},
			Unknown:   []plan.Remark{{Resource: file, Text: "input/output error"}},
			Blocked:   []plan.Remark{{Resource: file, Text: "it is a directory"}},
			Notes:     []plan.Remark{{Resource: file, Text: "it is old"}},
		}},
		Problems: []plan.Finding{
			lost, lost.Override(),
			{Reason: condition.ClockSkew, Host: "m1", Message: "its clock is off", Remedy: "Set it",
				Severity: plan.Error},
			{Host: "m1", Message: "it leaves", Severity: plan.Risky},
			{Host: "m1", Message: "its kernel is old", Remedy: "Take a newer one"},
			{Message: "a note"},
		},
		Missing: map[string]string{"m2": "no route to host"}, Hosts: []string{"m1", "m2"},
	}

	got, err := json.MarshalIndent(PlanJSON(p), "", "  ")
	if err != nil {
		t.Fatal(err)
	}

	golden := filepath.Join("testdata", "plan.json")
	if plantest.Updating() {
		if err := os.WriteFile(golden, append(got, '\n'), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	stored, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}

	var is, want any // compare decoded values, to ignore field order
	if json.Unmarshal(got, &is) != nil || json.Unmarshal(stored, &want) != nil || !reflect.DeepEqual(is, want) {
		t.Errorf("%s differs from what is printed now:\n%s", golden, got)
	}
}
