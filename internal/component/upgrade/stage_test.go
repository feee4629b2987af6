package upgrade_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

// TestStages checks which bundles a cluster uses next, given its API servers and the version in its file. In servers,
// "v1.37.1/1.36" emulates 1.36, "?" is an unreachable control plane, and a "+" suffix means etcd 3.7. An expected
// message that starts with "!" must block.
func TestStages(t *testing.T) {
	var all []*bundle.Bundle
	for _, v := range []string{"v1.38.0", "v1.38.0-rc.0", "v1.37.3", "v1.37.1", "v1.36.8", "v1.36.4", "v1.34.9"} {
		etcd := map[bool]string{true: "3.6.17-0", false: "3.7.4-0"}[v < "v1.37"]
		all = append(all, &bundle.Bundle{Kubernetes: v, Platform: "linux/amd64",
			Parts: []bundle.Part{{Kind: bundle.Image, Name: "registry.k8s.io/etcd:" + etcd}}})
	}

	for _, c := range []struct{ name, servers, wanted, stage, says string }{
		{"a new cluster", "", "v1.37.3", "v1.37.3", ""},
		{"the same", "v1.37.3 v1.37.3 v1.37.3", "v1.37.3", "v1.37.3", ""},
		{"a newer patch", "v1.37.1 v1.37.3 v1.37.1", "v1.37.3", "v1.37.3", "v1.37.1 will be changed to v1.37.3"},
		{"a newer patch, resumed", "v1.37.3 v1.37.1 v1.37.1", "v1.37.3", "v1.37.3", "set kubernetesVersion: v1.37.1"},
		{"an older patch", "v1.37.3 v1.37.3 v1.37.3", "v1.37.1", "v1.37.1", "v1.37.3 will be changed to v1.37.1"},
		{"from a release candidate to its release", "v1.38.0-rc.0 v1.38.0 v1.38.0-rc.0", "v1.38.0", "v1.38.0",
			"v1.38.0-rc.0 will be changed to v1.38.0"},
		{"back to a release candidate", "v1.38.0 v1.38.0 v1.38.0", "v1.38.0-rc.0", "v1.38.0-rc.0",
			"v1.38.0 will be changed to v1.38.0-rc.0"},
		{"a newer bundle, but no upgrade requested", "v1.37.1 v1.37.1 v1.37.1", "", "v1.38.0",
			"!no upgrade was requested"},
		{"minor, begins", "v1.36.8 v1.36.8 v1.36.8", "v1.37.3", "v1.36.8, ahead v1.37.3",
			"v1.36.8 will be upgraded to v1.37.3 in two stages"},
		{"minor, in the middle", "v1.37.3/1.36 v1.36.8 v1.36.8", "v1.37.3", "v1.36.8, ahead v1.37.3", "in two stages"},
		{"minor, all have the new binaries", "v1.37.3/1.36 v1.37.3/1.36 v1.37.3/1.36", "v1.37.3", "v1.37.3",
			"a rollback to 1.36 then requires restoring a backup"},
		{"minor, one is unreachable", "v1.37.3/1.36 ? v1.37.3/1.36", "v1.37.3", "v1.36.8, ahead v1.37.3",
			"unreachable host cp2 is unknown"},
		{"minor, soaks", "v1.37.3/1.36 v1.37.3/1.36 v1.37.3/1.36", "v1.37.3\nupgrade: {soak: 2h30m}",
			"v1.36.8, ahead v1.37.3", "waiting for another 1h30m0s"},
		{"minor, has soaked", "v1.37.3/1.36 v1.37.3/1.36 v1.37.3/1.36", "v1.37.3\nupgrade: {soak: 30m}", "v1.37.3",
			"will now run as"},
		{"minor, one becomes unreachable", "v1.37.3 ? v1.37.3/1.36", "v1.37.3", "v1.37.3", "will now run as"},
		{"minor, rollback", "v1.37.3/1.36 v1.37.3/1.36 v1.36.8", "v1.36.8", "v1.36.8", "will be changed to v1.36.8"},
		{"minor, too late to roll back", "v1.37.3/1.36 v1.37.3 v1.37.3/1.36", "v1.36.8", "v1.36.8",
			"!may be unable to read"},
		{"minor, etcd already upgraded", "v1.37.3/1.36+ v1.37.3/1.36 v1.37.3/1.36", "v1.37.3\nupgrade: {soak: 2h}",
			"v1.37.3",
			"will now run as"},
		{"minor, too late for etcd", "v1.37.3/1.36+ v1.37.3/1.36 v1.37.3/1.36", "v1.36.8", "v1.36.8",
			"!cannot read its data"},
		{"the same, with an older etcd", "v1.36.8 v1.36.8+ v1.36.8", "v1.36.8", "v1.36.8", "!etcd on cp2 has a newer"},
		{"one was down during the rollback", "v1.36.8 v1.37.3+ v1.36.8", "v1.36.8", "v1.36.8", "!the host was down"},
		{"an older minor", "v1.38.0 v1.38.0 v1.38.0", "v1.37.3", "v1.37.3", "!may be unable to read"},
		{"two minors", "v1.36.4 v1.36.4 v1.36.4", "v1.38.0", "v1.36.4, ahead v1.37.3",
			"v1.36.4 will be upgraded to v1.37.3 in two stages"},
		{"two minors, the upgrade path", "v1.36.4 v1.36.4 v1.36.4", "v1.38.0", "v1.36.4, ahead v1.37.3",
			"upgrades 1.36 → v1.37.3 → v1.38.0"},
		{"two minors, after the first", "v1.37.3 v1.37.3 v1.37.3", "v1.38.0", "v1.37.3, ahead v1.38.0",
			"v1.37.3 will be upgraded to v1.38.0"},
		{"a patch without a bundle", "v1.36.2 v1.36.2 v1.36.2", "v1.37.3", "v1.36.8, ahead v1.37.3",
			"v1.36.2 will be upgraded to v1.37.3"},
		{"a patch whose bundle is older", "v1.36.9 v1.36.9 v1.36.9", "v1.37.3", "v1.37.3",
			"!missing bundle for Kubernetes 1.36.9"},
		{"a minor without a bundle", "v1.34.9 v1.34.9 v1.34.9", "v1.37.3", "v1.37.3",
			"!missing bundle for Kubernetes 1.35,"},
		{"no bundle for a rollback", "v1.35.2 v1.35.2 v1.35.2", "v1.36.8", "v1.36.8",
			"!missing bundle for Kubernetes 1.35.2"},
	} {
		servers := strings.Fields(c.servers)
		file := clustertest.PlanesFile
		if c.wanted != "" {
			file += "kubernetesVersion: " + c.wanted + "\n"
		}

		w := alltest.InputFor(t, file, func(name string, f *facts.Host) {
			if len(servers) == 0 {
				return
			}
			server, newer := strings.CutSuffix(servers[name[2]-'1'], "+")
			version, as, _ := strings.Cut(server, "/")
			etcd := map[bool]string{true: "3.7.4-0", false: "3.6.17-0"}[newer]
			f.Kubernetes = facts.Kubernetes{Formed: true, Unchanged: time.Hour,
				Settings: map[string]string{facts.Emulated: as},
				Manifests: map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:" + version,
					"etcd.yaml": "registry.k8s.io/etcd:" + etcd}}
		})

		for i, s := range servers {
			if s == "?" {
				delete(w.Hosts, w.Cluster.Hosts[i].Name)
			}
		}

		w.Bundles = all
		wanted := all[0]
		for _, b := range all {
			if strings.HasPrefix(c.wanted, b.Kubernetes) {
				wanted = b
			}
		}

		got, problems := stateOf(w).Stage(wanted)
		stage := got.Bundle.Kubernetes
		says := ""
		if got.NextBundle != nil {
			stage += ", ahead " + got.NextBundle.Kubernetes
		}

		for _, p := range problems {
			if p.Blocks() {
				says += "!"
			}
			says += p.Message
		}

		if stage != c.stage || (says == "") != (c.says == "") ||
			!strings.Contains(says, strings.TrimPrefix(c.says, "!")) ||
			strings.HasPrefix(says, "!") != strings.HasPrefix(c.says, "!") {
			t.Errorf("%s: got stage %s and message %q; want %s and %q", c.name, stage, says, c.stage, c.says)
		}
	}
}

