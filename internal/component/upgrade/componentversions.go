package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/patch"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// CheckVersions compares the bundles of an upgrade with the versions in the cluster file, and with those that earlier
// runs recorded in the log. It also returns the versions to record for the next stage.
//
// A bundle that disagrees with the cluster file blocks the plan, except in a restore, which must not wait for a bundle.
func (state State) CheckVersions(wanted *bundle.Bundle, log history.Log) (history.Installation, []plan.Finding) {
	stage, stageFindings := state.Stage(wanted)
	path := lists.AppendNew([]*bundle.Bundle{stage.Bundle}, state.Path(wanted)...)

	findings := state.mismatches(wanted)
	// The other bundles that the upgrade passes through must have the chosen patches too.
	for _, b := range path {
		if b != wanted && !state.Restoring {
			findings = append(findings, state.missingPatches(b)...)
		}
	}
	for i := range findings {
		f := &findings[i]
		f.Reason = condition.VersionMismatch
		f.Severity = plan.ErrorOrRisky(!state.Restoring)
	}

	clusterBlocked := slices.ContainsFunc(slices.Concat(stageFindings, findings),
		func(f plan.Finding) bool { return f.Blocks() && f.Host == "" })
	if !clusterBlocked {
		findings = append(findings, state.reviewChange(path, log)...)
	}

	next := state.softwareOf(stage.Bundle)
	during := state.installed(log).newestWith(next)
	return history.Installation{Software: history.Software(next), During: during.Versions}, findings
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
