package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// State holds the desired and observed state from which the stage of an upgrade follows.
type State struct {
	Cluster *cluster.Cluster
	// Hosts holds the facts of the reachable hosts, by name.
	Hosts map[string]facts.Host
	// Bundles lists all available bundles, newest first. An upgrade needs those of the intermediate minor versions.
	Bundles []*bundle.Bundle
	// Restoring is true during a restore from a backup.
	Restoring bool
	// RollingBack is true during a rollback, which never ends the reversible stage of a minor upgrade.
	RollingBack bool
}

// Stage describes the next step of an upgrade. A minor upgrade has two stages. In the first, the control planes run the
// newer binaries but emulate the older version, so the upgrade can still be rolled back. Once all of them do, the
// second stage switches the cluster to the newer version. The current stage is derived from the running API servers and
// etcd members. All its bundles have the platform of the wanted bundle; see bundle.Set for the other platforms.
type Stage struct {
	// Bundle is the release bundle of the Kubernetes version that the cluster runs in this upgrade stage.
	Bundle *bundle.Bundle
	// NextBundle is the newer release bundle, which provides the control plane binaries while they emulate the older
	// version. It is nil at other times.
	NextBundle *bundle.Bundle
	// Previous is the release bundle of the older version, set only when the API servers are about to stop emulating
	// it.
	Previous *bundle.Bundle
}

// Server describes the API server that is currently configured on a control plane.
type Server struct {
	Host, Version  string // version of the binary, such as "v1.37.3"
	EffectiveMinor int    // the minor version that the API server emulates, or else that of its binary
	unchanged      time.Duration
}

// Servers returns the API servers of a running cluster, in the order of the cluster file.
func (state State) Servers() []Server {
	var list []Server
	for _, h := range state.Cluster.With(v1alpha1.ControlPlane) {
		f := state.Hosts[h.Name]
		server := Server{Host: h.Name, Version: component.APIVersion(f), unchanged: f.Kubernetes.Unchanged}
		if server.Version == "" || !inventory.Bootstrapped(state.Hosts) {
			continue
		}
		server.EffectiveMinor = Minor(server.Version)
		// An emulated version that the user sets is not a stage of an upgrade.
		emulated := f.Kubernetes.Settings[facts.Emulated]
		userSetsEmulation := state.Cluster.Cluster.APIServer.ExtraArgs["emulated-version"] != ""
		if emulated != "" && !userSetsEmulation {
			server.EffectiveMinor = Minor("v" + emulated)
		}
		list = append(list, server)
	}
	return list
}

