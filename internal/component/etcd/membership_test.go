package etcd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// fakeCluster holds an etcd member list and the facts of the members' hosts. Each member's address ends in the last
// digit of its name.
type fakeCluster struct {
	members []facts.EtcdMember
	hosts   map[string]facts.Host
}

func memberURL(name string) string { return "https://10.0.0.1" + name[len(name)-1:] + ":2380" }

func healthyCluster(names ...string) *fakeCluster {
	l := &fakeCluster{hosts: map[string]facts.Host{}}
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

// fresh replaces the facts of the named hosts with those of fresh machines.
func (l *fakeCluster) fresh(names ...string) *fakeCluster {
	for _, name := range names {
		l.hosts[name] = facts.Host{}
	}
	return l
}

// unreachable makes the named hosts unreachable.
func (l *fakeCluster) unreachable(names ...string) *fakeCluster {
	for _, name := range names {
		delete(l.hosts, name)
	}
	return l
}

// member modifies an entry in the member list.
func (l *fakeCluster) member(name string, change func(*facts.EtcdMember)) *fakeCluster {
	for i := range l.members {
		if l.members[i].Name == name {
			change(&l.members[i])
		}
	}
	return l
}

// host modifies the etcd facts of a host.
func (l *fakeCluster) host(name string, change func(*facts.Etcd)) *fakeCluster {
	h := l.hosts[name]
	change(&h.Kubernetes.Etcd)
	l.hosts[name] = h
	return l
}

func (l *fakeCluster) facts() map[string]facts.Host {
	for name := range l.hosts {
		if h := l.hosts[name]; h.Kubernetes.Etcd.ID != "" {
			h.Kubernetes.Etcd.Members = l.members
			l.hosts[name] = h
		}
	}
	return l.hosts
}

// summarize formats a membership plan: its steps, their prerequisites, and its findings.
func summarize(m Membership) string {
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
		if p.Severity == plan.Risky {
			kind = "warning"
		}
		if p.Blocks() {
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
		hosts string // hosts in the cluster file
		is    *fakeCluster
		left  []string
		want  string
	}{
		{"no changes", planes("cp1", "cp2", "cp3"), healthyCluster("cp1", "cp2", "cp3"), nil, ""},
		{"one host unreachable", planes("cp1", "cp2", "cp3"), healthyCluster("cp1", "cp2", "cp3").unreachable("cp3"),
			nil, ""},
		{"three to five", planes("cp1", "cp2", "cp3", "cp4", "cp5"), healthyCluster("cp1", "cp2", "cp3").fresh("cp4",
			"cp5"), nil,
			`
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp5 comes: listed at https://10.0.0.15:2380 after cp1 etcd member cp4 votes
cp1 etcd member cp5 votes: votes at https://10.0.0.15:2380 after cp1 etcd member cp5 comes and cp5 etcd
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
cp5 finds cp1=11,cp2=12,cp3=13,cp4=14,cp5=15
`},
		{"three to five while one is unreachable", planes("cp1", "cp2", "cp3", "cp4", "cp5"),
			healthyCluster("cp1", "cp2", "cp3").unreachable("cp3").fresh("cp4", "cp5"), nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp5 comes: listed at https://10.0.0.15:2380 after cp1 etcd member cp4 votes
cp1 etcd member cp5 votes: votes at https://10.0.0.15:2380 after cp1 etcd member cp5 comes and cp5 etcd
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
cp5 finds cp1=11,cp2=12,cp3=13,cp4=14,cp5=15
warning: cp3 is unreachable. If its member is down, etcd will refuse to add a member, because it would lose quorum if the new member failed to start. In that case, first bring cp3 back online, or remove permanently lost hosts from the cluster file
`},
		{"three to five while only one host is reachable, and reports a quorum", planes("cp1", "cp2", "cp3", "cp4",
			"cp5"),
			healthyCluster("cp1", "cp2", "cp3").unreachable("cp2", "cp3").fresh("cp4", "cp5"), nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp5 comes: listed at https://10.0.0.15:2380 after cp1 etcd member cp4 votes
cp1 etcd member cp5 votes: votes at https://10.0.0.15:2380 after cp1 etcd member cp5 comes and cp5 etcd
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
cp5 finds cp1=11,cp2=12,cp3=13,cp4=14,cp5=15
warning: cp2 and cp3 are unreachable. If their members are down, etcd will refuse to add a member, because it would lose quorum if the new member failed to start. In that case, first bring cp2 and cp3 back online, or remove permanently lost hosts from the cluster file
`},
		{"three to five while a member on a reachable host is unhealthy", planes("cp1", "cp2", "cp3", "cp4", "cp5"),
			healthyCluster("cp1", "cp2", "cp3").host("cp3", func(e *facts.Etcd) { e.Quorum = false }).fresh("cp4",
				"cp5"), nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380 after cp3 etcd
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp5 comes: listed at https://10.0.0.15:2380 after cp1 etcd member cp4 votes
cp1 etcd member cp5 votes: votes at https://10.0.0.15:2380 after cp1 etcd member cp5 comes and cp5 etcd
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
cp5 finds cp1=11,cp2=12,cp3=13,cp4=14,cp5=15
`},
		{"five to seven while one is unreachable", planes("cp1", "cp2", "cp3", "cp4", "cp5", "cp6", "cp7"),
			healthyCluster("cp1", "cp2", "cp3", "cp4", "cp5").unreachable("cp5").fresh("cp6", "cp7"), nil, `
cp1 etcd member cp6 comes: listed at https://10.0.0.16:2380
cp1 etcd member cp6 votes: votes at https://10.0.0.16:2380 after cp1 etcd member cp6 comes and cp6 etcd
cp1 etcd member cp7 comes: listed at https://10.0.0.17:2380 after cp1 etcd member cp6 votes
cp1 etcd member cp7 votes: votes at https://10.0.0.17:2380 after cp1 etcd member cp7 comes and cp7 etcd
`},
		{"one is unreachable, and the first of two new ones is a learner already", planes("cp1", "cp2", "cp3", "cp4",
			"cp5"),
			healthyCluster("cp1", "cp2", "cp3", "cp4").member("cp4", func(m *facts.EtcdMember) { m.Learner = true }).
				host("cp4", func(e *facts.Etcd) { e.Learner, e.Quorum = true, false }).unreachable("cp3").fresh("cp5"),
			nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp5 comes: listed at https://10.0.0.15:2380 after cp1 etcd member cp4 votes
cp1 etcd member cp5 votes: votes at https://10.0.0.15:2380 after cp1 etcd member cp5 comes and cp5 etcd
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
cp5 finds cp1=11,cp2=12,cp3=13,cp4=14,cp5=15
`},
		{"a learner was added and has not started", planes("cp1", "cp2", "cp3"),
			(&fakeCluster{hosts: healthyCluster("cp1", "cp2").hosts, members: []facts.EtcdMember{
				{ID: "id-cp1", Name: "cp1", PeerURLs: []string{memberURL("cp1")}},
				{ID: "id-cp2", Name: "cp2", PeerURLs: []string{memberURL("cp2")}},
				{ID: "id-cp3", Learner: true, PeerURLs: []string{memberURL("cp3")}}}}).fresh("cp3"), nil, `
cp1 etcd member cp3 comes: listed at https://10.0.0.13:2380
cp1 etcd member cp3 votes: votes at https://10.0.0.13:2380 after cp1 etcd member cp3 comes and cp3 etcd
cp3 finds cp1=11,cp2=12,cp3=13
`},
		{"a learner has started and is not promoted yet", planes("cp1", "cp2", "cp3"), healthyCluster("cp1", "cp2",
			"cp3").member("cp3",
			func(m *facts.EtcdMember) { m.Learner = true }).
			host("cp3", func(e *facts.Etcd) { e.Learner, e.Quorum = true, false }), nil, `
cp1 etcd member cp3 comes: listed at https://10.0.0.13:2380
cp1 etcd member cp3 votes: votes at https://10.0.0.13:2380 after cp1 etcd member cp3 comes and cp3 etcd
cp3 finds cp1=11,cp2=12,cp3=13
`},
		{"the leader on the first host is removed", planes("cp2", "cp3", "cp4"), healthyCluster("cp1", "cp2",
			"cp3").fresh("cp4"),
			[]string{"cp1"}, `
cp2 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp2 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp2 etcd member cp4 comes and cp4 etcd
cp2 etcd member cp1 leaves: without id-cp1 (cp1 leaves) after cp2 etcd member cp4 votes and API servers use the new etcd members and cp1 API server stopped
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
`},
		{"five to three, the leader last", planes("cp3", "cp4", "cp5"), healthyCluster("cp1", "cp2", "cp3", "cp4",
			"cp5"),
			[]string{"cp1", "cp2"}, `
cp3 etcd member cp2 leaves: without id-cp2 (cp2 leaves) after API servers use the new etcd members and cp2 API server stopped
cp3 etcd member cp1 leaves: without id-cp1 (cp1 leaves) after cp3 etcd member cp2 leaves and API servers use the new etcd members and cp1 API server stopped
warning: etcd fault tolerance drops after cp2 is removed: 1 member can fail without an API outage
`},
		{"three to one", planes("cp1"), healthyCluster("cp1", "cp2", "cp3"), []string{"cp2", "cp3"}, `
cp1 etcd member cp2 leaves: without id-cp2 (cp2 leaves) after API servers use the new etcd members and cp2 API server stopped
cp1 etcd member cp3 leaves: without id-cp3 (cp3 leaves) after cp1 etcd member cp2 leaves and API servers use the new etcd members and cp3 API server stopped
warning: etcd fault tolerance drops after cp2 is removed: no member can fail without an API outage
`},
		{"a dead member is removed before its replacement is added", planes("cp1", "cp2", "cp4"),
			healthyCluster("cp1", "cp2", "cp3").unreachable("cp3").fresh("cp4"), []string{"cp3"}, `
cp1 etcd member cp3 leaves: without id-cp3 (cp3 leaves)
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380 after cp1 etcd member cp3 leaves
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp4 finds cp1=11,cp2=12,cp4=14
`},
		{"the same name on a new disk", planes("cp1", "cp2", "cp3"), healthyCluster("cp1", "cp2", "cp3").fresh("cp3"),
			nil, `
cp1 etcd member cp3 leaves: without id-cp3
cp1 etcd member cp3 comes: listed at https://10.0.0.13:2380 after cp1 etcd member cp3 leaves
cp1 etcd member cp3 votes: votes at https://10.0.0.13:2380 after cp1 etcd member cp3 comes and cp3 etcd
cp3 finds cp1=11,cp2=12,cp3=13
`},
		{"the same name on a new machine at another address", strings.Replace(planes("cp1", "cp2", "cp3"), "10.0.0.13",
			"10.0.0.19", 1), healthyCluster("cp1", "cp2", "cp3").fresh("cp3"), nil, `
cp1 etcd member cp3 leaves: without id-cp3
cp1 etcd member cp3 comes: listed at https://10.0.0.19:2380 after cp1 etcd member cp3 leaves
cp1 etcd member cp3 votes: votes at https://10.0.0.19:2380 after cp1 etcd member cp3 comes and cp3 etcd
cp3 finds cp1=11,cp2=12,cp3=19
`},
		{"an address changed", strings.Replace(planes("cp1", "cp2", "cp3"), "10.0.0.13", "10.0.0.19", 1),
			healthyCluster("cp1", "cp2", "cp3").host("cp3", func(e *facts.Etcd) { e.Quorum = false }), nil, `
cp1 etcd member cp3 moves: listed at https://10.0.0.19:2380
`},
		{"an address changed while another member is unhealthy", strings.Replace(planes("cp1", "cp2", "cp3"),
			"10.0.0.13", "10.0.0.19", 1), healthyCluster("cp1", "cp2", "cp3").host("cp2",
			func(e *facts.Etcd) { e.Quorum = false }), nil, `
cp1 etcd member cp3 moves: listed at https://10.0.0.19:2380 after cp2 etcd
`},
		{"an address changed while another member lost its data", strings.Replace(planes("cp1", "cp2", "cp3"),
			"10.0.0.13", "10.0.0.19", 1), healthyCluster("cp1", "cp2", "cp3").fresh("cp2"), nil, `
cp1 etcd member cp2 leaves: without id-cp2
cp1 etcd member cp2 comes: listed at https://10.0.0.12:2380 after cp1 etcd member cp2 leaves
cp1 etcd member cp2 votes: votes at https://10.0.0.12:2380 after cp1 etcd member cp2 comes and cp2 etcd
cp1 etcd member cp3 moves: listed at https://10.0.0.19:2380 after cp1 etcd member cp2 votes and cp2 etcd
cp2 finds cp1=11,cp3=13,cp2=12
`},
		{"the address of a learner changed", strings.Replace(planes("cp1", "cp2", "cp3"), "10.0.0.13", "10.0.0.19", 1),
			healthyCluster("cp1", "cp2", "cp3").member("cp3", func(m *facts.EtcdMember) { m.Learner = true }), nil, `
cp1 etcd member cp3 comes: listed at https://10.0.0.19:2380
cp1 etcd member cp3 votes: votes at https://10.0.0.19:2380 after cp1 etcd member cp3 comes and cp3 etcd
cp3 finds cp1=11,cp2=12,cp3=19
`},
		{"an address changed while another host is unreachable", strings.Replace(planes("cp1", "cp2", "cp3"),
			"10.0.0.13", "10.0.0.19", 1), healthyCluster("cp1", "cp2", "cp3").unreachable("cp2"), nil, `
blocks: cp3: cannot change the etcd member's peer URL: etcd would lose quorum during the change, because cp2 is unreachable. Bring the unreachable hosts back online or, if they are permanently lost, first remove them from the cluster file
`},
		{"all addresses changed", strings.NewReplacer("10.0.0.11", "10.0.0.17", "10.0.0.12", "10.0.0.18", "10.0.0.13",
			"10.0.0.19").Replace(planes("cp1", "cp2", "cp3")), healthyCluster("cp1", "cp2", "cp3"), nil, `
cp1 etcd member cp1 moves: listed at https://10.0.0.17:2380
cp1 etcd member cp2 moves: listed at https://10.0.0.18:2380 after cp1 etcd member cp1 moves and cp1 etcd
cp1 etcd member cp3 moves: listed at https://10.0.0.19:2380 after cp1 etcd member cp2 moves and cp2 etcd
`},
		{"a control plane becomes a worker", "\n- {name: cp3, address: 10.0.0.13, roles: [worker]}" + planes("cp1",
			"cp2", "cp4"), healthyCluster("cp1", "cp2", "cp3").fresh("cp4"), nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp3 leaves: without id-cp3 after cp1 etcd member cp4 votes and API servers use the new etcd members and cp3 API server stopped
cp4 finds cp1=11,cp2=12,cp3=13,cp4=14
`},
		{"etcd moves to a dedicated host, and the old member runs the change",
			"\n- {name: cp4, address: 10.0.0.14, roles: [etcd]}" + planes("cp1"), healthyCluster("cp1").fresh("cp4"),
			nil, `
cp1 etcd member cp4 comes: listed at https://10.0.0.14:2380
cp1 etcd member cp4 votes: votes at https://10.0.0.14:2380 after cp1 etcd member cp4 comes and cp4 etcd
cp1 etcd member cp1 leaves: without id-cp1 after cp1 etcd member cp4 votes and API servers use the new etcd members and cp1 API server stopped
cp4 finds cp1=11,cp4=14
`},
		{"the removal would lose quorum", planes("cp1"), healthyCluster("cp1", "cp2", "cp3").unreachable("cp3"),
			[]string{"cp2"}, `
cp1 etcd member cp2 leaves: without id-cp2 (cp2 leaves) after API servers use the new etcd members and cp2 API server stopped
note: etcd has a member that Kubewright did not add: cp3 (id-cp3, at https://10.0.0.13:2380). If it is not needed, remove it with "etcdctl member remove id-cp3"
blocks: etcd would lose quorum after cp2 is removed (1 of 2 members healthy, 2 required): the cluster would stop. Restart the unreachable members, or first remove permanently lost hosts from the cluster file
`},
		{"a removed member comes back with an unreadable log", planes("cp1", "cp2", "cp3"), func() *fakeCluster {
			l := healthyCluster("cp1", "cp2", "cp3").host("cp3", func(e *facts.Etcd) { e.ID, e.Quorum = "", false })
			l.members = slices.Delete(l.members, 2, 3)
			return l
		}(), nil, `
blocks: cp3: the etcd data is stale: the cluster lists no member for this host; the member is not replaced, because its write-ahead log cannot be read. If the data is not needed, move /etc/kubernetes/manifests/etcd.yaml and then /var/lib/etcd/member to another directory on cp3, and run "kubewright apply"
`},
		{"no changes without a quorum", planes("cp1", "cp2", "cp4"), healthyCluster("cp1", "cp2",
			"cp3").unreachable("cp2",
			"cp3").host("cp1", func(e *facts.Etcd) { e.Quorum = false }).fresh("cp4"), []string{"cp3"}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := load(t, c.hosts, "")
			for i := range cl.Hosts {
				cl.Hosts[i].InternalAddresses = []string{cl.Hosts[i].Address}
			}
			m := Members(MembershipInput{Cluster: cl, Etcd: cl.MainEtcd(), Hosts: c.is.facts(), Left: c.left})
			if got := summarize(m); got != strings.TrimPrefix(c.want, "\n") {
				t.Errorf("got\n%s\nwant%s", got, c.want)
			}
		})
	}
}
