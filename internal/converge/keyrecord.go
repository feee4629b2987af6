package converge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/rotation"
)

// recordKeeper holds the key record in memory. The record is either fetched from a control plane or created here for
// all control planes.
type recordKeeper struct {
	fetch func(ctx context.Context, host string) (map[string][]byte, error)

	mu    sync.Mutex
	state rotation.State  // the state that this round is based on
	at    []string        // control planes that have that state
	full  rotation.Record // the record including secrets; valid if its serial matches state
	// Applying moves produces next. It is generated only once, because all control planes must get the same keys.
	moves  []rotation.Move
	wanted rotation.Wanted
	next   rotation.Record
}

// keyState returns the newest key state on any control plane, and the control planes that have it. Other hosts are
// ignored.
func keyState(c *cluster.Cluster, hosts map[string]facts.Host) (state rotation.State, at []string) {
	for _, h := range c.With(v1alpha1.ControlPlane) {
		f, answered := hosts[h.Name]
		if f.Kubernetes.Keys.Serial > state.Serial {
			state, at = f.Kubernetes.Keys, nil
		}
		if answered && f.Kubernetes.Keys.Serial == state.Serial {
			at = append(at, h.Name)
		}
	}
	return state, at
}

// observe determines the key state that the current round is based on.
func (r *recordKeeper) observe(c *cluster.Cluster, hosts map[string]facts.Host) rotation.State {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state, r.at = keyState(c, hosts); r.full.Serial > r.state.Serial {
		r.state, r.at = r.full.State, nil
	}
	return r.state
}

// setRecord sets a locally created record, for a new or restored cluster, that the control planes will receive.
func (r *recordKeeper) setRecord(record rotation.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.full, r.state = record, record.State
}

// plan sets the rotation moves for this round.
func (r *recordKeeper) plan(moves []rotation.Move, wanted rotation.Wanted) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(moves, r.moves) {
		r.next = rotation.Record{}
	}
	r.moves, r.wanted = moves, wanted
}

// current returns the full record that this round is based on, fetching it if necessary.
func (r *recordKeeper) current(ctx context.Context) (rotation.Record, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var failed []error
	for _, host := range r.at {
		if r.full.Serial == r.state.Serial {
			break
		}
		files, err := r.fetch(ctx, host)
		if err == nil {
			r.full, err = rotation.Parse(files[rotation.RecordPath])
		}
		failed = append(failed, err)
	}
	if r.full.Serial != r.state.Serial {
		return rotation.Record{}, errors.Join(fmt.Errorf("no control plane could provide %s", rotation.RecordPath),
			errors.Join(failed...))
	}
	return r.full, nil
}

// content returns the record file that the control planes must have after this round.
func (r *recordKeeper) content(ctx context.Context, live func(path string) ([]byte, error)) ([]byte, error) {
	record, err := r.current(ctx)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	moves, wanted := r.moves, r.wanted
	r.mu.Unlock()
	if len(moves) == 0 {
		return record.Encode()
	}
	next, err := record.Advance(moves, wanted, live, time.Now())
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next.Serial != next.Serial { // keep the record that was generated first
		r.next = next
	}
	return r.next.Encode()
}

// restore reconciles the record with the files in a backup. If the control planes have no record, it uses the backup's.
func (r *recordKeeper) restore(ctx context.Context, c *cluster.Cluster, hosts map[string]facts.Host,
	backup map[string][]byte) error {
	r.observe(c, hosts)
	record, err := r.current(ctx)
	if err != nil {
		return err
	}
	hasRecord, encryption := record.Serial > 0, ""
	if content := backup[rotation.EncryptionConfig]; !hasRecord && content != nil {
		encryption = resource.DigestOf(content)
	}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		encryption = cmp.Or(encryption, hosts[h.Name].Kubernetes.Shared[rotation.EncryptionConfig])
	}
	if !hasRecord {
		if record, err = rotation.Parse(backup[rotation.RecordPath]); err != nil {
			return err
		}
	}
	if record, err = record.Yields(encryption); err == nil && hasRecord {
		record, err = record.Restored(backup, time.Now())
	}
	r.setRecord(record)
	return err
}