// Stage returns the next stage of the upgrade to the wanted release bundle, and findings about the upgrade.
func (state State) Stage(wanted *bundle.Bundle) (Stage, []plan.Finding) {
	finalStage := Stage{Bundle: wanted}
	servers := state.Servers()
	wantedMinor := Minor(wanted.Kubernetes)
	firstDiffering := slices.IndexFunc(servers,
		func(s Server) bool { return s.Version != wanted.Kubernetes || s.EffectiveMinor != wantedMinor })
	if firstDiffering < 0 { // no API server needs an upgrade
		return finalStage, state.checkEtcdDowngrade(wanted)
	}

	if state.Cluster.KubernetesVersion == "" { // a newer bundle alone must not start an upgrade
		current := servers[firstDiffering]
		return finalStage, []plan.Finding{{Severity: plan.Error, Remedy: "Set kubernetesVersion: " + current.Version +
			" in the cluster file to keep this version, or " + wanted.Kubernetes + " to upgrade",
			Message: fmt.Sprintf(
				"no upgrade was requested, but the cluster runs Kubernetes %s on %s and the default bundle is %s",
				current.Version, current.Host, wanted.Kubernetes)}}
	}
	if state.Restoring {
		return finalStage, nil // skip the upgrade checks, because the restore discards the stored data
	}

	servers, problems := state.checkDowngrade(wanted, servers)
	if len(problems) > 0 || len(servers) == 0 {
		return finalStage, problems
	}
	oldestEffective := servers[0]
	oldestBinary := servers[0]
	for _, s := range servers {
		if s.EffectiveMinor < oldestEffective.EffectiveMinor {
			oldestEffective = s
		}
		if Minor(s.Version) < Minor(oldestBinary.Version) {
			oldestBinary = s
		}
	}

	if oldestEffective.EffectiveMinor == wantedMinor { // only the patch version changes
		// Some API servers may already run the new version, after an unfinished run.
		firstUnchanged := slices.IndexFunc(servers, func(s Server) bool { return s.Version != wanted.Kubernetes })
		from := servers[max(firstUnchanged, 0)]
		return finalStage, []plan.Finding{{Severity: plan.Risky,
			Message: fmt.Sprintf(
				"Kubernetes %s will be changed to %s: control planes one by one, then kubelets; Pods keep running. "+
					"To roll back, set kubernetesVersion: %s and apply",
				from.Version, wanted.Kubernetes, from.Version)}}
	}

	binariesUpgraded := Minor(oldestBinary.Version) > oldestEffective.EffectiveMinor
	stage, problems := state.minorStage(wanted, servers, oldestEffective.EffectiveMinor, binariesUpgraded)
	intermediate, missingBundle := state.intermediateBundles(wanted)
	if missingBundle != nil {
		return finalStage, missingBundle
	}

	if len(intermediate) > 0 {
		route := fmt.Sprintf("1.%d", oldestEffective.EffectiveMinor)
		for _, b := range append(intermediate, wanted) {
			route += " → " + b.Kubernetes
		}
		problems = slices.Insert(problems, 0, plan.Finding{Severity: plan.Risky,
			Message: "minor versions cannot be skipped, so apply upgrades " + route +
				", with both stages and a drain of every node for each"})
	}
	return stage, problems
}

// Path returns the bundles that the cluster has yet to run, in order: those of the intermediate minor versions and the
// wanted one. It omits the intermediate ones if one of them is missing, which Stage reports.
func (state State) Path(wanted *bundle.Bundle) []*bundle.Bundle {
	via, _ := state.intermediateBundles(wanted)
	return append(via, wanted)
}

// intermediateBundles returns the bundles of the minor versions between the API servers' effective version and the
// wanted one, or a finding about a missing bundle. A missing bundle is thus reported before the first upgrade starts.
func (state State) intermediateBundles(wanted *bundle.Bundle) ([]*bundle.Bundle, []plan.Finding) {
	servers := state.Servers()
	wantedMinor := Minor(wanted.Kubernetes)
	currentMinor := wantedMinor
	for _, s := range servers {
		currentMinor = min(currentMinor, s.EffectiveMinor)
	}

	var list []*bundle.Bundle
	for minor := currentMinor + 1; minor < wantedMinor; minor++ {
		b, missingBundle := state.bundleForMinor(minor, wanted, servers)
		if missingBundle != nil {
			return nil, missingBundle
		}
		list = append(list, b)
	}
	return list, nil
}

