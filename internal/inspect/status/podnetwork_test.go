package status

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

func podOn(name, node string, at ...string) kubeapi.PodTarget {
	p := kubeapi.PodTarget{Name: "kube-system/" + name, Node: node}
	for _, a := range at {
		p.At = append(p.At, netip.MustParseAddrPort(a))
	}
	return p
}

// coreDNS returns the Pods of the simulated cluster: two CoreDNS Pods on two nodes.
func coreDNS() []kubeapi.PodTarget {
	return []kubeapi.PodTarget{podOn("coredns-a", "w1", "10.244.3.2:53"), podOn("coredns-b", "w2", "10.244.4.2:53")}
}

// probeFrom sets the Pod network probe results. Each given node has a Pod that reaches all targets except those of the
// listed kinds. The hosts reach all their targets.
func (w *world) probeFrom(namespace string, pods map[string][]TargetKind) {
	w.probes.nodes = nil
	w.probes.found = map[string]resource.Found{}
	for _, h := range w.cluster.Nodes() {
		w.probes.nodes = append(w.probes.nodes, h.Name)
		var found podnetwork.PodReachFound
		for _, t := range w.hostTargets(h.Name) {
			found.HostReached = append(found.HostReached, measure.Reached{Target: t.Target})
		}
		if missed, has := pods[h.Name]; has {
			found.Namespace = namespace
			found.Pod = "pod-on-" + h.Name
			for _, t := range w.podTargets(h.Name) {
				r := measure.Reached{Target: t.Target}
				if slices.Contains(missed, t.kind) {
					r.Obstacle = measure.NoAnswer
					r.Why = "no answer"
				}
				found.Reached = append(found.Reached, r)
			}
		}

		var f resource.Found
		f.Add(podnetwork.PodReachReport{}.ID(), found, nil)
		w.probes.found[h.Name] = f
	}
}

func TestPodTargets(t *testing.T) {
	const api, dns = "api default/kubernetes 10.96.0.1:443", "dns kubernetes.default.svc.cluster.local 10.96.0.10:53"
	for _, c := range []struct {
		name  string
		node  string
		pods  []kubeapi.PodTarget
		other func(w *world)
		want  []string
	}{
		{"both other nodes", "cp1", coreDNS(), nil, []string{"pod kube-system/coredns-a 10.244.3.2:53",
			"pod kube-system/coredns-b 10.244.4.2:53", api, dns}},
		{"each node starts at a different Pod", "cp2", coreDNS(), nil,
			[]string{"pod kube-system/coredns-b 10.244.4.2:53", "pod kube-system/coredns-a 10.244.3.2:53", api, dns}},
		{"not Pods on the same node", "w1", append(coreDNS(), podOn("coredns-c", "w1", "10.244.3.3:53")), nil,
			[]string{"pod kube-system/coredns-b 10.244.4.2:53", api, dns}},
		{"one Pod per other node", "cp1", append(coreDNS()[:1], podOn("coredns-c", "w1", "10.244.3.3:53")),
			nil, []string{"pod kube-system/coredns-a 10.244.3.2:53", api, dns}},
		{"no more than two others", "cp1", append(coreDNS(), podOn("metrics", "cp2", "10.244.1.2:10250")), nil,
			[]string{"pod kube-system/coredns-a 10.244.3.2:53", "pod kube-system/coredns-b 10.244.4.2:53", api, dns}},
		{"both families", "w2", []kubeapi.PodTarget{podOn("coredns-a", "w1", "10.244.3.2:53", "[fd00::2]:53")}, nil,
			[]string{"pod kube-system/coredns-a 10.244.3.2:53", "pod kube-system/coredns-a [fd00::2]:53", api, dns}},
		{"not on a dead host", "cp1", coreDNS(), func(w *world) { w.makeUnreachable("w1") },
			[]string{"pod kube-system/coredns-b 10.244.4.2:53", api, dns}},
		{"on a node that is not in the file", "cp1", []kubeapi.PodTarget{podOn("coredns-a", "joined", "10.244.9.2:53")},
			nil,
			[]string{"pod kube-system/coredns-a 10.244.9.2:53", api, dns}},
		{"no CoreDNS", "cp1", nil, func(w *world) { w.cluster.Addons.CoreDNS.Disabled = true }, []string{api}},
		{"the user's DNS server", "cp1", nil, func(w *world) {
			w.cluster.Addons.CoreDNS.Disabled = true
			w.cluster.Cluster.Kubelet.ClusterDNS = []string{"169.254.20.10"}
		}, []string{api, "dns kubernetes.default.svc.cluster.local 169.254.20.10:53"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			if c.other != nil {
				c.other(w)
			}
			w.probes.targets.Pods = c.pods
			var got []string
			for _, t := range w.podTargets(c.node) {
				got = append(got, fmt.Sprint(t.kind, " ", t.name, " ", t.At))
				if (t.Name != "") != (t.kind == DNSTarget) {
					got = append(got, "asked for "+t.Name)
				}
			}

			if !slices.Equal(got, c.want) {
				t.Errorf("Pods of %s try %q; want %q", c.node, got, c.want)
			}
		})
	}
}

