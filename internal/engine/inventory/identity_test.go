package inventory

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestIdentify(t *testing.T) {
	clone := member("w2", "")
	clone.Identity.Machine = "machine of w1"
	for _, c := range []struct {
		name    string
		hosts   map[string]facts.Host
		id      string
		problem string // prefix of the first problem
		blocks  string // the host that the problem blocks; "" for all hosts
	}{
		{name: "a new cluster", hosts: map[string]facts.Host{"c1": member("c1", ""),
			"c2": member("c2", ""), "c3": member("c3", ""),
			"w1": member("w1", "")}, id: "fresh"},
		{name: "an existing cluster",
			hosts: map[string]facts.Host{"c1": member("c1", "x"), "c2": member("c2", "x"),
				"c3": member("c3", "x"), "w1": member("w1", "x")}, id: "x"},
		{name: "a partly created cluster",
			hosts: map[string]facts.Host{"c1": member("c1", ""), "c2": member("c2", "x"),
				"c3": member("c3", "")}, id: "x"},
		{name: "one reachable host has the ID", hosts: map[string]facts.Host{"c3": member("c3", "x")}, id: "x"},
		{name: "no host is reachable",
			problem: "cannot tell whether a cluster already exists: only 0 of 3 control-plane and etcd hosts are " +
				"reachable, and none of them belongs to a cluster"},
		{name: "most are reachable but have no ID",
			hosts: map[string]facts.Host{"c1": member("c1", ""), "c2": member("c2", "")},
			problem: "cannot tell whether a cluster already exists: only 2 of 3 control-plane and etcd hosts are " +
				"reachable, and none of them belongs to a cluster"},
		{name: "two clusters",
			hosts: map[string]facts.Host{"c1": member("c1", "x"), "c2": member("c2", "y"),
				"c3": member("c3", "x")},
			problem: "the control-plane and etcd hosts belong to different clusters: c1, c3 in cluster x; c2 " +
				"in cluster y"},
		{name: "a foreign worker",
			hosts: map[string]facts.Host{"c1": member("c1", "x"), "w1": member("w1", "y"),
				"w2": member("w2", "x")}, id: "x",
			problem: "w1: the host belongs to another cluster, called y (y)", blocks: "w1"},
		{name: "a clone", hosts: map[string]facts.Host{"c1": member("c1", "x"), "w1": member("w1", ""),
			"w2": clone}, id: "x",
			problem: "w2: this host and w1 have the same /etc/machine-id", blocks: "w2"},
	} {
		id, problems := Identify(clustertest.Model(t), c.hosts, "fresh")
		if id != c.id {
			t.Errorf("%s: got ID %q, want %q", c.name, id, c.id)
		}
		switch {
		case (c.problem == "" && len(problems) > 0) || (c.problem != "" && len(problems) != 1):
			t.Errorf("%s: Identify() found the problems %v; want only %q", c.name, problems, c.problem)
		case c.problem != "":
			if p := problems[0]; !strings.HasPrefix(p.String(), c.problem) || !p.Blocks() || p.Host != c.blocks ||
				p.Remedy == "" {
				t.Errorf("%s: Identify() found %+v; want %q with a remedy, blocking host %q",
					c.name, p, c.problem, c.blocks)
			}
		}
	}
}

// member returns the facts of a host with the given cluster ID, which is empty for a new host.
func member(name, id string) facts.Host { return clustertest.HostInCluster(name, id) }

// The cluster ID is written first to the hosts from which later runs read it.
func TestIdentityComesFirstWhereItIsLearnt(t *testing.T) {
	c := clustertest.Model(t)
	steps := IdentitySteps(c, map[string]facts.Host{"c1": {}, "c2": {}, "w1": {}}, "x")
	got := map[string]string{}
	for _, s := range steps {
		waits := ""
		for _, r := range s.Requires {
			waits = fmt.Sprintf("%d of %v", r.Needed(), r.Of)
		}
		got[s.Host] = waits
	}

	if len(got) != 3 || got["c1"] != "" || got["c2"] != "" ||
		got["w1"] != "2 of [c1 identity c2 identity c3 identity]" {
		t.Errorf("IdentitySteps(c1, c2, w1) wait for %q; want only w1 to wait, for 2 of c1, c2 and c3", got)
	}
}
