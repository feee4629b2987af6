package kubeapi_test

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestPoliciesReport(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	put := func(kind, metadata, spec string) {
		a.Put("{" + kind + ", metadata: {" + metadata + "}, spec: {" + spec + "}}")
	}
	const policy = "apiVersion: networking.k8s.io/v1, kind: NetworkPolicy"
	const pod, daemonSet = "apiVersion: v1, kind: Pod", "apiVersion: apps/v1, kind: DaemonSet"
	look := func() kubeapi.Policies {
		t.Helper()
		report := kubeapi.PoliciesReport{API: api, Hosts: []string{"w1", "cp1"}, WithPods: true}
		got, err := report.Look(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}

	for _, node := range []string{"cp1", "guest", "w1"} {
		put("apiVersion: v1, kind: Node", "name: "+node, "")
	}
	for i := range 5 {
		put(pod, fmt.Sprintf("namespace: shop, name: web-%d", i), "")
	}
	put(pod, "namespace: shop, name: db, labels: {app: db}", "")
	put(pod, "namespace: bank, name: other, labels: {app: db}", "")
	put(policy, "namespace: shop, name: all", "podSelector: {}")
	put(policy, "namespace: shop, name: db", "podSelector: {matchLabels: {app: db}}")
	put(policy, "namespace: kube-system, name: test, labels: {kubewright.dev/test: x}", "podSelector: {}")
	put(daemonSet, "namespace: kube-system, name: calico-node", "") // the user's own
	want := kubeapi.Policies{Count: 2, OtherNodes: []string{"guest"}, Listed: []kubeapi.Policy{
		{Name: "shop/all", Pods: []string{"db", "web-0", "web-1"}, MorePods: true},
		{Name: "shop/db", Pods: []string{"db"}}}}
	if got := look(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v; want %+v", got, want)
	}

	put(daemonSet, "namespace: kube-system, name: kubewright-policy, labels: {"+kubeapi.ComponentLabel+": x}", "")
	for i := range 20 {
		put(policy, fmt.Sprintf("namespace: zoo, name: p%d", i), "podSelector: {}")
	}
	if got := look(); !got.BuiltIn || got.Count != 22 || len(got.Listed) != 10 || got.Listed[0].Pods != nil {
		t.Errorf("with the enforcer: got %+v; want it, and 10 of 22 policies without Pods", got)
	}
}
