package etcd

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// quorumPath tracks the number of voters and of healthy voters through a sequence of membership changes.
type quorumPath struct {
	voters, healthy int
	minTolerance    int      // lowest number of member failures that etcd can tolerate
	lowestAt        string   // when tolerance is lowest, such as "after m2 is removed"
	quorumLoss      string   // description of the first change that would lose quorum
	doubtful        []string // unreachable hosts whose members etcd needs to accept a new member
	changes         bool
}

// path returns a quorumPath that starts at the current voters, before any membership change.
func (m *membership) path() *quorumPath {
	p := &quorumPath{}
	for _, member := range m.listed {
		if member.Learner {
			continue
		}
		p.voters++
		p.healthy += boolean(m.isHealthy(member))
	}
	// changeHost reports a quorum, so at least a majority is healthy, even if fewer hosts are reachable over SSH.
	p.healthy = max(p.healthy, quorum.Majority(p.voters))
	p.minTolerance = p.margin()
	return p
}

func (p *quorumPath) margin() int { return p.healthy - quorum.Majority(p.voters) }

// Values for the argument healthy of quorumPath.removeMember.
const (
	memberHealthy   = true
	memberUnhealthy = false
)

func (p *quorumPath) removeMember(member facts.EtcdMember, healthy bool) {
	if !member.Learner {
		p.voters--
		p.healthy -= boolean(healthy)
	}
	p.note("after " + orUnnamed(member.Name) + " is removed")
}

func (p *quorumPath) addVoter() {
	p.voters++
	p.healthy++
	p.note("after a new member is promoted")
}

// note records the fault tolerance after a change, and whether quorum is lost. The argument at describes the moment,
// such as "after m2 is removed".
func (p *quorumPath) note(at string) {
	p.changes = true
	if m := p.margin(); m < p.minTolerance {
		p.minTolerance = m
		p.lowestAt = at
	}
	if p.margin() < 0 && p.quorumLoss == "" {
		p.quorumLoss = fmt.Sprintf("etcd would lose quorum %s (%d of %d members healthy, %d required)", at, p.healthy,
			p.voters,
			quorum.Majority(p.voters))
	}
}

// problems returns a warning if the changes reduce fault tolerance, or a blocking finding if they would lose quorum.
//
// Loss of quorum cannot be overridden (plan.Finding.Loss), because such a removal cannot succeed. etcdmember.Absent and
// etcd itself (mayRemoveMember in server/etcdserver/server.go of v3.7) reject it, and by then the host would have been
// drained and its API server stopped for nothing. An override is also unnecessary: the cluster still has quorum, so
// permanently lost members can be removed first.
func (p *quorumPath) problems(e cluster.EtcdCluster) []plan.Finding {
	consequence := "the cluster would stop"
	withoutHarm := "without an API outage"
	if e.Events() {
		consequence = "no events would be stored"
		withoutHarm = "without losing events"
	}

	switch {
	case p.quorumLoss != "":
		return []plan.Finding{{Severity: plan.Error, Message: p.quorumLoss + ": " + consequence,
			Remedy: "Restart the unreachable members, or first remove permanently lost hosts from the cluster file"}}
	case len(p.doubtful) > 0:
		theirMembersAre := words.Plural(len(p.doubtful), "its member is", "their members are")
		return []plan.Finding{{Severity: plan.Risky,
			Message: fmt.Sprintf(
				"%s unreachable. If %s down, etcd will refuse to add a member, because it would lose quorum if the "+
					"new member failed to start", subjectWithVerb(p.doubtful, "is", "are"), theirMembersAre),
			Remedy: fmt.Sprintf(
				"In that case, first bring %s back online, or remove permanently lost hosts from the cluster file",
				joinWithAnd(p.doubtful))}}
	case p.changes && p.lowestAt != "": // lowestAt is set only if the tolerance falls below its initial value
		return []plan.Finding{{Severity: plan.Risky,
			Message: fmt.Sprintf("etcd fault tolerance drops %s: %s can fail %s", p.lowestAt, count(p.minTolerance),
				withoutHarm)}}
	}
	return nil
}

func count(n int) string {
	if n == 0 {
		return "no member"
	}
	return words.Count(n, "member")
}
