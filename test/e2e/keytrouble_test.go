package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestKeyTrouble changes and reboots a worker while the operator's key needs a touch, or leaves ssh-agent.
func TestKeyTrouble(t *testing.T) {
	_, o := newHosts(t, "keytrouble", 2)
	file := o.fileOf(t, "m1", "m2")
	o.writeFile(t, "cluster.yaml", file)
	o.must(t, "apply", "--yes")

	const announcement = "the run logs in again"
	o.agent.Add(t, "-c", o.IdentityFile())
	o.agent.ConfirmWith(t, "sleep 1.5")
	if got := o.must(t, "plan"); strings.Contains(got, announcement) {
		t.Errorf("an empty plan announces logins:\n%s", got)
	}
	o.writeFile(t, "cluster.yaml", file+"kubelet: {maxPods: 120}\n")
	mentions(t, strings.Join(strings.Fields(o.must(t, "plan")), " "), announcement)

	confirmOnly := func(logins int) {
		o.agent.ConfirmWith(t, fmt.Sprintf("cd %q; echo >>asked; [ $(wc -l <asked) -le %d ]", t.TempDir(), logins))
	}
	confirmOnly(3) // both connections, and the login before the first change
	r := o.run(t, "apply", "--yes")
	if r.code != 0 || !strings.Contains(r.stderr, "cannot be fully tested") ||
		!strings.Contains(r.stderr, "ssh-agent did not sign") {
		t.Fatalf("apply exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}

	// A file could lock the operator out, so it must not pass on its first host without a login.
	o.writeFile(t, "welcome", "Welcome.\n")
	o.writeFile(t, "cluster.yaml", file+"kubelet: {maxPods: 120}\n"+
		"files: [{source: welcome, path: /etc/welcome, roles: [worker]}]\n")
	confirmOnly(2)
	r = o.run(t, "apply", "--yes")
	testlog.Print(t, r.stderr)
	mentions(t, r.lastError(), "could not be tested from this workstation")
	o.agent.Add(t, o.IdentityFile())
	if got := o.must(t, "apply", "--yes"); strings.Contains(got, "rollout stopped") {
		t.Errorf("a regression is on record:\n%s", got)
	}

	s := o.start(t, "node", "reboot", "m2", "--run", "sleep 20", "--yes", "--output", "json")
	until := func(message string) {
		t.Helper()
		if _, seen := s.until(func(v event.Event) bool { return strings.Contains(v.Message, message) }); !seen {
			t.Fatalf("the reboot exits with %d before %q:\n%s", s.end(), message, &s.stderr)
		}
	}
	until("the host is rebooting")
	o.agent.Add(t, "-D")
	until("when this workstation can log in again")
	o.agent.Add(t, o.IdentityFile())
	if code := s.end(); code != 0 {
		t.Fatalf("the reboot exits with %d:\n%s", code, &s.stderr)
	}
	if o.kube(t, "get node m2 -o jsonpath={.spec.unschedulable}") != "" {
		t.Error("m2 is still cordoned")
	}
}
