package operation

import (
	"context"
	"errors"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// ResetPreview describes the effects of a reset.
type ResetPreview struct {
	Cluster string
	// All is true if the reset covers every host in the cluster file, and therefore deletes the cluster.
	All bool
	// Hosts lists the named hosts, except for those that are known to be refused.
	Hosts []string
	// Etcd lists the hosts that have etcd data, and ControlPlanes those that can have keys and backups.
	Etcd, ControlPlanes []string
	// CopyHolders lists the workers that have copies of backups.
	CopyHolders []string
	// Drained lists the nodes that are drained first, and Undrained the other nodes. Both are empty if All is true.
	Drained, Undrained []string
	// Evictions describes what the drains do to Pods, including outages.
	Evictions []plan.Finding
}

// Preview returns the effects of the reset, or the reason why it is refused. It changes nothing, but takes the host
// locks, so that the cluster cannot change unnoticed while the user reads the preview.
func (r Reset) Preview(ctx context.Context, s *engine.Session) (ResetPreview, error) {
	if err := lockOrAdvise(ctx, s); err != nil {
		return ResetPreview{}, s.FinalError(ctx, err)
	}

	v, err := s.Snapshot(ctx, r.Needs())
	if err != nil {
		return ResetPreview{}, err
	}
	scope, err := newResetScope(v, r.Hosts)
	if err != nil {
		return ResetPreview{}, err
	}
	p := ResetPreview{Cluster: v.Cluster.Name, All: namesAllHosts(v.Cluster, scope.named)}
	p.Drained, p.Undrained = r.nodesToDrain(v, scope)

	var refusals []error
	for _, name := range scope.named {
		f, reachable := scope.hosts[name]
		// An unreachable host has no identity to check, so it is not refused here.
		if err := scope.mayReset(name, f.Identity); reachable && err != nil {
			refusals = append(refusals, err)
			continue
		}
		p.addHost(v.Cluster, name, f)
	}

	if len(p.Hosts) == 0 { // refusals fail the preview only if no host remains to be reset
		return p, errors.Join(refusals...)
	}

	if len(p.Drained) > 0 {
		p.Evictions = r.previewEvictions(ctx, s)
	}
	return p, nil
}

// addHost lists a host that is reset, and what it loses. The facts are empty if the host is unreachable.
func (p *ResetPreview) addHost(c *cluster.Cluster, name string, f facts.Host) {
	p.Hosts = append(p.Hosts, name)
	k := f.Kubernetes
	if (k.Etcd.Data || k.Events.Data) && !inventory.EtcdBelongsToUser(c, f) {
		p.Etcd = append(p.Etcd, name)
	}
	if k.BackupCopies != nil {
		p.CopyHolders = append(p.CopyHolders, name)
	}

	h := c.Host(name) // nil if the host was removed from the cluster file
	if k.CAs[pki.Kubernetes].Key || (h != nil && slices.Contains(h.Roles, v1alpha1.ControlPlane)) {
		p.ControlPlanes = append(p.ControlPlanes, name)
	}
}

// previewEvictions plans the drains, and returns their warnings.
func (r Reset) previewEvictions(ctx context.Context, s *engine.Session) []plan.Finding {
	drains, err := s.Plan(ctx, r)
	if err != nil {
		return []plan.Finding{{Message: "cannot check the drains: " + err.Error()}}
	}
	return drains.Warnings()
}
