package cli

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/ui"
)

func TestOnlyAnExplicitFalseEndsDeletionProtection(t *testing.T) {
	c := newMemoryCluster(t)
	file, err := os.ReadFile(clusterFile)
	if err != nil {
		t.Fatal(err)
	}

	const on, off, refusal = "deletionProtection: true", "deletionProtection: false", "pass --yes --cluster prod"
	for i, step := range []struct {
		field, line string
		removes     bool
		code        int
	}{
		{field: on, line: "apply --yes"},
		{line: "apply --yes"},
		{field: "# another edit", line: "apply --yes"},
		{line: "reset --all --yes", code: exitFailed},
		{line: "apply --yes", removes: true, code: exitFailed},
		{line: "apply --yes --output json", removes: true, code: exitFailed},
		{line: "apply --yes --cluster staging", removes: true, code: exitUsage},
		{line: "plan --out saved.plan", removes: true},
		{line: "apply saved.plan", removes: true, code: exitFailed},
		{line: "apply saved.plan --yes --cluster prod", removes: true},
		{field: off, line: "apply --yes", removes: true, code: exitFailed},
		{field: off, line: "reset --all --yes", code: exitFailed},
		{field: off, line: "apply --yes"},
		{line: "apply --yes", removes: true},
		{field: on, line: "apply --yes"},
		{line: "reset --all --yes --cluster prod"},
	} {
		if err := os.WriteFile(clusterFile, []byte(string(file)+step.field), 0o600); err != nil {
			t.Fatal(err)
		}
		c.steps = nil
		if step.removes {
			c.steps = []plan.Step{{StepID: plan.StepID{Host: "c1", Name: "drain w1"},
				Disruption: plan.Disruption{Leaves: "w1"}}}
		}
		if out, code := c.run(step.line); code != step.code || strings.Contains(out, refusal) != (code == exitFailed) {
			t.Fatalf("step %d, %+v, exited with %d:\n%s", i, step, code, out)
		}
	}
}

func TestProtectedRemovalAsksForTheNameOnce(t *testing.T) {
	for typed, want := range map[string]error{"prod": nil, "y\ny": engine.ErrDeclined} {
		c := &cobra.Command{}
		c.SetContext(t.Context())
		c.SetIn(terminal(t, typed+"\nno"))
		c.SetErr(io.Discard)
		w := &clusterSession{view: ui.New(io.Discard, false),
			cluster: &cluster.Cluster{Cluster: &v1alpha1.Cluster{Name: "prod"}}}
		t.Cleanup(w.view.Close)
		for range 2 {
			if err := w.confirmRemovals(c, "text", &engine.ProtectedError{}); !errors.Is(err, want) {
				t.Errorf("after typing %q: got %v, want %v", typed, err, want)
			}
		}
	}
}
