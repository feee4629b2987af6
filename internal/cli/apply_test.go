package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource"
)

func TestApplyWantsConsent(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	file := "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\n" +
		"hosts: [{name: c1, address: 10.0.0.1, roles: [control-plane], ssh: {key: no-such-key}}]\n"
	if err := os.WriteFile("cluster.yaml", []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct{ args, want string }{
		{"", "cannot prompt in a non-interactive run: pass --yes"},
		{"--output json", "cannot prompt with --output json: pass --yes"},
		{"--cluster prod", "pass both --yes and --cluster NAME"},
		{"--force", "cannot prompt in a non-interactive run: pass --yes and --cluster NAME"},
		{"--force --output json", "cannot prompt in a non-interactive run: pass --yes and --cluster NAME"},
		{"--force --yes", "pass both --yes and --cluster NAME"},
		{"--force --cluster prod", "pass both --yes and --cluster NAME"},
		{"--force --yes --cluster prod --output xml", "expected text or json"},
		{"none.yaml --force --yes --cluster prod", "none.yaml"},
	} {
		_, err := runCLI(append([]string{"apply"}, strings.Fields(c.args)...)...)
		if err == nil || !strings.Contains(err.Error(), c.want) || exitCode(err) != exitUsage {
			t.Errorf("%s: %v", c.args, err)
		}
	}
}

// A failed apply suggests doctor, unless the user stopped the run or the output is JSON.
func TestToDoctor(t *testing.T) {
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	incomplete := &engine.IncompleteError{Plan: &plan.Plan{}}
	for _, c := range []struct {
		name   string
		ctx    context.Context
		output string
		err    error
		says   bool
	}{
		{"done", t.Context(), "text", nil, false},
		{"a step failed", t.Context(), "text", incomplete, true},
		{"a step failed, with JSON output", t.Context(), "json", incomplete, false},
		{"control plane nodes are unreachable", t.Context(), "text", &run.FewLocksError{CoreHosts: 3, Held: 1,
			Err: errors.New("cp1 does not answer")}, true},
		{"interrupted", interrupted, "text", engine.ErrInterrupted, false},
		{"interrupted when a step had failed", interrupted, "text", incomplete, false},
		{"declined", t.Context(), "text", engine.ErrDeclined, false},
		{"another run holds the locks", t.Context(), "text", &run.BusyError{Host: "cp1"}, false},
	} {
		got := withTroubleshootingHints(c.ctx, c.output, clusterFile, c.err)
		if !errors.Is(got, c.err) ||
			(got != nil && strings.HasSuffix(got.Error(), "run \"kubewright doctor\"") != c.says) {
			t.Errorf("%s: got %v; want doctor hint: %t", c.name, got, c.says)
		}
	}

	lost := withTroubleshootingHints(t.Context(), "text", clusterFile, &run.FewLocksError{CoreHosts: 3})
	if !strings.Contains(lost.Error(), manual.SeeDisasters) {
		t.Errorf("without a majority of the hosts, got %q; want a link to the recovery guide", lost)
	}

	for file, want := range map[string]string{"prod.yaml": "prod.yaml", "-": "FILE"} {
		if got := withTroubleshootingHints(t.Context(), "text", file, incomplete); !strings.HasSuffix(got.Error(),
			"run \"kubewright doctor "+want+"\"") {
			t.Errorf("file %s: got %v", file, got)
		}
	}
}

// A blocked plan states its own cause, so apply suggests doctor only if something else went wrong too.
func TestBlockedPlanDoesNotSuggestDoctor(t *testing.T) {
	refused := []plan.Finding{{Message: "network.podRanges cannot be changed", Severity: plan.Error}}
	blockedStep := []plan.StepChange{{Blocked: []plan.Remark{{Text: "the path is a directory"}}}}
	failed := run.Result{Failed: []run.Failure{{Err: errors.New("timed out")}}}
	missing := map[string]string{"w1": "no route to host"}
	for name, c := range map[string]struct {
		plan   plan.Plan
		result run.Result
		doctor bool
	}{
		"refused":                 {plan: plan.Plan{Problems: refused}},
		"blocked step":            {plan: plan.Plan{Steps: blockedStep}},
		"refused and failed":      {plan: plan.Plan{Problems: refused}, result: failed, doctor: true},
		"refused and unreachable": {plan: plan.Plan{Problems: refused, Missing: missing}, doctor: true},
	} {
		got := withTroubleshootingHints(t.Context(), "text", clusterFile,
			&engine.IncompleteError{Plan: &c.plan, Result: c.result})
		if got == nil || strings.Contains(got.Error(), "doctor") != c.doctor {
			t.Errorf("%s: got %v; want doctor hint: %t", name, got, c.doctor)
		}
	}
}

// A failed apply suggests a rollback only if a step failed.
func TestWayBack(t *testing.T) {
	failed := run.Result{Failed: []run.Failure{{Step: plan.StepID{Host: "cp1", Name: "control plane"},
		Err: errors.New("no")}}}
	for _, c := range []struct {
		of   engine.IncompleteError
		says bool
	}{
		{engine.IncompleteError{Result: failed}, true},
		{engine.IncompleteError{}, false},
	} {
		c.of.Plan = &plan.Plan{}
		if got := rollbackMayHelp(&c.of); got != c.says {
			t.Errorf("%+v: got %v; want rollback hint: %t", c.of, got, c.says)
		}
	}

	if !rollbackMayHelp(&status.PodNetworkError{Why: "no"}) {
		t.Error("no rollback hint for a broken Pod network")
	}
}

func TestTypedNameFits(t *testing.T) {
	for _, n := range []nameConfirmation{{}, {yes: true, name: "prod"}} {
		if err := n.checkName("cluster.yaml", "prod"); err != nil {
			t.Errorf("%+v.checkName(prod) = %v; want nil", n, err)
		}
	}
	err := nameConfirmation{yes: true, name: "test"}.checkName("cluster.yaml", "prod")
	if exitCode(err) != exitUsage || err.Error() != "cluster.yaml describes cluster prod, but --cluster is test" {
		t.Errorf("checkName(prod) with --cluster test = %v; want a usage error that names both clusters", err)
	}
}

// terminal returns a pseudoterminal on which a line has already been typed.
func terminal(t *testing.T, typed string) *os.File {
	t.Helper()
	keys, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudoterminals are available: %v", err)
	}
	t.Cleanup(func() { _ = keys.Close() })
	if err := unix.IoctlSetPointerInt(int(keys.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}

	n, err := unix.IoctlGetInt(int(keys.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	screen, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = screen.Close() })
	if _, err := keys.WriteString(typed + "\n"); err != nil {
		t.Fatal(err)
	}
	return screen
}

// A normal plan needs a yes/no confirmation. A destructive plan that --force allows needs the typed cluster name, even
// if the plan was saved.
func TestAgree(t *testing.T) {
	step := plan.StepChange{Changes: []plan.ResourceChange{{Resource: resource.ID{Kind: "host", Name: "w1"},
		Action: plan.Remove}}}
	lost := plan.Finding{Message: "9 of 12 hosts leave", Severity: plan.Error, Loss: "all that is on them"}.Override()
	usual := &plan.Plan{Steps: []plan.StepChange{step}}
	nothing := &plan.Plan{}
	forced := &plan.Plan{Steps: []plan.StepChange{step}, Problems: []plan.Finding{lost}}
	const named, yesNo = "type the cluster name (prod): ", "Apply this plan? [y/N] "
	for _, c := range []struct {
		name    string
		p       *plan.Plan
		consent nameConfirmation
		saved   bool
		typed   string
		asked   string
		want    error
	}{
		{name: "nothing to do", p: nothing},
		{name: "yes", p: usual, typed: "y", asked: yesNo},
		{name: "no", p: usual, typed: "prod", asked: yesNo, want: engine.ErrDeclined},
		{name: "confirmed by flags", p: usual, consent: nameConfirmation{yes: true, name: "prod"}},
		{name: "protected: the name is asked for instead", p: &plan.Plan{Steps: usual.Steps, Protected: true}},
		{name: "saved", p: usual, saved: true},
		{name: "overridden: name typed", p: forced, typed: "prod", asked: named},
		{name: "overridden: yes is not enough", p: forced, typed: "yes", asked: named, want: engine.ErrDeclined},
		{name: "overridden: empty answer", p: forced, asked: named, want: engine.ErrDeclined},
		{name: "overridden: confirmed by flags", p: forced, consent: nameConfirmation{yes: true, name: "prod"}},
		{name: "overridden: saved", p: forced, saved: true, typed: "prod", asked: named},
		{name: "overridden: saved, and yes is not enough", p: forced, saved: true, typed: "y", asked: named,
			want: engine.ErrDeclined},
	} {
		t.Run(c.name, func(t *testing.T) {
			cmd := &cobra.Command{}
			out := bytes.Buffer{}
			cmd.SetContext(t.Context())
			cmd.SetIn(terminal(t, c.typed))
			cmd.SetErr(&out)
			if err := confirmPlan(cmd, c.p, c.consent, c.saved, "prod"); !errors.Is(err, c.want) ||
				!strings.HasSuffix(out.String(), c.asked) ||
				(c.asked == "" && out.Len() > 0) {
				t.Errorf("prompted %q and returned %v", out.String(), err)
			}
		})
	}
}

func TestApplyRefusesAnEmptyStore(t *testing.T) {
	c := newMemoryCluster(t)
	if out, code := c.run("apply --yes --store="); code == 0 || !strings.Contains(out, "--store is empty") {
		t.Errorf("apply exits with %d:\n%s", code, out)
	}
}
