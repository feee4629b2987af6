package e2e

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// renameHosts tests two things that users do, on a cluster of one control plane and two workers. First, a flag changes
// while a backup copy of the manifest is in the manifest directory. Second, hosts are renamed in the cluster file. One
// apply removes a worker under its old name and joins it under the new one. Renaming the only control plane is refused
// immediately, and nothing changes.
func (o operator) renameHosts(t *testing.T) {
	file := o.fileWith(t, map[string]string{"control-plane": "m1", "worker": "m2 m3"})
	cluster := func(content string) {
		t.Helper()
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), content)
	}
	apply := func(what string) {
		t.Helper()
		start := time.Now()
		o.must(t, "apply", "--yes")
		testlog.Printf(t, "%5.1fs  %s", time.Since(start).Seconds(), what)
		o.planEmpty(t)
	}
	cluster(file)
	apply("the original cluster file")

	o.on(t, "m1",
		"cd /etc/kubernetes/manifests && cp -p kube-scheduler.yaml kube-scheduler.yaml.bak && echo notes >todo.txt")
	file += "scheduler: {extraArgs: {v: \"3\"}}\n"
	cluster(file)
	if got := o.must(t, "plan"); !strings.Contains(got, "kube-scheduler.yaml.bak") ||
		!strings.Contains(got, "duplicate manifest of kube-scheduler") {
		t.Errorf("with a backup beside the manifest, the plan says:\n%s", got)
	}
	if got := o.run(t, "doctor").stdout; !strings.Contains(got, "a static Pod has a second manifest") ||
		!strings.Contains(got, "todo.txt is not a valid Pod manifest") {
		t.Errorf("with a backup beside the manifest, doctor says:\n%s", got)
	}
	apply("a changed flag, with a backup beside the manifest")
	if got := o.on(t, "m1", "pgrep -af '^kube-scheduler|/kube-scheduler'"); !strings.Contains(got, "--v=3") {
		t.Errorf("the scheduler runs as %s", got)
	}
	got := o.on(t, "m1", "cd /etc/kubernetes && ls manifests manifests.aside-*")
	if !strings.Contains(got, "todo.txt") ||
		strings.Count(got, "kube-scheduler.yaml.bak") != 1 || !strings.HasSuffix(got, "kube-scheduler.yaml.bak") {
		t.Errorf("the directories contain %s", got)
	}

	cluster(strings.Replace(file, "name: m3,", "name: w9,", 1))
	if got := o.must(t, "plan"); !strings.Contains(got, "m3 is renamed to w9") {
		t.Errorf("with another name for m3, the plan says:\n%s", got)
	}
	apply("a worker with another name")
	if got := o.kube(t, "get nodes --no-headers -o custom-columns=:.metadata.name"); got != "m1\nm2\nw9" {
		t.Errorf("the nodes are %s", got)
	}
	o.eventually(t, "all nodes to be ready", kubectl+"get nodes --no-headers | grep -cw Ready", "3")
	if got := o.on(t, "m3", "hostname"); strings.TrimSpace(got) != "w9" {
		t.Errorf("the hostname is %s", got)
	}
	if got := o.kube(t, "get pods --all-namespaces --field-selector spec.nodeName=m3 --no-headers"); got != "" {
		t.Errorf("Pods of the old node are left:\n%s", got)
	}

	cluster(strings.NewReplacer("name: m3,", "name: w9,", "name: m1,", "name: c9,").Replace(file))
	start := time.Now()
	if got := o.run(t, "apply", "--yes"); got.code == 0 ||
		!strings.Contains(got.stdout+got.stderr, "cannot rename m1 to c9") ||
		time.Since(start) > time.Minute {
		t.Errorf("with another name for the only control plane, apply exits with %d after %s:\n%s%s", got.code,
			time.Since(start), got.stdout, got.stderr)
	}
	cluster(strings.Replace(file, "name: m3,", "name: w9,", 1))
	o.planEmpty(t)
}
