package engine

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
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
	trusted := memberCoreHosts(snapshot.Cluster, snapshot.Hosts, snapshot.ID)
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

// memberCoreHosts returns the control plane and etcd hosts of the cluster file that belong to the cluster with an ID.
func memberCoreHosts(c *cluster.Cluster, hosts map[string]facts.Host, id string) (names []string) {
	for _, h := range c.CoreHosts() {
		if hosts[h.Name].Identity.Cluster == id {
			names = append(names, h.Name)
		}
	}
	return names
}

// CurrentHistory reads the history again, for commands that take no snapshot. It returns an empty log if no host has an
// intact one; the hosts' facts report damaged copies.
func (s *Session) CurrentHistory(ctx context.Context) history.Log {
	const noNewID = ""
	hosts, _ := s.Facts()
	id, _ := inventory.Identify(s.Cluster(), hosts, noNewID)
	if id == "" {
		return history.Log{}
	}

	store := revisions.New(s.fleet, func(string) {})
	if err := store.Load(ctx, id, memberCoreHosts(s.Cluster(), hosts, id)); err != nil {
		return history.Log{}
	}
	return store.Log()
}

func (s *Session) recorder() *Recorder {
	h := s.o.Holder
	return &Recorder{Spec: s.file.Cluster, Store: s.revisions, Fence: s.fleet, Warn: s.warn,
		BeforeChanges: s.o.BeforeChanges, CopyActions: s.copyActions,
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
