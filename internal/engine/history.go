package engine

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/revisions"
)

// Revisions returns the history that the last snapshot read.
func (s *Session) Revisions() *revisions.Store { return s.revisions }

// observeHistory adds the history to a snapshot. It trusts only the cluster's control plane and etcd hosts, including
// those that the cluster file omits.
func (s *Session) observeHistory(ctx context.Context, snapshot *Snapshot) (err error) {
	// Without an ID, no host can be recognized as a member.
	if snapshot.ID == "" {
		return nil
	}
	var trusted []string
	for _, h := range snapshot.Cluster.CoreHosts() {
		if snapshot.Hosts[h.Name].Identity.Cluster == snapshot.ID {
			trusted = append(trusted, h.Name)
		}
	}

	for name, h := range s.former {
		// A host marked Left was removed without a reset, and is no longer a member.
		if inventory.HadCoreRole(h) && !h.Left && snapshot.Former[name].Identity.Cluster == snapshot.ID {
			trusted = append(trusted, name)
		}
	}

	if err = s.revisions.Load(ctx, snapshot.ID, trusted); err == nil {
		snapshot.Stored, err = StoredSettings(ctx, s.revisions)
	}
	if err != nil {
		return fmt.Errorf("reading the cluster's history: %w", err)
	}
	snapshot.History = s.revisions.Log()
	return nil
}

func (s *Session) recorder() *Recorder {
	h := s.o.Holder
	return &Recorder{Spec: s.file.Cluster, Store: s.revisions, Fence: s.fleet, Warn: s.warn,
		Run: history.Run{ID: h.Run, User: h.Who, Workstation: h.From, Time: h.Since.UTC(), Command: h.Doing,
			Kubewright: s.o.Version}}
}

// checkVersion returns an error if one of the records was written by a newer Kubewright.
func (s *Session) checkVersion(records []history.LastRun) error {
	for _, last := range records {
		if err := last.Admit(s.o.Version); err != nil && !s.o.AllowOlder {
			return err
		}
	}
	return nil
}

func (s *Session) warn(message string) {
	s.fleet.Event(event.Event{Kind: event.Warning, Message: message})
}