// minorStage returns the stage of the upgrade from fromMinor to the next minor version, and findings that describe it.
// In the first stage, the API servers get the newer binaries but emulate fromMinor. In the second, they stop emulating.
// binariesUpgraded is true if all API servers already run the newer binaries.
func (state State) minorStage(wanted *bundle.Bundle, servers []Server, fromMinor int,
	binariesUpgraded bool) (Stage, []plan.Finding) {
	newerBundle, missingBundle := state.bundleForMinor(fromMinor+1, wanted, servers)
	if missingBundle != nil {
		return Stage{Bundle: wanted}, missingBundle
	}
	olderBundle, missingBundle := state.bundleForMinor(fromMinor, wanted, servers)
	// The second stage is irreversible. Once an API server or etcd has moved on, it must be completed, even without the
	// older bundle.
	secondStageBegun := slices.ContainsFunc(servers, func(s Server) bool { return s.EffectiveMinor > fromMinor }) ||
		(missingBundle == nil && state.newerEtcd(olderBundle) != "")
	if missingBundle != nil && !secondStageBegun {
		return Stage{Bundle: wanted}, missingBundle
	}

	// Before this upgrade begins, finish the previous one if a kubelet is still older than fromMinor.
	firstStageBegun := slices.ContainsFunc(servers, func(s Server) bool { return Minor(s.Version) > fromMinor })
	if outdatedHost := state.olderKubelet(fromMinor); outdatedHost != "" && !firstStageBegun && !secondStageBegun {
		return Stage{Bundle: olderBundle}, []plan.Finding{{Severity: plan.Risky, Message: fmt.Sprintf(
			"the upgrade to %s will be finished first, because the kubelet on %s is older. The cluster is then "+
				"upgraded to %s in two stages, after which a rollback requires restoring a backup",
			olderBundle.Kubernetes, outdatedHost, newerBundle.Kubernetes)}}
	}

	// Continue the second stage, or begin it if the first stage is complete and nothing delays it.
	blockers := state.secondStageBlockers(wanted, servers)
	if secondStageBegun || (binariesUpgraded && blockers == nil) {
		stage := Stage{Bundle: newerBundle}
		if !secondStageBegun {
			stage.Previous = olderBundle
		}
		return stage, []plan.Finding{{Severity: plan.Risky, Message: fmt.Sprintf(
			"API servers will now run as Kubernetes 1.%d: a rollback to 1.%d then requires restoring a backup. "+
				"After that, each node is drained and its kubelet upgraded", fromMinor+1, fromMinor)}}
	}

	// Otherwise the cluster is in the first stage.
	stage := Stage{Bundle: olderBundle, NextBundle: newerBundle}
	if binariesUpgraded {
		return stage, blockers
	}

	// An API server with the older binary exists, because the case in which all are upgraded returned above.
	older := slices.IndexFunc(servers, func(s Server) bool { return Minor(s.Version) == fromMinor })
	return stage, []plan.Finding{{Severity: plan.Risky,
		Message: fmt.Sprintf(
			"Kubernetes %s will be upgraded to %s in two stages. First the control planes get the new binaries one "+
				"by one and emulate 1.%d; until all have them, you can roll back by setting kubernetesVersion: "+
				"%s. Then they run as 1.%d, a rollback requires restoring a backup, and each node is drained and "+
				"its kubelet upgraded",
			servers[older].Version, newerBundle.Kubernetes, fromMinor, olderBundle.Kubernetes, fromMinor+1)}}
}

// checkDowngrade returns the API servers from which to derive the upgrade stage, and blocking findings if the wanted
// minor version is older than the version of an API server or of etcd.
func (state State) checkDowngrade(wanted *bundle.Bundle, servers []Server) ([]Server, []plan.Finding) {
	wantedMinor := Minor(wanted.Kubernetes)
	var usable []Server
	var missedRollback []plan.Finding
	anyAtWantedMinor := slices.ContainsFunc(servers, func(s Server) bool { return Minor(s.Version) == wantedMinor })
	for _, s := range servers {
		switch {
		case s.EffectiveMinor <= wantedMinor:
			usable = append(usable, s)
		case anyAtWantedMinor:
			// An upgrade replaces all binaries before any API server stops emulating. A newer API server beside an
			// older binary therefore means that this host missed a rollback.
			missedRollback = append(missedRollback, plan.Finding{Host: s.Host, Severity: plan.Error,
				Message: fmt.Sprintf(
					"this API server is at %s, but the others are at %s: the host was down when the cluster was "+
						"rolled back", s.Version,
					wanted.Kubernetes),
				Remedy: "Remove the host from the cluster file and apply, which resets it; then add it again"})
		default:
			return nil, []plan.Finding{{Severity: plan.Error, Remedy: "Set kubernetesVersion: " + s.Version +
				" in the cluster file. To roll back, run \"kubewright restore\" with a backup from before the upgrade",
				Message: fmt.Sprintf("cannot downgrade: the API server on %s is at %s, and %s may be unable to read "+
					"the data that it stored",
					s.Host, s.Version, wanted.Kubernetes)}}
		}
	}

	if etcdHost := state.newerEtcd(wanted); etcdHost != "" && len(missedRollback) == 0 {
		return nil, []plan.Finding{{Severity: plan.Error,
			Remedy: "Set the newer version in the cluster file and apply to continue the upgrade. To roll back, " +
				"run \"kubewright restore\" with a backup from before the upgrade",
			Message: fmt.Sprintf(
				"cannot downgrade: etcd on %s has a newer minor version than the etcd of Kubernetes %s, which "+
					"cannot read its data", etcdHost,
				wanted.Kubernetes)}}
	}
	return usable, missedRollback
}

