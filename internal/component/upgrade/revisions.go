package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/mod/semver"
	debian "pault.ag/go/debian/version"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// software describes what a bundle installs, or the newest that any host may have. It leaves out Kubernetes, whose
// changes Stage reports.
type software history.Software

// softwareOf returns what a bundle installs in this cluster.
func (state State) softwareOf(b *bundle.Bundle) software {
	versions := b.Versions()
	needed := state.Cluster.OptionalComponents()
	maps.DeleteFunc(versions, func(name, _ string) bool {
		isUnused := slices.Contains(b.Optional, name) && !slices.Contains(needed, name)
		return name == "kubernetes" || isUnused
	})
	return software{Revision: b.Revision, Versions: versions}
}

// installed returns the newest software that any host may have. The log also covers unreachable hosts. It may record no
// versions, so that of the running etcd counts too.
func (state State) installed(log history.Log) software {
	recorded := software{Revision: log.BundleRevisions().Newest, Versions: maps.Collect(maps.All(log.Versions))}
	runningEtcd, _ := state.newestEtcd()
	if !state.Cluster.Etcd.External.Wanted() && semver.Compare(runningEtcd, recorded.Versions["etcd"]) > 0 {
		recorded.Versions["etcd"] = runningEtcd
	}
	return recorded
}

// newestWith returns the newest software that any host may have while next replaces s.
func (s software) newestWith(next software) software {
	newest := software{Revision: max(s.Revision, next.Revision), Versions: maps.Clone(s.Versions)}
	for name, version := range next.Versions {
		if !isOlder(version, s.Versions[name]) {
			newest.Versions[name] = version
		}
	}
	return newest
}

// downgradesTo describes everything that is older in next than in s.
func (s software) downgradesTo(next software) (downgrades []string) {
	if next.Revision < s.Revision {
		downgrades = append(downgrades, fmt.Sprintf("the bundle revision from %d to %d", s.Revision, next.Revision))
	}
	for _, name := range bundle.Versions(next.Versions).Names() {
		current := s.Versions[name]
		wanted := next.Versions[name]
		if isOlder(wanted, current) {
			downgrades = append(downgrades, fmt.Sprintf("%s from %s to %s", name, current, wanted))
		}
	}
	return downgrades
}

// upgradesTo describes the components that are newer in next than in s.
func (s software) upgradesTo(next software) (upgrades []string) {
	for _, name := range bundle.Versions(next.Versions).Names() {
		if current := s.Versions[name]; current != "" && isOlder(current, next.Versions[name]) {
			upgrades = append(upgrades, name+" "+next.Versions[name])
		}
	}
	return upgrades
}

// recreatesPods reports whether next has an older minor version of CRI-O, which cannot restore the running Pods.
func (s software) recreatesPods(next software) bool {
	wanted := semver.MajorMinor(next.Versions[v1alpha1.CRIO])
	return wanted != "" && semver.Compare(wanted, semver.MajorMinor(s.Versions[v1alpha1.CRIO])) < 0
}

// reviewChange returns a finding about the first of an upgrade's bundles that downgrades the cluster, so that the
// upgrade is refused before it starts. Without a downgrade, it announces a newer revision.
func (state State) reviewChange(path []*bundle.Bundle, log history.Log) []plan.Finding {
	installed := state.installed(log)
	current := installed
	for _, b := range path {
		next := state.softwareOf(b)
		if len(current.downgradesTo(next)) > 0 {
			return []plan.Finding{state.downgradeFinding(b, current, log)}
		}
		current = current.newestWith(next)
	}

	if installed.Revision == 0 || current.Revision == installed.Revision {
		return nil
	}
	message := fmt.Sprintf("the bundle revision will be changed from %d to %d", installed.Revision, current.Revision)
	if upgrades := installed.upgradesTo(current); len(upgrades) > 0 {
		message += ", with " + strings.Join(upgrades, ", ")
	}
	changesKubernetes := func(s Server) bool { return s.Version != path[len(path)-1].Kubernetes }
	if !slices.ContainsFunc(state.Servers(), changesKubernetes) { // otherwise Stage describes the way back
		message += ". To roll back, apply the earlier bundle with " + condition.Downgrade.Flag()
	}
	return []plan.Finding{{Severity: plan.Risky, Message: message}}
}

// downgradeFinding refuses a bundle that is older than the current software. Two runs only get a warning: a restore,
// which must not wait for a bundle, and a rollback that keeps everything that the last successful run installed.
func (state State) downgradeFinding(b *bundle.Bundle, current software, log history.Log) plan.Finding {
	next := state.softwareOf(b)
	finding := plan.Finding{Reason: condition.Downgrade, Message: fmt.Sprintf(
		"the bundle for Kubernetes %s downgrades %s", b.Kubernetes, strings.Join(current.downgradesTo(next), ", "))}

	undoesOnlyUnfinished := state.RollingBack && len(software(log.SettledSoftware()).downgradesTo(next)) == 0
	if state.Restoring || (undoesOnlyUnfinished && !current.recreatesPods(next)) {
		finding.Severity = plan.Risky
		finding.Message += ", which may undo security fixes"
		return finding
	}

	finding.Severity = plan.Error
	finding.Loss = "security fixes may be undone"
	if current.recreatesPods(next) {
		finding.Loss += ", and CRI-O removes all Pods on its hosts without a drain"
	}
	finding.Remedy = downgradeRemedy(b, current, log)
	return finding
}

// downgradeRemedy returns how to get a bundle that is no older than the current software.
func downgradeRemedy(b *bundle.Bundle, current software, log history.Log) string {
	if len(log.Versions) == 0 { // only the running etcd was compared, as before an adoption
		return fmt.Sprintf("Set versions.etcd: %s in the cluster file, and pull or build the bundle again with --file",
			current.Versions["etcd"])
	}
	request := b.Request()
	request.UpdatePackages = true // host images are compared too
	return fmt.Sprintf(`Use the cluster file and the Kubewright of the last apply (see "kubewright history"), and run `+
		"%s, or import the bundle of that apply", request)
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
