package policy

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"
)

var seeds = flag.Uint64("policy-seeds", 60, "number of random sets of policies in TestRulesFollowTheSpecification")

// testEndpoints are three local Pods, two Pods of another node, and a host. A Pod's name is "NAMESPACE/APP".
func testEndpoints() []endpoint {
	return []endpoint{
		{"shop/web", addresses("10.244.1.2", "fd00:1::2"), true},
		{"shop/db", addresses("10.244.1.3", "fd00:1::3"), true},
		{"blog/web", addresses("10.244.1.4", "fd00:1::4"), true},
		{"shop/cache", addresses("10.244.2.2", "fd00:2::2"), false},
		{"blog/db", addresses("10.244.2.3", "fd00:2::3"), false},
		{"", addresses("192.0.2.1", "64:ff9b::1"), false},
	}
}

// podsOf returns the local and the remote Pods among endpoints. Pods named db call port 81 "main", and others port 80.
func podsOf(endpoints []endpoint) (local, remote []*corev1.Pod) {
	for _, e := range endpoints {
		if e.name == "" {
			continue
		}
		pod := withAddresses(testPod(e.name), e.addresses)
		port := corev1.ContainerPort{Name: "main", Protocol: corev1.ProtocolUDP, ContainerPort: 80}
		if pod.Name == "db" {
			port.ContainerPort = 81
		}
		pod.Spec.Containers = []corev1.Container{{Ports: []corev1.ContainerPort{port}}}

		if e.local {
			local = append(local, pod)
		} else {
			pod.Spec.NodeName = "other"
			remote = append(remote, pod)
		}
	}
	return local, remote
}

// The kernel passes exactly the packets that a direct reading of the NetworkPolicy API allows.
func TestRulesFollowTheSpecification(t *testing.T) {
	n := newTestNetwork(t, testEndpoints())
	local, remote := podsOf(testEndpoints())
	podAt := func(address netip.Addr) *corev1.Pod {
		for _, pod := range slices.Concat(local, remote) {
			if slices.Contains(addressesOf(pod), address) {
				return pod
			}
		}
		return nil
	}

	for seed := range *seeds {
		random := rand.New(rand.NewPCG(seed, 0))
		o := observed{node: testNode, namespaces: testNamespaces(), localPods: local}
		for i := range 1 + random.IntN(4) {
			o.policies = append(o.policies, randomPolicy(random, fmt.Sprint("p", i)))
		}
		text, err := yaml.Marshal(o.policies)
		check(t, err)

		n.load(t, localView(o).withPeers(remote))
		n.expect(t, fmt.Sprintf("seed %d, with the policies\n%s", seed, text), func(f flow) bool {
			client, server := podAt(f.from), podAt(f.to.Addr())
			toPort := func(ports []networkingv1.NetworkPolicyPort) bool {
				return portsAllow(ports, server, f.to.Port())
			}
			return policiesAllow(o.policies, networkingv1.PolicyTypeEgress, client, server, f.to.Addr(), toPort) &&
				policiesAllow(o.policies, networkingv1.PolicyTypeIngress, server, client, f.from, toPort)
		})
	}
}

// policiesAllow reports whether this node lets a Pod exchange a packet with a peer. Either may be nil for a host.
func policiesAllow(policies []*networkingv1.NetworkPolicy, direction networkingv1.PolicyType, pod, peer *corev1.Pod,
	peerAddress netip.Addr, toPort func([]networkingv1.NetworkPolicyPort) bool) bool {
	if pod == nil || pod.Spec.NodeName != testNode {
		return true
	}

	isolated := false
	for _, p := range policies {
		if p.Namespace != pod.Namespace || !matches(&p.Spec.PodSelector, pod.Labels) ||
			!slices.Contains(p.Spec.PolicyTypes, direction) {
			continue
		}
		isolated = true
		rules := p.Spec.Egress
		if direction == networkingv1.PolicyTypeIngress {
			rules = nil
			for _, rule := range p.Spec.Ingress {
				rules = append(rules, networkingv1.NetworkPolicyEgressRule{To: rule.From, Ports: rule.Ports})
			}
		}
		for _, rule := range rules {
			isPeer := func(c networkingv1.NetworkPolicyPeer) bool {
				return peerMatches(c, p.Namespace, peer, peerAddress)
			}
			if toPort(rule.Ports) && (len(rule.To) == 0 || slices.ContainsFunc(rule.To, isPeer)) {
				return true
			}
		}
	}
	return !isolated
}

func peerMatches(peer networkingv1.NetworkPolicyPeer, namespace string, pod *corev1.Pod, address netip.Addr) bool {
	contains := func(cidr string) bool { return netip.MustParsePrefix(cidr).Contains(address) }
	switch {
	case peer.IPBlock != nil:
		return contains(peer.IPBlock.CIDR) && !slices.ContainsFunc(peer.IPBlock.Except, contains)
	case pod == nil, peer.PodSelector != nil && !matches(peer.PodSelector, pod.Labels):
		return false
	case peer.NamespaceSelector == nil:
		return pod.Namespace == namespace
	}
	return matches(peer.NamespaceSelector, map[string]string{"name": pod.Namespace})
}

