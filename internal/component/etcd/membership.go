package etcd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// Membership is the plan that changes the members of a running etcd cluster, one at a time, to match the cluster file.
// Unresponsive members are removed first. Peer URLs are updated next. New members are then added as learners, and
// promoted when they have caught up. Healthy members are removed last. Where possible, this order never reduces the
// number of healthy members below the number at the start.
type Membership struct {
	// Steps send the changes to etcd from the host of one member. They also stop members whose data is lost.
	Steps []plan.Step
	// Problems are blockers and warnings.
	Problems []plan.Finding

	initial map[string]string // --initial-cluster for each member that has not started yet, by host
	order   []string          // hosts whose members are removed, in order
	learner map[string]bool   // hosts whose members are not promoted yet
	stopped map[string]bool   // hosts whose old Pod is stopped, and whose data is set aside, by one of Steps
	// stale holds, by host, the data that is set aside before the host's new member starts.
	stale map[string]etcdmember.StaleData
	// replaced holds, by host, the IDs of members whose data is lost or stale. The host's new member gets a different
	// ID.
	replaced map[string]string

	changeHost string   // host that sends the changes to etcd; empty without a quorum
	alarms     []string // active alarms, according to changeHost's member
	voters     []string // hosts of the responding voters, the leader last
}

// InOrder returns the hosts that are being removed, in the order in which their members are removed. Any other order
// could deadlock. Hosts without a member come first.
func InOrder(c component.Context) []facts.Leaver {
	order := MembersOf(c, c.Cluster.MainEtcd()).order
	return slices.SortedStableFunc(slices.Values(c.Leaving), func(a, b facts.Leaver) int {
		return slices.Index(order, a.Name) - slices.Index(order, b.Name)
	})
}

// MembersOf plans the membership changes of one etcd cluster.
func MembersOf(c component.Context, e cluster.EtcdCluster) Membership {
	in := MembershipInput{Cluster: c.Cluster, Etcd: e, Hosts: c.AllFacts()}
	in.Left = lists.Map(c.Leaving, func(l facts.Leaver) string { return l.Name })
	m := Members(in)
	if c.Restore != nil && !e.Events() { // a restore replaces the data of every member, stale or not
		m.Problems = slices.DeleteFunc(m.Problems,
			func(f plan.Finding) bool { return f.Reason == condition.StaleEtcdData })
	}
	return m
}

// MembershipInput holds the data from which membership changes are planned.
type MembershipInput struct {
	Cluster *cluster.Cluster
	// Etcd is the etcd cluster to plan.
	Etcd cluster.EtcdCluster
	// Hosts holds the facts of the reachable hosts by name, including hosts that were removed from the cluster file.
	Hosts map[string]facts.Host
	// Left lists the hosts that were removed from the cluster file, whether or not they are reachable.
	Left []string
}

// Members plans which members to add and remove. It plans no changes if the cluster was never bootstrapped or has no
// quorum, because the member list is then unknown.
func Members(in MembershipInput) Membership {
	m := membership{MembershipInput: in, Membership: Membership{
		initial: map[string]string{}, learner: map[string]bool{}, stale: map[string]etcdmember.StaleData{},
	}}
	m.replaced = map[string]string{}
	m.stopped = map[string]bool{}

	m.changeHost, m.listed = changeHost(in)
	if m.changeHost == "" {
		m.Problems = withClusterPrefix(m.Etcd, staleWarnings(in))
		return m.Membership
	}

	m.alarms = in.Hosts[m.changeHost].Kubernetes.EtcdOf(in.Etcd.Name).Alarms
	m.voters = m.votingHosts()
	m.plan()
	m.Problems = withClusterPrefix(m.Etcd, m.Problems)
	return m.Membership
}

// changeHost returns the first host in the cluster file whose member is a voter with quorum, and that member's view of
// the member list. It returns "" if there is no such host. A host whose member is to be removed is chosen only as a
// last resort.
func changeHost(in MembershipInput) (host string, members []facts.EtcdMember) {
	for _, h := range slices.Concat(in.Etcd.Hosts, in.Cluster.Hosts) {
		e := in.Hosts[h.Name].Kubernetes.EtcdOf(in.Etcd.Name)
		votes := slices.ContainsFunc(e.Members, func(m facts.EtcdMember) bool { return m.ID == e.ID && !m.Learner })
		if e.Quorum && votes && in.Hosts[h.Name].Kubernetes.FormedOf(in.Etcd.Name) {
			return h.Name, e.Members
		}
	}
	return "", nil
}

