package status

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// editProbe changes the recorded probe results of a node.
func (w *world) editProbe(t *testing.T, node string, edit func(*podnetwork.PodReachFound)) {
	t.Helper()
	var found podnetwork.PodReachFound
	id := podnetwork.PodReachReport{}.ID()
	f := w.probes.found[node]
	if why := f.Get(podnetwork.PodReachReport{}, &found); why != "" {
		t.Fatalf("cannot read the probe results of %s: %s", node, why)
	}
	edit(&found)
	f.Add(id, found, nil)
}

// blockHost gives the probes of the selected targets from a node's host the obstacle and the route of a result.
func (w *world) blockHost(t *testing.T, node string, result measure.Reached, selected func(target) bool) {
	t.Helper()
	w.editProbe(t, node, func(found *podnetwork.PodReachFound) {
		for i, to := range w.hostTargets(node) {
			if selected(to) {
				result.Target = to.Target
				found.HostReached[i] = result
			}
		}
	})
}

func TestHostStandsInForPods(t *testing.T) {
	lost := measure.Reached{Obstacle: measure.NoAnswer, Why: "no response"}
	diverted := measure.Reached{Obstacle: measure.NoAnswer, Why: "no response",
		Route: measure.Route{Device: "vpn0", Table: 52}}
	unrouted := measure.Reached{Obstacle: measure.NoRoute, Route: measure.Route{Failure: "network is unreachable"}}
	for name, c := range map[string]struct {
		hasPod bool
		result measure.Reached
		kinds  []TargetKind
		reason condition.Reason // empty if the cluster is healthy
		text   string
	}{
		"VPN": {result: diverted, kinds: []TargetKind{PodTarget}, reason: condition.RouteDiverted,
			text: "the host cannot reach Pods on w1 (kube-system/coredns-a, 10.244.3.2:53): no response; " +
				"the kernel's route is dev vpn0 table 52"},
		"DNS": {result: lost, kinds: []TargetKind{DNSTarget}, reason: condition.ClusterDNSDown,
			text: "the host cannot resolve"},
		"no route in the second family": {result: unrouted, kinds: []TargetKind{DNSTarget}},
		"a Pod works":                   {hasPod: true, result: lost, kinds: []TargetKind{PodTarget, DNSTarget}},
		"no default route": {hasPod: true, result: unrouted, kinds: []TargetKind{APITarget, DNSTarget},
			reason: condition.NoServiceRoute, text: `"ip route add 10.96.0.0/16 dev`},
	} {
		w := newWorld(t)
		w.probes.targets.Policies = []string{"kube-system/unrelated"}
		if !c.hasPod {
			w.probeFrom("kube-system", nil)
		}
		w.blockHost(t, "w2", c.result, func(to target) bool { return slices.Contains(c.kinds, to.kind) })

		s := w.look()
		named := len(s.Findings) == 1 && s.Findings[0].Host == "w2" && s.Findings[0].Is(c.reason) &&
			strings.Contains(s.Findings[0].String(), c.text)
		if s.Healthy != (c.reason == "") || (!s.Healthy && !named) {
			t.Errorf("%s: got %+v; want the reason %q with %q", name, s.Findings, c.reason, c.text)
		}
	}
}

func TestMissingResultIsNotHealthy(t *testing.T) {
	w := newWorld(t)
	var failed resource.Found
	failed.Add(podnetwork.PodReachReport{}.ID(), nil, errors.New("the agent timed out"))
	w.probes.found["w2"] = failed

	s := w.look()
	if s.Healthy || s.Verdict() != Unknown || len(s.Findings) != 1 || s.Findings[0].Host != "w2" ||
		!strings.Contains(s.Findings[0].Message, "the agent timed out") {
		t.Errorf("the verdict is %q with %+v; want unknown, with the node and the reason", s.Verdict(), s.Findings)
	}

	w.makeUnreachable("w1")
	if got := w.look().Verdict(); got != Unhealthy {
		t.Errorf("with a problem too, the verdict is %q; want %q", got, Unhealthy)
	}
}

