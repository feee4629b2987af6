package e2e

import (
	"os"
	"strings"
	"testing"
)

// runExecAndKubectl uses exec, kubectl and a Markdown plan on a healthy cluster with the hosts m1 and m2.
func (o operator) runExecAndKubectl(t *testing.T) {
	t.Helper()
	o.prints(t, "m1, m2 (2 hosts): succeeded root", "exec", "m1", "m2", "--", "id", "-un")
	o.prints(t, "### Kubewright plan for", "plan", "--output", "markdown")

	// The lock is free again only after the shell and its children have exited.
	const lock = "/run/exec-test.lock"
	sleeper := o.command("exec", "m1", "--", "flock "+lock+" sleep 600; true")
	noError(t, sleeper.Start())
	o.eventually(t, "the command runs", "flock -n "+lock+" true || echo held", "held")
	noError(t, sleeper.Process.Signal(os.Interrupt))
	if err := sleeper.Wait(); sleeper.ProcessState.ExitCode() != 130 {
		t.Errorf("an interrupted exec ends with %v", err)
	}
	o.on(t, "m1", "flock -w 15 "+lock+" rm "+lock)

	node := t.TempDir()
	must(t, kubewright, "bundle", "unpack", versions(t)[0], "programs", node)
	kubectl := func(input, args string, code int, want string) {
		t.Helper()
		cmd := o.command(strings.Fields("kubectl " + args)...)
		cmd.Env = append(cmd.Env, "PATH="+node+"/usr/local/bin:"+os.Getenv("PATH"))
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Fatalf("kubewright kubectl %s: %v; want exit code %d and %q in:\n%s", args, err, code, want, out)
		}
	}
	kubectl("", "--user jane --group visitors auth whoami", 0, "jane")
	kubectl("", "--user jane --group visitors get nodes", 1, "Forbidden")
	kubectl("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: piped}\n", "create --dry-run=server -f -", 0, "piped")
	kubectl("", "exec -n kube-system kube-scheduler-m1 -- kube-scheduler --version", 0, "Kubernetes v")
	o.ran.add("kubectl")
}
