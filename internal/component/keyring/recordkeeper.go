package keyring

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
)

// recordKeeper caches the key record, the file on control planes that stores the cluster's keys and their rotation
// state. The record is either fetched from a control plane or created on the workstation.
type recordKeeper struct {
	fetch func(ctx context.Context, host string) (map[string][]byte, error)
	// listBackups returns the cluster's backups. It may be nil.
	listBackups func(context.Context) []backup.Info

	// advancing is held while the next record is generated, which needs mu in between.
	advancing sync.Mutex

	mu      sync.Mutex
	state   rotation.State  // the key rotation state that the current plan is based on
	holders []string        // control planes that have the current key rotation state
	cached  rotation.Record // the key record including private keys; valid if its serial number equals state.Serial
	// The moves field lists the pending key rotation stage changes, and the next field holds the key record that
	// results from them. That record is generated only once, because all control planes must get the same keys.
	moves  []rotation.Move
	wanted rotation.Wanted
	next   rotation.Record
}

// State returns the newest key rotation state on any control plane, and the control planes that have it. Other hosts
// are ignored.
func State(c *cluster.Cluster, hosts map[string]facts.Host) (state rotation.State, at []string) {
	for _, h := range c.With(v1alpha1.ControlPlane) {
		f, answered := hosts[h.Name]
		if f.Kubernetes.Keys.Serial > state.Serial {
			state = f.Kubernetes.Keys
			at = nil
		}
		if answered && f.Kubernetes.Keys.Serial == state.Serial {
			at = append(at, h.Name)
		}
	}
	return state, at
}

// observe determines the key rotation state that the current plan is based on.
func (r *recordKeeper) observe(c *cluster.Cluster, hosts map[string]facts.Host) rotation.State {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state, r.holders = State(c, hosts)
	if r.cached.Serial > r.state.Serial {
		r.state = r.cached.State
		r.holders = nil
	}
	return r.state
}

// setRecord stores the keys and rotation state that were created on the workstation for a new or restored cluster. The
// control planes receive them later.
func (r *recordKeeper) setRecord(record rotation.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cached, r.state = record, record.State
}

// plan sets the key rotation stage changes that the current plan makes.
func (r *recordKeeper) plan(moves []rotation.Move, wanted rotation.Wanted) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(moves, r.moves) {
		r.next = rotation.Record{}
	}
	r.moves = moves
	r.wanted = wanted
}

// current returns the cluster's key rotation state including private keys, fetching it from a control plane if
// necessary.
func (r *recordKeeper) current(ctx context.Context) (rotation.Record, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	var failed []error
	for _, host := range r.holders {
		if r.cached.Serial == r.state.Serial {
			break // the cached record is current
		}
		files, err := r.fetch(ctx, host)
		if err == nil {
			r.cached, err = rotation.Parse(files[rotation.RecordPath])
		}
		failed = append(failed, err)
	}

	if r.cached.Serial != r.state.Serial {
		return rotation.Record{}, errors.Join(fmt.Errorf("no control plane could provide %s", rotation.RecordPath),
			errors.Join(failed...))
	}
	return r.cached, nil
}

// content returns the encoded key record that the control planes must have after the current plan has run: the current
// record, advanced by the planned stage changes. The function live returns the current content of a key file, from
// which a rotation starts.
func (r *recordKeeper) content(ctx context.Context, live func(path string) ([]byte, error)) ([]byte, error) {
	record, err := r.current(ctx)
	if err != nil {
		return nil, err
	}

	// Advance generates different keys on every call. Call it only once, so that all control planes get the same keys.
	r.advancing.Lock()
	defer r.advancing.Unlock()
	r.mu.Lock()
	moves := r.moves
	wanted := r.wanted
	next := r.next
	r.mu.Unlock()
	switch {
	case len(moves) == 0:
		return record.Encode()
	case next.Serial == record.Serial+1:
		return next.Encode()
	}

	next, err = record.Advance(moves, wanted, live, time.Now())
	if err == nil && rotation.ReplacesBackupKey(moves) {
		next, err = r.replaceBackupKey(ctx, next, live)
	}
	if err != nil {
		return nil, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.next = next
	return next.Encode()
}

// restore reconciles the cluster's key rotation state with the key files in a backup. If the control planes have no
// rotation state, it uses the state in the backup.
func (r *recordKeeper) restore(ctx context.Context, c *cluster.Cluster, hosts map[string]facts.Host,
	backupFiles map[string][]byte) error {
	r.observe(c, hosts)
	record, err := r.current(ctx)
	if err != nil {
		return err
	}
	hasRecord := record.Serial > 0

	// Find the digest of the encryption configuration that the cluster will use: the backup's if the control planes
	// have no record, or else that of the first control plane with such a file.
	encryptionDigest := ""
	if content := backupFiles[rotation.EncryptionConfig]; !hasRecord && content != nil {
		encryptionDigest = resource.DigestOf(content)
	}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		encryptionDigest = cmp.Or(encryptionDigest, hosts[h.Name].Kubernetes.Shared[rotation.EncryptionConfig])
	}

	if !hasRecord {
		if record, err = rotation.Parse(backupFiles[rotation.RecordPath]); err != nil {
			return err
		}
	}

	// If the encryption configuration was edited manually, the record stops managing it. A cluster with a record then
	// keeps its own keys, because a key in the backup may have been stolen.
	record, err = record.Yields(encryptionDigest)
	if err == nil && hasRecord {
		record, err = record.Restored(backupFiles, time.Now())
	}
	r.setRecord(record)
	return err
}
