package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/mod/semver"
	debian "pault.ag/go/debian/version"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/patch"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// CheckVersions compares the component versions in the bundles with those in the cluster file, and with the recorded
// versions of earlier runs. It also returns the versions to record for the next stage.
//
// A bundle that disagrees with the cluster file blocks the plan, except in a restore, which must not wait for a bundle.
func (state State) CheckVersions(wanted *bundle.Bundle, recorded map[string]string) (history.Versions, []plan.Finding) {
	stage, stageFindings := state.Stage(wanted)
	versions, downgrades := state.compareWithInstalled(stage.Bundle, recorded)
	findings := state.mismatches(wanted)
	// The other bundles that the upgrade passes through must have the chosen patches too.
	for _, b := range lists.AppendNew(state.Path(wanted), stage.Bundle) {
		if b != wanted && !state.Restoring {
			findings = append(findings, state.missingPatches(b)...)
		}
	}

	for i := range findings {
		f := &findings[i]
		f.Reason = condition.VersionMismatch
		f.Blocks = !state.Restoring
		f.Warning = state.Restoring
	}

	clusterBlocked := slices.ContainsFunc(slices.Concat(stageFindings, findings),
		func(f plan.Finding) bool { return f.Blocks && f.Host == "" })
	if len(downgrades) > 0 && !clusterBlocked {
		findings = append(findings, plan.Finding{Reason: condition.Downgrade, Warning: true,
			Message: fmt.Sprintf("the bundle for Kubernetes %s downgrades %s, which may undo security fixes. To keep "+
				"them, use the cluster file and the bundle of the last apply; see \"kubewright history\"",
				stage.Bundle.Kubernetes, strings.Join(downgrades, ", "))})
	}
	return versions, findings
}

// mismatches returns a finding for each component whose version in the wanted bundle is not the one that the cluster
// file chooses. Without an entry, the file chooses the tested version.
func (state State) mismatches(b *bundle.Bundle) (findings []plan.Finding) {
	chosen := state.Cluster.Versions.ByComponent()
	bundled := b.Versions()
	request := b.Request() // the command that gets a bundle with the chosen versions
	request.Versions = chosen
	for _, name := range v1alpha1.PatchableComponents() {
		chosenVersion := chosen[name]
		bundledVersion := bundled[name]
		untested := b.UntestedVersions[name] != ""
		finding := plan.Finding{Subject: name}
		switch {
		case chosenVersion == bundledVersion || (chosenVersion == "" && !untested):
			continue // the bundle has the chosen version
		case bundledVersion == "" || patch.IsNewer(chosenVersion, bundledVersion):
			finding = lacksPatch(b, name, request)
		case chosenVersion == "" || (untested && patch.IsNewer(bundledVersion, chosenVersion)):
			finding.Message = fmt.Sprintf(
				"the bundle %s has the untested %s %s, which the cluster file does not choose",
				b.Name(), name, bundledVersion)
			finding.Remedy = fmt.Sprintf(
				"To use it, set versions.%s: %s. Otherwise run %s; if another cluster needs this "+
					"bundle, use a separate --store", name, bundledVersion, request)
		default: // the chosen version is not a newer patch of the bundle's
			finding.Message = patch.Misfit(name, chosenVersion, bundledVersion, b.Kubernetes)
			finding.Remedy = fmt.Sprintf("Remove versions.%s from the cluster file, or choose a newer patch of %s",
				name,
				semver.MajorMinor(bundledVersion))
		}
		findings = append(findings, finding)
	}
	return findings
}

// missingPatches returns a finding for each chosen patch that a bundle on the way to the wanted one could have, but
// lacks. Such a bundle may have other patches, because the cluster file describes only the end of the upgrade.
func (state State) missingPatches(b *bundle.Bundle) (findings []plan.Finding) {
	missing := bundle.Versions(state.Cluster.Versions.ByComponent())
	bundled := b.Versions()
	maps.DeleteFunc(missing, func(name, want string) bool { return !patch.IsNewer(want, bundled[name]) })
	request := b.Request()
	request.Versions = maps.Collect(maps.All(b.UntestedVersions))
	maps.Copy(request.Versions, missing)
	for _, name := range missing.Names() {
		findings = append(findings, lacksPatch(b, name, request))
	}
	return findings
}

func lacksPatch(b *bundle.Bundle, name string, request bundle.Request) plan.Finding {
	return plan.Finding{Subject: name,
		Message: fmt.Sprintf("the cluster file sets versions.%s: %s, but the bundle %s has %s", name,
			request.Versions[name], b.Name(), cmp.Or(b.Versions()[name], "none")),
		Remedy: "Run " + request.String() + ", or import a bundle with that version"}
}

// compareWithInstalled returns the versions to record when a bundle is applied, and describes its downgrades.
func (state State) compareWithInstalled(b *bundle.Bundle, recorded map[string]string) (history.Versions, []string) {
	target := b.Versions()
	needed := state.Cluster.OptionalComponents()
	maps.DeleteFunc(target, func(name, _ string) bool {
		// Stage reports changes of Kubernetes, and unused optional components are not installed.
		return name == "kubernetes" || (slices.Contains(b.Optional, name) && !slices.Contains(needed, name))
	})

	// Start from the recorded versions, which also cover unreachable hosts. Earlier releases of Kubewright recorded
	// none, so the version of the running etcd counts too.
	newestInstalled := maps.Collect(maps.All(recorded))
	if runningEtcd, _ := state.newestEtcd(); semver.Compare(runningEtcd, newestInstalled["etcd"]) > 0 &&
		!state.Cluster.Etcd.External.Wanted() {
		newestInstalled["etcd"] = runningEtcd
	}

	var downgrades []string
	for _, name := range target.Names() {
		if isOlder(target[name], newestInstalled[name]) {
			downgrades = append(downgrades, fmt.Sprintf("%s from %s to %s", name, newestInstalled[name], target[name]))
		} else {
			newestInstalled[name] = target[name]
		}
	}
	// During the run, a host may still have the newer version of a downgraded component.
	return history.Versions{During: newestInstalled, After: target}, downgrades
}

// isOlder reports whether a and b are valid upstream or Debian versions, and a is the older one.
func isOlder(a, b string) bool {
	if semver.IsValid(a) {
		return semver.Compare(a, b) < 0
	}
	first, errA := debian.Parse(a)
	second, errB := debian.Parse(b)
	return errA == nil && errB == nil && debian.Compare(first, second) < 0
}
