package cli

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

func TestMarkdownPlanShowsDiffsButNoSecrets(t *testing.T) {
	c := newMemoryCluster(t)
	c.steps = []plan.Step{{StepID: plan.StepID{Host: "c1", Name: "files"}, Resources: []resource.Resource{
		files.NewFile("/etc/greeting", "welcome\n"), files.NewFile("/etc/login", "hunter2\n").AsSecret(true)}}}
	out, code := c.run("plan --output markdown --full --detailed-exitcode")
	if code != exitUsage || !strings.Contains(out, "### Kubewright plan for `prod`\n") ||
		!strings.Contains(out, "\n+        welcome\n") || strings.Contains(out, "hunter2") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}