func TestHostReach(t *testing.T) {
	const failed = "the API server's host cannot reach Pods on w2 (kube-system/coredns-b, 10.244.4.2:53)"
	calico := func(w *world) { w.cluster.Network.Plugin = v1alpha1.Calico }
	policy := func(w *world) {
		calico(w)
		w.probes.targets.Pods[1].Isolated = true
	}

	vmware := func(w *world) {
		h := w.hosts["w2"]
		h.Virtualization = "vmware"
		w.hosts["w2"] = h
	}

	for _, c := range []struct {
		name     string
		change   func(*world)
		obstacle measure.Obstacle // between cp1 and w2
		fromPods []TargetKind     // what the Pods on w1 miss
		want     string
		severity plan.Severity
	}{
		{name: "reached"},
		{"rejected", nil, measure.Rejected, nil, failed, plan.Error},
		{"lost on VMware", vmware, measure.NoAnswer, nil, "ethtool -K flannel.1", plan.Error},
		{"Pods fail too", nil, measure.NoAnswer, []TargetKind{PodTarget}, "Pods on this node", plan.Error},
		{"rejected with Calico", calico, measure.Rejected, nil, failed, plan.Error},
		{"dropped with Calico", calico, measure.NoAnswer, nil, "a policy", plan.Warning},
		{"a NetworkPolicy guards the targets", policy, measure.NoAnswer, nil, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			for name, h := range w.hosts {
				h.Kubernetes.Joined = true
				w.hosts[name] = h
			}

			if c.change != nil {
				c.change(w)
			}
			w.probeFrom("kube-system", map[string][]TargetKind{"w1": c.fromPods})
			w.blockHost(t, "cp1", measure.Reached{Obstacle: c.obstacle},
				func(to target) bool { return to.node == "w2" })

			f := checker{statusData: &w.statusData}
			f.addPodNetworkFindings(w.podNetwork())
			if c.want == "" && len(f.list) == 0 {
				return
			}
			if len(f.list) != 1 || f.list[0].Severity != c.severity || !strings.Contains(f.list[0].String(), c.want) {
				t.Errorf("got %+v; want one finding with %q of severity %q", f.list, c.want, c.severity)
			}
		})
	}
}

func TestHostFailureBesidePodFailure(t *testing.T) {
	w := newWorld(t)
	w.cluster.Network.Plugin = v1alpha1.Calico
	to := func(address string) []MissedTarget {
		return []MissedTarget{{Kind: PodTarget, Node: "w2", Address: netip.MustParseAddrPort(address),
			Obstacle: measure.Rejected}}
	}

	for _, c := range []struct {
		name string
		pod  NodeReachStatus
		want int
	}{
		{"another Pod on the same node", NodeReachStatus{Missed: to("10.244.4.3:10250"), podInKubeSystem: true}, 0},
		{"the other IP family", NodeReachStatus{Missed: to("[fd00:1::2]:53"), podInKubeSystem: true}, 1},
		{"the Pod's failure is only a warning", NodeReachStatus{Missed: to("10.244.4.2:53")}, 1},
	} {
		f := checker{statusData: &w.statusData}
		host := NodeReachStatus{Node: "cp1", HostMissed: to("10.244.4.2:53")}
		f.addHostReachFindings(PodNetworkStatus{From: []NodeReachStatus{host, c.pod}})
		if len(f.list) != c.want {
			t.Errorf("%s: got %+v; want %d findings", c.name, f.list, c.want)
		}
	}
}

func TestDualStackProbe(t *testing.T) {
	w := newWorld(t)
	w.cluster.Network.ServiceRanges = []string{"10.96.0.0/16", "fd00:10::/112"}
	w.probes.targets.Pods = []kubeapi.PodTarget{podOn("coredns-b", "w2", "10.244.4.2:53", "[fd00:1::2]:53")}
	w.probeFrom("kube-system", map[string][]TargetKind{"w1": nil})
	const text = "tested on 5 of 5 nodes over IPv4 and IPv6: 4 of 4 reach other nodes, 5 the API, 5 DNS " +
		"(4 without a Pod)"
	if got := w.podNetwork().Text(); got != text {
		t.Errorf("got %q; want %q", got, text)
	}

	w.editProbe(t, "w1", func(found *podnetwork.PodReachFound) {
		last := &found.Reached[len(found.Reached)-1]
		last.Obstacle = measure.NoAnswer
		last.Why = "no response"
	})
	w.findsOnly(t, false, "[fd00:10::a]:53): no response. DNS works in the other IP family")
}

func TestLostDirectRoutes(t *testing.T) {
	w := newWorld(t)
	for name, direct := range map[string]int{"cp1": 0, "w1": 2, "w2": 2} {
		h := w.hosts[name]
		h.Kubernetes.Flannel = true
		var found resource.Found
		found.Add(podnetwork.FlannelRoutesReport{}.ID(), podnetwork.RouteCounts{{Direct: direct}}, nil)
		w.hosts[name] = h
		w.found[name] = found
	}

	f := checker{statusData: &w.statusData}
	f.addNodeStateFindings()
	if len(f.list) != 1 || f.list[0].Host != "cp1" || f.list[0].Kind != "pod-route" {
		t.Errorf("got %+v; want a finding for cp1", f.list)
	}
	_, remedy := w.podNetworkCause("w1", MissedTarget{Kind: PodTarget, Node: "cp1"}, nil)
	if !strings.Contains(remedy, "missing on cp1") {
		t.Errorf("the remedy for a failed probe is %q", remedy)
	}
}
