package etcd

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// identified returns three healthy members whose logs are readable.
func identified() *fakeCluster {
	l := healthyCluster("cp1", "cp2", "cp3")
	for name := range l.hosts {
		l.host(name, func(e *facts.Etcd) { e.DataMember, e.DataCluster, e.InitialCluster = e.ID, "c", allMembers })
	}
	return l
}

// downWith stops a host's member, and gives it the data of a member of a cluster.
func (l *fakeCluster) downWith(host, member, cluster string) *fakeCluster {
	return l.host(host, func(e *facts.Etcd) {
		e.ID = ""
		e.Quorum = false
		e.DataMember = member
		e.DataCluster = cluster
	})
}

func (l *fakeCluster) rolledBack(host string) *fakeCluster {
	return l.downWith(host, "id-"+host, "c").host(host, func(e *facts.Etcd) { e.RolledBack = true })
}

func (l *fakeCluster) removed(name string) *fakeCluster {
	l.members = slices.DeleteFunc(l.members, func(m facts.EtcdMember) bool { return m.Name == name })
	return l
}

// alone returns the facts after a host has bootstrapped a single-member cluster with its old IDs.
func (l *fakeCluster) alone(host string) map[string]facts.Host {
	hosts := l.facts()
	l.host(host, func(e *facts.Etcd) {
		e.Members = []facts.EtcdMember{{ID: e.ID, Name: host, PeerURLs: []string{memberURL(host)}}}
	})
	return hosts
}

func threePlanes(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	c := load(t, planes("cp1", "cp2", "cp3"), more)
	for i := range c.Hosts {
		c.Hosts[i].InternalAddresses = []string{c.Hosts[i].Address}
	}
	return c
}

func TestStaleMembers(t *testing.T) {
	const joins, replaced = "cp3 comes, cp3 votes", "cp3 leaves, cp3 comes, cp3 votes"
	stranger := identified().removed("cp3").downWith("cp3", "x", "other").facts()
	stranger["cp3"] = facts.Host{Kubernetes: facts.Kubernetes{Etcd: stranger["cp3"].Kubernetes.Etcd}}
	unmounted := identified().downWith("cp3", "old", "c").facts()
	unmounted["cp3"] = facts.Host{Kubernetes: unmounted["cp3"].Kubernetes,
		Mounts: facts.Mounts{Declared: []facts.DeclaredMount{{Point: "/var/lib/etcd"}}}}
	for _, c := range []struct {
		name  string
		hosts map[string]facts.Host
		steps string // membership steps; if there are any, cp3's data is set aside
		says  string
	}{
		{"removed", identified().removed("cp3").downWith("cp3", "id-cp3", "c").facts(), joins,
			"warning: cp3: the etcd data is stale: it belongs to member id-cp3, which was removed"},
		{"removed, and a newer member is listed", identified().downWith("cp3", "old", "c").facts(), replaced,
			"warning: cp3: the etcd data is stale: it belongs to member old"},
		{"interrupted after the learner was added", identified().downWith("cp3", "old", "c").member("cp3",
			func(m *facts.EtcdMember) { m.Name, m.Learner = "", true }).facts(), joins, "warning: cp3"},
		{"a voter was added by hand", identified().downWith("cp3", "old", "c").member("cp3",
			func(m *facts.EtcdMember) { m.Name = "" }).facts(), replaced, "warning: cp3"},
		{"rolled back", identified().rolledBack("cp3").facts(), replaced,
			"warning: cp3: the etcd data is stale: its log"},
		{"another cluster with the same member ID", identified().downWith("cp3", "id-cp3", "other").facts(),
			replaced, "warning: cp3: the etcd data is stale: it belongs to etcd cluster other, not to c"},

		{"down", identified().downWith("cp3", "id-cp3", "c").facts(), "", ""},
		{"down with an unreadable log", identified().downWith("cp3", "", "").facts(), "", ""},
		{"old data under a missing mount", unmounted, "", ""},
		{"partitioned", identified().host("cp3", func(e *facts.Etcd) { e.Quorum = false }).facts(), "", ""},
		{"healthy after a rollback", identified().host("cp3", func(e *facts.Etcd) { e.RolledBack = true }).facts(),
			"", ""},

		{"no quorum", identified().downWith("cp3", "old", "c").downWith("cp2", "id-cp2", "c").host("cp1",
			func(e *facts.Etcd) { e.Quorum = false }).facts(), "",
			"note: cp3: the etcd data is stale: it belongs to member old, which cp1 does not list"},
		{"rolled back without a quorum", identified().rolledBack("cp3").unreachable("cp1", "cp2").facts(), "",
			"not replaced, because no reachable member has quorum"},
		{"another host is unreachable", identified().rolledBack("cp3").unreachable("cp2").facts(), "",
			"only 1 of 3 members are known to be healthy"},
		{"a quorum of one while the real cluster is down",
			identified().downWith("cp2", "id-cp2", "c").downWith("cp3", "id-cp3", "c").alone("cp1"), "",
			"only 1 of 3 members are known to be healthy"},
		{"the first host is a cluster of its own", identified().alone("cp1"), "",
			"blocks: split brain: there are two etcd clusters"},
		{"the last host is a cluster of its own", identified().alone("cp3"), "",
			"blocks: split brain: there are two etcd clusters"},
		{"a clone of another member", identified().downWith("cp3", "id-cp2", "c").facts(), "", "ID is still in use"},
		{"a new host with data", stranger, "", "has not joined this cluster"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := threePlanes(t, "")
			m := Members(MembershipInput{Cluster: cl, Etcd: cl.MainEtcd(), Hosts: c.hosts})
			var names []string
			for _, s := range m.Steps {
				names = append(names, strings.TrimPrefix(s.Name, "etcd member "))
			}

			if got := strings.Join(names, ", "); got != c.steps {
				t.Errorf("the steps are %q; want %q", got, c.steps)
			}
			if _, aside := m.stale["cp3"]; aside != (c.steps != "") || len(m.stale) > 1 {
				t.Errorf("this data is set aside: %v", m.stale)
			}
			said := summarize(Membership{Problems: append(m.Problems, Guard(cl, cl.MainEtcd(), c.hosts)...)})
			if !strings.Contains(said, c.says) || (c.says == "" && said != "") {
				t.Errorf("the findings are %q; want %q", said, c.says)
			}
		})
	}
}

