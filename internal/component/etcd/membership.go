package etcd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// Membership is how the members of a running cluster become those that there shall be, one after the other: members
// that do not answer leave first, those whose address changed are told so, new ones come as learners and vote when they
// have caught up, and those that answer leave last. So at no time fewer answer than there were, if that can be.
type Membership struct {
	// Steps are all on the host of one member, which speaks with etcd for them.
	Steps []plan.Step
	// Problems are blockers and warnings.
	Problems []plan.Finding

	initial map[string]string // of members that have not begun: all whom they find there
	order   []string          // of hosts whose members leave
	learner map[string]bool   // by host: its member does not vote yet
	// stale holds, by host, the data that is set aside before the host's new member starts.
	stale map[string]etcdmember.StaleData

	changeHost string   // speaks with etcd; empty without a quorum
	alarms     []string // as its member knows them
	voters     []string // hosts whose members answer and vote, the leader's last
}

// InOrder are hosts that leave in the order in which their members are removed, or they would wait for each other;
// those without one are first.
func InOrder(c component.Context) []facts.Leaver {
	order := MembersOf(c, c.Cluster.MainEtcd()).order
	return slices.SortedStableFunc(slices.Values(c.Leaving), func(a, b facts.Leaver) int {
		return slices.Index(order, a.Name) - slices.Index(order, b.Name)
	})
}

// MembersOf finds out how those of one cluster of etcd come and go.
func MembersOf(c component.Context, e cluster.EtcdCluster) Membership {
	in := MembershipInput{Cluster: c.Cluster, Etcd: e, Hosts: c.Every()}
	for _, l := range c.Leaving {
		in.Left = append(in.Left, l.Name)
	}
	m := Members(in)
	if c.Restore != nil && !e.Events() { // a restore replaces the data of every member, stale or not
		m.Problems = slices.DeleteFunc(m.Problems, func(f plan.Finding) bool { return f.Kind == plan.KindStaleData })
	}
	return m
}

// MembershipInput is what a membership is made of.
type MembershipInput struct {
	Cluster *cluster.Cluster
	// Etcd is which of its clusters of etcd it is of.
	Etcd cluster.EtcdCluster
	// Hosts are those that answered, by name: of the cluster file, and those that left it.
	Hosts map[string]facts.Host
	// Left are the names of hosts that left the cluster file, those among them that do not answer included.
	Left []string
}

// Members finds out which members are added and removed. Of a cluster that was never bootstrapped, or without a quorum,
// nothing is known, and nobody does.
func Members(in MembershipInput) Membership {
	m := membership{MembershipInput: in, Membership: Membership{
		initial: map[string]string{}, learner: map[string]bool{}, stale: map[string]etcdmember.StaleData{},
	}}
	m.replaced = map[string]string{}
	m.changeHost, m.listed = changeHost(in)
	if m.changeHost == "" {
		m.Problems = told(m.Etcd, staleWarnings(in))
		return m.Membership
	}
	m.alarms, m.voters = in.Hosts[m.changeHost].Kubernetes.EtcdOf(in.Etcd.Name).Alarms, m.votingHosts()
	m.plan()
	m.Problems = told(m.Etcd, m.Problems)
	return m.Membership
}

// changeHost is the first host of the file whose member has a quorum, and the members that it knows; none if there is
// none. One whose member is to leave speaks only if there is no other.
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
	listed []facts.EtcdMember
	last   []plan.Condition // what the next change waits for
	// replaced are members, by host, whose data is gone or stale: what comes there is not what is listed.
	replaced map[string]string
	// moved is the host whose member is the last that is told to be elsewhere.
	moved string
}

func (m *membership) votingHosts() []string {
	var hosts []string
	of := func(host string) facts.Etcd { return m.Hosts[host].Kubernetes.EtcdOf(m.Etcd.Name) }
	for _, is := range m.listed {
		if name := m.nameOf(is); !is.Learner && of(name).ID == is.ID {
			hosts = append(hosts, name)
		}
	}
	leads := func(host string) int { return boolean(of(host).ID == of(m.changeHost).Leader) }
	slices.SortFunc(hosts, func(a, b string) int { return cmp.Or(leads(a)-leads(b), strings.Compare(a, b)) })
	return hosts
}

