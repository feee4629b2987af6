package e2e

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/engine/event"
)

// minors returns the newest Kubernetes version with a bundle as newer, and as older the newest patch of the minor
// version that is apart versions before it.
func minors(t testing.TB, apart int) (older, newer string) {
	t.Helper()
	all := slices.CompactFunc(versions(t),
		func(a, b string) bool { return semver.MajorMinor(a) == semver.MajorMinor(b) })
	if len(all) <= apart {
		t.Fatalf("there are bundles of %q, and %d minor versions are needed; \"kubewright bundle build --kubernetes "+
			"VERSION\" builds one", all, apart+1)
	}
	return all[apart], all[0]
}

// createAndUse creates a cluster of five machines with an older Kubernetes, and checks that workloads run on it.
func (o operator) createAndUse(t *testing.T, version string) {
	t.Helper()
	o.writeFile(t, "cluster.yaml", o.file(t, "kubernetesVersion: "+version+"\n"))
	o.must(t, "apply", "--yes")
	o.nothing(t, "after apply")
	o.ready(t)
	o.upgradedTo(t, version)
	o.workloads(t, "m4", "m5")
	o.kube(t, "delete -f /root/workload.yaml --cascade=foreground")
}

// TestMinorUpgrade upgrades a cluster under load to the next minor version. The first attempt pauses once the control
// planes have the new binaries, and is rolled back. No request fails and no write is lost. After the full upgrade,
// Kubewright refuses a downgrade, and a rollback requires restoring the earlier backup.
func TestMinorUpgrade(t *testing.T) {
	f := newFixture(t, "minor")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "")
	older, newer := minors(t, 1)
	o.createAndUse(t, older)
	if said := o.must(t, "plan", "--to", newer); !strings.Contains(said,
		older+" will be upgraded to "+newer+" in two stages") {
		t.Errorf("plan --to %s says:\n%s", newer, said)
	}
	l := o.loaded(t)
	shop := o.putInUse(t, "m5", "m4", "127.0.0.1:6443")

	o.setVersion(t, older, newer+"\nupgrade: {soak: 1h}")
	o.staged(t)
	if r := o.run(t, "plan", "--detailed-exitcode"); r.code != 0 || !strings.Contains(r.stdout, "waiting for another") {
		t.Errorf("while it waits, plan exits with %d and says:\n%s%s", r.code, r.stdout, r.stderr)
	}
	if said := o.must(t, "status"); !strings.Contains(said, "an upgrade is in progress") {
		t.Errorf("while it waits, status says:\n%s", said)
	}
	l.unnoticed(t, "control planes ahead")
	o.upgradedTo(t, older)

	o.setVersion(t, newer+"\nupgrade: {soak: 1h}", older)
	o.staged(t)
	o.planEmpty(t)
	l.unnoticed(t, "back")

	o.setVersion(t, older, newer)
	o.staged(t)
	l.unnoticed(t, "to "+newer)
	shop.requireReady(t, 1)
	o.closeShop(t)
	o.upgradedTo(t, newer)
	o.ready(t)
	o.planEmpty(t)
	o.checkKubeadm(t)
	l.end(t)
	if r := o.run(t, "plan", "--to", older); r.code == 0 ||
		!strings.Contains(r.stdout+r.stderr, "may be unable to read") {
		t.Errorf("plan --to %s exits with %d and says:\n%s%s", older, r.code, r.stdout, r.stderr)
	}

	var saved []backup.Info
	if err := json.Unmarshal([]byte(o.must(t, "backup", "list", "--output", "json")), &saved); err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(saved, func(b backup.Info) bool { return b.Kubernetes == older && b.Good() })
	if i < 0 {
		t.Fatalf("there is no tested backup of %s: %+v", older, saved)
	}
	o.setVersion(t, newer, older)
	o.must(t, "restore", saved[i].Name, "--yes", "--cluster", "e2e")
	o.upgradedTo(t, older)
	o.ready(t)
	o.planEmpty(t)
}

// TestTwoMinors upgrades a cluster under load by two minor versions in one request. During the first upgrade, apply is
// killed at each boundary between stages and in the middle of each stage; the last run finishes both upgrades. No
// request fails and no write is lost.
func TestTwoMinors(t *testing.T) {
	f := newFixture(t, "twominors")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "")
	oldest, newest := minors(t, 2)
	between, _ := minors(t, 1)
	o.createAndUse(t, oldest)
	o.planEmpty(t)
	if said := o.must(t, "plan", "--to", newest); !strings.Contains(said, "→ "+between+" → "+newest) {
		t.Errorf("plan --to %s says:\n%s", newest, said)
	}

	l := o.loaded(t)
	o.setVersion(t, oldest, newest)
	for _, at := range []struct {
		kind event.Kind
		what string // substring of "step: resource"
	}{
		{event.ResourceDone, "control plane: file /etc/kubernetes/manifests/kube-apiserver.yaml"},
		{event.StepStarted, "backup before the upgrade"},
		{event.StepDone, "backup before the upgrade"},
		{event.ResourceDone, "control plane: file /etc/kubernetes/manifests/kube-apiserver.yaml"},
		{event.StepStarted, "kube-proxy"},
		{event.StepDone, "drain "},
		// the kubelet is stopped, and static Pods are shutting down
		{event.ResourceProgress, "kubelet: unit kubelet.service"},
		{event.ResourceProgress, "drain m4"},
	} {
		if ended := o.killedAt(t, func(v event.Event) bool {
			timeline(t, v)
			return v.Kind == at.kind && strings.Contains(v.Step+": "+v.Resource, at.what)
		}); ended != nil {
			t.Fatalf("apply exits with %d before %v:\n%s", ended.code, at, ended.stderr)
		}
		l.unnoticed(t, "killed at "+at.what)
	}

	if said := o.kube(t, "get --raw /version"); !strings.Contains(said, between) {
		t.Errorf("the workers are still at %s, but the API server reports %s", oldest, said)
	}
	o.staged(t)
	l.unnoticed(t, "on to "+newest)
	o.upgradedTo(t, newest)
	o.ready(t)
	o.planEmpty(t)
	l.end(t)
	o.checkKubeadm(t)
}
