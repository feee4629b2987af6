package proof

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

func TestEveryNodeMustStillReachANewService(t *testing.T) {
	for name, c := range map[string]struct {
		before, after    faults
		failure, warning string
	}{
		"a node stops":     {after: faults{staleProxy: "w1"}, failure: "w1 cannot reach a new Service"},
		"it failed before": {before: faults{staleProxy: "w1"}, after: faults{staleProxy: "w1"}, warning: "w1 cannot"},
		"another one failed": {before: faults{staleProxy: "w1"}, after: faults{staleProxy: "c3"},
			warning: "w1 cannot", failure: "c3 cannot"},
		"a host returns": {before: faults{silentNode: "w1"}, after: faults{staleProxy: "w1"}, warning: "from w1"},
		"a host is lost": {after: faults{silentNode: "w1"}, warning: "was not reached from w1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(c.before)
			f.beginRound(t, false, false, controlplane.Step) // killed, so the baseline must be stored
			f.faults = c.after
			f.expect(t, name, f.beginRound(t, false, false).settle(t), c.failure, c.warning)
		})
	}
}

func TestSurveyNamesTheNodeWithStaleRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{staleProxy: "w1"})
		s := f.command(t, false).tester.Survey(t.Context(), []string{"w1"})
		if len(s.Findings) != 1 || s.Findings[0].Host != "w1" || s.Failed != 1 || s.Cluster != "failed" ||
			!strings.Contains(s.Findings[0].Remedy, applyRestarts) {
			t.Errorf("Survey() = %+v; want only w1 to fail, with a restart as the remedy", s)
		}
		if want := []string{"w1 kube-proxy"}; !slices.Equal(f.failedTests, want) {
			t.Errorf("recorded the failures %q; want %q", f.failedTests, want)
		}
	})
}

func TestOnlyNodeBlamesItsProxyIfTheServiceIsReady(t *testing.T) {
	for _, noEndpoint := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{staleProxy: "c1", noEndpoint: noEndpoint})
			tester := f.command(t, false).tester
			tester.cluster.Hosts = tester.cluster.Hosts[:1]
			s := tester.Survey(t.Context(), []string{"c1"})
			if blamed := len(f.failedTests) > 0; blamed == noEndpoint || len(s.Findings) != 1 {
				t.Errorf("without an endpoint: %t; recorded %q, with the findings %v", noEndpoint, f.failedTests,
					s.Findings)
			}
		})
	}
}

func TestLargeClusterCoversChangedNodesAndASample(t *testing.T) {
	tester := newFleet(faults{}).command(t, false).tester
	for i := range 496 {
		name := fmt.Sprint("n", i)
		tester.cluster.Hosts = append(tester.cluster.Hosts,
			v1alpha1.Host{Name: name, Roles: []v1alpha1.Role{v1alpha1.Worker}})
		tester.hosts[name] = tester.hosts["w1"]
	}

	nodes := tester.newCoverage(func(node string) bool { return node == "n495" }, 0).nodes
	got := describeSample(len(nodes), len(tester.cluster.Nodes()))
	if want := " (tested from 65 of 500 nodes)"; got != want || !slices.Contains(nodes, "n495") {
		t.Errorf("the nodes are %v, described as %q; want n495 among them, and %q", nodes, got, want)
	}
}

func TestJudgeReach(t *testing.T) {
	reached := measure.Reached{}
	lost := measure.Reached{Obstacle: measure.NoAnswer}
	unrouted := measure.Reached{Obstacle: measure.NoRoute, Route: measure.Route{Failure: "network is unreachable"}}
	type results = []measure.Reached
	for name, c := range map[string]struct {
		host, pod results
		want      condition.Reason
	}{
		"from the host":            {host: results{reached, reached}},
		"from a Pod":               {host: results{unrouted, reached}, pod: results{reached, reached}},
		"the Pod is isolated":      {host: results{reached, reached}, pod: results{lost, lost}},
		"no rule for the Service":  {host: results{lost, reached}, want: condition.ServicesUnreachable},
		"no Pod network":           {host: results{lost, lost}, want: condition.ConnectionFailed},
		"no route and no Pod":      {host: results{unrouted, reached}, want: condition.NotChecked},
		"no route, and no rule":    {results{unrouted, reached}, results{lost, reached}, condition.ServicesUnreachable},
		"a report without results": {want: condition.NotChecked},
	} {
		got := judgeReach(podnetwork.PodReachFound{HostReached: c.host, Reached: c.pod})
		if got.Reason != c.want || got.Inconclusive != (c.want == condition.NotChecked) {
			t.Errorf("%s: judgeReach() = %+v; want %q", name, got, c.want)
		}
	}
}
