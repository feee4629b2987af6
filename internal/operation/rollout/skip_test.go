package rollout_test

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/rollout"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// withoutW1 returns the snapshot of a cluster whose API server runs v1.36.8, and whose worker w1 is excluded.
func withoutW1(t *testing.T) engine.Snapshot {
	cp := facts.Host{Inventory: &facts.Inventory{Hosts: []facts.InventoryHost{{Name: "w1", Machine: "1"}}}}
	cp.Kubernetes.Formed = true
	cp.Kubernetes.Manifests = map[string]string{"kube-apiserver.yaml": "kube-apiserver:v1.36.8"}
	return engine.Snapshot{Cluster: clustertest.RingCluster(t, ""), Hosts: map[string]facts.Host{"cp1": cp},
		Skipped: facts.Skipped{{Host: "w1", Reason: facts.SkipExcluded}}}
}

// planObject returns the plan that changes a live object, which may be empty, into the wanted one.
func planObject(t *testing.T, live, wanted string, findings []plan.Finding) *plan.Plan {
	t.Helper()
	server, env, api := kubeapitest.Start(t)
	if live != "" {
		server.Put(live)
	}
	var fields map[string]any
	if err := yaml.Unmarshal([]byte(wanted), &fields); err != nil {
		t.Fatal(err)
	}
	object, err := kubeapi.NewObject(api, fields)
	if err != nil {
		t.Fatal(err)
	}
	observed, err := object.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}

	steps := []plan.Step{{StepID: plan.StepID{Host: "cp1", Name: "add-on"}, Resources: []resource.Resource{object}}}
	difference := new(plan.Comparison).Compare(steps,
		resource.Observation{Resources: map[string]resource.Observed{object.ID().String(): observed}})
	p, err := plan.Make(plan.Input{Steps: steps, Problems: findings, Hosts: []string{"cp1"},
		Found: map[string]plan.Difference{"cp1": difference}})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestRunningWorkerIsNotLeftWithoutImages(t *testing.T) {
	daemonSet := func(containers string) string {
		return "{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: a, name: b}, " +
			"spec: {template: {spec: {containers: [" + containers + "]}}}}"
	}

	const same, patch, minor = "v1.36.8", "v1.36.9", "v1.37.1"
	const configMap = "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}}"
	old := daemonSet("{name: x, image: i:12}")
	updated := daemonSet("{name: x, image: i:1}")
	ready := []kubenode.NodeFound{{Name: "cp1", Ready: true}, {Name: "w1", Ready: true}}
	notReady := []kubenode.NodeFound{ready[0], {Name: "w1"}}
	for name, c := range map[string]struct {
		live, wanted, version string
		nodes                 []kubenode.NodeFound
		rollingBack           bool
		want                  string
	}{
		"a new image":                   {old, updated, patch, ready, false, "refusal"},
		"a new add-on":                  {"", old, same, ready, false, "refusal"},
		"a new container":               {old, daemonSet("{name: w, image: j:1}"), same, ready, false, "refusal"},
		"a minor upgrade's first stage": {old, old, minor, ready, false, "refusal"},
		"the Nodes are unknown":         {old, updated, patch, nil, false, "refusal"},
		"a rollback":                    {old, updated, same, ready, true, "warning"},
		"the worker is down":            {old, updated, minor, notReady, false, ""},
		"the worker has no Node":        {old, updated, minor, ready[:1], false, ""},
		"the images have rolled":        {old, old, patch, ready, false, ""},
		"another field":                 {old, daemonSet("{name: x, image: i:12, tty: true}"), same, ready, false, ""},
		"another kind":                  {"", configMap, same, ready, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			v := withoutW1(t)
			v.Nodes = c.nodes
			p := planObject(t, c.live, c.wanted, rollout.GuardImages(v, c.version, c.rollingBack))
			got := ""
			for _, f := range p.Problems {
				switch {
				case !strings.Contains(f.Message, "w1"):
				case f.Blocks():
					got = "refusal"
				case f.Severity == plan.Risky:
					got = "warning"
				}
			}

			if got != c.want {
				t.Errorf("from %s to %s, the findings are %v; want %q", c.live, c.wanted, p.Problems, c.want)
			}
		})
	}
}
