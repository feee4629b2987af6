package policy

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"
)

const testNode = "n1"

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func addresses(texts ...string) (list []netip.Addr) {
	for _, text := range texts {
		list = append(list, netip.MustParseAddr(text))
	}
	return list
}

// testPod returns a Pod on testNode for "NAMESPACE/APP".
func testPod(name string, ips ...string) *corev1.Pod {
	namespace, app, _ := strings.Cut(name, "/")
	return withAddresses(&corev1.Pod{Namespace: namespace, Name: app, Labels: map[string]string{"app": app},
		Spec: corev1.PodSpec{NodeName: testNode}}, addresses(ips...))
}

func testNamespaces() (list []*corev1.Namespace) {
	for _, name := range []string{"shop", "blog", "kube-system"} {
		list = append(list, &corev1.Namespace{Name: name, Labels: map[string]string{"name": name}})
	}
	return list
}

// parsePolicy returns a list with one policy.
func parsePolicy(t testing.TB, text string) []*networkingv1.NetworkPolicy {
	t.Helper()
	policy := &networkingv1.NetworkPolicy{}
	check(t, yaml.UnmarshalStrict([]byte(strings.ReplaceAll(text, "\t", " ")), policy))
	return []*networkingv1.NetworkPolicy{policy}
}

func TestLocalAddresses(t *testing.T) {
	sandbox := func(name, ip string) attachment {
		return attachment{pod: nameOf(testPod(name)), addresses: addresses(ip)}
	}
	finished := testPod("shop/db", "10.0.0.2")
	finished.Status.Phase = corev1.PodSucceeded

	for name, c := range map[string]struct {
		pods             []*corev1.Pod
		attachments      []attachment
		protected, known string
	}{
		"a Pod is protected before the API has its address": {
			[]*corev1.Pod{testPod("shop/db")}, []attachment{sandbox("shop/db", "10.0.0.2")},
			"[db=10.0.0.2]", "[10.0.0.2]"},
		"the API's address counts without an attachment": {
			[]*corev1.Pod{testPod("shop/db", "10.0.0.2")}, nil, "[db=10.0.0.2]", "[10.0.0.2]"},
		"an outdated status loses its address to a new sandbox": {
			[]*corev1.Pod{testPod("shop/db", "10.0.0.2"), testPod("blog/web", "10.0.0.3")},
			[]attachment{sandbox("blog/web", "10.0.0.2")}, "[db=]", "[10.0.0.2]"},
		"both sandboxes of a Pod are protected": {
			[]*corev1.Pod{testPod("shop/db")},
			[]attachment{sandbox("shop/db", "10.0.0.3"), sandbox("shop/db", "10.0.0.2")},
			"[db=10.0.0.3 db (1)=10.0.0.2]", "[10.0.0.2 10.0.0.3]"},
		"a deleted Pod's attachment does not block a Pod with the same address": {
			[]*corev1.Pod{testPod("shop/db", "10.0.0.2")}, []attachment{sandbox("shop/old", "10.0.0.2")},
			"[db=10.0.0.2]", "[10.0.0.2]"},
		"a sandbox without a Pod is blocked only in a namespace with policies": {
			nil, []attachment{sandbox("shop/db", "10.0.0.2"), sandbox("blog/web", "10.0.0.3")}, "[]", "[10.0.0.3]"},
		"a finished Pod's address is free for others": {[]*corev1.Pod{finished}, nil, "[]", "[]"},
	} {
		policies := parsePolicy(t, "{metadata: {namespace: shop}, spec: {policyTypes: [Ingress]}}")
		v := localView(observed{node: testNode, policies: policies, localPods: c.pods, attachments: c.attachments})
		var protected []string
		for _, pod := range v.protected {
			protected = append(protected, pod.Name+"="+pod.Status.PodIP)
		}
		if fmt.Sprint(protected) != c.protected || fmt.Sprint(v.known) != c.known {
			t.Errorf("%s: protected %v, known %v; want %s, %s", name, protected, v.known, c.protected, c.known)
		}
	}
}

func TestOnlyNeededNamespacesAreWatched(t *testing.T) {
	for _, c := range []struct{ selects, from, want string }{
		{"db", "{podSelector: {}}", "[shop]"},
		{"db", "{namespaceSelector: {matchLabels: {name: blog}}}", "[blog]"},
		{"db", "{namespaceSelector: {}}", "[blog kube-system shop]"},
		{"db", "{ipBlock: {cidr: 10.0.0.0/8}}", "[]"},
		{"db", "{namespaceSelector: {matchLabels: {name: 'not valid'}}}", "[]"},
		{"on-another-node", "{namespaceSelector: {}}", "[]"},
	} {
		policies := parsePolicy(t, `{metadata: {namespace: shop}, spec: {policyTypes: [Ingress],
			podSelector: {matchLabels: {app: `+c.selects+`}}, ingress: [{from: [`+c.from+`]}]}}`)
		o := observed{policies: policies, namespaces: testNamespaces(), localPods: []*corev1.Pod{testPod("shop/db")}}
		if got := fmt.Sprint(localView(o).peerNamespaces()); got != c.want {
			t.Errorf("a policy for %s from %s watches %s; want %s", c.selects, c.from, got, c.want)
		}
	}
}

