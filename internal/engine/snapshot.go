package engine

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
)

// Needs selects the parts of a snapshot that cost further connections or queries.
type Needs struct {
	// Renames handles a machine with a new name as a host that leaves under its old name.
	Renames bool
	// Leaving connects to the hosts that were removed from the cluster file and are still in the cluster.
	Leaving bool
	// Former names further hosts to connect to, which are only in the inventory.
	Former []string
	// Forget names hosts in the inventory that are to be ignored.
	Forget []string
	// ClusterID is the ID to use if the hosts have none. By default, it is random.
	ClusterID string
	// Keys observes the cluster's keys and the external etcd. Rotations also determines which key rotations advance.
	Keys, Rotations bool
	// Nodes lists the Node objects, and fails if no API server responds.
	Nodes bool
	// Preflight, if not nil, runs the checks that precede a change.
	Preflight *Preflight
}

// Preflight configures the checks that precede a change.
type Preflight struct {
	// Kubernetes is the desired version, or empty if none was requested.
	Kubernetes string
	// Bundles lists all available bundles, newest first.
	Bundles []*bundle.Bundle
	// Confirmed skips the checks whose findings only appear in the plan that the user confirms. The loop sets it.
	Confirmed bool
}

// Snapshot is the observed state of a cluster at one time. It must not be modified.
type Snapshot struct {
	Time time.Time
	// Cluster is the desired state. Its hosts have internal addresses, and it omits machines that are being renamed.
	Cluster *cluster.Cluster
	// Stored holds the settings that the cluster remembers from earlier applies.
	Stored cluster.Stored
	// History holds the revisions, including that of this run once it has changed something.
	History history.Log
	// Hosts holds the facts of the reachable hosts in the cluster file, and Former those of the other connected hosts.
	Hosts, Former map[string]facts.Host
	// Missing holds the reason for each host in the cluster file that is unreachable, and FormerMissing for the others.
	Missing, FormerMissing map[string]string
	// Leaving lists the hosts that were removed from the cluster file, sorted by name.
	Leaving []facts.Leaver
	// ID identifies the cluster. Conflicts reports the hosts that contradict it.
	ID        string
	Conflicts []plan.Finding
	// RefusedRenames reports why hosts cannot be renamed.
	RefusedRenames []plan.Finding
	Keys           keyring.Keys
	// External is the state of the external etcd, and ExternalErrors reports the queries of it that failed.
	External       etcd.External
	ExternalErrors []plan.Finding
	Nodes          []kubenode.NodeFound
	// Preflight holds the findings of the checks that precede a change. ToInstall holds those of them that name a
	// component, such as a network plugin, that the user still has to install.
	Preflight, ToInstall []plan.Finding
	// Failed lists the steps that failed in earlier rounds of this run that were marked KeepGoing.
	Failed []plan.StepID
}

// Snapshot returns the observed state of the cluster, based on the facts that were gathered last.
func (s *Session) Snapshot(ctx context.Context, needs Needs) (v Snapshot, err error) {
	if needs.Renames {
		if v.RefusedRenames, err = s.rename(ctx, needs.Forget); err != nil {
			return v, err
		}
	}
	if err := s.connectFormer(ctx, needs); err != nil {
		return v, err
	}
	v.Time = time.Now()
	v.Hosts, v.Missing = s.Facts()
	v.Former, v.FormerMissing = takeFormer(s.o.Cluster, v.Hosts), takeFormer(s.o.Cluster, v.Missing)
	v.Cluster = inventory.WithInternalAddresses(s.o.Cluster, v.Hosts)
	s.blobs.Share(shareAddresses(v.Cluster))
	v.ID, v.Conflicts = inventory.Identify(v.Cluster, v.Hosts, cmp.Or(needs.ClusterID, s.fresh))
	v.Leaving = s.leavers(v.ID)
	if err := s.observeHistory(ctx, &v); err != nil {
		return v, err
	}
	if needs.Keys {
		if v.External, v.ExternalErrors, err = s.queryExternalEtcd(ctx, v); err != nil {
			return v, err
		}
		v.Keys = s.observeKeys(ctx, v, needs.Rotations)
	}
	if needs.Nodes {
		if v.Nodes, err = s.Nodes(ctx); err != nil {
			return v, err
		}
	}
	if needs.Preflight != nil {
		if v.Preflight, v.ToInstall, err = s.preflight(ctx, v, *needs.Preflight); err != nil {
			return v, err
		}
	}
	return v, ctx.Err()
}

// takeFormer removes the hosts that are not in the cluster file from a map, and returns them.
func takeFormer[V any](c *cluster.Cluster, all map[string]V) map[string]V {
	former := maps.Clone(all)
	for _, h := range c.Hosts {
		delete(former, h.Name)
	}
	for name := range former {
		delete(all, name)
	}
	return former
}

// observeKeys determines the cluster's keys and, if rotations is true, which key rotations advance.
func (s *Session) observeKeys(ctx context.Context, v Snapshot, rotations bool) keyring.Keys {
	keys := s.keys.Current(v.Cluster, v.Hosts)
	if !rotations || !inventory.Bootstrapped(v.Hosts) {
		return keys
	}
	return s.keys.Rotate(v.Cluster, v.Hosts, v.Leaving, keys,
		func(reports map[string][]resource.Report, limit time.Duration) map[string]resource.Found {
			found, _ := s.fleet.CollectReports(ctx, reports, limit) // a missing report blocks the rotation
			return found
		})
}
