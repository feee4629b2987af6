package helm

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
)

// Saved is a release in a backup, with its record.
type Saved struct{ state *releaseState }

// ReadSaved reads a release from the API server of an opened backup.
func ReadSaved(ctx context.Context, backup *kube.Client, e Entry) (Saved, error) {
	state, err := Runner{}.readState(ctx, backup, e)
	return Saved{state}, err
}

// RecordRecovered keeps a release managed whose Secrets were created again from the backup. newUIDs maps their UIDs in
// the backup to those in the live cluster. Only revisions that the backup's record proves are recorded, and only if the
// live cluster still has a record of the release.
func (s Saved) RecordRecovered(ctx context.Context, live *kube.Client, newUIDs map[types.UID]types.UID) error {
	saved := s.state
	current, err := Runner{}.readState(ctx, live, saved.Entry)
	if err != nil || current.record.Version == 0 {
		return err
	}

	var proven history
	for _, r := range saved.history {
		if uid, recovered := newUIDs[r.UID]; recovered && !saved.record.lacks(r) {
			r.UID = uid
			proven = append(proven, r)
		}
	}
	if len(proven) == 0 {
		return nil
	}

	updated := record{Version: recordVersion, Latest: current.record.Latest}
	for _, r := range current.history {
		if !current.record.lacks(r) || slices.Contains(proven.fingerprints(), r.fingerprint()) {
			updated.Revisions = append(updated.Revisions, r.fingerprint())
		}
	}
	if current.history.latest().number() < updated.Latest { // the backup is older than the last upgrade
		updated.Latest = saved.record.Latest
	}
	return ownership.Releases.Write(ctx, live, saved.recordName(), updated)
}