func TestOwnTestPoliciesBlockNoOtherPods(t *testing.T) {
	policies := parsePolicy(t,
		"{metadata: {namespace: shop, labels: {"+testLabel+": x}}, spec: {policyTypes: [Ingress]}}")
	v := localView(observed{policies: policies, localPods: []*corev1.Pod{testPod("shop/db", "10.0.0.2")}})
	if v.holds || len(v.protected) != 1 {
		t.Errorf("holds is %t with %d protected Pods; want false with 1", v.holds, len(v.protected))
	}
}

func TestDNSCacheFollowsTheDNSPods(t *testing.T) {
	const dnsPods = "to: [{namespaceSelector: {matchLabels: {name: kube-system}}, " +
		"podSelector: {matchLabels: {k8s-app: kube-dns}}}]"
	for rule, want := range map[string]string{
		dnsPods: "[UDP/53 TCP/53]",
		dnsPods + ", ports: [{protocol: UDP, port: 53}]":                    "[UDP/53]",
		dnsPods + ", ports: [{protocol: TCP, port: dns-tcp}]":               "[TCP/53]",
		dnsPods + ", ports: [{protocol: TCP, port: 9153}]":                  "[]",
		"to: [{namespaceSelector: {}}], ports: [{protocol: UDP}]":           "[UDP/53]",
		"ports: [{protocol: TCP, port: 1, endPort: 1024}]":                  "[TCP/53]",
		"to: [{podSelector: {}}]":                                           "[]",
		"to: [{namespaceSelector: {}, podSelector: {matchLabels: {a: b}}}]": "[]",
	} {
		policy := parsePolicy(t, "{metadata: {namespace: shop}, spec: {policyTypes: [Egress], egress: [{"+rule+"}]}}")
		var got []string
		for _, r := range normalize(policy[0], netip.MustParseAddr("169.254.20.10"), testNamespaces())[0].Spec.Egress {
			if len(r.To) == 1 && r.To[0].IPBlock != nil && r.To[0].IPBlock.CIDR == "169.254.20.10/32" {
				for _, p := range r.Ports {
					got = append(got, fmt.Sprintf("%s/%s", *p.Protocol, p.Port))
				}
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("{%s} allows the cache's ports %v; want %s", rule, got, want)
		}
	}
}

const cachedResult = `{"kind": "cniCacheV1", "cniArgs": [["K8S_POD_NAMESPACE", "shop"], ["K8S_POD_NAME", "db"]],
	"result": {"ips": [{"address": "10.244.1.7/24", "gateway": "10.244.1.1"}, {"address": "fd00:1::7/64"}]}}`

func TestAttachmentsAreReadOnceComplete(t *testing.T) {
	r := attachmentReader{root: t.TempDir()}
	file := filepath.Join(r.root, "var/lib/cni/cache/results/cbr0-5a4d-eth0")
	check(t, os.MkdirAll(filepath.Dir(file), 0o700))
	for _, step := range []struct {
		content string
		changed bool
	}{{cachedResult[:50], false}, {cachedResult, true}, {cachedResult, false}} {
		check(t, os.WriteFile(file, []byte(step.content), 0o600))
		if changed := r.refresh(); changed != step.changed {
			t.Errorf("refresh() = %t with %d bytes; want %t", changed, len(step.content), step.changed)
		}
	}

	got := r.newestFirst()[0]
	want := addresses("10.244.1.7", "fd00:1::7")
	if got.pod.String() != "shop/db" || !slices.Equal(got.addresses, want) {
		t.Errorf("the attachment is %v; want shop/db with %v", got, want)
	}
	check(t, os.Remove(file))
	if !r.refresh() || len(r.newestFirst()) > 0 {
		t.Errorf("the deleted attachment remains: %v", r.newestFirst())
	}
}

func FuzzParseAttachment(f *testing.F) {
	f.Add([]byte(cachedResult))
	f.Fuzz(func(t *testing.T, content []byte) {
		a, _ := parseAttachment(content)
		for _, address := range a.addresses { // these go into a script for nft
			if strings.Trim(address.String(), "0123456789abcdef.:") != "" {
				t.Errorf("parseAttachment(%q) returned the address %q", content, address)
			}
		}
	})
}
