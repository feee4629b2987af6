package cli

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestCommandsRefuseDuringAnAdoption(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	resourcetest.WriteFile(t, c.env, facts.AdoptionFile, `{"stage":"waiting"}`)
	for _, line := range []string{"apply --yes", "reset --all --yes", "node reboot c1 --yes", "reset c1 --yes",
		"adopt --abort --yes --cluster prod", "apply --force --yes --cluster prod"} {
		out, code := c.run(line)
		named := strings.Contains(strings.Join(strings.Fields(out), " "), `Run "kubewright adopt"`)
		if code != exitFailed || !named || !c.belongsTo("prod") {
			t.Errorf("%s exits with %d:\n%s", line, code, out)
		}
	}
	c.mustRun(t, "apply --allow AdoptionUnfinished --yes --cluster prod")
}

func TestAdoptLeavesOtherHostsUnchanged(t *testing.T) {
	c := newMemoryCluster(t)
	expect := func(flags string, wantCode int, want string, claimed bool) {
		t.Helper()
		out, code := c.run("adopt --yes --cluster prod" + flags)
		if code != wantCode || !strings.Contains(out, want) || c.belongsTo("prod") != claimed {
			t.Errorf("adopt%s exits with %d; want %q:\n%s", flags, code, want, out)
		}
	}

	expect("", exitFailed, "not one of the nodes to adopt", false)
	expect(" --abort", 0, "Nothing to abort", false)
	c.mustRun(t, "apply --yes")
	expect("", 0, "Nothing to adopt", true)
	expect(" --abort", exitFailed, "no adoption to abort", true)
}

func TestAdoptionPreviewHasTheJSONFieldsOfAPlan(t *testing.T) {
	c := newMemoryCluster(t)
	c.editFile(t, "hosts:", "deletionProtection: true\nnetwork: {plugin: none}\nhosts:")
	c.mustRun(t, "apply --yes")
	resourcetest.WriteFile(t, c.env, facts.AdoptionFile, `{"stage":"finishing"}`)
	out, code := c.run("adopt --dry-run -o json")
	for _, field := range []string{`"counts":`, `"digest":`, `"warnings":`} {
		if code != 0 || !strings.Contains(out, field) {
			t.Fatalf("adopt exits with %d; want %s in:\n%s", code, field, out)
		}
	}
}

func TestApplyCreatesNoAdoptedCluster(t *testing.T) {
	c := newMemoryCluster(t)
	c.editFile(t, "hosts:", "adopted: true\nhosts:")
	if out, code := c.run("apply --yes"); code != exitFailed || !strings.Contains(out, "adopted: true") ||
		c.belongsTo("prod") {
		t.Errorf("apply exits with %d:\n%s", code, out)
	}
}