// The API's Service has an address only in the cluster's first IP family, whichever family the DNS server uses.
func TestPodTargetsFamily(t *testing.T) {
	const four, six = "10.96.0.0/16", "fd00:10::/112"
	for _, c := range []struct {
		ranges []string
		dns    string
		want   bool
	}{
		{[]string{four}, "", false},
		{[]string{six}, "", true},
		{[]string{four, six}, "fd00:10::a", false},
		{[]string{six, four}, "169.254.20.10", true},
	} {
		w := newWorld(t)
		w.cluster.Network.ServiceRanges = c.ranges
		if c.dns != "" {
			w.cluster.Cluster.Kubelet.ClusterDNS = []string{c.dns}
		}
		targets := w.podTargets("cp1")
		if last := targets[len(targets)-1]; last.kind != DNSTarget || last.IPv6 != c.want {
			t.Errorf("with Services in %v and DNS at %q, Pods try %+v; want IPv6 = %t", c.ranges, c.dns, last,
				c.want)
		}
	}
}

func TestSampledNodes(t *testing.T) {
	var nodes []string
	for i := range 5000 {
		nodes = append(nodes, fmt.Sprint("n", i))
	}

	if got := sampleNodes(nodes[:5], nil, 7); !slices.Equal(got, nodes[:5]) {
		t.Errorf("a small cluster is sampled as %v", got)
	}

	first := map[string]bool{"n17": true, "n4999": true}
	seen := map[string]bool{}
	for turn := range 100 {
		got := sampleNodes(nodes, first, turn)
		if len(got) != MaxProbedNodes || len(slices.Compact(slices.Sorted(slices.Values(got)))) != MaxProbedNodes ||
			!slices.Equal(got[:2], []string{"n17", "n4999"}) {
			t.Fatalf("turn %d samples %v", turn, got)
		}
		for _, n := range got {
			seen[n] = true
		}
	}

	if len(seen) != len(nodes) {
		t.Errorf("100 turns cover %d nodes", len(seen))
	}
	for _, n := range nodes {
		first[n] = true
	}

	if got := sampleNodes(nodes, first, 0); !slices.Equal(got, nodes[:MaxProbedNodes]) {
		t.Errorf("with all nodes preferred, the sample is %v", got)
	}
}

