package run

import (
	"slices"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// leader makes the host of the etcd leader restart after the other members. Writes time out while the leader changes,
// and a leader that stops hands over to the longest-running member. In any other order, leadership would move ahead of
// a rolling restart and change with every member.
//
// The hosts that hold the Leases of the controller manager and the scheduler go last among the others, for the same
// reason: no Pod is created or scheduled until another replica has taken over.
//
// This order is only a preference. It is dropped if it would stall the run.
type leader struct {
	host string // the etcd leader's host; empty if no step restarts the leader
	// leaseHolders lists the hosts that held a Lease when the run started.
	leaseHolders []string
	// peers holds, for each disruptive change, the steps that make it on the hosts of one disruption group.
	peers map[groupChange][]*task
	// first holds, for each disruptive change, the host on which it started first.
	first map[groupChange]string
}

// groupChange identifies a change within one disruption group.
type groupChange struct {
	group string
	step  plan.Key
}

func (n *task) groupChange() groupChange { return groupChange{n.Group, n.Key()} }

func (n *task) leads() bool { return n.Leads || n.Inherited.Leads }

func newLeader(nodes []*task) leader {
	l := leader{peers: map[groupChange][]*task{}, first: map[groupChange]string{}}
	for _, n := range nodes {
		if n.state != waiting || n.Group == "" || !n.disruptive() {
			continue
		}
		l.peers[n.groupChange()] = append(l.peers[n.groupChange()], n)
		if n.leads() {
			l.host = n.TargetHost()
		}
	}
	return l
}

// ordersReplicas reports whether a change restarts a replicated service on several hosts.
func (l *leader) ordersReplicas() bool {
	for _, peers := range l.peers {
		if len(peers) > 1 && len(peers[0].AllOutages()) > 0 {
			return true
		}
	}
	return false
}

// rank returns the position of a step's host in the order of restarts.
func (l *leader) rank(n *task) int {
	switch {
	case n.TargetHost() == l.host:
		return 2
	case slices.Contains(l.leaseHolders, n.TargetHost()):
		return 1
	}
	return 0
}

// waits reports whether a step must wait until the same step has started on the hosts of its group with a lower rank.
func (l *leader) waits(n *task) bool {
	rank := l.rank(n)
	return rank > 0 && !n.alreadyDrained() && slices.ContainsFunc(l.peers[n.groupChange()], func(other *task) bool {
		return l.rank(other) < rank && other.state < running
	})
}

// begin records that a step starts, and predicts the next etcd leader. The member that restarted first has run longest
// when the leader stops, so it leads during the next round of restarts.
func (l *leader) begin(n *task) {
	if l.first[n.groupChange()] == "" {
		l.first[n.groupChange()] = n.TargetHost()
	}
	if n.leads() && n.TargetHost() == l.host {
		l.host = l.first[n.groupChange()]
	}
}

// drop gives up the order of the Lease holders, or else that of the etcd leader. It reports whether one was in effect.
func (l *leader) drop() bool {
	if len(l.leaseHolders) > 0 {
		l.leaseHolders = nil
		return true
	}
	had := l.host != ""
	l.host = ""
	return had
}