// found is the member of a host: with its address, or with its name, which one has that was begun.
func (m *membership) found(h v1alpha1.Host) (facts.EtcdMember, bool) {
	for _, is := range m.listed {
		if slices.Contains(is.PeerURLs, m.Etcd.PeerURL(h)) {
			return is, true
		}
	}
	for _, is := range m.listed {
		if is.Name == h.Name {
			return is, true
		}
	}
	return facts.EtcdMember{}, false
}

// answers says whether a member that is listed does, with a quorum, as its host says.
func (m *membership) answers(is facts.EtcdMember) bool {
	for _, f := range m.Hosts {
		if e := f.Kubernetes.EtcdOf(m.Etcd.Name); e.ID == is.ID {
			return e.Quorum
		}
	}
	return false
}

func (m *membership) plan() {
	type change struct {
		host   v1alpha1.Host
		member facts.EtcdMember
	}
	var dead, live, moved, learners, fresh []change
	staying := map[string]bool{} // IDs of members that do
	blocked := m.planStale()
	for _, h := range m.Etcd.Hosts {
		is, listed := m.found(h)
		f, answered := m.Hosts[h.Name]
		data := f.Kubernetes.EtcdOf(m.Etcd.Name)
		_, stale := m.stale[h.Name]
		// A learner that never started has promised nothing, and can start on an empty directory.
		unused := is.Name == "" && (!stale || is.Learner && is.ID != data.DataMember)
		switch {
		case !answered || f.Mounts.Unmounted(m.Etcd.DataDir):
			if listed {
				staying[is.ID] = true // nobody knows whether it is there
			}
		case listed && !unused && (!data.Log || stale):
			// Its data is gone or stale. It has forgotten what it promised the others, so it needs a new member ID.
			dead, fresh = append(dead, change{h, is}), append(fresh, change{host: h})
			m.replaced[h.Name] = is.ID
		case blocked[h.Name], !stale && data.Log && (!listed || data.ID != "" && data.ID != is.ID):
			// Its data is of another member, and stays. planStale or Guard has reported why.
			staying[is.ID] = true
		case !listed:
			fresh = append(fresh, change{host: h})
		default:
			staying[is.ID] = true
			if is.Learner { // it is told its address when it comes
				learners = append(learners, change{h, is})
			} else if !slices.Contains(is.PeerURLs, m.Etcd.PeerURL(h)) {
				moved = append(moved, change{h, is})
			}
		}
	}
	for _, is := range m.listed {
		if staying[is.ID] || slices.ContainsFunc(dead, func(c change) bool { return c.member.ID == is.ID }) {
			continue
		}
		name := m.nameOf(is)
		if name == "" {
			m.Problems = append(m.Problems, plan.Finding{
				Message: fmt.Sprintf("etcd has a member that Kubewright did not add: %s (%s, at %s)",
					orUnnamed(is.Name), is.ID, strings.Join(is.PeerURLs, ", ")),
				Remedy: "Whoever added it may remove it with \"etcdctl member remove " + is.ID + "\""})
			continue
		}
		c := change{v1alpha1.Host{Name: name}, is}
		if m.answers(is) && !is.Learner {
			live = append(live, c)
		} else {
			dead = append(dead, c)
		}
	}
	// The one that leads goes last, so that leadership moves once.
	leader := m.Hosts[m.changeHost].Kubernetes.EtcdOf(m.Etcd.Name).Leader
	slices.SortStableFunc(live,
		func(a, b change) int { return boolean(a.member.ID == leader) - boolean(b.member.ID == leader) })

	path := m.path()
	for _, c := range dead {
		m.leaves(c.host.Name, c.member)
		path.leaves(c.member, false)
	}
	var later []change
	for _, c := range moved {
		// Etcd may have too few members for one to be disconnected, where others come: they come first then.
		if _, _, enough := m.enoughWithout(c.host.Name); !enough && len(learners)+len(fresh) > 0 {
			later = append(later, c)
			continue
		}
		m.moves(c.host)
	}
	for _, c := range learners {
		m.comes(c.host)
		path.comes()
	}
	if len(fresh) > 0 {
		// Only for the first of them: each that votes makes the next one easier.
		m.last = slices.Concat(m.last, m.enoughToAdd(path))
	}
	for _, c := range fresh {
		m.comes(c.host)
		path.comes()
	}
	for _, c := range later {
		m.moves(c.host)
	}
	for _, c := range live {
		m.leaves(c.host.Name, c.member, m.unasked(c.host.Name)...)
		path.leaves(c.member, true)
	}
	m.Problems = append(m.Problems, path.problems(m.Etcd)...)
}

