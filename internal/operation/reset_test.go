package operation

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

// called returns the facts of a host in the cluster with the given ID and name.
func called(name, cluster, clusterName string) facts.Host {
	f := clustertest.HostInCluster(name, cluster)
	f.Identity.ClusterName = clusterName
	return f
}

func TestWhoseHostsAreReset(t *testing.T) {
	in := clustertest.HostInCluster
	all := []string{"c1", "c2", "c3", "w1", "w2"}
	for _, c := range []struct {
		name    string
		hosts   map[string]facts.Host
		named   []string
		id      string
		unclear string
	}{
		{name: "core hosts agree",
			hosts: map[string]facts.Host{"c1": called("c1", "x", "prod"), "c2": called("c2", "x", "prod"),
				"w1": in("w1", "y")}, named: all, id: "x"},
		{name: "core hosts agree on another name",
			hosts: map[string]facts.Host{"c1": called("c1", "x", "demo"), "c2": called("c2", "x", "demo")},
			named: all, unclear: "describes cluster prod, but c1, c2 belong to cluster demo"},
		{name: "the cluster is half renamed",
			hosts: map[string]facts.Host{"c1": called("c1", "x", "prod"), "c2": called("c2", "x", "demo")},
			named: all, id: "x"},
		{name: "one core host, with a matching cluster name",
			hosts: map[string]facts.Host{"c1": called("c1", "x", "prod"),
				"c2": in("c2", "")}, named: all, id: "x"},
		{name: "one of them is foreign",
			hosts:   map[string]facts.Host{"c1": in("c1", "x"), "c2": in("c2", "")},
			named:   all,
			unclear: "describes cluster prod, but c1 belongs to cluster called x"},
		{name: "core hosts are reset, a worker remains", hosts: map[string]facts.Host{"c1": in("c1", ""),
			"c2": in("c2", ""), "c3": in("c3", ""), "w1": called("w1", "x", "prod")},
			named: all, id: "x", unclear: "the control plane is lost"},
		{name: "an interrupted apply began a new cluster", hosts: map[string]facts.Host{"c1": called("c1", "y", "prod"),
			"c2": in("c2", ""), "c3": in("c3", ""), "w1": {Identity: facts.Identity{Cluster: "x", ClusterName: "prod"},
				Kubernetes: facts.Kubernetes{Joined: true}}},
			named: []string{"c1"}, id: "y", unclear: "the control plane is lost"},
		{name: "core hosts have no ID, a worker is foreign", hosts: map[string]facts.Host{"c1": in("c1", ""),
			"c2": in("c2", ""), "c3": in("c3", ""), "w1": in("w1", "y")},
			named: all, unclear: "no control-plane or etcd host in the cluster file belongs to a cluster"},
		{name: "core hosts have no ID, workers differ", hosts: map[string]facts.Host{"c1": in("c1", ""),
			"w1": called("w1", "x", "prod"), "w2": called("w2", "y", "prod")},
			named: all, unclear: "the named hosts belong to different clusters"},
		{name: "hosts that are not named do not count", hosts: map[string]facts.Host{"w1": called("w1", "x", "prod"),
			"w2": called("w2", "y", "prod")}, named: []string{"w1"},
			id: "x", unclear: "c1, c2, c3 are unreachable"},
		{name: "core hosts disagree", hosts: map[string]facts.Host{"c1": called("c1", "x", "prod"),
			"c2": called("c2", "y", "prod"), "c3": called("c3", "x", "prod")}, named: all,
			unclear: "belong to different clusters"},
		{name: "core hosts disagree, one is named", hosts: map[string]facts.Host{"c1": called("c1", "x", "prod"),
			"c2": in("c2", "y")}, named: []string{"c2"},
			unclear: "belong to different clusters: c1 in cluster x; c2 in cluster y"},
	} {
		id, unclear := clusterToReset(clustertest.Model(t), c.hosts, c.named)
		if id != c.id || (unclear == "") != (c.unclear == "") || !strings.Contains(unclear, c.unclear) {
			t.Errorf("%s: clusterToReset(%q) = %q, %q; want %q, %q", c.name, c.named, id, unclear, c.id, c.unclear)
		}
	}
}

