package objectset

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
)

// Leftovers prunes the recorded objects that their entry of manifests no longer lists. Use it only if the objects of
// all entries in the cluster file are known.
type Leftovers struct {
	Pruner `json:"pruner"`
	// Entry is the entry whose record is searched. If it is empty, the records of all entries that are not in Present
	// are searched.
	Entry   string   `json:"entry,omitempty"`
	Present []string `json:"present,omitempty"`
	// Own holds the objects of Entry. HandedOver holds those of entries with createOnce, and Others all the rest.
	Own        Listing `json:"own,omitempty"`
	HandedOver Listing `json:"handedOver,omitempty"`
	Others     Listing `json:"others,omitempty"`
}

// ID is named after the entry.
func (l Leftovers) ID() resource.ID {
	return resource.ID{Kind: "obsolete-objects", Name: cmp.Or(l.Entry, "of removed manifests")}
}

// Bound limits the deletions to the planned ones.
func (l Leftovers) Bound(planned []resource.Change) resource.Resource {
	l.Planned = deletionsIn(planned)
	return l
}

// Observe finds the objects to prune. There are none while the cluster is being created.
func (l Leftovers) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	if l.New {
		return resource.Observed{State: resource.Present}, nil
	}

	c, err := l.Open(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	records, err := l.records(ctx, c)
	if err != nil {
		return resource.Observed{}, err
	}

	var sets []set
	// The sets of all records share these fields. Without an Entry, the records belong to removed manifests.
	s := set{removed: l.Entry == "", declaredByOwner: l.Own.contains(), handedOver: l.HandedOver.contains(),
		declaredByOthers: l.Others.contains()}
	for _, name := range slices.Sorted(maps.Keys(records)) {
		s.owner = manifestOwner(name)
		s.why = "manifest " + name + " no longer lists it"
		if s.removed {
			s.why = "manifest " + name + " is no longer in the cluster file"
		}
		if s.stored, err = s.owner.decodeRecord(records[name]); err != nil {
			return resource.Observed{}, err
		}
		s.current = s.stored
		sets = append(sets, s)
	}
	return l.observe(ctx, c, sets)
}

// records returns the texts of the records to search, by entry. It makes one request.
func (l Leftovers) records(ctx context.Context, c *kube.Client) (map[string]string, error) {
	if l.Entry == "" {
		all, err := ownership.Manifests.List(ctx, nil, c)
		maps.DeleteFunc(all, func(name, _ string) bool { return slices.Contains(l.Present, name) })
		return all, err
	}
	text, found, err := ownership.Manifests.Read(ctx, c, l.Entry)
	if !found {
		return nil, err
	}
	return map[string]string{l.Entry: text}, nil
}
