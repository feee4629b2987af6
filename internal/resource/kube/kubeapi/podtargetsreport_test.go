package kubeapi_test

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestPodTargetsReport(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	pod := func(name, app, node, ip, port, more string) {
		a.Put(`{apiVersion: v1, kind: Pod, metadata: {namespace: kube-system, name: ` + name + `, labels: {k8s-app: ` +
			app + `}}, spec: {nodeName: ` + node +
			`, containers: [{name: c, ports: [{containerPort: 7, protocol: UDP}, {containerPort: ` + port +
			`, protocol: TCP}]}]` + more + `}, status: {
			conditions: [{type: Ready, status: "True"}], podIPs: [{ip: "` + ip + `"}, {ip: "fd00::1"}]}}`)
	}

	pod("coredns-a", "kube-dns", "w1", "10.244.1.2", "53", "")
	pod("coredns-host", "kube-dns", "w2", "10.0.0.22", "53", ", hostNetwork: true")
	pod("metrics-a", "metrics-server", "w2", "10.244.2.2", "10250", "")
	pod("other", "other", "w3", "10.244.3.2", "80", "")
	a.Put(
		`{apiVersion: v1, kind: Pod, metadata: {namespace: kube-system, name: coredns-new, labels: {k8s-app: kube-dns}}, spec: {nodeName: w3}, status: {conditions: [{type: Ready, status: "False"}]}}`)
	policy := func(namespace, types string) {
		a.Put(`{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {namespace: ` + namespace +
			`, name: p}, spec: {podSelector: {}, policyTypes: [` + types + `]}}`)
	}

	policy("shop", "Ingress")
	policy("bank", "Ingress, Egress")
	at := func(ip, port string) []netip.AddrPort {
		return []netip.AddrPort{netip.MustParseAddrPort(ip + ":" + port), netip.MustParseAddrPort("[fd00::1]:" + port)}
	}
	want := kubeapi.PodTargets{Restricted: []string{"bank"}, Pods: []kubeapi.PodTarget{
		{Name: "kube-system/coredns-a", Node: "w1", At: at("10.244.1.2", "53")}, {Name: "kube-system/metrics-a",
			Node: "w2", At: at("10.244.2.2", "10250")}}}
	want.Policies = []string{"bank/p", "shop/p"}
	if got, err := (kubeapi.PodTargetsReport{API: api}).Look(t.Context(), env); err != nil ||
		!reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}

	// The policies of tests never count.
	a.Put(`{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {namespace: kube-system, name: test,
		labels: {kubewright.dev/test: test}}, spec: {podSelector: {}, policyTypes: [Egress]}}`)
	policy("kube-system", "Ingress")
	want.Pods[0].Shielded = true
	want.Pods[1].Shielded = true
	want.Pods[0].Isolated = true
	want.Pods[1].Isolated = true
	want.DNS = kubeapi.DNSAccess{Policies: []string{"kube-system/p"}, Access: kube.Closed}
	want.Policies = []string{"bank/p", "kube-system/p", "shop/p"}
	if got, err := (kubeapi.PodTargetsReport{API: api}).Look(t.Context(), env); err != nil ||
		!reflect.DeepEqual(got, want) {
		t.Errorf("with a policy in kube-system: got %+v, %v; want %+v", got, err, want)
	}

	want.Restricted = nil
	want.Policies = []string{"kube-system/p"}
	if got, err := (kubeapi.PodTargetsReport{API: api, SystemOnly: true}).Look(t.Context(), env); err != nil ||
		!reflect.DeepEqual(got, want) {
		t.Errorf("only kube-system: got %+v, %v; want %+v", got, err, want)
	}
}

func TestDNSServiceReport(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	r := kubeapi.DNSServiceReport{API: api}
	if got, err := r.Look(t.Context(), env); err == nil {
		t.Errorf("without the Service: got %v", got)
	}
	a.Put(`{apiVersion: v1, kind: Service, metadata: {namespace: kube-system, name: kube-dns},
		spec: {clusterIPs: [10.96.0.2]}}`)
	if got, err := r.Look(t.Context(), env); err != nil || !reflect.DeepEqual(got, []string{"10.96.0.2"}) {
		t.Errorf("Look() = %v, %v; want the address of kube-dns, 10.96.0.2", got, err)
	}
}
