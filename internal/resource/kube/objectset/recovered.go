package objectset

import (
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
)

// Saved holds the records in a backup, which prove who owned its objects.
type Saved struct{ records map[owner]record }

// ReadSaved reads the records of all manifests and components from the API server of an opened backup.
func ReadSaved(ctx context.Context, backup *kube.Client) (Saved, error) {
	saved := Saved{records: map[owner]record{}}
	for _, store := range []ownership.Store{ownership.Manifests, ownership.Components} {
		texts, err := store.List(ctx, nil, backup)
		if err != nil {
			return saved, err
		}
		for name, text := range texts {
			o := owner{store, name}
			if r, err := o.decodeRecord(text); err == nil { // an unreadable record proves nothing
				saved.records[o] = r
			}
		}
	}
	return saved, nil
}

// RecordRecovered keeps objects managed that were created again from the backup. newUIDs maps their UIDs in the backup
// to those in the live cluster. An owner that has since given an object up does not get it back.
func (s Saved) RecordRecovered(ctx context.Context, live *kube.Client, newUIDs map[types.UID]types.UID) (err error) {
	for o, r := range s.records {
		err = errors.Join(err, o.recordRecovered(ctx, live, r, newUIDs))
	}
	return err
}

// recordRecovered writes the new UIDs of the members of a saved record to the owner's live record.
func (o owner) recordRecovered(ctx context.Context, c *kube.Client, saved record,
	newUIDs map[types.UID]types.UID) error {
	recovered := map[identity]types.UID{}
	for _, m := range saved.Members {
		if uid, found := newUIDs[m.UID]; found {
			recovered[identityOf(m.Ref)] = uid
		}
	}
	if len(recovered) == 0 {
		return nil
	}

	current, err := o.readRecord(ctx, c)
	if err != nil || !current.exists() {
		return err
	}
	for i, m := range current.Members {
		if uid, found := recovered[identityOf(m.Ref)]; found {
			current.Members[i].UID = uid
		}
	}
	return o.writeRecord(ctx, c, current)
}
