package run

import (
	"slices"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// leader makes the host of the etcd leader restart after the other members. Writes time out while the leader changes,
// and a leader that stops hands over to the longest-running member. In any other order, leadership would move ahead of
// a rolling restart and change with every member.
//
// This order is only a preference. It is dropped if it would stall the run.
type leader struct {
	host string // the etcd leader's host; empty if no step restarts the leader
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

// waits reports whether a step on the etcd leader's host must wait until the same step has started on the other hosts
// of its group.
func (l *leader) waits(n *task) bool {
	peers := l.peers[n.groupChange()]
	return n.TargetHost() == l.host && !n.resumed() && slices.ContainsFunc(peers, func(other *task) bool {
		return other.TargetHost() != l.host && other.state < running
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

// drop stops holding back the etcd leader's restart until last, and reports whether that order was in effect.
func (l *leader) drop() bool {
	had := l.host != ""
	l.host = ""
	return had
}
