package operation

import (
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/history"
)

// Entry is a revision or an action, as users see it.
type Entry struct {
	Kind history.Kind `json:"kind"`
	// Revision is 0 for an action.
	Revision int `json:"revision,omitempty"`
	history.Run
	Result history.Result `json:"result"`
	// SameFileAs is the oldest kept revision that had the same cluster file, or 0.
	SameFileAs int `json:"sameFileAs,omitempty"`
}

// EntryFilter selects entries. The zero value selects all.
type EntryFilter struct {
	Kinds []history.Kind
	Since time.Time
}

func (f EntryFilter) excludes(e Entry) bool {
	return e.Time.Before(f.Since) || (len(f.Kinds) > 0 && !slices.Contains(f.Kinds, e.Kind))
}

// Timeline returns the revisions and actions that a filter selects, oldest first. The result is never nil.
func (h History) Timeline(filter EntryFilter) []Entry {
	return slices.DeleteFunc(interleave(h.List(), h.store.Actions()), filter.excludes)
}

// interleave merges revisions and actions by time. Revisions stay in the order of their numbers, even if the clocks of
// their workstations disagree.
func interleave(revisions []ListedRevision, actions history.Actions) []Entry {
	entries := []Entry{}
	for len(revisions)+len(actions) > 0 {
		if len(revisions) == 0 || (len(actions) > 0 && actions[0].Time.Before(revisions[0].Time)) {
			a := actions[0]
			entries = append(entries, Entry{Kind: a.Kind, Run: a.Run, Result: a.Result})
			actions = actions[1:]
			continue
		}

		r := revisions[0]
		entries = append(entries, Entry{Kind: history.RevisionKind, Revision: r.Number, Run: r.Run, Result: r.Result,
			SameFileAs: r.SameFileAs})
		revisions = revisions[1:]
	}
	return entries
}