// If an upgrade stopped at a node, the next apply must not move the control planes to yet another minor version.
func TestNodesComeBeforeTheNextMinor(t *testing.T) {
	w := runningAt(t, "v1.36.8", "kubernetesVersion: v1.37.1\n")
	w.Bundles = []*bundle.Bundle{clustertest.Everything(), clustertest.EverythingOf("v1.36.8")}
	w.Hosts["w1"] = facts.Host{Kubernetes: facts.Kubernetes{KubeletVersion: "v1.35.12"}}
	if got, says := stateOf(w).Stage(w.Bundles[0]); got != (upgrade.Stage{Bundle: w.Bundles[1]}) {
		t.Errorf("with an older kubelet, got the wrong stage and findings %v", says)
	}
	delete(w.Hosts, "w1")
	if got, says := stateOf(w).Stage(w.Bundles[0]); got.NextBundle == nil {
		t.Errorf("with an unreachable worker, got the wrong stage and findings %v", says)
	}
}

func TestRollbackNeverEndsEmulation(t *testing.T) {
	w := alltest.InputFor(t, clustertest.PlanesFile+"kubernetesVersion: v1.37.3\nupgrade: {soak: 30m}\n",
		func(_ string, f *facts.Host) {
			f.Kubernetes = facts.Kubernetes{Formed: true, Unchanged: time.Hour,
				Settings:  map[string]string{facts.Emulated: "1.36"},
				Manifests: map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.3"}}
		})

	w.Bundles = []*bundle.Bundle{clustertest.EverythingOf("v1.37.3"), clustertest.EverythingOf("v1.36.8")}
	state := stateOf(w)
	for _, state.RollingBack = range []bool{false, true} {
		got, findings := state.Stage(w.Bundles[0])
		if emulates := got.NextBundle != nil; emulates != state.RollingBack || clustertest.Blocking(findings) != nil {
			t.Errorf("rolling back: %t; emulates: %t, with the findings %v", state.RollingBack, emulates, findings)
		}
	}
}

// A pulled bundle of the running version would replace every binary of a cluster that was built from source.
func TestMissingBundleIsCreatedLikeTheWantedOne(t *testing.T) {
	w := runningAt(t, "v1.36.8", "kubernetesVersion: v1.37.1\n")
	for verified, command := range map[string]string{"": "build", "digests": "pull"} {
		wanted := clustertest.Everything()
		wanted.Parts[0].Verified = verified
		_, says := stateOf(w).Stage(wanted)
		if len(says) != 1 || !strings.Contains(says[0].Remedy, "bundle "+command+" --kubernetes v1.36.8") {
			t.Errorf("got %v, want a %s", says, command)
		}
	}
}

func TestSecondStageWaitsForTheBundleOfAWorker(t *testing.T) {
	w := alltest.Topologies(t)["running, upgrade to another minor 2"].Input(t)
	f := w.Hosts["w2"]
	f.Arch = "arm64"
	w.Hosts["w2"] = f
	wanted := w.Bundles[0]
	older := w.Bundles[1]
	got, says := stateOf(w).Stage(wanted)
	if got != (upgrade.Stage{Bundle: older, NextBundle: wanted}) || len(says) != 1 ||
		!strings.Contains(says[0].Message, "w2 has no usable bundle") {
		t.Errorf("without the bundle, got the wrong stage or findings %v", says)
	}

	arm64 := clustertest.Everything()
	arm64.Platform = "linux/arm64"
	w.Bundles = []*bundle.Bundle{wanted, arm64, older}
	if got, says := stateOf(w).Stage(wanted); got != (upgrade.Stage{Bundle: wanted, Previous: older}) {
		t.Errorf("with the bundle, got the wrong stage and findings %v", says)
	}
}
