package etcd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// runningHosts is a cluster of members by name, each at the address of the name's last digit, and what its hosts say.
type runningHosts struct {
	members []facts.EtcdMember
	hosts   map[string]facts.Host
}

func memberURL(name string) string { return "https://10.0.0.1" + name[len(name)-1:] + ":2380" }

func lives(names ...string) *runningHosts {
	l := &runningHosts{hosts: map[string]facts.Host{}}
	for _, name := range names {
		l.members = append(l.members, facts.EtcdMember{ID: "id-" + name, Name: name,
			PeerURLs: []string{memberURL(name)}})
	}
	for _, name := range names {
		l.hosts[name] = facts.Host{Kubernetes: facts.Kubernetes{Formed: true,
			Manifests: map[string]string{"etcd.yaml": "x"},
			Etcd:      facts.Etcd{Data: true, Log: true, ID: "id-" + name, Leader: "id-" + names[0], Quorum: true}}}
	}
	return l
}

// bare are hosts that have nothing yet.
func (l *runningHosts) bare(names ...string) *runningHosts {
	for _, name := range names {
		l.hosts[name] = facts.Host{}
	}
	return l
}

// unreachable are hosts that do not answer.
func (l *runningHosts) unreachable(names ...string) *runningHosts {
	for _, name := range names {
		delete(l.hosts, name)
	}
	return l
}

// member changes one that is listed.
func (l *runningHosts) member(name string, change func(*facts.EtcdMember)) *runningHosts {
	for i := range l.members {
		if l.members[i].Name == name {
			change(&l.members[i])
		}
	}
	return l
}

// host changes what one says.
func (l *runningHosts) host(name string, change func(*facts.Etcd)) *runningHosts {
	h := l.hosts[name]
	change(&h.Kubernetes.Etcd)
	l.hosts[name] = h
	return l
}

func (l *runningHosts) facts() map[string]facts.Host {
	for name := range l.hosts {
		if h := l.hosts[name]; h.Kubernetes.Etcd.ID != "" {
			h.Kubernetes.Etcd.Members = l.members
			l.hosts[name] = h
		}
	}
	return l.hosts
}

// story is a membership in short: what is done, what waits for what, and what is to be known.
func story(m Membership) string {
	var b strings.Builder
	for _, s := range m.Steps {
		var waits []string
		for _, c := range s.Requires {
			waits = append(waits, c.Name)
		}
		for _, g := range s.Needs {
			waits = append(waits, g.String())
		}
		what := ""
		switch r := s.Resources[0].(type) {
		case etcdmember.Member:
			what = "listed at " + r.PeerURL
		case etcdmember.Vote:
			what = "votes at " + r.PeerURL
		case etcdmember.Absent:
			what = "without " + r.MemberID
		}
		fmt.Fprintf(&b, "%s: %s", s.StepID, what)
		if s.Leaves != "" {
			fmt.Fprintf(&b, " (%s leaves)", s.Leaves)
		}
		if len(waits) > 0 {
			fmt.Fprintf(&b, " after %s", strings.Join(waits, " and "))
		}
		b.WriteString("\n")
	}
	for _, h := range []string{"cp1", "cp2", "cp3", "cp4", "cp5"} {
		if m.initial[h] != "" {
			fmt.Fprintf(&b, "%s finds %s\n", h, strings.ReplaceAll(strings.ReplaceAll(m.initial[h], "https://10.0.0.",
				""), ":2380", ""))
		}
	}
	for _, p := range m.Problems {
		kind := "note"
		if p.Careful {
			kind = "second look"
		}
		if p.Blocks {
			kind = "blocks"
		}
		if p.Loss != "" {
			kind = "may be overridden"
		}
		fmt.Fprintf(&b, "%s: %s\n", kind, p)
	}
	return b.String()
}