type membership struct {
	MembershipInput
	Membership
	listed       []facts.EtcdMember
	nextRequires []plan.Prerequisite // conditions that the next change waits for
	// lastMoved is the host of the most recently planned peer URL update.
	lastMoved string
}

// votingHosts returns the hosts of the voters that respond, sorted by name, with the leader last.
func (m *membership) votingHosts() []string {
	var hosts []string
	etcdOn := func(host string) facts.Etcd { return m.Hosts[host].Kubernetes.EtcdOf(m.Etcd.Name) }
	for _, member := range m.listed {
		if name := m.nameOf(member); !member.Learner && etcdOn(name).ID == member.ID {
			hosts = append(hosts, name)
		}
	}
	leads := func(host string) int { return boolean(etcdOn(host).ID == etcdOn(m.changeHost).Leader) }
	slices.SortFunc(hosts, func(a, b string) int { return cmp.Or(leads(a)-leads(b), strings.Compare(a, b)) })
	return hosts
}

// listedMember returns the member of h from the member list. It matches by peer URL or, failing that, by name, which a
// member has only after its first start.
func (m *membership) listedMember(h v1alpha1.Host) (facts.EtcdMember, bool) {
	for _, member := range m.listed {
		if slices.Contains(member.PeerURLs, m.Etcd.PeerURL(h)) {
			return member, true
		}
	}
	return lists.Find(m.listed, func(member facts.EtcdMember) bool { return member.Name == h.Name })
}

// isHealthy reports whether a listed member responds and has quorum, according to its host's facts.
func (m *membership) isHealthy(member facts.EtcdMember) bool {
	for _, f := range m.Hosts {
		if e := f.Kubernetes.EtcdOf(m.Etcd.Name); e.ID == member.ID {
			return e.Quorum
		}
	}
	return false
}

// plan adds the steps of all membership changes, in this order: removals of unhealthy members, peer URL updates
// ("moves"), promotions of existing learners, additions, and removals of healthy members.
func (m *membership) plan() {
	changes := m.findChanges()
	path := m.path() // simulates the changes, to report a loss of quorum or of fault tolerance

	for _, c := range changes.unhealthyRemovals {
		m.removeMember(c.host, c.member)
		path.removeMember(c.member, memberUnhealthy)
	}

	addsMembers := len(changes.learners)+len(changes.additions) > 0
	var postponedMoves []v1alpha1.Host
	for _, h := range changes.moves {
		// A peer URL update disconnects the member briefly. If that would break quorum and new members are being added,
		// add them first.
		if _, _, enough := m.quorumWithout(h.Name); !enough && addsMembers {
			postponedMoves = append(postponedMoves, h)
			continue
		}
		m.updatePeerURL(h)
	}

	for _, h := range changes.learners {
		m.addMember(h)
		path.addVoter()
	}

	if len(changes.additions) > 0 {
		// Only the first new member has to wait: each promotion adds a healthy voter for the next.
		m.nextRequires = slices.Concat(m.nextRequires, m.enoughToAdd(path))
	}
	for _, h := range changes.additions {
		m.stopLostMember(h)
		m.addMember(h)
		path.addVoter()
	}

	for _, h := range postponedMoves {
		m.updatePeerURL(h)
	}

	for _, c := range changes.healthyRemovals {
		m.removeMember(c.host, c.member, m.removalPrerequisites(c.host)...)
		path.removeMember(c.member, memberHealthy)
	}
	m.Problems = append(m.Problems, path.problems(m.Etcd)...)
}

// boolean returns 1 for true and 0 for false, for counting and sorting.
func boolean(b bool) int {
	if b {
		return 1
	}
	return 0
}

func orUnnamed(name string) string { return cmp.Or(name, "an unnamed member") }

// nameOf returns the current or former host of a member, either in the cluster file or removed from it. It returns ""
// if the host is unknown.
func (m *membership) nameOf(member facts.EtcdMember) string {
	known := append(slices.Clone(m.Left), cluster.Names(m.Cluster.Hosts)...)
	if slices.Contains(known, member.Name) {
		return member.Name
	}
	for name, f := range m.Hosts { // a member that has never started has no name
		if f.Kubernetes.EtcdOf(m.Etcd.Name).ID == member.ID {
			return name
		}
	}
	return ""
}

// servers returns the client URLs of the listed members, starting with the member on changeHost.
func (m *membership) servers() []string {
	list := []string{m.Etcd.LocalURL(*m.Cluster.Host(m.changeHost))}
	for _, h := range m.Etcd.Hosts {
		if _, listed := m.listedMember(h); listed && h.Name != m.changeHost {
			list = append(list, m.Etcd.ClientURL(h))
		}
	}
	return list
}