// The data is set aside before the manifest is written, and the manifest joins the existing cluster.
func TestStaleMemberStep(t *testing.T) {
	cl := threePlanes(t, "etcd: {events: {hosts: [cp1, cp2, cp3]}}\n")
	if n := len(cl.EtcdClusters()); n != 2 {
		t.Fatalf("the cluster has %d etcd clusters; want the main one and that for events", n)
	}

	for _, e := range cl.EtcdClusters() {
		hosts := identified().rolledBack("cp3").facts()
		for name, f := range hosts {
			if k := &f.Kubernetes; e.Events() {
				k.Events = k.Etcd
				k.EventsFormed = true
				k.Etcd = facts.Etcd{}
			}
			hosts[name] = f
		}

		c := component.Context{Cluster: cl, Hosts: hosts, Bundle: bundle.NewSet(testBundle())}
		all, _ := stepsOf(Input{Context: c, Etcd: e, Members: MembersOf(c, e)})
		step := all[slices.IndexFunc(all, func(s plan.Step) bool { return s.Host == "cp3" && s.Name == e.Name })]
		at := slices.IndexFunc(step.Resources, func(r resource.Resource) bool {
			return r.ID().Kind == "etcd-stale-data"
		})
		if at < 0 {
			t.Fatalf("%s: no data is set aside", e.Name)
		}

		r := step.Resources[at].(etcdmember.StaleData)
		if r.Pod != e.Name || r.DataDir != e.DataDir || r.Client != client(e) || r.MemberID != "id-cp3" ||
			!slices.Equal(r.Servers, []string{e.ClientURL(e.Hosts[0]), e.ClientURL(e.Hosts[1])}) {
			t.Errorf("%s: StaleData = %+v; want member id-cp3 of this etcd, with cp1 and cp2 as servers", e.Name, r)
		}
		if !slices.ContainsFunc(step.Resources[at:], func(r resource.Resource) bool {
			f, ok := r.(files.File)
			return ok && strings.Contains(string(f.Content), "--initial-cluster-state=existing")
		}) {
			t.Errorf("%s: no manifest that joins the cluster follows", e.Name)
		}
	}
}

func TestStaleDataDoesNotBlockRestore(t *testing.T) {
	cl := threePlanes(t, "")
	c := component.Context{Cluster: cl, Hosts: identified().downWith("cp3", "id-cp2", "c").facts(),
		Restore: &component.Restore{}}
	if problems := MembersOf(c, cl.MainEtcd()).Problems; len(problems) > 0 {
		t.Errorf("MembersOf(stale data on cp3, during a restore) has the problems %v; want none", problems)
	}
}