func planes(names ...string) string {
	var b strings.Builder
	for _, n := range names {
		fmt.Fprintf(&b, "\n- {name: %s, address: 10.0.0.1%s, roles: [control-plane]}", n, n[len(n)-1:])
	}
	return b.String() + "\n- {name: w1, address: 10.0.0.21, roles: [worker]}\n"
}

func TestMembers(t *testing.T) {
	for _, c := range []struct {
		name  string
		hosts string // of the file
		is    *runningHosts
		left  []string
		want  string
	}{
		{"as it shall be", planes("cp1", "cp2", "cp3"), lives("cp1", "cp2", "cp3"), nil, ""},
		{"one does not answer", planes("cp1", "cp2", "cp3"), lives("cp1", "cp2", "cp3").unreachable("cp3"), nil, ""},
		{"three to five", planes("cp1", "cp2", "cp3", "cp4", "cp5"), lives("cp1", "cp2", "cp3").bare("cp4", "cp5"), nil,
			`
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp5 comes: listed at https://10.0.0.15:2380 after cp1 etcd member cp4 votes
cp1 etcd member cp5 votes: votes at https://10.0.0.15:2380 after cp1 etcd member cp5 comes and cp5 etcd
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
cp5 finds cp1=11,cp2=12,cp3=13,cp4=14,cp5=15
`},
		{"three to five while one is unreachable", planes("cp1", "cp2", "cp3", "cp4", "cp5"),
			lives("cp1", "cp2", "cp3").unreachable("cp3").bare("cp4", "cp5"), nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp5 comes: listed at https://10.0.0.15:2380 after cp1 etcd member cp4 votes
cp1 etcd member cp5 votes: votes at https://10.0.0.15:2380 after cp1 etcd member cp5 comes and cp5 etcd
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
cp5 finds cp1=11,cp2=12,cp3=13,cp4=14,cp5=15
second look: cp3 is unreachable. If its member is down, etcd accepts no new member: should that not start, too few would be left. If so, bring back cp3 first, or take out of the cluster file what never comes back
`},
		{"three to five while only one of them is reachable, and has a quorum", planes("cp1", "cp2", "cp3", "cp4",
			"cp5"),
			lives("cp1", "cp2", "cp3").unreachable("cp2", "cp3").bare("cp4", "cp5"), nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp5 comes: listed at https://10.0.0.15:2380 after cp1 etcd member cp4 votes
cp1 etcd member cp5 votes: votes at https://10.0.0.15:2380 after cp1 etcd member cp5 comes and cp5 etcd
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
cp5 finds cp1=11,cp2=12,cp3=13,cp4=14,cp5=15
second look: cp2 and cp3 are unreachable. If their members are down, etcd accepts no new member: should that not start, too few would be left. If so, bring back cp2 and cp3 first, or take out of the cluster file what never comes back
`},
		{"three to five while one is unhealthy, whose host answers", planes("cp1", "cp2", "cp3", "cp4", "cp5"),
			lives("cp1", "cp2", "cp3").host("cp3", func(e *facts.Etcd) { e.Quorum = false }).bare("cp4", "cp5"), nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380 after cp3 etcd
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp5 comes: listed at https://10.0.0.15:2380 after cp1 etcd member cp4 votes
cp1 etcd member cp5 votes: votes at https://10.0.0.15:2380 after cp1 etcd member cp5 comes and cp5 etcd
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
cp5 finds cp1=11,cp2=12,cp3=13,cp4=14,cp5=15
`},
		{"five to seven while one is unreachable", planes("cp1", "cp2", "cp3", "cp4", "cp5", "cp6", "cp7"),
			lives("cp1", "cp2", "cp3", "cp4", "cp5").unreachable("cp5").bare("cp6", "cp7"), nil, `
cp1 etcd member cp6 comes: listed at https://10.0.0.16:2380
cp1 etcd member cp6 votes: votes at https://10.0.0.16:2380 after cp1 etcd member cp6 comes and cp6 etcd
cp1 etcd member cp7 comes: listed at https://10.0.0.17:2380 after cp1 etcd member cp6 votes
cp1 etcd member cp7 votes: votes at https://10.0.0.17:2380 after cp1 etcd member cp7 comes and cp7 etcd
`},
		{"one is unreachable, and the first of two new ones is a learner already", planes("cp1", "cp2", "cp3", "cp4",
			"cp5"),
			lives("cp1", "cp2", "cp3", "cp4").member("cp4", func(m *facts.EtcdMember) { m.Learner = true }).
				host("cp4", func(e *facts.Etcd) { e.Learner, e.Quorum = true, false }).unreachable("cp3").bare("cp5"),
			nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp5 comes: listed at https://10.0.0.15:2380 after cp1 etcd member cp4 votes
cp1 etcd member cp5 votes: votes at https://10.0.0.15:2380 after cp1 etcd member cp5 comes and cp5 etcd
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
cp5 finds cp1=11,cp2=12,cp3=13,cp4=14,cp5=15
`},
		{"one was added and has not begun", planes("cp1", "cp2", "cp3"),
			(&runningHosts{hosts: lives("cp1", "cp2").hosts, members: []facts.EtcdMember{
				{ID: "id-cp1", Name: "cp1", PeerURLs: []string{memberURL("cp1")}},
				{ID: "id-cp2", Name: "cp2", PeerURLs: []string{memberURL("cp2")}},
				{ID: "id-cp3", Learner: true, PeerURLs: []string{memberURL("cp3")}}}}).bare("cp3"), nil, `
cp1 etcd member cp3 comes: listed at https://10.0.0.13:2380
cp1 etcd member cp3 votes: votes at https://10.0.0.13:2380 after cp1 etcd member cp3 comes and cp3 etcd
cp3 finds cp1=11,cp2=12,cp3=13
`},
		{"one began and does not vote yet", planes("cp1", "cp2", "cp3"), lives("cp1", "cp2", "cp3").member("cp3",
			func(m *facts.EtcdMember) { m.Learner = true }).
			host("cp3", func(e *facts.Etcd) { e.Learner, e.Quorum = true, false }), nil, `
cp1 etcd member cp3 comes: listed at https://10.0.0.13:2380
cp1 etcd member cp3 votes: votes at https://10.0.0.13:2380 after cp1 etcd member cp3 comes and cp3 etcd
cp3 finds cp1=11,cp2=12,cp3=13
`},
		{"the leader, which is the first, leaves", planes("cp2", "cp3", "cp4"), lives("cp1", "cp2", "cp3").bare("cp4"),
			[]string{"cp1"}, `
cp2 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp2 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp2 etcd member cp4 comes and cp4 etcd
cp2 etcd member cp1 leaves: without id-cp1 (cp1 leaves) after cp2 etcd member cp4 votes and API servers use the new etcd members and cp1 API server stopped
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
`},
		{"five to three, the leader last", planes("cp3", "cp4", "cp5"), lives("cp1", "cp2", "cp3", "cp4", "cp5"),
			[]string{"cp1", "cp2"}, `
cp3 etcd member cp2 leaves: without id-cp2 (cp2 leaves) after API servers use the new etcd members and cp2 API server stopped
cp3 etcd member cp1 leaves: without id-cp1 (cp1 leaves) after cp3 etcd member cp2 leaves and API servers use the new etcd members and cp1 API server stopped
second look: of etcd's members, 1 may fail at the worst moment, when cp2 has left, without the API stopping
`},
		{"three to one", planes("cp1"), lives("cp1", "cp2", "cp3"), []string{"cp2", "cp3"}, `
cp1 etcd member cp2 leaves: without id-cp2 (cp2 leaves) after API servers use the new etcd members and cp2 API server stopped
cp1 etcd member cp3 leaves: without id-cp3 (cp3 leaves) after cp1 etcd member cp2 leaves and API servers use the new etcd members and cp3 API server stopped
second look: of etcd's members, none may fail at the worst moment, when cp2 has left, without the API stopping
`},
		{"a dead one is replaced: it leaves first", planes("cp1", "cp2", "cp4"),
			lives("cp1", "cp2", "cp3").unreachable("cp3").bare("cp4"), []string{"cp3"}, `
cp1 etcd member cp3 leaves: without id-cp3 (cp3 leaves)
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380 after cp1 etcd member cp3 leaves
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp4 finds cp1=11,cp2=12,cp4=14
`},
		{"the same name on a new disk", planes("cp1", "cp2", "cp3"), lives("cp1", "cp2", "cp3").bare("cp3"), nil, `
cp1 etcd member cp3 leaves: without id-cp3
cp1 etcd member cp3 comes: listed at https://10.0.0.13:2380 after cp1 etcd member cp3 leaves
cp1 etcd member cp3 votes: votes at https://10.0.0.13:2380 after cp1 etcd member cp3 comes and cp3 etcd
cp3 finds cp1=11,cp2=12,cp3=13
`},
		{"the same name on a new machine at another address", strings.Replace(planes("cp1", "cp2", "cp3"), "10.0.0.13",
			"10.0.0.19", 1), lives("cp1", "cp2", "cp3").bare("cp3"), nil, `
cp1 etcd member cp3 leaves: without id-cp3
cp1 etcd member cp3 comes: listed at https://10.0.0.19:2380 after cp1 etcd member cp3 leaves
cp1 etcd member cp3 votes: votes at https://10.0.0.19:2380 after cp1 etcd member cp3 comes and cp3 etcd
cp3 finds cp1=11,cp2=12,cp3=19
`},
		{"an address changed", strings.Replace(planes("cp1", "cp2", "cp3"), "10.0.0.13", "10.0.0.19", 1),
			lives("cp1", "cp2", "cp3").host("cp3", func(e *facts.Etcd) { e.Quorum = false }), nil, `
cp1 etcd member cp3 moves: listed at https://10.0.0.19:2380
`},
		{"an address changed while another member is not well", strings.Replace(planes("cp1", "cp2", "cp3"),
			"10.0.0.13", "10.0.0.19", 1), lives("cp1", "cp2", "cp3").host("cp2",
			func(e *facts.Etcd) { e.Quorum = false }), nil, `
cp1 etcd member cp3 moves: listed at https://10.0.0.19:2380 after cp2 etcd
`},
		{"an address changed while another member lost its data", strings.Replace(planes("cp1", "cp2", "cp3"),
			"10.0.0.13", "10.0.0.19", 1), lives("cp1", "cp2", "cp3").bare("cp2"), nil, `
cp1 etcd member cp2 leaves: without id-cp2
cp1 etcd member cp2 comes: listed at https://10.0.0.12:2380 after cp1 etcd member cp2 leaves
cp1 etcd member cp2 votes: votes at https://10.0.0.12:2380 after cp1 etcd member cp2 comes and cp2 etcd
cp1 etcd member cp3 moves: listed at https://10.0.0.19:2380 after cp1 etcd member cp2 votes and cp2 etcd
cp2 finds cp1=11,cp3=13,cp2=12
`},
		{"the address of a learner changed", strings.Replace(planes("cp1", "cp2", "cp3"), "10.0.0.13", "10.0.0.19", 1),
			lives("cp1", "cp2", "cp3").member("cp3", func(m *facts.EtcdMember) { m.Learner = true }), nil, `
cp1 etcd member cp3 comes: listed at https://10.0.0.19:2380
cp1 etcd member cp3 votes: votes at https://10.0.0.19:2380 after cp1 etcd member cp3 comes and cp3 etcd
cp3 finds cp1=11,cp2=12,cp3=19
`},
		{"an address changed while another member does not answer", strings.Replace(planes("cp1", "cp2", "cp3"),
			"10.0.0.13", "10.0.0.19", 1), lives("cp1", "cp2", "cp3").unreachable("cp2"), nil, `
blocks: cp3: its etcd member is to get another peer URL, and etcd would have no quorum meanwhile: cp2 does not answer. Bring back the unreachable hosts or, if they are lost, take them out of the file first
`},
		{"all addresses changed", strings.NewReplacer("10.0.0.11", "10.0.0.17", "10.0.0.12", "10.0.0.18", "10.0.0.13",
			"10.0.0.19").Replace(planes("cp1", "cp2", "cp3")), lives("cp1", "cp2", "cp3"), nil, `
cp1 etcd member cp1 moves: listed at https://10.0.0.17:2380
cp1 etcd member cp2 moves: listed at https://10.0.0.18:2380 after cp1 etcd member cp1 moves and cp1 etcd
cp1 etcd member cp3 moves: listed at https://10.0.0.19:2380 after cp1 etcd member cp2 moves and cp2 etcd
`},
		{"a control plane becomes a worker", "\n- {name: cp3, address: 10.0.0.13, roles: [worker]}" + planes("cp1",
			"cp2", "cp4"), lives("cp1", "cp2", "cp3").bare("cp4"), nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp3 leaves: without id-cp3 after cp1 etcd member cp4 votes and API servers use the new etcd members and cp3 API server stopped
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
`},
		{"members move to hosts of their own, and one that leaves speaks for them",
			"\n- {name: cp4, address: 10.0.0.14, roles: [etcd]}" + planes("cp1"), lives("cp1").bare("cp4"), nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp1 leaves: without id-cp1 after cp1 etcd member cp4 votes and API servers use the new etcd members and cp1 API server stopped
cp4 finds cp1=11,cp4=14
`},
		{"one more would be one too many", planes("cp1"), lives("cp1", "cp2", "cp3").unreachable("cp3"),
			[]string{"cp2"}, `
cp1 etcd member cp2 leaves: without id-cp2 (cp2 leaves) after API servers use the new etcd members and cp2 API server stopped
note: etcd has a member that Kubewright did not add: cp3 (id-cp3, at https://10.0.0.13:2380). Whoever added it may remove it with "etcdctl member remove id-cp3"
blocks: when cp2 has left, 1 of 2 members of etcd would answer, and 2 have to: the cluster would stop. Bring back the members that do not answer, or let their hosts leave first: take them out of the cluster file
`},
		{"one that was taken out comes back with an unreadable log", planes("cp1", "cp2", "cp3"), func() *runningHosts {
			l := lives("cp1", "cp2", "cp3").host("cp3", func(e *facts.Etcd) { e.ID, e.Quorum = "", false })
			l.members = slices.Delete(l.members, 2, 3)
			return l
		}(), nil, `
blocks: cp3: its etcd data is stale: the cluster lists no member for this host; the member is not replaced, because its write-ahead log cannot be read. If the data is not needed, move /etc/kubernetes/manifests/etcd.yaml and then /var/lib/etcd/member to another directory on cp3, and run "kubewright apply"
`},
		{"without a quorum nothing is known", planes("cp1", "cp2", "cp4"), lives("cp1", "cp2", "cp3").unreachable("cp2",
			"cp3").host("cp1", func(e *facts.Etcd) { e.Quorum = false }).bare("cp4"), []string{"cp3"}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := load(t, c.hosts, "")
			for i := range cl.Hosts {
				cl.Hosts[i].InternalAddresses = []string{cl.Hosts[i].Address}
			}
			m := Members(MembershipInput{Cluster: cl, Etcd: cl.MainEtcd(), Hosts: c.is.facts(), Left: c.left})
			if got := story(m); got != strings.TrimPrefix(c.want, "\n") {
				t.Errorf("got\n%s\nwant%s", got, c.want)
			}
		})
	}
}
