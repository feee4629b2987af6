package status

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

// healthyParts returns the JSON fields of a status that call anything healthy or ready. It thus also finds the parts
// that are added to Status later.
func healthyParts(t *testing.T, s Status) (names []string) {
	t.Helper()
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(asJSON(t, s)), &fields); err != nil {
		t.Fatal(err)
	}
	for name, value := range fields {
		if text := string(value); strings.Contains(text, `:"well"`) || strings.Contains(text, `"phase":"ready"`) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func asJSON(t *testing.T, s Status) string {
	t.Helper()
	encoded, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	return string(encoded)
}

func TestKnowledgeExpiresWithItsSource(t *testing.T) {
	// A certificate's date of expiry stays true.
	for _, c := range []struct{ name, silent, wantHealthy string }{
		{"none", "", "addons applications certificates checks controlPlanes endpoint etcd leases nodes podNetwork"},
		{"a worker", "w1", "addons applications certificates checks controlPlanes endpoint etcd leases nodes"},
		{"the source of the API's data", "cp1", "certificates controlPlanes endpoint etcd"},
		{"the quorum behind that source", "cp2 cp3", "certificates controlPlanes etcd"},
		{"all control planes", "cp1 cp2 cp3", "certificates"},
	} {
		s := newWorld(t).look()
		s.Applications = []ApplicationStatus{{State: application.State{Name: "shop", Phase: application.Ready}}}
		before := asJSON(t, s)

		expired := s.WithSilentHosts(strings.Fields(c.silent))
		if got := strings.Join(healthyParts(t, expired), " "); got != c.wantHealthy {
			t.Errorf("%s: healthy parts remain in %q; want %q", c.name, got, c.wantHealthy)
		}
		if none := c.silent == ""; expired.Healthy != none || (expired.Capacity.Why == "") != none {
			t.Errorf("%s: healthy is %t, and the capacity is %+v", c.name, expired.Healthy, expired.Capacity)
		}
		if asJSON(t, s) != before {
			t.Errorf("%s: the original status was modified", c.name)
		}
	}
}

func TestExternalEtcdExpiresWithTheLastControlPlane(t *testing.T) {
	w := newWorld(t)
	w.makeUnreachable("cp3")
	s := w.look()
	s.Etcd = EtcdStatus{External: true, Quorum: Healthy, Voters: 1, Healthy: 1,
		Members: []MemberStatus{{Host: "https://etcd:2379", Result: Result{State: Healthy}}}}
	for silent, want := range map[string]Health{"cp1": Healthy, "cp1 cp2": Unknown} {
		if e := s.WithSilentHosts(strings.Fields(silent)).Etcd; e.Quorum != want || e.Members[0].State != want {
			t.Errorf("without %s, etcd is %+v; want %s", silent, e, want)
		}
	}
}

func TestLoadBalancersExpireWithAControlPlaneLostDuringTheQuery(t *testing.T) {
	w := newWorld(t)
	w.makeUnreachable("cp2")
	w.makeUnreachable("cp3")
	w.lost["cp1"] = "cp1: the agent was lost: reset"
	w.stopAPI()
	if s := w.look(); slices.Contains(healthyParts(t, s), "endpoint") {
		t.Errorf("the load balancers are %+v; want none to be healthy", s.Endpoint.Balancers)
	}
}

func TestReadyNodeOfUnreachableHostNeedsAHeartbeat(t *testing.T) {
	for renewed, want := range map[string]Health{"w1": Healthy, "w2": Unknown, "": Unknown} {
		w := newWorld(t)
		w.makeUnreachable("w1")
		w.liveHostRemedies = map[string]string{renewed: "Check sshd"}
		s := w.look().WithSilentHosts([]string{"w1"})
		if n := lists.First(s.Nodes, func(n NodeStatus) bool { return n.Name == "w1" }); n.State != want {
			t.Errorf("after a renewal by %q, the node is %+v; want %s", renewed, n, want)
		}
	}
}

func TestFollowerShowsEachChangeOfSilenceOnce(t *testing.T) {
	var calls []string
	f := follower{begin: func() { calls = append(calls, "begin") }, show: func(s Status) error {
		worker := lists.First(s.Nodes, func(n NodeStatus) bool { return n.Name == "w1" })
		calls = append(calls, "w1 "+string(worker.State))
		return nil
	}}
	healthy := newWorld(t).look()
	w := newWorld(t)
	w.makeUnreachable("w1")
	setSilent := func(names ...string) func() error { return func() error { return f.setSilent(names) } }
	setStatus := func(s Status) func() error { return func() error { return f.setStatus(s) } }

	for _, c := range []struct {
		when string
		do   func() error
		want []string
	}{
		{"before the first status", setSilent("w1"), nil},
		{"with a status from before the silence", setStatus(healthy), []string{"w1 unknown"}},
		{"when the host responds again", setSilent(), []string{"w1 well"}},
		{"when a refresh begins", func() error { f.beginRefresh(); return nil }, []string{"begin"}},
		{"when the host is silent during a refresh", setSilent("w1"), []string{"w1 unknown", "begin"}},
		{"while it stays silent", setSilent("w1"), nil},
		{"with a status that reports the host", setStatus(w.look()), []string{"w1 unknown"}},
		{"when the reported host responds again", setSilent(), nil},
	} {
		calls = nil
		if err := c.do(); err != nil || !slices.Equal(calls, c.want) {
			t.Errorf("%s, the calls are %q, %v; want %q", c.when, calls, err, c.want)
		}
	}
}
