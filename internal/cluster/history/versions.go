package history

import (
	"cmp"
	"fmt"
)

// BundleRevisions is the range of the bundle revisions that the hosts may have. Its ends differ from the start of a run
// with another revision until a run has succeeded on all hosts. The zero value means that the range is unknown.
type BundleRevisions struct {
	Oldest int `json:"oldest"`
	Newest int `json:"newest"`
}

// Known reports whether a run has recorded a revision.
func (r BundleRevisions) Known() bool { return r.Newest > 0 }

// Mixed reports whether hosts may have different revisions.
func (r BundleRevisions) Mixed() bool { return r.Oldest < r.Newest }

// String returns "revision 2" or "revisions 1 to 2".
func (r BundleRevisions) String() string {
	if r.Mixed() {
		return fmt.Sprintf("revisions %d to %d", r.Oldest, r.Newest)
	}
	return fmt.Sprintf("revision %d", r.Newest)
}

// including returns the smallest range that also contains a revision.
func (r BundleRevisions) including(revision int) BundleRevisions {
	return BundleRevisions{Oldest: min(cmp.Or(r.Oldest, revision), revision), Newest: max(r.Newest, revision)}
}

// BundleRevisions returns the bundle revisions that the hosts may have.
func (l Log) BundleRevisions() BundleRevisions {
	predatesRevisions := !l.Bundles.Known() && len(l.Versions) > 0
	if predatesRevisions {
		return BundleRevisions{Oldest: 1, Newest: 1}
	}
	return l.Bundles
}

// Software describes what a bundle installs, apart from Kubernetes.
type Software struct {
	// Revision is the bundle's revision, or 0 if it is unknown.
	Revision int `json:"bundleRevision"`
	// Versions holds the version of each component.
	Versions map[string]string `json:"versions,omitempty"`
}

// SettledSoftware returns the software of the last successful run.
func (l Log) SettledSoftware() Software {
	if !l.Bundles.Known() { // the log predates revisions
		return Software{Revision: l.BundleRevisions().Newest, Versions: l.Versions}
	}
	return l.Settled
}

// Installation describes the software that a run installs. The zero value stands for a run without a bundle.
type Installation struct {
	Software
	// During holds the value of Log.Versions while the run changes hosts. An upgrade thus counts from its start, and a
	// downgrade only from its end.
	During map[string]string
}

// Installing returns the log of a cluster whose hosts may have the given software, or still the recorded one.
func (l Log) Installing(i Installation) Log {
	if i.Revision == 0 {
		return l
	}
	l.Settled = l.SettledSoftware()
	l.Bundles = l.BundleRevisions().including(i.Revision)
	l.Versions = i.During
	return l
}

// Installed returns the log after a successful run. Unless the run has reached all hosts, some may keep an older
// revision.
func (l Log) Installed(i Installation, reachedAllHosts bool) Log {
	if i.Revision == 0 {
		return l
	}
	oldest := l.BundleRevisions().including(i.Revision).Oldest
	if reachedAllHosts {
		oldest = i.Revision
	}
	l.Bundles = BundleRevisions{Oldest: oldest, Newest: i.Revision}
	l.Settled = i.Software
	l.Versions = i.Versions
	return l
}
