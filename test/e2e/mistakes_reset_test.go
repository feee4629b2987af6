package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// refuseCopiedFile runs commands with a copy of the cluster file that has another name, but the same hosts.
func (o operator) refuseCopiedFile(t *testing.T) {
	file, err := os.ReadFile(filepath.Join(o.dir, "cluster.yaml"))
	copied := strings.Replace(string(file), "\nname: e2e", "\nname: staging", 1)
	if err != nil || copied == string(file) {
		t.Fatalf("cannot rename the cluster in its file: %v", err)
	}
	o.writeFile(t, "staging.yaml", copied)

	for _, command := range []string{"reset --all --yes --file", "backup now --file", "apply --yes"} {
		r := o.run(t, append(strings.Fields(command), "staging.yaml")...)
		if r.code != 1 {
			t.Errorf("%s exits with %d", command, r.code)
		}
		mentions(t, r.stdout+r.stderr, "describes cluster staging", "to cluster e2e")
	}
	o.planEmpty(t)
}

// resetLiveWorker resets a running worker that has a user's directory in containerd's root, and installs it again.
func (o operator) resetLiveWorker(t *testing.T, worker string) {
	o.on(t, worker, "mkdir "+containerdRoot+"/pv && echo kept >"+containerdRoot+"/pv/data")
	// The Pod need not start: only a drain removes it from the API.
	o.kube(t, "run evicted --image=none --image-pull-policy=Never --overrides="+
		`'{"spec":{"nodeName":"`+worker+`","terminationGracePeriodSeconds":1}}'`)

	mentions(t, o.must(t, "reset", worker, "--yes"), "Drained first: "+worker)
	if pod := o.kube(t, "get pod evicted --ignore-not-found -o name"); strings.TrimSpace(pod) != "" {
		t.Errorf("%s was not evicted", pod)
	}
	cordon := "get node " + worker + " -o jsonpath='cordoned={.spec.unschedulable}.'"
	mentions(t, o.kube(t, cordon), "cordoned=true.")
	if left := o.on(t, worker, "cd "+containerdRoot+" && ls -A && cat pv/data"); strings.TrimSpace(left) != "pv\nkept" {
		t.Errorf("want only the user's directory in %s, got:\n%s", containerdRoot, left)
	}

	o.on(t, worker, "rm -r "+containerdRoot)
	o.must(t, "apply", "--yes")
	mentions(t, o.kube(t, cordon), "cordoned=.")
}