func TestWhatMayBeReset(t *testing.T) {
	in := clustertest.HostInCluster
	left := map[string]facts.InventoryHost{"old": {Name: "old", Address: "10.0.0.9", Machine: "machine of old"},
		"unseen": {Name: "unseen", Address: "10.0.0.4"}}
	hosts := map[string]facts.Host{"w1": in("w1", "x")}
	for _, c := range []struct {
		name, cluster, unclear string
		i                      facts.Identity
		want                   string
	}{
		{name: "w1", cluster: "x", i: in("w1", "x").Identity},
		{name: "w1", cluster: "x", i: in("w1", "").Identity},
		{name: "w1", cluster: "x", i: in("w1", "y").Identity,
			want: "w1 was not reset: it belongs to another cluster, called y (y)"},
		{name: "w1", unclear: "no cluster ID", i: in("w1", "x").Identity,
			want: "may not be the cluster in the cluster file: no cluster ID. Bring the"},
		{name: "w1", unclear: "no cluster ID", i: in("w1", "").Identity},
		{name: "w1", cluster: "x", unclear: "no cluster ID", i: in("w1", "x").Identity},
		{name: "old", cluster: "x", i: in("old", "x").Identity},
		{name: "old", cluster: "x", i: in("other", "x").Identity,
			want: "the machine at 10.0.0.9 was not reset: it is not the old that was removed"},
		{name: "unseen", cluster: "x", i: in("unseen", "x").Identity},
		{name: "unseen", cluster: "x", i: in("w1", "x").Identity,
			want: "the machine at 10.0.0.4 was not reset: it is now w1"},
	} {
		r := resetScope{inFile: clustertest.Model(t).Hosts, named: []string{c.name}, left: left,
			hosts: hosts, cluster: c.cluster, unclear: c.unclear}
		err := r.mayReset(c.name, c.i)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s of %q in a reset of %q: %v", c.name, c.i.Cluster, c.cluster, err)
		}
	}
}