func boolean(b bool) int {
	if b {
		return 1
	}
	return 0
}

func orUnnamed(name string) string {
	if name == "" {
		return "one without a name"
	}
	return name
}

// nameOf is the host that carries a member, or did: one of the file, which shall carry none any more, or one that left
// it; empty if there is none.
func (m *membership) nameOf(is facts.EtcdMember) string {
	known := slices.Clone(m.Left)
	for _, h := range m.Cluster.Hosts {
		known = append(known, h.Name)
	}
	if slices.Contains(known, is.Name) {
		return is.Name
	}
	for name, f := range m.Hosts { // one that was not begun has no name yet
		if f.Kubernetes.EtcdOf(m.Etcd.Name).ID == is.ID {
			return name
		}
	}
	return ""
}

// servers are the members that may be asked, that of the host that speaks first.
func (m *membership) servers() []string {
	list := []string{m.Etcd.LocalURL(*m.Cluster.Host(m.changeHost))}
	for _, h := range m.Etcd.Hosts {
		if _, listed := m.found(h); listed && h.Name != m.changeHost {
			list = append(list, m.Etcd.ClientURL(h))
		}
	}
	return list
}

// step appends one that waits for the change before it, and for what s says besides.
func (m *membership) step(s plan.Step, host, does string, r resource.Resource) {
	s.StepID, s.Resources = plan.StepID{Host: m.changeHost, Name: m.Etcd.Name + " member " + host + " " + does},
		[]resource.Resource{r}
	s.Requires = slices.Concat(m.last, s.Requires)
	m.Steps, m.last = append(m.Steps, s), []plan.Condition{plan.After(s.StepID)}
}

// unasked is that no API server asks any more the member of a host that answers and leaves. One that serves nobody is
// not waited for: an API server beside it has nothing to lose, and must not keep those from coming that take its place.
func (m *membership) unasked(host string) []plan.Goal {
	switch {
	case m.Etcd.Events(): // no API server asks only the member beside it for events
		return []plan.Goal{component.RepointedEvents}
	case m.Etcd.Carries(host):
		return []plan.Goal{component.Repointed}
	}
	return []plan.Goal{component.Repointed, component.APIServerGone(host)}
}

func (m *membership) leaves(host string, is facts.EtcdMember, needs ...plan.Goal) {
	s := plan.Step{Needs: needs, Provides: []plan.Goal{component.MemberRemoved(m.Etcd, host)}}
	if m.Cluster.Host(host) == nil {
		s.Leaves = host
	}
	servers := m.servers()
	if host == m.changeHost { // others see it to its end
		servers = append(servers[1:], servers[0])
	}
	m.step(s, host, "leaves", etcdmember.Absent{Client: client(m.Etcd), Servers: servers, MemberID: is.ID, Name: host})
	m.order = append(m.order, host)
	m.listed = slices.DeleteFunc(slices.Clone(m.listed), func(other facts.EtcdMember) bool { return other.ID == is.ID })
}

func (m *membership) moves(h v1alpha1.Host) {
	requires, unreachable, _ := m.enoughWithout(h.Name)
	if len(unreachable) > 0 {
		m.Problems = append(m.Problems, plan.Finding{Host: h.Name, Blocks: true,
			Message: fmt.Sprintf(
				"its etcd member is to get another peer URL, and etcd would have no quorum meanwhile: %s "+
					"not answer", do(unreachable)),
			Remedy: "Bring back the unreachable hosts or, if they are lost, take them out of the file first"})
		return
	}
	m.moved = h.Name
	m.step(plan.Step{Requires: requires, Provides: []plan.Goal{component.MemberListed(m.Etcd, h.Name)},
		Outages: m.moveOutages(h.Name)}, h.Name, "moves",
		etcdmember.Member{Client: client(m.Etcd), Servers: m.servers(), Name: h.Name, PeerURL: m.Etcd.PeerURL(h)})
	m.relist(h)
}