// checkEtcdDowngrade blocks a bundle of the running Kubernetes version whose etcd cannot read the members' data.
func (state State) checkEtcdDowngrade(wanted *bundle.Bundle) []plan.Finding {
	etcdHost := state.newerEtcd(wanted)
	if etcdHost == "" || state.Restoring || state.Cluster.Etcd.External.Wanted() {
		return nil
	}
	image, _ := wanted.Image("etcd")
	return []plan.Finding{{Severity: plan.Error,
		Message: fmt.Sprintf("cannot downgrade: etcd on %s has a newer minor version than the bundle's etcd %s, "+
			"which cannot read its data", etcdHost, etcdVersion(image.Name)),
		Remedy: "Import the bundle that the cluster was last applied with"}}
}

// olderKubelet returns a reachable host whose kubelet is older than the given minor version, or "" if there is none.
func (state State) olderKubelet(minor int) string {
	for _, h := range state.Cluster.Hosts {
		if version := state.Hosts[h.Name].Kubernetes.KubeletVersion; version != "" && Minor(version) < minor &&
			state.Cluster.HasKubelet(h) {
			return h.Name
		}
	}
	return ""
}

// newerEtcd returns a host whose etcd member has a newer minor version than the bundle's etcd, or "" if there is none.
func (state State) newerEtcd(b *bundle.Bundle) string {
	image, _ := b.Image("etcd")
	running, host := state.newestEtcd()
	bundled := semver.MajorMinor(etcdVersion(image.Name))
	if bundled != "" && semver.Compare(semver.MajorMinor(running), bundled) > 0 {
		return host
	}
	return ""
}

// newestEtcd returns the newest version among the reachable etcd members and a host that has it, or empty strings.
func (state State) newestEtcd() (version, host string) {
	for _, h := range state.Cluster.Hosts {
		for _, name := range []string{facts.MainEtcd, facts.EventsEtcd} {
			running := etcdVersion(state.Hosts[h.Name].Kubernetes.Manifests[name+".yaml"])
			if semver.Compare(running, version) > 0 {
				version = running
				host = h.Name
			}
		}
	}
	return version, host
}

