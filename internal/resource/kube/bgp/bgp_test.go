package bgp_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource/kube/bgp"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func definition(group, version, kind, plural, scope string) string {
	return fmt.Sprintf("{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, "+
		"metadata: {name: %[4]s.%[1]s}, spec: {group: %[1]s, scope: %[5]s, names: {kind: %[3]s, plural: %[4]s}, "+
		"versions: [{name: %[2]s, served: true, storage: true}]}}", group, version, kind, plural, scope)
}

// announce stores a speaker's record, and returns its reference.
func announce(a *kubetest.API, node, service string) kube.Ref {
	a.Put(definition("metallb.io", "v1beta1", "ServiceBGPStatus", "servicebgpstatuses", "Namespaced"))
	a.Put(fmt.Sprintf("{apiVersion: metallb.io/v1beta1, kind: ServiceBGPStatus, metadata: {name: %[1]s-%[2]s, "+
		"namespace: metallb-system, labels: {metallb.io/node: %[1]s}}, status: {node: %[1]s, serviceName: %[2]s, "+
		"serviceNamespace: default, peers: [router-192.0.2.1]}}", node, service))
	return kube.Ref{APIVersion: "metallb.io/v1beta1", Kind: "ServiceBGPStatus", Namespace: "metallb-system",
		Name: node + "-" + service}
}

func node(name, ready, labels string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: Node, metadata: {name: %s, labels: {%s}}, "+
		"status: {conditions: [{type: Ready, status: %q}]}}", name, labels, ready)
}

const withdrawnLabel = kubenode.WithdrawnLabel + ": drained"

func isWithdrawn(a *kubetest.API) bool {
	return a.Object(kube.NodeRef("m1")).GetLabels()[kubenode.WithdrawnLabel] != ""
}

func TestLastNodeOfAnAddressKeepsItsRoutes(t *testing.T) {
	for _, c := range []struct {
		name, other string
		// onlyHere adds a Service that only m1 announces, and race deletes the other node during the withdrawal.
		onlyHere, race, want bool
		withoutSession       []string
	}{
		{name: "another node announces it", other: node("m2", "True", ""), want: true},
		{name: "the other node lacks one Service", other: node("m2", "True", ""), onlyHere: true},
		{name: "the other node has no session", other: node("m2", "True", ""), withoutSession: []string{"m2"}},
		{name: "the other node is dead", other: node("m2", "Unknown", "")},
		{name: "the other node was deleted", other: node("m3", "True", "")},
		{name: "the other node is withdrawn", other: node("m2", "True", withdrawnLabel)},
		{name: "the other node leaves at the same time", other: node("m2", "True", ""), race: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			a.Put(node("m1", "True", ""))
			a.Put(c.other)
			announce(a, "m1", "web")
			announce(a, "m2", "web")
			if c.onlyHere {
				announce(a, "m1", "local")
			}
			patched := false
			a.SetFailure(func(r *http.Request) *kubetest.Failure {
				patched = patched || r.Method == http.MethodPatch
				if c.race && patched && strings.HasSuffix(r.URL.Path, "/nodes/m2") {
					return &kubetest.Failure{Code: http.StatusNotFound, Reason: metav1.StatusReasonNotFound}
				}
				return nil
			})

			client, m1, err := kubenode.Read(t.Context(), env, api, "m1")
			if err != nil {
				t.Fatal(err)
			}
			got, err := bgp.Withdraw(t.Context(), client, m1, c.withoutSession)
			if err != nil || got != c.want || isWithdrawn(a) != c.want {
				t.Errorf("Withdraw() = %t, %v, with the label: %t; want %t", got, err, isWithdrawn(a), c.want)
			}
		})
	}
}

func TestWithdrawalWaitsOnlyForARunningSpeaker(t *testing.T) {
	for ready, wantWait := range map[string]bool{"True": true, "False": false} {
		t.Run(ready, func(t *testing.T) {
			t.Parallel()
			a, env, api := kubeapitest.Start(t)
			a.Put(node("m1", "True", ""))
			a.Put(node("m2", "True", ""))
			a.Put("{apiVersion: v1, kind: Pod, metadata: {name: s, namespace: metallb-system, labels: {component: " +
				"speaker}}, spec: {nodeName: m1}, status: {conditions: [{type: Ready, status: '" + ready + "'}]}}")
			record := announce(a, "m1", "web")
			announce(a, "m2", "web")

			waited := false
			env.Progress = func(why string) {
				waited = waited || why == "the speaker still announces default/web"
				a.Remove(record)
			}
			err := bgp.AwaitWithdrawal(t.Context(), env, api, "m1", nil)
			if err != nil || waited != wantWait || !isWithdrawn(a) {
				t.Errorf("AwaitWithdrawal() = %v, waited: %t, label: %t; want nil, %t, true", err, waited,
					isWithdrawn(a), wantWait)
			}
		})
	}
}

func TestReportFindsServicesWithoutEndpoints(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	for i, name := range []string{"announced", "empty", "served"} {
		a.Put(fmt.Sprintf("{apiVersion: v1, kind: Service, metadata: {name: %s, namespace: default}, "+
			"spec: {type: LoadBalancer}, status: {loadBalancer: {ingress: [{ip: 203.0.113.%d}]}}}", name, i))
		a.Put(fmt.Sprintf("{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: %[1]s, "+
			"namespace: default, labels: {kubernetes.io/service-name: %[1]s}}, endpoints: [{conditions: {ready: %t}}]}",
			name, name == "served"))
	}
	announce(a, "m1", "announced")

	state, err := bgp.Report{API: api}.Look(t.Context(), env)
	const want = "[{203.0.113.0 default/announced [{m1 default announced [router-192.0.2.1]}] false} " +
		"{203.0.113.1 default/empty [] true} {203.0.113.2 default/served [] false}]"
	if got := fmt.Sprint(state.Addresses); err != nil || got != want {
		t.Errorf("Look() = %s, %v; want %s", got, err, want)
	}
}

func TestRoutersOfCalicoAreRefused(t *testing.T) {
	for peerIP, refused := range map[string]bool{"": false, "192.0.2.9": false, "192.0.2.1": true,
		"192.0.2.1:179": true} {
		a, env, api := kubeapitest.Start(t)
		if peerIP != "" { // otherwise the cluster has no Calico
			a.Put(definition("crd.projectcalico.org", "v1", "BGPPeer", "bgppeers", "Cluster"))
			a.Put("{apiVersion: crd.projectcalico.org/v1, kind: BGPPeer, metadata: {name: rack}, spec: {peerIP: '" +
				peerIP + "'}}")
		}

		guard := bgp.RoutersUnused{API: api, Routers: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}
		o, err := guard.Observe(t.Context(), env)
		if err != nil || strings.Contains(o.Blocked, "already peers with 192.0.2.1 (its BGPPeer rack)") != refused {
			t.Errorf("Observe() = %q, %v with Calico's peer %q; want a refusal: %t", o.Blocked, err, peerIP, refused)
		}
	}
}
