package addons_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/component/shared/addons/addonstest"
)

func TestNodes(t *testing.T) {
	const tainted = "- {name: gpu, address: 10.0.0.31, roles: [worker], taints: [{key: gpu, effect: NoSchedule}]}\n"
	for _, c := range []struct{ name, hosts, nodes, tolerated string }{
		{"workers", addonstest.TwoWorkers, "w1 w2", ""},
		{"a tainted worker", addonstest.OneWorker + tainted, "w1", ""},
		{"only tainted workers", addonstest.ControlPlane + tainted, "gpu", "gpu"},
		{"no workers", addonstest.ControlPlane, "cp1", "node-role.kubernetes.io/control-plane"},
	} {
		cluster := addonstest.Input(t, c.hosts).Cluster
		var nodes, keys []string
		for _, h := range addons.Nodes(cluster) {
			nodes = append(nodes, h.Name)
		}
		for _, toleration := range addons.Tolerations(cluster) {
			keys = append(keys, toleration.Key)
		}
		if strings.Join(nodes, " ") != c.nodes || strings.Join(keys, " ") != c.tolerated {
			t.Errorf("%s: got nodes %q and tolerations %q; want %q and %q", c.name, nodes, keys, c.nodes, c.tolerated)
		}
	}
}

func TestLacking(t *testing.T) {
	plain := bundle.NewSet(&bundle.Bundle{Kubernetes: "v1.37.1"})
	if findings := addons.Lacking(addonstest.Input(t, addonstest.OneWorker).Cluster, plain); len(findings) > 0 {
		t.Errorf("without add-ons: %v", findings)
	}
	in := addonstest.Input(t, addonstest.OneWorker+"addons: {localStorage: {enabled: true}, ingress: {enabled: true}}")
	in.Bundle = plain
	steps, findings := addons.Traefik().Steps(in, nil)
	if len(steps) > 0 || len(findings) != 1 || !findings[0].Blocks() ||
		!strings.Contains(findings[0].Remedy, "--with local-storage,traefik") {
		t.Errorf("got steps %v and findings %v; want one command that adds both parts", steps, findings)
	}
}
