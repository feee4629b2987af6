package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// newestIn returns the newest bundle of a store.
func newestIn(t *testing.T, dir string) *bundle.Bundle {
	t.Helper()
	s, err := bundle.Open(dir)
	noError(t, err)
	bundles, err := s.List(t.Context())
	noError(t, err)
	return bundles[0]
}

// exportNewest returns the newest bundle of the default store, and a file with its export. It updates the Debian
// packages first, because a release's bundle may have been built later.
func exportNewest(t *testing.T) (*bundle.Bundle, string) {
	t.Helper()
	dir := copyOfStore(t)
	must(t, kubewright, "bundle", "build", "--update-packages", "--store", dir)
	b := newestIn(t, dir)
	file := filepath.Join(t.TempDir(), "bundle.tar.zst")
	must(t, kubewright, "bundle", "export", b.Kubernetes, "--platform", b.Platform, "--out", file, "--store", dir)
	return b, file
}

// takeOverSixthRelease patches the release's cluster under load with the current revision of its bundle. The old bundle
// can then no longer be applied by accident, and the release's backup is restored with the patched software.
func takeOverSixthRelease(t *testing.T) {
	patched, export := exportNewest(t)
	old, o := releasedOperators(t, sixthRelease, "5")
	oldStore := copyOfStore(t)
	version := "kubernetesVersion: " + newestIn(t, oldStore).Kubernetes + "\n"
	o.writeFile(t, "cluster.yaml", o.file(t, version)+old.must(t, "backup", "key", "old.key"))
	old.must(t, "apply", "--yes")
	o.kube(t, "create configmap kept")
	old.must(t, "backup", "now")
	old.must(t, "backup", "get", old.listBackups(t)[0].Name, "--out", "old.backup")
	o.takeOver(t, old, "m1", "m2", "m3", "m4", "m5")
	o.prints(t, "bundle revision 1.", "status")
	o.prints(t, "does not contain the kubewright-policy image", "plan")

	l := o.loaded(t)
	pods := o.podInstances(t)
	o.must(t, "bundle", "import", export)
	o.prints(t, fmt.Sprintf("%s %d %s", patched.Kubernetes, patched.Revision, patched.Platform), "bundle", "list")
	planned := o.must(t, "plan")
	testlog.Print(t, "\n"+planned)
	mentions(t, planned, fmt.Sprintf("the bundle revision will be changed from 1 to %d", patched.Revision),
		"kubewright-policy")
	o.staged(t)
	l.unnoticed(t, "the patch")
	l.end(t)
	if after := o.podInstances(t); after != pods {
		t.Errorf("the patch restarted or moved Pods; before:\n%s\nafter:\n%s", pods, after)
	}
	o.planEmpty(t)
	o.checkRuns(t, patched, "m1", "m2", "m3", "m4", "m5")

	refused := o.run(t, "apply", "--yes", "--force", "--cluster", "e2e", "--store", oldStore)
	if refused.code != 1 || !mentionsAll(refused, "downgrades the bundle revision", "--allow Downgrade") {
		t.Errorf("applying the old bundle: want a refusal, got %+v", refused)
	}
	if r := old.run(t, "apply", "--yes", "--store", oldStore); r.code != 1 || !mentionsAll(r, "a newer Kubewright") {
		t.Errorf("applying the old bundle with the release: want a refusal, got %+v", r)
	}

	o.kube(t, "delete configmap kept")
	o.must(t, "restore", "old.backup", "--identity", "old.key", "--yes", "--cluster", "e2e")
	o.kube(t, "get configmap kept")
	o.planEmpty(t)
	o.checkRuns(t, patched, "m1", "m2", "m3", "m4", "m5")
	o.must(t, "reset", "--all", "--yes")
}

// TestPatchReachesALateWorker patches a cluster while a worker is off. When the worker returns, Kubernetes replaces its
// Pods, which start from the old images of the same names. The next apply corrects that. The way back then works too.
func TestPatchReachesALateWorker(t *testing.T) {
	patched, export := exportNewest(t)
	old, o := releasedOperators(t, sixthRelease, "3")
	oldStore := copyOfStore(t)
	unpatched := newestIn(t, oldStore)
	o.writeFile(t, "cluster.yaml", "kubernetesVersion: "+unpatched.Kubernetes+"\n"+
		o.fileWith(t, map[string]string{"control-plane, worker": "m1", "worker": "m2 m3"}))
	old.must(t, "apply", "--yes")
	o.kube(t, "drain m3 --ignore-daemonsets --delete-emptydir-data")
	o.machines(t, "stop", "m3")
	o.eventually(t, "m3 to be NotReady", kubectl+"get node m3 --no-headers", "NotReady")

	o.must(t, "bundle", "import", export)
	o.must(t, "apply", "--yes", "--exclude", "m3")
	o.checkImages(t, patched, "m2")

	o.machines(t, "start", "m3")
	o.eventually(t, "the new kube-proxy and flannel Pods to run on m3", kubectl+"get pods -A -o yaml "+
		"--field-selector spec.nodeName=m3,status.phase=Running | grep -c kubewright.dev/images:", "2")
	o.kube(t, "uncordon m3")
	if r := o.run(t, "status"); !mentionsAll(r, "has not finished on all hosts") {
		t.Errorf("status does not report the unfinished patch: %+v", r)
	}
	o.prints(t, "kube-proxy started before this host had the bundle's image", "plan")
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	o.checkRuns(t, patched, "m1", "m2", "m3")

	o.must(t, "apply", "--yes", "--allow", "Downgrade", "--cluster", "e2e", "--store", oldStore)
	o.checkRuns(t, unpatched, "m1", "m2", "m3")
}

// checkRuns checks that status reports the revision of a bundle, and that the machines run its containerd and images.
func (o operator) checkRuns(t *testing.T, b *bundle.Bundle, machines ...string) {
	t.Helper()
	o.prints(t, fmt.Sprintf("bundle revision %d.", b.Revision), "status")
	for _, m := range machines {
		mentions(t, o.on(t, m, "crictl version"), "RuntimeVersion: "+b.Versions()["containerd"])
		o.checkImages(t, b, m)
	}
}

// checkImages waits until each running container on a machine whose image has a name from the bundle runs the bundle's
// image of that name.
func (o operator) checkImages(t *testing.T, b *bundle.Bundle, machine string) {
	t.Helper()
	var script strings.Builder
	script.WriteString(`crictl ps --output json | awk -F '"' '/"userSpecifiedImage"/ {name = $4} ` +
		`/"imageId"/ {print name, $4}' > /tmp/running` + "\ngrep -q 'kube-proxy.* sha256:' /tmp/running || exit 1\n")
	for _, p := range b.Parts {
		if p.Kind == bundle.Image {
			fmt.Fprintf(&script, "grep '^%s ' /tmp/running | grep -v %s && exit 1\n", p.Name, p.Content())
		}
	}
	o.eventuallyOn(t, machine, "the bundle's images to run on "+machine, script.String()+"echo current", "current")
}
