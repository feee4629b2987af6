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

// recordKeeper has the record of keys in memory: fetched from a control plane, or made here for all of them.
type recordKeeper struct {
	fetch func(ctx context.Context, host string) (map[string][]byte, error)

	mu    sync.Mutex
	state rotation.State  // what this round goes by
	at    []string        // control planes that have it
	whole rotation.Record // with its secrets, if it has the same serial
	// moves lead to next, which is made once: all control planes have to get the same keys.
	moves  []rotation.Move
	wanted rotation.Wanted
	next   rotation.Record
}

// keyState is the newest that a control plane has, and those that have it. Other hosts have no say.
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

// see finds the state that a round goes by.
func (r *recordKeeper) see(c *cluster.Cluster, hosts map[string]facts.Host) rotation.State {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state, r.at = keyState(c, hosts); r.whole.Serial > r.state.Serial {
		r.state, r.at = r.whole.State, nil
	}
	return r.state
}

// bring has control planes get a record that was made here: that of a new cluster, or of a restore.
func (r *recordKeeper) bring(record rotation.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.whole, r.state = record, record.State
}

// plan says what this round does to keys.
func (r *recordKeeper) plan(moves []rotation.Move, wanted rotation.Wanted) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(moves, r.moves) {
		r.next = rotation.Record{}
	}
	r.moves, r.wanted = moves, wanted
}

// current is the record that this round goes by.
func (r *recordKeeper) current(ctx context.Context) (rotation.Record, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var failed []error
	for _, host := range r.at {
		if r.whole.Serial == r.state.Serial {
			break
		}
		files, err := r.fetch(ctx, host)
		if err == nil {
			r.whole, err = rotation.Parse(files[rotation.RecordPath])
		}
		failed = append(failed, err)
	}
	if r.whole.Serial != r.state.Serial {
		return rotation.Record{}, errors.Join(fmt.Errorf("no control plane could provide %s", rotation.RecordPath),
			errors.Join(failed...))
	}
	return r.whole, nil
}

// content is the file as control planes shall have it after this round.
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
	if r.next.Serial != next.Serial { // the first counts
		r.next = next
	}
	return r.next.Encode()
}

// restore has the record fit the files of a backup: it is the backup's where control planes have none.
func (r *recordKeeper) restore(ctx context.Context, c *cluster.Cluster, hosts map[string]facts.Host,
	backup map[string][]byte) error {
	r.see(c, hosts)
	record, err := r.current(ctx)
	if err != nil {
		return err
	}
	own, encryption := record.Serial > 0, ""
	if content := backup[rotation.EncryptionConfig]; !own && content != nil {
		encryption = resource.DigestOf(content)
	}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		encryption = cmp.Or(encryption, hosts[h.Name].Kubernetes.Shared[rotation.EncryptionConfig])
	}
	if !own {
		if record, err = rotation.Parse(backup[rotation.RecordPath]); err != nil {
			return err
		}
	}
	if record, err = record.Yields(encryption); err == nil && own {
		record, err = record.Restored(backup, time.Now())
	}
	r.bring(record)
	return err
}
