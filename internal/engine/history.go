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
func (s *Session) observeHistory(ctx context.Context, v *Snapshot) (err error) {
	if v.ID == "" {
		return nil
	}
	var hosts []string
	for _, h := range v.Cluster.CoreHosts() {
		if v.Hosts[h.Name].Identity.Cluster == v.ID {
			hosts = append(hosts, h.Name)
		}
	}

	for name, h := range s.former {
		if inventory.HadCoreRole(h) && !h.Left && v.Former[name].Identity.Cluster == v.ID {
			hosts = append(hosts, name)
		}
	}

	if err = s.revisions.Load(ctx, v.ID, hosts); err == nil {
		v.Stored, err = StoredSettings(ctx, s.revisions)
	}
	if err != nil {
		return fmt.Errorf("reading the cluster's history: %w", err)
	}
	v.History = s.revisions.Log()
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
