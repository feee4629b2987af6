package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestCopiesOfComponentObjectsAreLeftAlone(t *testing.T) {
	_, env, api := kubeapitest.Start(t)
	addonCluster{T: t, env: env, api: api}.checkCopies()
}

func TestAddonsOfAnEarlierReleaseAreRemoved(t *testing.T) {
	_, env, api := kubeapitest.Start(t)
	addonCluster{T: t, env: env, api: api}.checkUpdate()
}

// checkCopies copies the CoreDNS ConfigMap and re-creates the original, with Kubewright's labels and field manager.
func (c addonCluster) checkCopies() {
	copyTo := func(namespace, name string) string {
		return "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: " + namespace + ", name: " + name +
			", labels: {app.kubernetes.io/managed-by: kubewright, kubewright.dev/component: dns}}}"
	}
	c.withDNS = true
	c.apply("")
	copies := c.put(copyTo("default", "coredns"), copyTo("kube-system", "coredns-copy"))
	if got := c.plan(""); got != "" {
		c.Errorf("the copies change the plan:\n%s", got)
	}
	c.delete(ownership.Components.Ref("dns"))
	c.inherited = "coreDNS: {}"
	c.apply("", "record of component dns")

	c.inherited = ""
	c.delete(kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: "kube-system", Name: "coredns"})
	copies = append(copies, c.put(copyTo("kube-system", "coredns"))...)
	c.apply("coreDNS: {disabled: true}", "ConfigMap kube-system/coredns: managed → left behind")
	c.expect(true, copies...)
	c.expect(false, kube.Ref{APIVersion: "apps/v1", Kind: "Deployment", Namespace: "kube-system", Name: "coredns"})
}

// checkUpdate turns off add-ons that have no records.
func (c addonCluster) checkUpdate() {
	const all = "localStorage: {enabled: true}, ingress: {enabled: true}, loadBalancer: {addresses: [10.0.0.200/30]}"
	c.apply(all)
	want := slices.Sorted(strings.SplitSeq(c.plan(""), "\n"))
	for _, name := range []string{"local-storage", "metallb", "traefik"} {
		c.delete(ownership.Components.Ref(name))
	}

	c.inherited = "ingress: {}"
	if got := c.plan(""); got != "" {
		c.Errorf("labels alone cause deletions:\n%s", got)
	}
	c.inherited = all
	if got := slices.Sorted(strings.SplitSeq(c.plan(""), "\n")); !slices.Equal(got, want) {
		c.Errorf("the plan without records is %q; want %q", got, want)
	}
	c.apply("", "Deployment traefik/traefik: present → absent")
}

func (c addonCluster) delete(r kube.Ref) {
	c.Helper()
	if err := c.client().Delete(c.Context(), r); err != nil {
		c.Fatal(err)
	}
}