// relist notes the address that a member has from then on.
func (m *membership) relist(h v1alpha1.Host) {
	m.listed = slices.Clone(m.listed)
	for i := range m.listed {
		if m.listed[i].Name == h.Name {
			m.listed[i].PeerURLs = []string{m.Etcd.PeerURL(h)}
		}
	}
}

// enoughWithout is what a member waits for that is about to be disconnected for a while: the one that was moved before
// it and, if those that are healthy are no quorum without it, all that are not. Unreachable are those of them that do
// not answer, and cannot be waited for. Enough says whether all that can be healthy are a quorum without it.
func (m *membership) enoughWithout(host string) (requires []plan.Condition, unreachable []string, enough bool) {
	if m.moved != "" {
		requires = []plan.Condition{m.started(m.moved)}
	}
	voters, healthy, unhealthy := 0, 0, []string{}
	for _, is := range m.listed { // those that are added later cannot be waited for
		name := m.nameOf(is)
		if is.Learner || name == "" {
			continue
		}
		voters++
		switch f, answered := m.Hosts[name]; {
		case name == host:
		case name == m.moved, f.Kubernetes.EtcdOf(m.Etcd.Name).Quorum:
			healthy++
		case !answered:
			unreachable = append(unreachable, name)
		default:
			unhealthy = append(unhealthy, name)
		}
	}
	if healthy > voters/2 {
		return requires, nil, true
	}
	for _, other := range unhealthy {
		requires = append(requires, m.started(other))
	}
	return requires, unreachable, healthy+len(unhealthy) > voters/2
}

// started is that the member of a host is healthy after its own step.
func (m *membership) started(host string) plan.Condition {
	return plan.After(plan.StepID{Host: host, Name: StepOf(m.Etcd)})
}

// enoughToAdd is what has to come true before etcd accepts a new member. The healthy ones have to be a quorum even if
// the new one never starts (isConnectedToQuorumAfterAddingNewMemberSince in server/etcdserver/util.go of v3.7).
// Unhealthy members are waited for if their hosts answer: the same run repairs them. Those of unreachable hosts may be
// healthy all the same: etcd knows, and etcdmember.Member says so if it refuses.
func (m *membership) enoughToAdd(p *quorumPath) (requires []plan.Condition) {
	needed := (p.voters+1)/2 + 1
	if p.voters == 1 || p.answer >= needed {
		return nil
	}
	var unreachable []string
	for _, h := range m.Etcd.Hosts {
		is, listed := m.found(h)
		if !listed || is.Learner || m.answers(is) {
			continue
		}
		if _, answered := m.Hosts[h.Name]; !answered {
			unreachable = append(unreachable, h.Name)
		} else {
			requires = append(requires, m.started(h.Name))
		}
	}
	if p.voters-len(unreachable) < needed {
		p.doubtful = unreachable
	}
	return requires
}

func (m *membership) comes(h v1alpha1.Host) {
	servers := m.servers()
	if _, listed := m.found(h); !listed {
		m.listed = append(slices.Clone(m.listed), facts.EtcdMember{Name: h.Name, Learner: true,
			PeerURLs: []string{m.Etcd.PeerURL(h)}})
	}
	m.relist(h)
	m.initial[h.Name], m.learner[h.Name] = m.initialFor(h), true
	member := etcdmember.Member{
		Client: client(m.Etcd), Servers: servers, Name: h.Name, PeerURL: m.Etcd.PeerURL(h),
		Replaces: m.replaced[h.Name],
	}
	m.step(plan.Step{Provides: []plan.Goal{component.MemberListed(m.Etcd, h.Name)}}, h.Name, "comes", member)
	m.step(plan.Step{
		Requires: []plan.Condition{m.started(h.Name)}, Provides: []plan.Goal{component.MemberVotes(m.Etcd, h.Name)},
	}, h.Name, "votes", etcdmember.Vote{Member: member})
	for i := range m.listed {
		m.listed[i].Learner = m.listed[i].Learner && m.listed[i].Name != h.Name
	}
}

