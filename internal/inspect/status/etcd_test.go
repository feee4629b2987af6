package status

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/etcd"
	etcdcomponent "github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

func TestEtcdText(t *testing.T) {
	for _, c := range []struct {
		breaks func(w *world)
		want   string
	}{
		{func(*world) {}, "3 of 3 members are healthy; 1 may fail"},
		{func(w *world) { w.makeUnreachable("cp3") }, "2 of 3 members are healthy, 1 unknown; none of them may fail"},
		{func(w *world) { w.members["cp3"] = etcd.Status{Unhealthy: "connection refused"} },
			"2 of 3 members are healthy; none of them may fail"},
		{func(w *world) {
			w.members["cp2"] = etcd.Status{Unhealthy: "connection refused"}
			w.members["cp3"] = etcd.Status{Unhealthy: "connection refused"}
			m := w.members["cp1"]
			m.Leader = ""
			w.members["cp1"] = m
		}, "no quorum: 0 of 3 members are healthy; a quorum needs 2"},
		// The two unreachable etcd members may have a quorum with each other.
		{func(w *world) {
			w.makeUnreachable("cp2")
			w.makeUnreachable("cp3")
			m := w.members["cp1"]
			m.Leader = ""
			w.members["cp1"] = m
		}, "quorum unknown: 0 of 3 members are healthy, 2 unknown; a quorum needs 2"},
		// An etcd learner does not count toward the quorum.
		{func(w *world) {
			for name, m := range w.members {
				m.Members = append(m.Members[:2:2], etcd.Member{ID: "a3", Name: "cp3", Learner: true})
				m.Learner = name == "cp3"
				if m.Learner {
					m.Members = nil
				}
				w.members[name] = m
			}
		}, "2 of 2 members are healthy; none of them may fail"},
		{func(w *world) {
			w.members["cp1"] = etcd.Status{Unhealthy: "connection refused"}
			w.members["cp2"] = etcd.Status{Unhealthy: "connection refused"}
			m := w.members["cp3"]
			m.Learner = true
			m.Members = nil
			w.members["cp3"] = m
		}, "no quorum: 0 of 3 members are healthy; a quorum needs 2"},
	} {
		w := newWorld(t)
		c.breaks(w)
		if got := w.look().Etcd.Text(); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestStatusOfExternalEtcd(t *testing.T) {
	const a, b = "https://a:2379", "https://b:2379"
	healthy := func(url, id string) etcd.Server {
		return etcd.Server{URL: url, Cluster: "c", ID: id, Leader: "1", Version: "3.6.1", Size: 10, Quota: 100,
			Holds: 5}
	}

	unreachable := etcd.Server{URL: b, Unhealthy: "connection refused"}
	for name, c := range map[string]struct {
		says map[string][]etcd.Server
		text string
		want []string // substrings of the expected findings
	}{
		"healthy": {map[string][]etcd.Server{"cp1": {healthy(a, "1"), healthy(b, "2")},
			"cp2": {healthy(a, "1"), healthy(b, "2")}},
			"external; 2 of 2 endpoints are healthy from all reachable control planes", nil},
		"one endpoint unreachable from one host": {map[string][]etcd.Server{"cp1": {healthy(a, "1"), unreachable},
			"cp2": {healthy(a, "1"), healthy(b, "2")}},
			"external; 1 of 2 endpoints",
			[]string{"external etcd is unhealthy at " + b + ", queried from cp1: connection refused"}},
		"none": {map[string][]etcd.Server{"cp1": {{URL: a, Unhealthy: "no route"}, unreachable}},
			"and none has a quorum", []string{"etcd: external; 0 of 2", "at " + a, "at " + b}},
		"no host could query it": {nil, "the others are unknown", []string{"etcd: external; 0 of 2"}},
		"nearly full": {map[string][]etcd.Server{
			"cp1": {{URL: a, Cluster: "c", ID: "1", Size: 90, Quota: 100}, healthy(b, "2")}},
			"2 of 2", []string{"the database of the external etcd at " + a + " has reached 90%"}},
		"an alarm": {map[string][]etcd.Server{
			"cp1": {{URL: a, Cluster: "c", ID: "1", Alarms: []string{"NOSPACE"}}, healthy(b, "2")}},
			"2 of 2", []string{"external etcd has raised the alarm NOSPACE"}},
	} {
		w := newWorld(t)
		w.cluster.Etcd.External = v1alpha1.ExternalEtcd{Endpoints: []string{a, b}, Prefix: "/registry"}
		for host, servers := range c.says {
			var f resource.Found
			f.Add(etcdcomponent.ExternalReport(w.cluster).ID(), servers, nil)
			w.found[host] = f
		}

		s := w.externalEtcd()
		if !s.External || !strings.Contains(s.Text(), c.text) || len(s.Members) != 2 {
			t.Errorf("%s: got %+v: %q; want %q", name, s, s.Text(), c.text)
		}
		f := checker{statusData: &w.statusData}
		f.addExternalEtcdFindings(s)
		same := len(f.list) == len(c.want)
		for i := range min(len(f.list), len(c.want)) {
			same = same && strings.Contains(f.list[i].Message, c.want[i])
		}

		if !same {
			t.Errorf("%s: got findings %+v; want %q", name, f.list, c.want)
		}
	}
}
