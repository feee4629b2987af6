package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// patches returns the newest Kubernetes version with a bundle, and an older patch of the same minor version.
func patches(t testing.TB) (older, newer string) {
	t.Helper()
	all := versions(t)
	for _, v := range all[1:] {
		if semver.MajorMinor(v) == semver.MajorMinor(all[0]) {
			return v, all[0]
		}
	}
	t.Fatalf("there are bundles of %q, but the test needs two patches of the newest minor version; run: make bundles ALSO=VERSION",
		all)
	return "", ""
}

// setVersion changes kubernetesVersion in the cluster file.
func (o operator) setVersion(t testing.TB, from, to string) {
	t.Helper()
	file := filepath.Join(o.dir, "cluster.yaml")
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Replace(string(content), "kubernetesVersion: "+from+"\n", "kubernetesVersion: "+to+"\n", 1)
	if text == string(content) {
		t.Fatalf("the cluster file does not name %s:\n%s", from, text)
	}
	o.write(t, file, text)
}

// changePatch moves a cluster to another patch version, and checks that its Pods keep running.
func (o operator) changePatch(t *testing.T, from, to string) {
	t.Helper()
	pods := func() string {
		return o.kube(t, "get pods -n default -o custom-columns=:.metadata.name,:.metadata.uid")
	}
	o.setVersion(t, from, to)
	before := pods()
	o.must(t, "apply", "--yes")
	if got := o.kube(t, "get nodes -o jsonpath='{.items[*].status.nodeInfo.kubeletVersion}'"); strings.Trim(got,
		" \n") != strings.TrimSpace(strings.Repeat(to+" ", len(strings.Fields(got)))) {
		t.Errorf("kubelets are at %s; want %s", got, to)
	}

	o.ready(t)
	o.planEmpty(t)
	if after := pods(); after != before {
		t.Errorf("Pods were moved:\n%s\n%s", before, after)
	}
}

// TestUpgrade upgrades a cluster under load to another patch, rolls it back, and then does the same with only etcd.
// No Pod is moved, no request fails, and no write is lost. A reset leaves nothing of either version.
func TestUpgrade(t *testing.T) {
	f := newFixture(t, "upgrade")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "")
	older, newer := patches(t)
	_, olderEtcd := withOlderEtcd(t, older)
	fresh := o.snapshotAll(t)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.file(t, "kubernetesVersion: "+older+"\n"))
	o.must(t, "apply", "--yes")
	o.ready(t)
	l := o.loaded(t)
	for _, way := range [][2]string{{older, newer}, {newer, older}} {
		from := way[0]
		to := way[1]
		if said := o.must(t, "plan", "--to", to); !strings.Contains(said, from+" will be changed to "+to) {
			t.Errorf("plan --to %s says:\n%s", to, said)
		}
		o.changePatch(t, from, to)
		l.unnoticed(t, "to "+to)
	}
	const members = "get pods -n kube-system -l component=etcd -o jsonpath={.items[*].spec.containers[0].image}"
	for _, flags := range [][]string{{"--store", olderEtcd, "--allow", "Downgrade", "--cluster", "e2e"}, nil} {
		before := strings.Fields(o.kube(t, members))[0]
		o.must(t, append([]string{"apply", "--yes"}, flags...)...)
		l.unnoticed(t, "etcd alone")
		o.eventually(t, "no member to be "+before, kubectl+members+" | xargs -n1 | grep -cvF "+before, "3")
	}
	l.end(t)
	o.checkPowerFailureAndReset(t, fresh)
}

// TestUpgradeKilled upgrades a cluster while Kubewright is killed repeatedly; each run resumes where the previous one
// stopped. During the rollback, a control plane loses power as it is being changed. The others keep serving, and the
// rollback continues when it is back. No acknowledged write is lost.
func TestUpgradeKilled(t *testing.T) {
	f := newFixture(t, "upgradekilled")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "")
	older, newer := patches(t)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.file(t, "kubernetesVersion: "+older+"\n"))
	o.must(t, "apply", "--yes")
	writer := o.writes(t, "m4")
	of := func(version string) {
		t.Helper()
		o.planEmpty(t)
		o.upgradedTo(t, version)
	}

	o.setVersion(t, older, newer)
	o.applyWithKills(t, seeded(t), 130)
	of(newer)
	testlog.Printf(t, "to %s, killed over and over: API: %s", newer, writer.end())

	o.setVersion(t, newer, older)
	writer.begin()
	s := o.start(t, "apply", "--yes", "--output", "json")
	if _, more := s.until(func(v event.Event) bool {
		return v.Kind == event.StepStarted && v.Host == "m2" && v.Step == "control plane"
	}); !more {
		t.Fatal("the control plane step on m2 never started")
	}
	f.machines(t, "kill", "m2")
	if code := s.end(); code != 1 {
		t.Errorf("apply exits with %d after a control plane lost its power", code)
	}
	writer.more(t, 10)
	f.machines(t, "start", "m2")
	o.must(t, "apply", "--yes")
	of(older)
	testlog.Printf(t, "back to %s, and m2 lost its power: API: %s", older, writer.end())
	writer.stop()
	if lost := writer.missing(t); len(lost) > 0 {
		t.Errorf("%d of %d acknowledged writes are missing: %s", len(lost), writer.acknowledged,
			strings.Join(lost, " "))
	}
}
