package upgrade_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/history"
)

func TestOlderRevisionIsRefused(t *testing.T) {
	const older = "downgrades the bundle revision from 2 to 1"
	for _, c := range []struct {
		name                   string
		oldest, newest, bundle int
		restoring, rollingBack bool
		want                   string
	}{
		{name: "a new cluster", bundle: 2},
		{name: "the same revision", oldest: 2, newest: 2, bundle: 2},
		{name: "a newer revision", oldest: 1, newest: 1, bundle: 2, want: "will be changed from 1 to 2"},
		{name: "an interrupted patch", oldest: 1, newest: 2, bundle: 2},
		{name: "an older revision", oldest: 2, newest: 2, bundle: 1, want: "!" + older},
		{name: "an older revision during a patch", oldest: 1, newest: 2, bundle: 1, want: "!" + older},
		{name: "a restore", oldest: 2, newest: 2, bundle: 1, restoring: true, want: older},
		{name: "the rollback of a failed patch", oldest: 1, newest: 2, bundle: 1, rollingBack: true, want: older},
		{name: "a rollback with an old store", oldest: 2, newest: 2, bundle: 1, rollingBack: true, want: "!" + older},
	} {
		state := stateOf(runningAt(t, "v1.37.3", ""))
		state.Restoring = c.restoring
		state.RollingBack = c.rollingBack
		b := bundleWith("v1.37.3", "")
		b.Revision = c.bundle

		log := history.Log{Bundles: history.BundleRevisions{Oldest: c.oldest, Newest: c.newest},
			Settled: history.Software{Revision: c.oldest}}
		versions, got := state.CheckVersions(b, log)
		if !isOnlyFinding(got, c.want) || versions.Revision != c.bundle {
			t.Errorf("%s: CheckVersions() = %+v, %+v; want %q", c.name, versions, got, c.want)
		}
		if len(got) == 1 && got[0].Blocks() && (got[0].Reason != condition.Downgrade || got[0].Override().Blocks()) {
			t.Errorf("%s: --allow Downgrade does not override %+v", c.name, got[0])
		}
	}
}

func TestNewerRevisionNamesItsComponents(t *testing.T) {
	b := bundleWith("v1.37.3", "containerd=v2.4.4 flannel=v0.28.11 runc=v1.5.4")
	b.Revision = 2
	log := logWith("containerd=v2.4.3 flannel=v0.28.11 runc=v1.5.3")

	const want = "from 1 to 2, with containerd v2.4.4, runc v1.5.4. To roll back"
	if _, got := stateOf(runningAt(t, "v1.37.3", "")).CheckVersions(b, log); !isOnlyFinding(got, want) {
		t.Errorf("CheckVersions() finds %+v, want %q", got, want)
	}
}

func TestMinorUpgradeToAnOlderRevisionIsRefusedAtItsStart(t *testing.T) {
	state := stateOf(runningAt(t, "v1.36.8", "kubernetesVersion: v1.37.3\n"))
	running := bundleWith("v1.36.8", "etcd=v3.6.18")
	running.Revision = 2
	state.Bundles = []*bundle.Bundle{bundleWith("v1.37.3", "etcd=v3.7.4"), running}
	log := history.Log{Bundles: history.BundleRevisions{Oldest: 2, Newest: 2}}

	const want = "!Kubernetes v1.37.3 downgrades the bundle revision from 2 to 1"
	if _, got := state.CheckVersions(state.Bundles[0], log); !isOnlyFinding(got, want) {
		t.Errorf("CheckVersions() finds %+v, want %q", got, want)
	}
}

func TestRollbackKeepsWhatASuccessfulRunInstalled(t *testing.T) {
	installation := func(revision int, components string) history.Installation {
		versions := bundleWith("", components).Versions()
		software := history.Software{Revision: revision, Versions: versions}
		return history.Installation{Software: software, During: versions}
	}
	before := logWith("runc=v1.5.3")
	revision := installation(2, "runc=v1.5.3")
	component := installation(1, "runc=v1.5.4")
	const reachedAllHosts = false

	for name, c := range map[string]struct {
		log  history.Log
		want string
	}{
		"a failed revision":       {before.Installing(revision), "from 2 to 1"},
		"a failed component":      {before.Installing(component), "from v1.5.4 to v1.5.3"},
		"a revision on most":      {before.Installed(revision, reachedAllHosts), "!from 2 to 1"},
		"a component on most":     {before.Installed(component, reachedAllHosts), "!from v1.5.4 to v1.5.3"},
		"a later run that failed": {before.Installed(revision, reachedAllHosts).Installing(revision), "!from 2 to 1"},
	} {
		state := stateOf(runningAt(t, "v1.37.3", ""))
		state.RollingBack = true
		if _, got := state.CheckVersions(bundleWith("v1.37.3", "runc=v1.5.3"), c.log); !isOnlyFinding(got, c.want) {
			t.Errorf("%s: CheckVersions() finds %+v, want %q", name, got, c.want)
		}
	}
}

func TestOlderCRIOIsRefusedWithTheLossOfPods(t *testing.T) {
	state := stateOf(runningAt(t, "v1.37.3", ""))
	state.RollingBack = true
	log := logWith("cri-o=v1.34.0").Installing(history.Installation{Software: history.Software{Revision: 2},
		During: map[string]string{"cri-o": "v1.37.5"}})

	_, got := state.CheckVersions(bundleWith("v1.37.3", "cri-o=v1.34.0"), log)
	if !isOnlyFinding(got, "!cri-o from v1.37.5 to v1.34.0") || !strings.Contains(got[0].Loss, "removes all Pods") {
		t.Errorf("CheckVersions() finds %+v, want a refusal that names the loss of Pods", got)
	}
}

func TestUnrecordedEtcdGetsItsVersionAsTheRemedy(t *testing.T) {
	state := stateOf(runningAt(t, "v1.37.3", ""))
	state.Hosts["cp2"].Kubernetes.Manifests["etcd.yaml"] = "registry.k8s.io/etcd:3.7.6-0"

	const want = "!Set versions.etcd: v3.7.6 in"
	if _, got := state.CheckVersions(bundleWith("v1.37.3", "etcd=v3.7.5"), history.Log{}); !isOnlyFinding(got, want) {
		t.Errorf("CheckVersions() finds %+v, want %q", got, want)
	}
}
