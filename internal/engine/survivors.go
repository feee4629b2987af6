package engine

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/inventory"
)

const (
	// backupSearchTime limits the search for a backup, which only completes a message.
	backupSearchTime = 10 * time.Second
	// skippedFactsTime limits the wait for skipped workers, which are often down.
	skippedFactsTime = 20 * time.Second
)

// SearchBackup looks for the newest backup of the survivors' cluster, if they need one.
func (s *Session) SearchBackup(ctx context.Context, survivors inventory.Survivors) inventory.BackupSearch {
	if !survivors.NeedRestore() || s.o.SearchBackup == nil {
		return inventory.BackupSearch{}
	}
	ctx, cancel := context.WithTimeout(ctx, backupSearchTime)
	defer cancel()
	return s.o.SearchBackup(ctx, s, survivors.IDs)
}

// SkippedFacts returns the facts of the workers in Options.Skipped that respond. It uses connections of its own, so the
// workers stay out of the run.
func (s *Session) SkippedFacts(ctx context.Context) map[string]facts.Host {
	ctx, cancel := context.WithTimeout(ctx, skippedFactsTime)
	defer cancel()

	workers := lists.Filter(s.file.Hosts, func(h v1alpha1.Host) bool { return s.o.Skipped.Has(h.Name) })
	skipped := fleet.New(workers, s.o.Connect, s.blobs, s.keys, func(event.Event) {})
	defer skipped.Close()
	_ = skipped.GatherFacts(ctx) // a worker that has not responded in time has no facts
	hosts, _ := skipped.Facts()
	return hosts
}
