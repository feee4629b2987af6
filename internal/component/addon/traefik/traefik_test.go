package traefik

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/component/shared/addons/addonstest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/addon"
)

const (
	hostPorts = "addons: {ingress: {enabled: true}}\n"
	pool      = "addons: {loadBalancer: {addresses: [10.0.0.200/30]}, " +
		"ingress: {enabled: true, replicas: 2, address: 10.0.0.201}}\n"
)

func TestSteps(t *testing.T) {
	for name, file := range map[string]string{"host-ports": hostPorts, "pool": pool} {
		steps, findings := Steps(addonstest.Input(t, addonstest.TwoWorkers+file))
		addonstest.Golden(t, name, steps, findings)
	}
}

func TestNoBudgetOnOneWorker(t *testing.T) {
	steps, findings := Steps(addonstest.Input(t, addonstest.OneWorker+pool))
	budget := func(r resource.Resource) bool { return strings.HasPrefix(r.ID().Name, "PodDisruptionBudget") }
	if len(steps) != 1 || slices.ContainsFunc(steps[0].Resources, budget) {
		t.Errorf("got %d steps and findings %v; want one step without a budget", len(steps), findings)
	}
}

func TestExtraArgs(t *testing.T) {
	c := addonstest.Input(t, addonstest.OneWorker+hostPorts).Cluster
	c.Addons.Ingress.ExtraArgs = map[string]string{"providers.kubernetesIngress.allowEmptyServices": "false",
		"accesslog.filepath": "/$(HOME)"}
	got := args(c, hostsService)
	if !slices.Contains(got, "--providers.kubernetesIngress.allowEmptyServices=false") ||
		slices.Contains(got, "--providers.kubernetesingress.allowemptyservices=true") ||
		!slices.Contains(got, "--accesslog.filepath=/$$(HOME)") {
		t.Errorf("args() with %v = %q; want the default replaced and $ escaped", c.Addons.Ingress.ExtraArgs, got)
	}
}

func TestPorts(t *testing.T) {
	for file, want := range map[string]string{"": "[]", hostPorts: "[80/tcp 443/tcp]", pool: "[]",
		pool + "kubeProxy: {mode: ipvs}": "[80/tcp 443/tcp]"} {
		in := addonstest.Input(t, addonstest.OneWorker+file)
		if got := fmt.Sprint(ports(in, in.Cluster.Hosts[0]), ports(in, in.Cluster.Hosts[1])); got != "[] "+want {
			t.Errorf("%q: the control plane and the worker have %s; want [] %s", file, got, want)
		}
	}
}

func TestPublishedFamilies(t *testing.T) {
	for pods, want := range map[string][]string{
		"10.244.0.0/16":             {"10.0.0.21"},
		"fd00:1::/56":               {"fd00::21"},
		"10.244.0.0/16 fd00:1::/56": {"10.0.0.21", "fd00::21"},
	} {
		in := addonstest.Input(t, addonstest.OneWorker+hostPorts)
		in.Cluster.Network.PodRanges = strings.Fields(pods)
		in.Cluster.Hosts[1].InternalAddresses = []string{"10.0.0.21", "fd00::21"}
		if got := content(in).After[0].(addon.ServiceAddresses).Addresses; !slices.Equal(got, want) {
			t.Errorf("with Pods in %s, Traefik publishes %v; want %v", pods, got, want)
		}
	}
}
