package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// The etcd of the newest bundle in the sixth release, and a newer patch.
const testedEtcd, patchedEtcd = "3.7.4", "3.7.5"

// withOlderEtcd returns a copy of distro/ in which Kubernetes has testedEtcd, and a store with that bundle. distro/
// itself pins the newest patch, which leaves none to move to.
func withOlderEtcd(t *testing.T, kubernetes string) (distro, store string) {
	t.Helper()
	distro = t.TempDir()
	must(t, "cp", "-r", "../../distro/.", distro)
	for _, extension := range []string{".mod", ".sum"} {
		pin := must(t, "git", "show", sixthRelease+":distro/etcd/go"+extension)
		noError(t, os.WriteFile(filepath.Join(distro, "etcd", "v"+testedEtcd+extension), []byte(pin+"\n"), 0o600))
	}
	must(t, "sh", "-c", `sed -i '/^  etcd:/ {n; s/v3\.7\..*/v`+testedEtcd+`/}' "$0"/v1.*.yaml`, distro)

	store = copyOfStore(t)
	must(t, kubewright, "bundle", "build", "--kubernetes", kubernetes, "--distro", distro, "--store", store)
	return distro, store
}

// TestVersions patches the etcd of a running cluster through the cluster file alone. Only etcd changes, no write is
// lost, and a second workstation with the old bundle cannot undo the patch unnoticed.
func TestVersions(t *testing.T) {
	old := showJSON(t)
	unpatched := "kubernetesVersion: " + old.Kubernetes + "\n"
	patched := unpatched + "versions: {etcd: v" + patchedEtcd + "}\n"
	f := newFixture(t, "versions")
	f.machines(t, "up", "--count", "3")
	workstation := func(settings string) operator {
		o := newOperator(t, f, "")
		hosts := o.fileWith(t, map[string]string{"control-plane, worker": "m1 m2 m3"})
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), hosts+settings)
		return o
	}
	outdated := workstation(unpatched)
	o := workstation(patched)
	colleague := workstation(patched)
	distro, otherStore := withOlderEtcd(t, old.Kubernetes)
	ownStore := copyOfStore(t)
	buildOnlyEtcd(t, filepath.Join(o.dir, "cluster.yaml"), distro, ownStore) // before the cluster needs the CPUs

	outdated.must(t, "apply", "--yes", "--store", otherStore)
	outdated.ready(t)
	writer := o.writes(t, "m1")
	writer.more(t, 10)
	before := o.runningExceptEtcd(t)
	mentions(t, o.must(t, "apply", "--yes", "--store", ownStore), "etcd restarts (kube-apiserver also restarts)")
	writer.more(t, 10)
	writer.stop()
	testlog.Printf(t, "the API server of m1 alone: %s", writer.end())
	if lost := writer.missing(t); len(lost) > 0 {
		t.Errorf("missing writes: %q", lost)
	}
	if after := o.runningExceptEtcd(t); after != before {
		t.Errorf("the patch changed or restarted too much; before:\n%s\nafter:\n%s", before, after)
	}
	o.checkEtcdIsPatched(t)

	t.Run("the old bundle is refused", func(t *testing.T) {
		r := colleague.run(t, "apply", "--yes", "--store", otherStore)
		want := "kubewright bundle build --kubernetes " + old.Kubernetes + " --versions etcd=v" + patchedEtcd
		if r.code == 0 || !containsWrapped(r.stdout+r.stderr, want) {
			t.Errorf("exit code %d; want a refusal with %q:\n%s%s", r.code, want, r.stdout, r.stderr)
		}
		o.checkEtcdIsPatched(t)
	})
	t.Run("the old file and bundle are refused", func(t *testing.T) {
		r := outdated.run(t, "apply", "--yes", "--store", otherStore)
		if r.code != 1 || !mentionsAll(r, "downgrades etcd from v"+patchedEtcd+" to v"+testedEtcd) {
			t.Errorf("want a refusal of the downgrade, got %+v", r)
		}
		o.checkEtcdIsPatched(t)
		o.on(t, "m1", `grep -E '"etcd": ?"v`+patchedEtcd+`"' /var/lib/kubewright/history/log.json`)
	})
	t.Run("the imported bundle is accepted", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "patched.tar.zst")
		o.must(t, "bundle", "export", old.Kubernetes, "--platform", old.Platform, "--out", file, "--store", ownStore)
		colleague.must(t, "bundle", "import", file, "--store", otherStore)
		colleague.must(t, "bundle", "prune", "--yes", "--store", otherStore)
		colleague.must(t, "plan", "--detailed-exitcode", "--store", otherStore)
	})
	if now := showJSON(t); now.Digest != old.Digest {
		t.Errorf("the default store's bundle changed from %s to %s", old.Digest, now.Digest)
	}
}

// buildOnlyEtcd builds the bundle for a cluster file. It does not run as an operator, whose home directory has no Go
// caches.
func buildOnlyEtcd(t *testing.T, file, distro, store string) {
	t.Helper()
	var r build.Result
	out := must(t, kubewright, "bundle", "build", "--file", file, "--distro", distro, "--store", store, "-o", "json")
	noError(t, json.Unmarshal([]byte(out), &r))
	if slices.ContainsFunc(r.Built, func(b build.Built) bool { return !b.Unchanged && b.Name != "etcd" }) {
		t.Errorf("more than etcd was built: %+v", r.Built)
	}
	if got := r.Bundle.UntestedVersions.String(); got != "etcd=v"+patchedEtcd {
		t.Fatalf("the bundle's untested versions are %q", got)
	}
}

// runningExceptEtcd identifies the running instances of the kubelets, the runtimes and all containers other than etcd.
// For the control plane, it identifies only the manifests: an API server stops before its host's member does, and a
// leading scheduler or controller manager then exits, because it loses its lease.
func (o operator) runningExceptEtcd(t *testing.T) string {
	t.Helper()
	const script = `systemctl show --property=Id,InvocationID kubelet containerd
sha256sum /etc/kubernetes/manifests/kube-*.yaml
crictl ps | awk 'NR > 1 && !/ (etcd|kube-apiserver|kube-scheduler|kube-controller-manager) / {print $1, $(NF-1)}' | sort`
	var all []string
	for _, m := range o.names(t) {
		all = append(all, m, o.on(t, m, script))
	}
	return strings.Join(all, "\n")
}

func (o operator) checkEtcdIsPatched(t *testing.T) {
	t.Helper()
	for _, m := range o.names(t) {
		said := o.etcdctl(t, m, "etcd", "endpoint status --write-out=json")
		if !strings.Contains(said, `"version":"`+patchedEtcd+`"`) {
			t.Errorf("the member on %s is not at %s: %s", m, patchedEtcd, said)
		}
	}
}

// containsWrapped reports whether a text contains a phrase, which may span lines.
func containsWrapped(text, phrase string) bool {
	return strings.Contains(strings.Join(strings.Fields(text), " "), phrase)
}