// secondStageBlockers returns the reasons why upgraded API servers must keep emulating the older minor version, or nil
// if there are none.
func (state State) secondStageBlockers(wanted *bundle.Bundle, servers []Server) []plan.Finding {
	if state.RollingBack {
		return []plan.Finding{{Message: "the upgrade is waiting, because a rollback does not continue it",
			Remedy: `To finish it, run "kubewright apply"`}}
	}

	for _, h := range state.Cluster.With(v1alpha1.ControlPlane) {
		if _, answered := state.Hosts[h.Name]; !answered {
			return []plan.Finding{{Message: "the upgrade is waiting: the version of the API server on " +
				"unreachable host " + h.Name +
				" is unknown",
				Remedy: "Bring the host back, or remove it from the cluster file"}}
		}
	}

	if host := state.hostWithoutBundle(wanted); host != "" {
		return []plan.Finding{{
			Message: "the upgrade is waiting: " + host + " has no usable bundle, so it could not be upgraded",
			Remedy:  "Get the bundle with the command that is shown for " + host + ", then apply"}}
	}

	soak, err := time.ParseDuration(state.Cluster.Upgrade.Soak)
	if err != nil {
		return nil // validation has already checked the duration
	}
	remainingSoak := time.Duration(0)
	for _, s := range servers {
		remainingSoak = max(remainingSoak, soak-s.unchanged)
	}

	if remainingSoak == 0 {
		return nil
	}
	return []plan.Finding{{Message: fmt.Sprintf(
		"the upgrade is waiting for another %s (upgrade.soak); until then the %s API servers emulate 1.%d",
		remainingSoak.Round(time.Minute), servers[0].Version, servers[0].EffectiveMinor),
		Remedy: "Apply again after that time. Until then, you can roll back by restoring the old kubernetesVersion " +
			"and applying"}}
}

// hostWithoutBundle returns a reachable host that has no usable bundle for a version on the upgrade path, or "".
func (state State) hostWithoutBundle(wanted *bundle.Bundle) string {
	for _, b := range state.Path(wanted) {
		set := bundle.NewSet(b, state.Bundles...)
		for _, h := range state.Cluster.Hosts {
			if _, why := set.For(state.Hosts[h.Name].Platform(), state.Cluster.OptionalComponentsOf(h)...); why != nil {
				return h.Name
			}
		}
	}
	return ""
}

// bundleForMinor returns the bundle for a minor version on the upgrade path: the wanted bundle, the one for the patch
// version that the hosts run, or one for a newer patch.
func (state State) bundleForMinor(minor int, wanted *bundle.Bundle, servers []Server) (*bundle.Bundle, []plan.Finding) {
	if minor == Minor(wanted.Kubernetes) {
		return wanted, nil
	}

	newestRunning := "" // the newest patch version in use
	noteRunning := func(v string) {
		if Minor(v) == minor && (newestRunning == "" || semver.Compare(v, newestRunning) > 0) {
			newestRunning = v
		}
	}
	for _, s := range servers {
		noteRunning(s.Version)
	}

	for _, h := range state.Cluster.CoreHosts() { // a worker must not determine the version of other hosts
		noteRunning(state.Hosts[h.Name].Kubernetes.KubeletVersion)
	}

	var best *bundle.Bundle
	for _, b := range state.Bundles { // the bundles are sorted newest first
		wouldDowngrade := newestRunning != "" && semver.Compare(b.Kubernetes, newestRunning) < 0
		if Minor(b.Kubernetes) != minor || b.Platform != wanted.Platform || wouldDowngrade {
			continue
		}
		// Prefer the patch version in use, and otherwise take the newest.
		if best == nil || b.Kubernetes == newestRunning {
			best = b
		}
	}

	if best != nil {
		return best, nil
	}

	// No bundle fits, so build the command that gets one.
	neededVersion := cmp.Or(strings.TrimPrefix(newestRunning, "v"), fmt.Sprintf("1.%d", minor))
	request := wanted.Request()
	request.Kubernetes = "v" + neededVersion
	request.With = state.Cluster.OptionalComponents()

	// The minor versions of etcd and CoreDNS depend on that of Kubernetes, so the patch versions chosen for the
	// wanted bundle may not fit this one.
	request.Versions = maps.Clone(request.Versions)
	delete(request.Versions, "etcd")
	delete(request.Versions, "coredns")
	return nil, []plan.Finding{{Severity: plan.Error,
		Message: fmt.Sprintf(
			"missing bundle for Kubernetes %s, needed for the upgrade to %s and for rollback", neededVersion,
			wanted.Kubernetes),
		Remedy: "Get it with " + request.String() + ", or import it"}}
}
