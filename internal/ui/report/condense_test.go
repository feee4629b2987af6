package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// thousandNodes returns the status of 1,000 nodes that are not in the cluster file, of which the last are unhealthy.
func thousandNodes(unhealthy int) status.Status {
	s := status.Status{Cluster: "large"}
	var warnings []plan.Finding
	for i := range 1000 {
		n := status.NodeStatus{Name: fmt.Sprintf("n%d", i), Result: status.Result{State: status.Healthy},
			Cordoned: i == 500}
		if i >= 1000-unhealthy {
			n.State = status.Unhealthy
			s.Findings = append(s.Findings, plan.Finding{Severity: plan.Error, Host: n.Name,
				Message: fmt.Sprintf("Pod web-%dx cannot start on %s", i, n.Name), Remedy: "Repair " + n.Name})
		}
		s.Nodes = append(s.Nodes, n)
		warnings = append(warnings, plan.Finding{Severity: plan.Warning, Host: n.Name, Message: "unknown node"})
	}

	s.Findings = append(s.Findings, plan.Finding{Severity: plan.Error, Host: "n7", Message: "a rare fault"})
	s.Findings = append(s.Findings, warnings...)
	return s
}

func TestLargeStatus(t *testing.T) {
	for _, unhealthy := range []int{2, 400} {
		var out strings.Builder
		if err := Status(&out, thousandNodes(unhealthy)); err != nil {
			t.Fatal(err)
		}
		compareGolden(t, fmt.Sprintf("large-status-%d.golden", unhealthy), out.String())
	}
}

func TestLargeDiagnosis(t *testing.T) {
	d := doctor.Diagnosis{Cluster: "large"}
	for i := range maxFindings {
		d.Unexplained = append(d.Unexplained,
			plan.Finding{Severity: plan.Error, Message: fmt.Sprintf("fault %d", i)})
	}

	d.Unexplained = append(d.Unexplained, thousandNodes(400).Findings...)
	var out strings.Builder
	if err := Diagnosis(&out, d); err != nil {
		t.Fatal(err)
	}
	got := out.String()
	if strings.Count(got, "\n") > 70 || !strings.Contains(got, "fault 49\n  large: 401 more;") ||
		!strings.Contains(got, "997 more like this") {
		t.Errorf("the diagnosis is too long, or does not count what it omits:\n%s", got)
	}
}
