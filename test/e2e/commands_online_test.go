package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// runBackupCommands takes a backup and restores a deleted object from it.
func (o operator) runBackupCommands(t *testing.T) {
	t.Helper()
	o.kube(t, "create configmap precious --from-literal=word=unchanged")
	o.must(t, "backup", "now")
	name := o.listBackups(t)[0].Name
	o.prints(t, name, "backup", "show", name)
	o.kube(t, "delete configmap precious")
	o.must(t, "backup", "recover", "configmap/precious", "--namespace", "default", "--from", name, "--yes")
	mentions(t, o.kube(t, "get configmap precious -o jsonpath={.data.word}"), "unchanged")
	o.prints(t, "https://127.0.0.1:", "backup", "open", name, "--", "sh", "-c", `grep server: "$KUBECONFIG"`)

	dir := t.TempDir()
	o.must(t, "backup", "get", name, "--out", filepath.Join(dir, "backup"))
	o.prints(t, "age1", "backup", "key", filepath.Join(dir, "key"))
	for _, file := range []string{"backup", "key"} {
		if info, err := os.Stat(filepath.Join(dir, file)); err != nil || info.Size() == 0 || info.Mode() != 0o600 {
			t.Errorf("the %s is %v, %v; want a private file with content", file, info, err)
		}
	}
}

// runClusterCommands runs the remaining commands that read a healthy cluster.
func (o operator) runClusterCommands(t *testing.T) {
	t.Helper()
	o.prints(t, "apply e2e", "runs")
	o.must(t, "runs", "show")
	o.prints(t, "front-proxy", "certificates")
	o.runExecAndKubectl(t)

	original := must(t, "cat", filepath.Join(o.dir, "cluster.yaml"))
	o.runHistoryCommands(t, original)
	o.dir = t.TempDir()
	o.must(t, "recover-config", "--from", "root@"+o.address(t, "m2"), "--key",
		filepath.Join(filepath.Dir(o.SSHConfig()), "id_ed25519"))
	if got := must(t, "cat", filepath.Join(o.dir, "cluster.yaml")); got != original {
		t.Errorf("the recovered cluster file is\n%s\nwant\n%s", got, original)
	}
	// Without --apply, this only edits the recovered copy and shows the plan.
	o.must(t, "certificates", "rotate", "--encryption")
	mentions(t, must(t, "cat", filepath.Join(o.dir, "cluster.yaml")), "generation: 2")
}

// runHistoryCommands applies a cluster file with one more comment, and then goes back to the previous revision.
func (o operator) runHistoryCommands(t *testing.T, original string) {
	t.Helper()
	latest := func() int {
		var revisions []struct {
			Revision                          int
			User, Command, Kubewright, Result string
		}
		out := o.must(t, "history", "--kind", "revision", "--output", "json")
		if err := json.Unmarshal([]byte(out), &revisions); err != nil || len(revisions) == 0 {
			t.Fatalf("the history is %s: %v", out, err)
		}

		r := revisions[len(revisions)-1]
		if r.User == "" || r.Command != "apply e2e" || r.Kubewright == "" || r.Result != "succeeded" {
			t.Errorf("the latest revision is %+v", r)
		}
		return r.Revision
	}

	before := latest()
	edited := filepath.Join(o.dir, "edited.yaml")
	back := filepath.Join(o.dir, "back.yaml")
	o.write(t, edited, original+"\n# a colleague's change\n")
	o.must(t, "apply", edited, "--yes")
	o.must(t, "apply", edited, "--yes")
	if got := latest(); got != before+1 {
		t.Fatalf("one change after revision %d led to revision %d", before, got)
	}

	o.prints(t, "+# a colleague's change", "history", "--revision", fmt.Sprint(before+1))
	o.must(t, "recover-config", "--revision", fmt.Sprint(before), "--out", back)
	if got := must(t, "cat", back); got != original {
		t.Fatalf("revision %d is\n%s\nwant\n%s", before, got, original)
	}

	o.prints(t, fmt.Sprintf("equals revision %d and undoes revision %d", before, before+1), "apply", back, "--yes")
	o.prints(t, "same as", "history")
	for _, revision := range []int{before + 1, before} {
		o.prints(t, "Done", "rollback", back, "--revision", fmt.Sprint(revision), "--yes")
	}
}

// runAuthorize installs a key on a machine by password.
func (o operator) runAuthorize(t *testing.T, machine string) {
	t.Helper()
	o.dir = t.TempDir()
	o.on(t, machine, "rm -r ~ops/.ssh && echo 'PasswordAuthentication yes' >/etc/ssh/sshd_config.d/00-test.conf && "+
		"systemctl restart ssh")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), strings.Replace(
		o.fileWith(t, map[string]string{"control-plane, worker": machine}), "user: admin", "user: ops", 1))
	o.must(t, "authorize", "--password-command=echo ops")
	mentions(t, o.on(t, machine, "cat ~ops/.ssh/authorized_keys"), "ssh-ed25519")
}

// runMachineCommands runs the commands for local machines that building a cluster does not need.
func (o operator) runMachineCommands(t *testing.T, machine string) {
	t.Helper()
	mentions(t, o.machines(t, "ssh", machine, "--", "hostname"), machine)
	o.machines(t, "cut", machine, "m1")
	o.machines(t, "limit", machine, "8mbit")
	mentions(t, o.machines(t, "list"), "cut from m1", "8mbit")
	o.machines(t, "heal", machine)
	if table := o.machines(t, "list"); strings.Contains(table, "cut") {
		t.Errorf("a network is still cut:\n%s", table)
	}

	o.on(t, machine, "touch /run/marker /root/marker")
	o.machines(t, "restart", machine)
	o.on(t, machine, "test ! -e /run/marker && test -e /root/marker")
	o.machines(t, "stop", machine)
	if o.fixture.answers(machine) == nil {
		t.Errorf("%s answers after it was stopped", machine)
	}
	o.machines(t, "reset", machine)
	o.on(t, machine, "test ! -e /root/marker")
}