// A member of a running etcd cannot be reset individually: it would lose its data and still count toward the quorum.
func TestWhoIsNeeded(t *testing.T) {
	in := clustertest.HostInCluster
	ids := map[string]string{"c1": "a", "c2": "b", "c3": "c", "old": "d"}
	// runningHosts returns the facts of a host whose etcd member list contains the given hosts.
	runningHosts := func(name string, quorum bool, members ...string) facts.Host {
		f := in(name, "x")
		f.Kubernetes = facts.Kubernetes{Formed: true, Etcd: facts.Etcd{Data: true, Log: true, ID: ids[name],
			Quorum: quorum}}
		for _, m := range members {
			f.Kubernetes.Etcd.Members = append(f.Kubernetes.Etcd.Members, facts.EtcdMember{ID: ids[m], Name: m})
		}
		return f
	}

	unreachable := func(f facts.Host) facts.Host {
		f.Kubernetes.Etcd.ID = ""
		f.Kubernetes.Etcd.Members = nil
		f.Kubernetes.Etcd.Quorum = false
		return f
	}

	empty := unreachable(runningHosts("c3", false))
	empty.Kubernetes.Etcd.Data = false
	empty.Kubernetes.Etcd.Log = false
	begun := runningHosts("c3", false, "c1", "c2", "c3")
	begun.Kubernetes.Formed = false
	three := []string{"c1", "c2", "c3"}
	plane := in("c1", "x")
	plane.Kubernetes = facts.Kubernetes{Formed: true, CAs: map[string]facts.CA{pki.Kubernetes: {Key: true}}}
	events := in("c3", "x")
	events.Kubernetes = facts.Kubernetes{Formed: true, Events: runningHosts("c3", true, three...).Kubernetes.Etcd}
	c1 := runningHosts("c1", true, three...)

	c2 := runningHosts("c2", true, three...)
	c3 := runningHosts("c3", true, three...)
	for _, c := range []struct {
		name  string
		hosts map[string]facts.Host
		named []string
		want  string
	}{
		{name: "a worker", hosts: map[string]facts.Host{"c1": c1, "c2": c2, "c3": c3, "w1": in("w1", "x")},
			named: []string{"w1"}},
		{name: "a member", hosts: map[string]facts.Host{"c1": c1, "c2": c2, "c3": c3}, named: []string{"c3"},
			want: "c3: nothing was reset: the host runs a member of etcd"},
		{name: "a member and a worker",
			hosts: map[string]facts.Host{"c1": c1, "c2": c2, "c3": c3, "w1": in("w1", "x")},
			named: []string{"w1", "c3"}, want: "c3: nothing was reset: the host runs a member of etcd"},
		{name: "all members, but not all hosts", hosts: map[string]facts.Host{"c1": c1, "c2": c2, "c3": c3},
			named: three, want: "c1, c2, c3: nothing was reset: the host runs a member"},
		{name: "the last keys, while etcd is elsewhere", hosts: map[string]facts.Host{"c1": plane, "c2": c2},
			named: []string{"c1"}, want: "c1: nothing was reset: no other reachable host has the cluster's keys"},
		{name: "another host also has the keys", hosts: map[string]facts.Host{"c1": plane, "c3": plane, "c2": c2},
			named: []string{"c1"}},
		{name: "a member of the etcd for events", hosts: map[string]facts.Host{"c1": plane, "c3": events},
			named: []string{"c3"}, want: "c3: nothing was reset: the host runs a member of etcd-events"},
		{name: "all hosts", hosts: map[string]facts.Host{"c1": c1, "c2": c2, "c3": c3},
			named: []string{"c3", "w2", "c1", "w1", "c2"}},
		{name: "a cluster that was never bootstrapped",
			hosts: map[string]facts.Host{"c1": in("c1", "x"), "c3": begun},
			named: []string{"c3"}},
		{name: "the member has no data", hosts: map[string]facts.Host{"c1": c1, "c2": c2, "c3": empty},
			named: []string{"c3"}},
		{name: "the member was removed", hosts: map[string]facts.Host{"c1": runningHosts("c1", true, "c1", "c2"),
			"c3": runningHosts("c3", false, three...)}, named: []string{"c3"}},
		{name: "the member was removed and stopped",
			hosts: map[string]facts.Host{"c1": runningHosts("c1", true, "c1", "c2"),
				"c3": unreachable(c3)}, named: []string{"c3"}},
		{name: "the member does not respond but is listed", hosts: map[string]facts.Host{"c1": c1, "c2": c2,
			"c3": unreachable(c3)}, named: []string{"c3"}, want: "c3: nothing was reset: the host runs a member"},
		{name: "no quorum, so membership is unknown",
			hosts: map[string]facts.Host{"c1": runningHosts("c1", false, "c1", "c2"),
				"c3": c3}, named: []string{"c3"}, want: "remove the host from the cluster file and apply"},
		{name: "the host is unreachable", hosts: map[string]facts.Host{"c1": c1, "c2": c2}, named: []string{"c3"}},
		{name: "removed from the file, still a member",
			hosts: map[string]facts.Host{"c1": runningHosts("c1", true, "c1",
				"old"), "old": runningHosts("old", true, "c1", "old")}, named: []string{"old"},
			want: "\"kubewright apply\" removes it gracefully"},
		{name: "removed from the file, no longer a member",
			hosts: map[string]facts.Host{"c1": c1, "old": runningHosts("old", false,
				"c1", "old")}, named: []string{"old"}},
		{name: "removed from the file, no quorum", hosts: map[string]facts.Host{"c1": unreachable(c1),
			"old": runningHosts("old", false, "c1", "old")}, named: []string{"old"}, want: "no quorum to confirm"},
	} {
		err := checkSafeToReset(clustertest.Model(t), c.hosts, c.named)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
