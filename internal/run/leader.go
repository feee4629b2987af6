package run

import "slices"

// leader has the host that leads etcd take its turn after the others. Writes time out that reach etcd while its leader
// changes, and a leader that ends hands over to the member that ran longest: in any other order, leadership runs ahead
// of a rolling restart and changes with each member.
//
// It is a preference. Where it would hold up the run, it is dropped.
type leader struct {
	host string // empty if no step makes it hand over
	// peers are the steps that disrupt members of a group in the same way.
	peers map[turn][]*node
	// first is the member that each was begun on first.
	first map[turn]string
}

type turn struct{ group, step string }

func (n *node) turn() turn { return turn{n.Group, n.trial()} }

func newLeader(nodes []*node) leader {
	l := leader{peers: map[turn][]*node{}, first: map[turn]string{}}
	for _, n := range nodes {
		if n.state != waiting || n.Group == "" || !n.disruptive() {
			continue
		}
		l.peers[n.turn()] = append(l.peers[n.turn()], n)
		if n.Leads {
			l.host = n.Member()
		}
	}
	return l
}

// waits says whether a step lets other members go first.
func (l *leader) waits(n *node) bool {
	return n.Member() == l.host && !n.resumed() && slices.ContainsFunc(l.peers[n.turn()], func(other *node) bool {
		return other.Member() != l.host && other.state < running
	})
}

// begin notes that a step begins. The member that restarted first has run longest when the leader ends, so it leads
// during the next round of restarts.
func (l *leader) begin(n *node) {
	if l.first[n.turn()] == "" {
		l.first[n.turn()] = n.Member()
	}
	if n.Leads && n.Member() == l.host {
		l.host = l.first[n.turn()]
	}
}

// drop ends the preference, and says whether there was one.
func (l *leader) drop() bool {
	had := l.host != ""
	l.host = ""
	return had
}