// Apply keeps waiting for a node whose Pod network fails, even in a large cluster where each attempt probes a different
// sample of nodes.
func TestAwaitPods(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	const broken = "n150"
	id := podnetwork.PodReachReport{}.ID()
	unreachable := func(w *world) { w.probes = podProbes{why: "no API server is ready"} }
	lost := func(w *world) {
		var f resource.Found
		f.Add(id, nil, errors.New("containerd does not answer"))
		w.probes.found[broken] = f
	}

	empty := func(w *world) {
		w.editProbe(t, broken, func(found *podnetwork.PodReachFound) {
			*found = podnetwork.PodReachFound{HostReached: found.HostReached}
		})
	}

	rejected := func(w *world) {
		var found podnetwork.PodReachFound
		f := w.probes.found[broken]
		f.Get(podnetwork.PodReachReport{}, &found)
		for i, r := range found.Reached {
			if r.Obstacle != "" {
				found.Reached[i].Obstacle = measure.Rejected
			}
		}
		f.Add(id, found, nil)
	}

	for _, c := range []struct {
		name string
		// The until field is how long the node's Pod network stays broken.
		until time.Duration
		// These optional callbacks modify the simulated cluster. The "then" callback runs in every probe attempt except
		// the first, and the "always" callback runs in every attempt.
		then, always func(w *world)
		// The fields least and most are the bounds of the expected wait. The field want is a substring of the expected
		// error, if any.
		least, most time.Duration
		want        string
	}{
		{"well", 0, nil, nil, 0, 0, ""},
		{"recovers after a while", 20 * time.Second, nil, nil, 20 * time.Second, 21 * time.Second, ""},
		{"never recovers", time.Hour, nil, nil, settleTime, settleTime + time.Second,
			broken + ": Pods on this node cannot reach the API"},
		{"kube-proxy backs off twice", 2 * time.Minute, nil, rejected, 2 * time.Minute, 121 * time.Second, ""},
		{"always rejected", time.Hour, nil, rejected, resyncTime, resyncTime + time.Second, "after 2m15s"},
		{"the node can no longer be probed", time.Hour, lost, nil, settleTime, settleTime + time.Second,
			broken + ": Pods on"},
		{"the node no longer has Pods", time.Hour, empty, nil, settleRetry, settleRetry, ""},
		{"the API goes down", time.Hour, unreachable, nil, settleTime, settleTime + time.Second, broken + ": Pods on"},
		{"no API", 0, nil, unreachable, settleTime, settleTime + time.Second,
			"not be tested within 1m0s: no API server is ready"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.cluster.Hosts = nil
				var names []string
				for i := range 200 {
					names = append(names, fmt.Sprint("n", i))
					w.cluster.Hosts = append(w.cluster.Hosts, v1alpha1.Host{Name: names[i],
						Roles: []v1alpha1.Role{v1alpha1.Worker}})
				}

				start := time.Now()
				attempts := 0
				try := func(first map[string]bool) error {
					attempts++
					pods := map[string][]TargetKind{}
					for _, n := range names {
						pods[n] = nil
					}

					if time.Since(start) < c.until {
						pods[broken] = []TargetKind{APITarget}
					}
					w.probes.why = ""
					w.probeFrom("kube-system", pods)

					// The first sample of probed nodes happens to include the broken node.
					w.probes.nodes = sampleNodes(names, first, attempts-1)
					if c.until > 0 && !slices.Contains(w.probes.nodes, broken) {
						t.Errorf("attempt %d does not probe the broken node", attempts)
					}
					if c.then != nil && attempts > 1 {
						c.then(w)
					}
					if c.always != nil {
						c.always(w)
					}
					return nil
				}

				told := 0
				err := w.awaitPods(t.Context(), nil, try, func(string, string) { told++ })
				if took := time.Since(start); took < c.least || took > c.most || (took > 0) != (told == 1) {
					t.Errorf("took %s and reported %d times", took, told)
				}
				if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
					t.Errorf("got error %v; want %q", err, c.want)
				}
			})
		})
	}
}

