package report

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource"
)

// TestShowStatus renders the status golden files of package status as text.
func TestShowStatus(t *testing.T) {
	files, err := filepath.Glob("../../inspect/status/testdata/status-*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no status files found: %v", err)
	}

	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		t.Run(name, func(t *testing.T) {
			content, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			var s status.Status
			if err := json.Unmarshal(content, &s); err != nil {
				t.Fatal(err)
			}

			var out bytes.Buffer
			if err := Status(&out, s); err != nil {
				t.Fatal(err)
			}
			compareGolden(t, name+".golden", out.String())
		})
	}
}

// compareGolden compares output with a golden file.
func compareGolden(t *testing.T, name, got string) {
	t.Helper()
	golden := filepath.Join("testdata", name)
	if plantest.Updating() {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatalf("%v; go test -update writes it", err)
	}

	if got != string(want) {
		t.Errorf("%s differs; go test -update rewrites it:\n%s", golden,
			strings.Join(resource.UnmaskedDiff(string(want), got), "\n"))
	}
}

func TestManyIdleWorkersShareOneHint(t *testing.T) {
	hints := []plan.Finding{{Reason: condition.TooFewWorkers}}
	for _, host := range []string{"w4", "w2", "w3", "w1"} {
		hints = append(hints, plan.Finding{Reason: condition.WorkerIdle, Host: host})
	}
	got := mergeIdleHints(hints)
	if len(got) != 2 || got[0].Reason != condition.TooFewWorkers || got[1].Host != "w[1-4]" {
		t.Errorf("mergeIdleHints() of four idle workers = %+v; want TooFewWorkers and one hint for w[1-4]", got)
	}
}

func TestSymptomsAppearOnceBeneathTheirCause(t *testing.T) {
	cause := func(node, brief string) plan.Finding {
		return plan.Finding{Severity: plan.Error, Host: node, Reason: condition.PodStartFailed, Brief: brief,
			Remedy: "Repair it"}
	}
	symptom := func(node, brief string) plan.Finding {
		return plan.Finding{Severity: plan.Error, Cause: condition.PodStartFailed, Peer: node, Brief: brief,
			Message: "a long message", Remedy: "Repair " + node}
	}
	var out strings.Builder
	err := showFindings(&out, status.Status{Findings: []plan.Finding{cause("w1", "no sandboxes"),
		cause("w1", "no containers"), symptom("w1", "a waits"), symptom("w2", "b waits"), symptom("w1", "c waits")}})

	const want = `
Problems:
  no sandboxes
    Repair it
    This explains:
      a waits
      c waits
  no containers
    Repair it
  b waits
    Repair w2
`
	if err != nil || out.String() != want {
		t.Errorf("showFindings() = %v with the output:%s\nwant:%s", err, out.String(), want)
	}
}
