package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/mod/semver"
	debian "pault.ag/go/debian/version"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// software describes what a bundle installs, or the newest that any host may have. It leaves out Kubernetes, whose
// changes Stage reports.
type software struct {
	revision int // of the bundle; 0 if unknown
	versions bundle.Versions
}

// softwareOf returns what a bundle installs in this cluster.
func (state State) softwareOf(b *bundle.Bundle) software {
	versions := b.Versions()
	needed := state.Cluster.OptionalComponents()
	maps.DeleteFunc(versions, func(name, _ string) bool {
		isUnused := slices.Contains(b.Optional, name) && !slices.Contains(needed, name)
		return name == "kubernetes" || isUnused
	})
	return software{revision: b.Revision, versions: versions}
}

// installed returns the newest software that any host may have. The log also covers unreachable hosts. It may record no
// versions, so that of the running etcd counts too.
func (state State) installed(log history.Log) software {
	recorded := software{revision: log.BundleRevisions().Newest, versions: maps.Collect(maps.All(log.Versions))}
	runningEtcd, _ := state.newestEtcd()
	if !state.Cluster.Etcd.External.Wanted() && semver.Compare(runningEtcd, recorded.versions["etcd"]) > 0 {
		recorded.versions["etcd"] = runningEtcd
	}
	return recorded
}

// newestWith returns the newest software that any host may have while next replaces s.
func (s software) newestWith(next software) software {
	newest := software{revision: max(s.revision, next.revision), versions: maps.Clone(s.versions)}
	for name, version := range next.versions {
		if !isOlder(version, s.versions[name]) {
			newest.versions[name] = version
		}
	}
	return newest
}

// downgradesTo describes everything that is older in next than in s.
func (s software) downgradesTo(next software) (downgrades []string) {
	if next.revision < s.revision {
		downgrades = append(downgrades, fmt.Sprintf("the bundle revision from %d to %d", s.revision, next.revision))
	}
	for _, name := range next.versions.Names() {
		current := s.versions[name]
		wanted := next.versions[name]
		if isOlder(wanted, current) {
			downgrades = append(downgrades, fmt.Sprintf("%s from %s to %s", name, current, wanted))
		}
	}
	return downgrades
}

// upgradesTo describes the components that are newer in next than in s.
func (s software) upgradesTo(next software) (upgrades []string) {
	for _, name := range next.versions.Names() {
		if current := s.versions[name]; current != "" && isOlder(current, next.versions[name]) {
			upgrades = append(upgrades, name+" "+next.versions[name])
		}
	}
	return upgrades
}

// reviewChange returns a finding about the first of an upgrade's bundles that downgrades the cluster, so that the
// upgrade is refused before it starts. Without a downgrade, it announces a newer revision.
func (state State) reviewChange(installed software, path []*bundle.Bundle,
	revisions history.BundleRevisions) []plan.Finding {
	current := installed
	for _, b := range path {
		next := state.softwareOf(b)
		if downgrades := current.downgradesTo(next); len(downgrades) > 0 {
			return []plan.Finding{state.downgradeFinding(b, downgrades, revisions)}
		}
		current = current.newestWith(next)
	}

	if !revisions.Known() || current.revision == installed.revision {
		return nil
	}
	message := fmt.Sprintf("the bundle revision will be changed from %d to %d", installed.revision, current.revision)
	if upgrades := installed.upgradesTo(current); len(upgrades) > 0 {
		message += ", with " + strings.Join(upgrades, ", ")
	}
	return []plan.Finding{{Warning: true, Message: message + ". To roll back, apply the earlier bundle with " +
		condition.Downgrade.Flag()}}
}

// downgradeFinding refuses a bundle that is older than the cluster's software. Two runs only get a warning: a restore,
// which must not wait for a bundle, and a rollback to a revision that some hosts may still have.
func (state State) downgradeFinding(b *bundle.Bundle, downgrades []string,
	revisions history.BundleRevisions) plan.Finding {
	finding := plan.Finding{Reason: condition.Downgrade,
		Message: fmt.Sprintf("the bundle for Kubernetes %s downgrades %s", b.Kubernetes, strings.Join(downgrades, ", "))}

	undoesUnfinishedChange := state.RollingBack && b.Revision >= revisions.Oldest
	if state.Restoring || undoesUnfinishedChange {
		finding.Warning = true
		finding.Message += ", which may undo security fixes"
		return finding
	}

	request := b.Request()
	request.UpdatePackages = true // host images are compared too
	finding.Blocks = true
	finding.Loss = "security fixes may be undone"
	finding.Remedy = fmt.Sprintf(`Use the cluster file and the Kubewright of the last apply (see "kubewright history"), `+
		"and run %s, or import the bundle of that apply", request)
	return finding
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
