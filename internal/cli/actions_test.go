package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/local"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// timeline returns the entries that "history" lists with the given flags, one on each line.
func (c *memoryCluster) timeline(t *testing.T, flags string) string {
	t.Helper()
	out, _ := c.run("history -o json " + flags)
	var entries []operation.Entry
	if err := json.Unmarshal([]byte(out), &entries); err != nil {
		t.Fatalf("history prints %s: %v", out, err)
	}

	var lines strings.Builder
	for _, e := range entries {
		fmt.Fprintf(&lines, "%d %s %s: %s\n", e.Revision, e.Kind, e.Result, e.Command)
	}
	return lines.String()
}

func (c *memoryCluster) putOnHost(t *testing.T, path, content string) {
	t.Helper()
	if err := c.env.Files.Write(path, resource.Attributes{Mode: 0o600}, strings.NewReader(content)); err != nil {
		t.Fatal(err)
	}
}

// execLocally runs an exec whose command is a real process.
func (c *memoryCluster) execLocally(line string) (output string, code int) {
	fake := c.env.Exec
	defer func() { c.env.Exec = fake }()
	c.env.Exec = local.Exec{}
	return c.run("exec " + line)
}

func TestHistoryListsExecBetweenRevisions(t *testing.T) {
	c := newMemoryCluster(t)
	c.execLocally("c1 -- true") // the host belongs to no cluster yet
	c.mustRun(t, "apply --yes")
	c.execLocally("all -- true --token hunter2!")
	c.execLocally("c1 -- false")
	c.editFile(t, "name: prod\n", "name: prod\n# edited\n")
	c.mustRun(t, "apply --yes")

	const execs = "0 exec succeeded: exec all -- true --token [removed]\n0 exec failed: exec c1 -- false\n"
	for flags, want := range map[string]string{
		"":                       "1 revision succeeded: apply prod\n" + execs + "2 revision succeeded: apply prod\n",
		"--kind exec --since 7d": execs,
		"--since 1ns":            "",
	} {
		if got := c.timeline(t, flags); got != want {
			t.Errorf("history %s lists\n%swant\n%s", flags, got, want)
		}
	}
	if stored, _ := resource.ReadFile(c.env, protocol.HistoryActionsFile); strings.Contains(string(stored), "hunter") {
		t.Errorf("the host stores the secret: %s", stored)
	}
	if out, code := c.run("history --kind exce"); code != exitUsage || !strings.Contains(out, "reboot, exec") {
		t.Errorf("an unknown kind exits with %d and prints %s; want the kinds", code, out)
	}
}

func TestExecWorksWithoutAWritableHistory(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	const later = `{"format":2}`
	c.putOnHost(t, protocol.HistoryActionsFile, later)
	out, code := c.execLocally("c1 -- echo hi")
	if code != 0 || !strings.Contains(out, "  hi\n") || !strings.Contains(out, "missing from the history") {
		t.Errorf("exec exits with %d and prints\n%s\nwant 0, the output and a warning", code, out)
	}
	if stored, _ := resource.ReadFile(c.env, protocol.HistoryActionsFile); string(stored) != later {
		t.Errorf("the list of a later release became %s", stored)
	}

	c.putOnHost(t, protocol.HistoryActionsFile, "{")
	if out, code := c.run("history"); code != 0 || !strings.Contains(out, "apply prod") {
		t.Errorf("with a damaged list, history exits with %d and prints\n%s", code, out)
	}
	c.execLocally("c1 -- true")
	if got, want := c.timeline(t, "--kind exec"), "0 exec succeeded: exec c1 -- true\n"; got != want {
		t.Errorf("after a damaged list, history lists %q; want %q", got, want)
	}
}

func TestResetIsRecordedOnlyIfItChangesSomething(t *testing.T) {
	c := newMemoryCluster(t)
	worker := newMemoryCluster(t)
	c.route("w1", worker)
	worker.addFacts = func(h *facts.Host) {
		h.Hostname = "w1"
		h.Identity.Machine = "machine of w1"
	}
	c.editFile(t, "}]", "}, {name: w1, address: 192.0.2.21, roles: [worker]}]")
	c.mustRun(t, "apply --yes")

	c.runWithInput(terminal(t, "n\n"), "reset w1")
	c.mustRun(t, "reset w1 --yes")
	if got, want := c.timeline(t, "--kind maintenance"), "0 maintenance succeeded: reset w1\n"; got != want {
		t.Errorf("history lists %q; want %q", got, want)
	}

	c.mustRun(t, "reset --all --yes")
	if names, _ := c.env.Files.List(protocol.HistoryDir); len(names) > 0 {
		t.Errorf("the reset left %q in the history", names)
	}
}

func TestDescribeCommandQuotesAndRemovesSecrets(t *testing.T) {
	filter := &redact.Filter{}
	filter.Add("it's-known")
	c := &cobra.Command{}
	c.SetContext(context.WithValue(t.Context(), filterKey{}, filter))
	for want, args := range map[string][]string{
		`uname -r`:                         {"uname", "-r"},
		`'echo '\''a b'\'''`:               {"echo 'a b'"},
		`echo '[removed]'`:                 {"echo", "it's-known"},
		`'DB_PASSWORD=[removed] migrate'`:  {"DB_PASSWORD=hunter22 migrate"},
		`'login --token [removed] -m "x"'`: {`login --token 'a b' -m "x"`},
		`login --password [removed] now`:   {"login", "--password", "a b!", "now"},
	} {
		if got := describeCommand(c, args...); got != want {
			t.Errorf("describeCommand(%q) = %s; want %s", args, got, want)
		}
	}
}

func TestLogsShowsTheAuditLog(t *testing.T) {
	c := newMemoryCluster(t)
	c.editFile(t, "}]", "}, {name: w1, address: 192.0.2.21, roles: [worker]}]")
	c.putOnHost(t, controlplane.AuditLog, `{"verb":"get"}`+"\n"+`{"verb":"delete"}`+"\n"+`{"verb":"pat`)
	for line, want := range map[string]string{
		"logs c1 audit --lines 1":  "audit.log\n" + `{"verb":"delete"}` + "\n",
		"logs w1 audit":            "only control plane nodes have one\n",
		"logs c1 audit --previous": "/var/log/kubernetes/audit on c1\n",
	} {
		if out, _ := c.run(line); !strings.HasSuffix(out, want) {
			t.Errorf("%s prints\n%s\nwant the end %q", line, out, want)
		}
	}
}