func TestPodNetworkStatus(t *testing.T) {
	all := map[string][]TargetKind{"cp1": nil, "w1": nil, "w2": nil}
	const firewall, routes = "pod-firewall", "pod-route"
	for _, c := range []struct {
		name string
		from map[string][]TargetKind
		text string
		// want holds the kind and host of each finding.
		want []string
	}{
		{"well", all, "tested on 5 of 5 nodes: 5 reach other nodes, 5 the API, 5 DNS (2 without a Pod)", nil},
		{"no Pod to probe from", nil,
			"tested on 5 of 5 nodes: 5 reach other nodes, 5 the API, 5 DNS (5 without a Pod)", nil},
		{"a firewall on w1", map[string][]TargetKind{"w1": {PodTarget, APITarget, DNSTarget}, "w2": {PodTarget}},
			"tested on 5 of 5 nodes: 3 reach other nodes, 4 the API, 4 DNS (3 without a Pod)",
			[]string{"pod-firewall w1", " w1", " w1", "pod-firewall w2"}},
		{"no Services on w1", map[string][]TargetKind{"w1": {APITarget, DNSTarget}, "w2": nil},
			"tested on 5 of 5 nodes: 5 reach other nodes, 4 the API, 4 DNS (3 without a Pod)",
			[]string{"services w1", "services w1"}},
		{"no DNS", map[string][]TargetKind{"w1": {DNSTarget}, "w2": {DNSTarget}},
			"tested on 5 of 5 nodes: 5 reach other nodes, 5 the API, 3 DNS (3 without a Pod)",
			[]string{"cluster-dns w1", "cluster-dns w2"}},
		{"no API", map[string][]TargetKind{"w1": {APITarget}},
			"tested on 5 of 5 nodes: 5 reach other nodes, 4 the API, 5 DNS (4 without a Pod)",
			[]string{"pod-firewall w1"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.probeFrom("kube-system", c.from)
			s := w.look()
			if got := s.PodNetwork.Text(); got != c.text {
				t.Errorf("got %q; want %q", got, c.text)
			}

			var got []string
			for _, f := range s.Findings {
				got = append(got, fmt.Sprint(f.Kind, " ", f.Host))
				if f.Severity != plan.Error || f.Remedy == "" || !strings.HasPrefix(f.Message,
					"Pods on this node ") {
					t.Errorf("malformed finding %+v", f)
				}
			}

			if !slices.Equal(got, c.want) || s.Healthy != (len(c.want) == 0) {
				t.Errorf("got findings %q and Healthy %t; want %q", got, s.Healthy, c.want)
			}
		})
	}

	// A missing route is distinguished from a firewall.
	w := newWorld(t)
	w.probeFrom("kube-system", map[string][]TargetKind{"w1": {PodTarget}})
	var found podnetwork.PodReachFound
	id := podnetwork.PodReachReport{}.ID()
	if why := w.probes.found["w1"].Get(podnetwork.PodReachReport{}, &found); why != "" {
		t.Fatalf("cannot read the probe results of w1: %s", why)
	}
	found.Reached[0].Obstacle = measure.NoRoute
	f := w.probes.found["w1"]
	f.Add(id, found, nil)
	if s := w.look(); len(s.Findings) != 1 || s.Findings[0].Kind != routes || s.Findings[0].Kind == firewall {
		t.Errorf("without a route, findings are %+v", s.Findings)
	}

	// Another plugin's policies are unknown, so traffic that they might block is only a warning, unless it comes from a
	// Pod in kube-system.
	for namespace, want := range map[string]plan.Severity{
		"shop": plan.Warning, "kube-system": plan.Error,
	} {
		w := newWorld(t)
		w.cluster.Network.Plugin = v1alpha1.NoPlugin
		w.probeFrom(namespace, map[string][]TargetKind{"w1": {APITarget}})
		if s := w.look(); len(s.Findings) != 1 || s.Findings[0].Severity != want {
			t.Errorf("for a Pod in %s, got findings %+v", namespace, s.Findings)
		}
	}
}
