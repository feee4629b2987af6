package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestAllowOverridesOnlyItsOwnReason(t *testing.T) {
	c := newMemoryCluster(t)
	c.findings = []plan.Finding{
		{Reason: condition.PortInUse, Message: "a port is in use", Severity: plan.Error, Loss: "a service"},
		{Reason: condition.MassRemoval, Message: "most hosts leave", Severity: plan.Error, Loss: "their data"},
	}

	const confirm, both = " --yes --cluster prod", " --allow MassRemoval --allow PortInUse"
	for _, try := range []struct {
		line, says string
		code       int
		applied    bool
	}{
		{"plan", `"kubewright apply --allow PortInUse" overrides`, exitFailed, false},
		{"plan --allow Ports", "expected one of AdoptionUnfinished, BackupFailed, ", exitUsage, false},
		{"plan --allow=", "expected one of", exitUsage, false},
		{"apply --yes" + both, "pass both --yes and --cluster", exitUsage, false},
		{"apply --allow PortInUse" + confirm, `"kubewright apply --allow MassRemoval" overrides`, exitFailed, false},
		{"plan --allow PortInUse,MassRemoval", "Overridden (--allow PortInUse)", 0, false},
		{"plan --force --out p", "kubewright apply p" + both, 0, false},
		{"apply p" + both + confirm, "their data", 0, true},
	} {
		out, code := c.run(try.line)
		if code != try.code || !strings.Contains(strings.Join(strings.Fields(out), " "), try.says) ||
			c.belongsTo("prod") != try.applied {
			t.Fatalf("want %+v; the command exits with %d:\n%s", try, code, out)
		}
	}

	c.findings[0].Loss = ""
	if out, code := c.run("plan" + both); code != exitFailed {
		t.Errorf("a refusal that states no loss was overridden:\n%s", out)
	}
}

func TestEveryAllowableReasonIsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/operate/automation.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range condition.Allowable() {
		if !strings.Contains(string(text), "| `"+string(r)+"` |") {
			t.Errorf("automation.md does not list the reason %s", r)
		}
	}
}

func TestAllowNamesAHostOfTheCluster(t *testing.T) {
	c := newMemoryCluster(t)
	for value, valid := range map[string]bool{"Regression=c1": true, "Regression=c9": false, "Regression=": false,
		"MassRemoval=c1": false} {
		if out, code := c.run("plan --allow " + value); (code != exitUsage) != valid {
			t.Errorf("--allow %s exits with %d:\n%s", value, code, out)
		}
	}
}