// appendStep appends a step that applies r on changeHost, and is named after host and verb. The step waits for the
// previous membership change and for the prerequisites in s.
func (m *membership) appendStep(s plan.Step, host, verb string, r resource.Resource) {
	s.StepID = plan.StepID{Host: m.changeHost, Name: m.Etcd.Name + " member " + host + " " + verb}
	s.Resources = []resource.Resource{r}
	s.Requires = slices.Concat(m.nextRequires, s.Requires)
	m.Steps = append(m.Steps, s)
	m.nextRequires = []plan.Prerequisite{plan.After(s.StepID)}
}

// removalPrerequisites returns the goals that ensure no API server still uses the healthy member on host. The removal
// of an unresponsive member does not wait for them: its local API server has nothing to lose, and must not delay the
// members that replace it.
func (m *membership) removalPrerequisites(host string) []plan.Goal {
	switch {
	case m.Etcd.Events(): // every API server uses all members of the events etcd
		return []plan.Goal{component.RepointedEvents}
	case m.Etcd.HasHost(host):
		return []plan.Goal{component.Repointed}
	}
	return []plan.Goal{component.Repointed, component.APIServerGone(host)}
}

// removeMember plans the step that removes the member of host once the goals in needs are reached, and drops the member
// from the planned member list.
func (m *membership) removeMember(host string, member facts.EtcdMember, needs ...plan.Goal) {
	s := plan.Step{Order: plan.Order{Needs: needs, Provides: []plan.Goal{component.MemberRemoved(m.Etcd, host)}}}
	if m.Cluster.Host(host) == nil { // the whole host is being removed, not only its member
		s.Leaves = host
	}
	servers := m.servers()
	if host == m.changeHost {
		// The first server is the member being removed. Move it to the end, to prefer the members that still respond
		// after the removal.
		servers = append(servers[1:], servers[0])
	}
	m.appendStep(s, host, "leaves",
		etcdmember.Absent{Client: client(m.Etcd), Servers: servers, MemberID: member.ID, Name: host})
	m.order = append(m.order, host)
	m.listed = slices.DeleteFunc(slices.Clone(m.listed),
		func(other facts.EtcdMember) bool { return other.ID == member.ID })
}

// updatePeerURL plans the step that gives the member on h its new peer URL. The update disconnects the member briefly,
// so the host is blocked instead if the quorum depends on unreachable members.
func (m *membership) updatePeerURL(h v1alpha1.Host) {
	requires, unreachable, _ := m.quorumWithout(h.Name)
	if len(unreachable) > 0 {
		m.Problems = append(m.Problems, plan.Finding{Host: h.Name, Severity: plan.Error,
			Message: fmt.Sprintf(
				"cannot change the etcd member's peer URL: etcd would lose quorum during the change, because %s "+
					"unreachable", subjectIs(unreachable)),
			Remedy: "Bring the unreachable hosts back online or, if they are permanently lost, first remove them " +
				"from the cluster file"})
		return
	}

	m.lastMoved = h.Name
	update := plan.Step{
		Order:      plan.Order{Requires: requires, Provides: []plan.Goal{component.MemberListed(m.Etcd, h.Name)}},
		Disruption: plan.Disruption{Outages: m.moveOutages(h.Name)},
	}
	member := etcdmember.Member{Client: client(m.Etcd), Servers: m.servers(), Name: h.Name, PeerURL: m.Etcd.PeerURL(h)}
	m.appendStep(update, h.Name, "moves", member)
	m.updateListedPeerURL(h)
}

// updateListedPeerURL updates the peer URL of h's member in the planned member list.
func (m *membership) updateListedPeerURL(h v1alpha1.Host) {
	m.listed = slices.Clone(m.listed)
	for i := range m.listed {
		if m.listed[i].Name == h.Name {
			m.listed[i].PeerURLs = []string{m.Etcd.PeerURL(h)}
		}
	}
}

