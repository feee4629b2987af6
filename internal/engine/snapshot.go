package engine

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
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
	// Nodes lists the Node objects, and fails if no API server responds.
	Nodes bool
	// Details, if not nil, makes the operation's own queries once the rest of the snapshot is taken. Its argument
	// confirmed is true if the user has already confirmed the run's plan.
	Details func(ctx context.Context, s *Session, v Snapshot, confirmed bool) (any, error)
	// Sick, if not nil, finds the workers that the operation can go on without.
	Sick func(Snapshot) Sick

	confirmed bool
}

// Snapshot is the observed state of a cluster at one time. It must not be modified.
type Snapshot struct {
	Time time.Time
	// Cluster is the desired state. Its hosts have internal addresses, its enforcer is the one that the hosts have on
	// record, and it omits machines that are being renamed.
	Cluster *cluster.Cluster
	// Stored holds the settings that the cluster remembers from earlier applies.
	Stored cluster.Stored
	// History holds the revisions, including that of this run once it has changed something.
	History history.Log
	// Hosts holds the facts of the reachable hosts in the cluster file, and Former those of the other connected hosts.
	Hosts, Former map[string]facts.Host
	// Missing holds the reason for each host in the cluster file that is unreachable, and FormerMissing for the others.
	Missing, FormerMissing facts.UnreachableHosts
	// Skipped lists the workers that the run leaves out. They are also in Missing.
	Skipped facts.Skipped
	// Leaving lists the hosts that were removed from the cluster file, sorted by name.
	Leaving []facts.Leaver
	// ID identifies the cluster. Conflicts reports the hosts that contradict it.
	ID        string
	Conflicts []plan.Finding
	// RefusedRenames reports why hosts cannot be renamed.
	RefusedRenames []plan.Finding
	Nodes          []kubenode.NodeFound
	// Details holds the result of Needs.Details.
	Details any
	// Failed lists the steps that failed in earlier rounds of this run that were marked KeepGoing.
	Failed []plan.StepID
}

// Snapshot returns the observed state of the cluster, based on the facts that were gathered last.
func (s *Session) Snapshot(ctx context.Context, needs Needs) (Snapshot, error) {
	for resumed := s.fleet.WatchPauses(); ; {
		// Even a snapshot without an error can hold failed requests.
		if v, err := s.snapshot(ctx, needs); !resumed(ctx) {
			return v, err
		}
	}
}

// snapshot makes one attempt at a Snapshot, with the optional parts that needs selects. It also updates the session: it
// connects to former hosts, and sets the addresses at which hosts share the bundle.
func (s *Session) snapshot(ctx context.Context, needs Needs) (snapshot Snapshot, err error) {
	if needs.Renames {
		if snapshot.RefusedRenames, err = s.rename(ctx, needs.Forget); err != nil {
			return snapshot, err
		}
	}
	if err := s.connectFormer(ctx, needs); err != nil {
		return snapshot, err
	}

	snapshot.Time = time.Now()
	snapshot.Skipped = s.fleet.Skipped()
	snapshot.Hosts, snapshot.Missing = s.Facts()
	snapshot.Former = takeFormer(s.o.Cluster, snapshot.Hosts) // moves them out of Hosts
	snapshot.FormerMissing = takeFormer(s.o.Cluster, snapshot.Missing)
	snapshot.Cluster = inventory.Resolve(s.o.Cluster, snapshot.Hosts)
	s.blobs.Share(shareAddresses(snapshot.Cluster))
	snapshot.ID, snapshot.Conflicts = inventory.Identify(snapshot.Cluster, snapshot.Hosts,
		cmp.Or(needs.ClusterID, s.newClusterID))
	snapshot.Leaving = s.leavers(snapshot.ID)
	if err := s.observeHistory(ctx, &snapshot); err != nil {
		return snapshot, err
	}

	if needs.Nodes {
		if snapshot.Nodes, err = s.Nodes(ctx); err != nil {
			return snapshot, err
		}
	}
	if needs.Details != nil {
		if snapshot.Details, err = needs.Details(ctx, s, snapshot, needs.confirmed); err != nil {
			return snapshot, err
		}
	}
	return snapshot, ctx.Err()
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