func portsAllow(ports []networkingv1.NetworkPolicyPort, server *corev1.Pod, port uint16) bool {
	return len(ports) == 0 || slices.ContainsFunc(ports, func(p networkingv1.NetworkPolicyPort) bool {
		switch {
		case *p.Protocol != corev1.ProtocolUDP:
			return false
		case p.Port == nil:
			return true
		case p.Port.Type == intstr.String:
			return server != nil && server.Spec.Containers[0].Ports[0].ContainerPort == int32(port)
		case p.EndPort != nil:
			return p.Port.IntVal <= int32(port) && int32(port) <= *p.EndPort
		}
		return p.Port.IntVal == int32(port)
	})
}

func matches(selector *metav1.LabelSelector, set labels.Set) bool {
	return labels.SelectorFromSet(selector.MatchLabels).Matches(set)
}

func randomPolicy(random *rand.Rand, name string) *networkingv1.NetworkPolicy {
	selector := func(key string, values ...string) *metav1.LabelSelector {
		if value := pick(random, append(values, "")...); value != "" {
			return &metav1.LabelSelector{MatchLabels: map[string]string{key: value}}
		}
		return &metav1.LabelSelector{}
	}
	block := func(cidr string, except ...string) networkingv1.NetworkPolicyPeer {
		return networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: cidr, Except: except}}
	}
	peers := func() (list []networkingv1.NetworkPolicyPeer) {
		for range random.IntN(4) {
			pods := selector("app", "web", "db", "cache", "none")
			namespaces := selector("name", "shop", "blog")
			list = append(list, pick(random,
				networkingv1.NetworkPolicyPeer{PodSelector: pods},
				networkingv1.NetworkPolicyPeer{NamespaceSelector: namespaces},
				networkingv1.NetworkPolicyPeer{PodSelector: pods, NamespaceSelector: namespaces},
				pick(random, block("0.0.0.0/0"), block("0.0.0.0/0", "10.0.0.0/8"), block("10.244.2.9/24"),
					block("10.244.0.0/16", "10.244.1.3/32", "10.244.2.0/31"),
					block("10.244.1.0/24", "10.244.1.0/25", "10.244.1.128/25")),
				pick(random, block("::/0"), block("::/0", "fd00:1::/64"), block("fd00::/8", "fd00:2::2/128"))))
		}
		return list
	}
	ports := func() (list []networkingv1.NetworkPolicyPort) {
		for range random.IntN(3) {
			port := pick(random, networkingv1.NetworkPolicyPort{},
				networkingv1.NetworkPolicyPort{Port: new(intstr.FromInt32(80))},
				networkingv1.NetworkPolicyPort{Port: new(intstr.FromInt32(81)),
					EndPort: new(pick[int32](random, 81, 65535))},
				networkingv1.NetworkPolicyPort{Port: new(intstr.FromString("main"))})
			port.Protocol = new(pick(random, corev1.ProtocolUDP, corev1.ProtocolUDP, corev1.ProtocolUDP,
				corev1.ProtocolTCP, corev1.ProtocolSCTP))
			list = append(list, port)
		}
		return list
	}

	const ingress, egress = networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress
	p := &networkingv1.NetworkPolicy{Namespace: pick(random, "shop", "shop", "blog"), Name: name}
	p.Spec.PodSelector = *selector("app", "web", "db")
	p.Spec.PolicyTypes = pick(random, [][]networkingv1.PolicyType{{ingress}, {egress}, {ingress, egress}}...)
	for range random.IntN(3) {
		p.Spec.Ingress = append(p.Spec.Ingress, networkingv1.NetworkPolicyIngressRule{From: peers(), Ports: ports()})
	}
	for range random.IntN(3) {
		rule := networkingv1.NetworkPolicyEgressRule{To: peers(), Ports: ports()}
		if len(namedPortsAmong(rule.Ports)) > 0 { // an ipBlock is meant for hosts, whose ports have no names
			isBlock := func(p networkingv1.NetworkPolicyPeer) bool { return p.IPBlock != nil }
			rule.To = slices.DeleteFunc(rule.To, isBlock)
		}
		p.Spec.Egress = append(p.Spec.Egress, rule)
	}
	return p
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func TestUnknownPodsAreBlocked(t *testing.T) {
	endpoints := testEndpoints()
	n := newTestNetwork(t, endpoints)
	local, _ := podsOf(endpoints)
	avoids := func(blocked ...endpoint) func(flow) bool {
		return func(f flow) bool {
			return !slices.ContainsFunc(blocked, func(e endpoint) bool {
				return slices.Contains(e.addresses, f.from) || slices.Contains(e.addresses, f.to.Addr())
			})
		}
	}

	check(t, os.MkdirAll(filepath.Dir(filepath.Join(n.root, bootFile)), 0o700))
	check(t, n.updateBootFile(true))
	loadBootFile := "nft -f " + filepath.Join(n.root, bootFile)
	shell(t, loadBootFile)
	n.expect(t, "after a boot", avoids(endpoints[:3]...))

	unrelated := parsePolicy(t, "{metadata: {namespace: other}, spec: {policyTypes: [Ingress]}}")
	n.load(t, localView(observed{node: testNode, policies: unrelated, localPods: local[:2]}).withPeers(nil))
	shell(t, "! "+loadBootFile)
	shell(t, "ip neighbour flush all")
	n.expect(t, "with one unknown Pod", avoids(endpoints[2]))

	n.load(t, localView(observed{node: testNode}).withPeers(nil))
	if tables := shell(t, "nft list tables"); tables != "" {
		t.Errorf("without policies, the node has the tables %q; want none", tables)
	}
}

