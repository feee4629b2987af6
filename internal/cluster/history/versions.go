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

// Versions describes the bundle that a run installs. The zero value stands for a run without a bundle.
type Versions struct {
	Kubernetes     string
	BundleRevision int
	// During and After hold the values of Log.Versions while the run changes hosts, and after it has succeeded. An
	// upgrade thus counts from its start, and a downgrade only from its end.
	During, After map[string]string
}

// Installing returns the log of a cluster whose hosts may have the given versions, or still the recorded ones.
func (l Log) Installing(v Versions) Log {
	if v.BundleRevision > 0 {
		l.Bundles = l.BundleRevisions().including(v.BundleRevision)
	}
	if len(v.During) > 0 {
		l.Versions = v.During
	}
	return l
}

// Installed returns the log after a successful run. Unless the run has reached all hosts, some may keep an older
// revision.
func (l Log) Installed(v Versions, reachedAllHosts bool) Log {
	if v.BundleRevision > 0 {
		oldest := l.BundleRevisions().including(v.BundleRevision).Oldest
		if reachedAllHosts {
			oldest = v.BundleRevision
		}
		l.Bundles = BundleRevisions{Oldest: oldest, Newest: v.BundleRevision}
	}
	if len(v.After) > 0 {
		l.Versions = v.After
	}
	return l
}
