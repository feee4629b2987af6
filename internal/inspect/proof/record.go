package proof

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/inventory"
)

// Stored returns the newest record of pending proofs, without the hosts that are not in the cluster file.
func Stored(c *cluster.Cluster, hosts map[string]facts.Host) facts.Proofs {
	return storedFor(c, hosts, func(host string) bool { return c.Host(host) != nil })
}

// storedOutsideFile returns the entries of the hosts that the file omits, but that have not left the cluster.
func storedOutsideFile(c *cluster.Cluster, hosts map[string]facts.Host) facts.Proofs {
	members := inventory.Merged(hosts)
	return storedFor(c, hosts, func(host string) bool {
		m, isMember := members[host]
		return isMember && !m.Left && c.Host(host) == nil
	})
}

// Newest returns the newest intact record on the control plane and etcd hosts, with all its entries.
func Newest(c *cluster.Cluster, hosts map[string]facts.Host) (newest facts.Proofs) {
	for _, h := range c.CoreHosts() {
		if p := hosts[h.Name].Proofs; p.Serial > newest.Serial {
			newest = p
		}
	}
	return newest
}

// storedFor returns the newest record, with the entries of the hosts that keep selects.
func storedFor(c *cluster.Cluster, hosts map[string]facts.Host, keep func(host string) bool) facts.Proofs {
	newest := Newest(c, hosts)
	return facts.Proofs{Serial: newest.Serial, Pending: only(newest.Pending, keep), Turns: only(newest.Turns, keep),
		Evictions: only(newest.Evictions, keep), Cluster: newest.Cluster, Status: newest.Status}
}

func only[T any](byHost map[string]T, keep func(host string) bool) map[string]T {
	kept := map[string]T{}
	for name, entry := range byHost {
		if keep(name) {
			kept[name] = entry
		}
	}
	return kept
}

// record keeps the pending proofs on the control plane and etcd hosts. It is safe for concurrent use.
type record struct {
	fleet Fleet
	// outsideFile is written back unchanged, so that a truncated cluster file cannot erase a failure or an open turn.
	outsideFile facts.Proofs

	mu     sync.Mutex
	proofs facts.Proofs

	// saving guards the remaining fields. Changes that arrive during a write share the next one.
	saving  sync.Mutex
	keepers []string
	saved   int
}

func (r *record) current() facts.Proofs {
	r.mu.Lock()
	defer r.mu.Unlock()
	return facts.Proofs{Serial: r.proofs.Serial, Pending: maps.Clone(r.proofs.Pending),
		Turns: maps.Clone(r.proofs.Turns), Evictions: maps.Clone(r.proofs.Evictions), Cluster: r.proofs.Cluster,
		Status: r.proofs.Status}
}

// set stores a host's pending proof, or removes it if p is nil. It fails if no host took the record.
func (r *record) set(ctx context.Context, host string, p *facts.PendingProof) error {
	return r.update(ctx, func(proofs *facts.Proofs) {
		if delete(proofs.Pending, host); p != nil {
			proofs.Pending[host] = *p
		}
	})
}

// update changes the record and writes it to the hosts, even if ctx is canceled.
func (r *record) update(ctx context.Context, change func(*facts.Proofs)) error {
	r.mu.Lock()
	r.proofs.Serial++
	serial := r.proofs.Serial
	change(&r.proofs)
	r.mu.Unlock()

	r.saving.Lock()
	defer r.saving.Unlock()
	if r.saved >= serial { // a concurrent update has already written this change
		return nil
	}
	return r.save(context.WithoutCancel(ctx))
}

// save writes the record to all hosts that keep it, and fails only if none accepts it. The caller must hold r.saving.
func (r *record) save(ctx context.Context) error {
	// Preserve the entries of hosts that are not in the cluster file.
	proofs := r.current()
	maps.Copy(proofs.Pending, r.outsideFile.Pending)
	maps.Copy(proofs.Turns, r.outsideFile.Turns)
	maps.Copy(proofs.Evictions, r.outsideFile.Evictions)
	content, err := json.Marshal(proofs)
	if err != nil {
		return err
	}

	failures := make([]error, len(r.keepers))
	var writes sync.WaitGroup
	for i, host := range r.keepers {
		writes.Go(func() {
			failures[i] = within(ctx, r.fleet, queryTime, func(ctx context.Context) error {
				return r.fleet.WriteHistory(ctx, host, path.Base(facts.ProofsFile), content)
			})
		})
	}

	writes.Wait()
	anyAccepted := slices.Contains(failures, nil)
	if len(failures) > 0 && !anyAccepted {
		return fmt.Errorf("cannot write %s: %w", facts.ProofsFile, errors.Join(failures...))
	}

	// Stop writing to the hosts that failed, because a dead one would delay every later write. At least two remain.
	for i, err := range slices.Backward(failures) {
		if err != nil && len(r.keepers) > 2 {
			r.keepers = slices.Delete(r.keepers, i, i+1)
		}
	}
	r.saved = proofs.Serial
	return nil
}