func TestUntranslatablePolicyIsolatesOnlyItsPods(t *testing.T) {
	endpoints := testEndpoints()
	n := newTestNetwork(t, endpoints)
	local, _ := podsOf(endpoints)
	policies := slices.Concat(
		parsePolicy(t, "{metadata: {namespace: shop}, spec: {policyTypes: [Ingress], ingress: [{}]}}"),
		parsePolicy(t, `{metadata: {namespace: blog},
			spec: {policyTypes: [Ingress], ingress: [{ports: [{protocol: FUTURE, port: 80}]}]}}`))

	v := localView(observed{node: testNode, policies: policies, localPods: local}).withPeers(nil)
	check(t, n.loadAcceptable(t.Context(), v, "test"))
	n.expect(t, "with an unknown protocol in blog", func(f flow) bool {
		return !slices.Contains(endpoints[2].addresses, f.to.Addr())
	})
}

// A policy that allows traffic does not open a path that the host's firewall has closed.
func TestOtherFirewallsStayInEffect(t *testing.T) {
	endpoints := testEndpoints()
	n := newTestNetwork(t, endpoints)
	local, _ := podsOf(endpoints)
	shell(t, `nft 'add table inet filter; add chain inet filter forward { type filter hook forward priority 0; }
		add rule inet filter forward udp dport 81 drop'`)

	allowAll := parsePolicy(t, "{metadata: {namespace: shop}, spec: {policyTypes: [Ingress], ingress: [{}]}}")
	n.load(t, localView(observed{node: testNode, policies: allowAll, localPods: local}).withPeers(nil))
	n.expect(t, "with port 81 closed", func(f flow) bool { return f.to.Port() != 81 })
}

func TestDeletedRulesAreNoticed(t *testing.T) {
	n := newTestNetwork(t, nil)
	for _, damage := range []string{"nft flush ruleset", "nft flush table ip6 " + tableName} {
		n.load(t, view{holds: true})
		if !n.nft.isIntact(t.Context(), n.families, "test") {
			t.Fatal("isIntact() = false for intact tables")
		}
		shell(t, damage)
		if n.nft.isIntact(t.Context(), n.families, "test") {
			t.Errorf("isIntact() = true after %q", damage)
		}
	}
}

// The client of a denied connection gets no answer, so it retries until the node knows its address.
func TestDeniedPacketsAreDropped(t *testing.T) {
	n := newTestNetwork(t, nil)
	local, _ := podsOf(testEndpoints())
	denyAll := parsePolicy(t, "{metadata: {namespace: shop}, spec: {policyTypes: [Ingress]}}")
	n.load(t, localView(observed{node: testNode, policies: denyAll, localPods: local}).withPeers(nil))
	for line := range strings.Lines(shell(t, "nft list ruleset")) {
		rule, _, _ := strings.Cut(line, "comment")
		if strings.Contains(rule, "reject") || strings.Contains(rule, "log") {
			t.Errorf("the rule %q rejects or logs", line)
		}
	}
}

// BenchmarkUpdate measures one change on a node with 100 Pods, each with a policy of its own.
func BenchmarkUpdate(b *testing.B) {
	for _, peers := range []int{100, 10_000} {
		b.Run(fmt.Sprintf("%d-peers", peers), func(b *testing.B) {
			n := newTestNetwork(b, nil)
			o := observed{node: testNode, namespaces: testNamespaces()}
			for i := range 100 {
				o.localPods = append(o.localPods, testPod(fmt.Sprint("shop/app", i), fmt.Sprint("10.244.1.", i+2)))
				o.policies = append(o.policies, parsePolicy(b, fmt.Sprintf(`{metadata: {namespace: shop, name: p%d},
					spec: {podSelector: {matchLabels: {app: app%[1]d}}, policyTypes: [Ingress],
					ingress: [{from: [{podSelector: {matchLabels: {app: client%[1]d}}}]}]}}`, i))...)
			}
			var remote []*corev1.Pod
			for i := range peers {
				pod := testPod(fmt.Sprint("shop/client", i%100), fmt.Sprintf("10.245.%d.%d", i/250, i%250))
				pod.Name = fmt.Sprint("client-", i)
				pod.Spec.NodeName = "other"
				remote = append(remote, pod)
			}

			for b.Loop() {
				n.load(b, localView(o).withPeers(remote))
			}
		})
	}
}
