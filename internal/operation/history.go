package operation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/revisions"
	"github.com/kubewright/kubewright/internal/resource"
)

// History gives access to the revisions that the control planes store, while their session is open.
type History struct {
	// Unreachable lists the hosts that could not be read, and may have newer revisions.
	Unreachable []string
	store       *revisions.Store
}

// ReadHistory reads the history from the session's hosts. It takes no locks and changes nothing. It fails if there is
// no revision.
func ReadHistory(ctx context.Context, s *engine.Session) (History, error) {
	v, err := s.Snapshot(ctx, engine.Needs{})
	switch {
	case err != nil:
		return History{}, err
	case len(v.Hosts) == 0:
		return History{}, fmt.Errorf("cannot read the history, because no control plane node is reachable:\n  %s",
			strings.Join(slices.Sorted(maps.Values(v.Missing.Messages())), "\n  "))
	case v.ID == "": // the hosts do not identify one cluster
		return History{}, fmt.Errorf("cannot read the history: %s", v.Conflicts[0])
	case len(v.History.Revisions) == 0:
		return History{}, fmt.Errorf("no history on %s: only control plane nodes have one, after the first apply",
			strings.Join(slices.Sorted(maps.Keys(v.Hosts)), ", "))
	}
	return History{Unreachable: slices.Sorted(maps.Keys(v.Missing)), store: s.Revisions()}, nil
}

// ListedRevision is a revision as users see it.
type ListedRevision struct {
	history.Revision
	// SameFileAs is the oldest kept revision that had the same cluster file, or 0.
	SameFileAs int `json:"sameFileAs,omitempty"`
}

// List returns the revisions, oldest first.
func (h History) List() (list []ListedRevision) {
	first := map[string]int{}
	for _, r := range h.store.Log().Revisions {
		same := first[r.File]
		if same == 0 {
			first[r.File] = r.Number
		}
		r.File = ""
		r.Inputs = nil
		list = append(list, ListedRevision{Revision: r, SameFileAs: same})
	}
	return list
}

// File returns the cluster file of a revision.
func (h History) File(ctx context.Context, number int) (StoredConfig, error) {
	log := h.store.Log()
	i := slices.IndexFunc(log.Revisions, func(r history.Revision) bool { return r.Number == number })
	if i < 0 {
		return StoredConfig{}, fmt.Errorf("revision %d is not in the history, which has revisions %d to %d; "+
			"\"kubewright history\" lists them", number, log.Revisions[0].Number, log.Latest().Number)
	}
	file, err := h.store.File(ctx, log.Revisions[i].File)
	if err != nil {
		return StoredConfig{}, fmt.Errorf("reading revision %d: %w", number, err)
	}
	return StoredConfig{File: file, Written: log.Revisions[i].Time, Revision: number}, nil
}

// Comparison is the difference between the cluster files of two revisions.
type Comparison struct {
	Revision int `json:"revision"`
	// Against is 0 if the file was compared with an empty one.
	Against int `json:"against"`
	// Equal is false if the files differ at all, even if only in masked values.
	Equal bool `json:"equal"`
	// Lines is a unified diff in which secrets are masked.
	Lines []string `json:"lines,omitempty"`
}

// Compare returns the changes from one revision to another. If against is 0, the previous revision is used, or an
// empty file if there is none.
func (h History) Compare(ctx context.Context, number, against int) (Comparison, error) {
	updated, err := h.File(ctx, number)
	if err != nil {
		return Comparison{}, err
	}

	oldestKept := h.store.Log().Revisions[0].Number
	if against == 0 && number > oldestKept {
		against = number - 1
	}

	var old StoredConfig // stays empty if there is no previous revision
	if against != 0 {
		old, err = h.File(ctx, against)
		if err != nil {
			return Comparison{}, err
		}
	}
	return Comparison{Revision: number, Against: against, Equal: slices.Equal(old.File, updated.File),
		Lines: MaskedDiff(old.File, updated.File)}, nil
}

// MaskedDiff returns a unified diff of two cluster files, in which secrets are masked.
func MaskedDiff(old, updated []byte) []string {
	return resource.UnmaskedDiff(resource.Mask(v1alpha1.Text(old)), resource.Mask(v1alpha1.Text(updated)))
}