// quorumWithout returns the conditions to wait for before the member on host is briefly disconnected. These are the
// restart of the previously updated member and, if the other healthy members are not a quorum, the repair of all
// unhealthy ones. unreachable lists the members that are needed but cannot be waited for. enough reports whether the
// other members form a quorum once the unhealthy ones are repaired.
func (m *membership) quorumWithout(host string) (requires []plan.Prerequisite, unreachable []string, enough bool) {
	if m.lastMoved != "" {
		requires = []plan.Prerequisite{m.started(m.lastMoved)}
	}

	voters := 0
	healthy := 0
	unhealthy := []string{}
	for _, member := range m.listed { // members that are added later cannot be waited for
		name := m.nameOf(member)
		if member.Learner || name == "" {
			continue
		}

		voters++
		switch f, answered := m.Hosts[name]; {
		case name == host: // the disconnected member does not count
		case name == m.lastMoved, f.Kubernetes.EtcdOf(m.Etcd.Name).Quorum:
			healthy++ // m.lastMoved is healthy by then, because requires waits for it
		case !answered:
			unreachable = append(unreachable, name)
		default:
			unhealthy = append(unhealthy, name)
		}
	}

	if healthy >= quorum.Majority(voters) {
		return requires, nil, true
	}

	for _, other := range unhealthy {
		requires = append(requires, m.started(other))
	}
	return requires, unreachable, healthy+len(unhealthy) >= quorum.Majority(voters)
}

// started returns the condition that the member on host has completed its step and is healthy.
func (m *membership) started(host string) plan.Prerequisite {
	return plan.After(plan.StepID{Host: host, Name: StepOf(m.Etcd)})
}

// enoughToAdd returns the conditions that must hold before etcd accepts a new member. The healthy members must form a
// quorum even if the new one never starts (isConnectedToQuorumAfterAddingNewMemberSince in server/etcdserver/util.go of
// v3.7). Unhealthy members on reachable hosts are waited for, because the same run repairs them. Members on unreachable
// hosts may still be healthy. etcd decides that, and etcdmember.Member reports a refusal. If the quorum depends on such
// members, their hosts are recorded in path.doubtful.
func (m *membership) enoughToAdd(path *quorumPath) (requires []plan.Prerequisite) {
	needed := quorum.Majority(path.voters + 1)
	if path.voters == 1 || path.healthy >= needed { // etcd always lets a single member add a second one
		return nil
	}

	var unreachable []string
	for _, h := range m.Etcd.Hosts {
		member, listed := m.listedMember(h)
		if !listed || member.Learner || m.isHealthy(member) {
			continue
		}
		if _, answered := m.Hosts[h.Name]; !answered {
			unreachable = append(unreachable, h.Name)
		} else {
			requires = append(requires, m.started(h.Name))
		}
	}

	if path.voters-len(unreachable) < needed { // too few voters remain, even if all reachable ones are repaired
		path.doubtful = unreachable
	}
	return requires
}

// addMember plans two steps: one adds the member of h as a learner, and the other promotes it once it has started. It
// updates the planned member list accordingly.
func (m *membership) addMember(h v1alpha1.Host) {
	servers := m.servers() // before the new member is listed
	if _, listed := m.listedMember(h); !listed {
		m.listed = append(slices.Clone(m.listed), facts.EtcdMember{Name: h.Name, Learner: true,
			PeerURLs: []string{m.Etcd.PeerURL(h)}})
	}

	m.updateListedPeerURL(h)
	m.initial[h.Name] = m.initialFor(h) // the member's --initial-cluster
	m.learner[h.Name] = true
	member := etcdmember.Member{
		Client: client(m.Etcd), Servers: servers, Name: h.Name, PeerURL: m.Etcd.PeerURL(h),
		Replaces: m.replaced[h.Name],
	}

	add := plan.Step{Order: plan.Order{Provides: []plan.Goal{component.MemberListed(m.Etcd, h.Name)}}}
	m.appendStep(add, h.Name, "comes", member)
	promote := plan.Step{Order: plan.Order{Requires: []plan.Prerequisite{m.started(h.Name)},
		Provides: []plan.Goal{component.MemberVotes(m.Etcd, h.Name)}}}
	m.appendStep(promote, h.Name, "votes", etcdmember.Vote{Member: member})

	// For the changes that follow, the member is a voter.
	for i := range m.listed {
		if m.listed[i].Name == h.Name {
			m.listed[i].Learner = false
		}
	}
}

// initialFor returns the --initial-cluster value for the new member on h: all members at the time it joins, including
// itself. etcd compares the value with its member list (ValidateClusterAndAssignIDs in
// server/etcdserver/api/membership/cluster.go of v3.7).
func (m *membership) initialFor(h v1alpha1.Host) string {
	var list []string
	for _, member := range m.listed {
		name := member.Name
		if slices.Contains(member.PeerURLs, m.Etcd.PeerURL(h)) {
			name = h.Name // a member that has never started is listed without a name
		}
		for _, url := range member.PeerURLs {
			list = append(list, name+"="+url)
		}
	}
	return strings.Join(list, ",")
}