// initialFor are all members that a new one finds there, itself among them: etcd compares them with those that are
// listed (ValidateClusterAndAssignIDs in server/etcdserver/api/membership/cluster.go of v3.7).
func (m *membership) initialFor(h v1alpha1.Host) string {
	var list []string
	for _, is := range m.listed {
		name := is.Name
		if slices.Contains(is.PeerURLs, m.Etcd.PeerURL(h)) {
			name = h.Name
		}
		for _, url := range is.PeerURLs {
			list = append(list, name+"="+url)
		}
	}
	return strings.Join(list, ",")
}

// quorumPath is how many members vote and answer, change after change.
type quorumPath struct {
	voters, answer int
	least          int      // how many of those that answer could be missed at the worst moment
	at             string   // when that is: "when m2 has left"
	broken         string   // the first change that would leave too few
	doubtful       []string // hosts that are unreachable, and without whose members etcd takes no new one
	changes        bool
}

func (m *membership) path() *quorumPath {
	p := &quorumPath{}
	for _, is := range m.listed {
		if is.Learner {
			continue
		}
		p.voters++
		p.answer += boolean(m.answers(is))
	}
	// There is a quorum, as changeHost reports: so many are healthy, however few of their hosts are reachable from
	// here.
	p.answer = max(p.answer, p.voters/2+1)
	p.least = p.margin()
	return p
}

func (p *quorumPath) margin() int { return p.answer - (p.voters/2 + 1) }

func (p *quorumPath) leaves(is facts.EtcdMember, answers bool) {
	if !is.Learner {
		p.voters--
		p.answer -= boolean(answers)
	}
	p.note("when " + orUnnamed(is.Name) + " has left")
}

func (p *quorumPath) comes() {
	p.voters++
	p.answer++
	p.note("when a new one votes")
}

func (p *quorumPath) note(at string) {
	p.changes = true
	if m := p.margin(); m < p.least {
		p.least, p.at = m, at
	}
	if p.margin() < 0 && p.broken == "" {
		p.broken = fmt.Sprintf("%s, %d of %d members of etcd would answer, and %d have to", at, p.answer, p.voters,
			p.voters/2+1)
	}
}

// problems say what is lost on the way, or what must not be. That a change would leave too few members cannot be
// overridden (plan.Finding.Loss), for it could not be made: without those that do not answer etcd has no quorum to
// agree to the removal, so etcdmember.Absent and etcd itself (mayRemoveMember in server/etcdserver/server.go of v3.7)
// refuse it, and by then the host would have been drained and its API server ended for nothing. Nobody has to override
// it either: the members still have a quorum, by which those leave that never come back.
func (p *quorumPath) problems(e cluster.EtcdCluster) []plan.Finding {
	stops, without := "the cluster would stop", "without the API stopping"
	if e.Events() {
		stops, without = "no events would be stored", "without events being lost"
	}
	switch {
	case p.broken != "":
		return []plan.Finding{{Blocks: true, Message: p.broken + ": " + stops,
			Remedy: "Bring back the members that do not answer, or let their hosts leave first: take them out of the " +
				"cluster file"}}
	case len(p.doubtful) > 0:
		its := "its member is"
		if len(p.doubtful) > 1 {
			its = "their members are"
		}
		return []plan.Finding{{Careful: true,
			Message: fmt.Sprintf(
				"%s unreachable. If %s down, etcd accepts no new member: should that not start, too few "+
					"would be left", verb(p.doubtful, "is", "are"), its),
			Remedy: fmt.Sprintf("If so, bring back %s first, or take out of the cluster file what never comes back",
				and(p.doubtful))}}
	case p.changes && p.at != "":
		return []plan.Finding{{Careful: true,
			Message: fmt.Sprintf("of etcd's members, %s may fail at the worst moment, %s, %s", count(p.least), p.at,
				without)}}
	}
	return nil
}

func count(n int) string {
	if n == 0 {
		return "none"
	}
	return fmt.Sprint(n)
}
