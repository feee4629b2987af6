package rollout_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/leave"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/rollout"
)

// run is an apply whose file has the control planes with these numbers, and the worker w1.
type run struct {
	planes []int
	worker outcome
	// lost is true if the removed control planes are unreachable.
	lost bool
}

// outcome describes what a run does to the worker.
type outcome int

const (
	skipped outcome = iota
	updated
	failed // it is reachable, but its load balancer is not updated
)

// replacement holds what lasts between runs.
type replacement struct {
	settings string
	planes   []int
	backends []string // in the worker's load balancer
	stored   facts.Inventory
}

func (r *replacement) snapshot(t *testing.T, next run) engine.Snapshot {
	file := "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\n" + r.settings +
		"hosts:\n- {name: w1, address: 10.0.0.21, internalAddresses: [10.0.0.21], roles: [worker]}\n"
	v := engine.Snapshot{Hosts: map[string]facts.Host{}}
	for _, n := range next.planes {
		file += fmt.Sprintf("- {name: cp%d, address: 10.0.0.%[1]d, internalAddresses: [10.0.0.%[1]d], "+
			"roles: [control-plane]}\n", n)
		var f facts.Host
		if slices.Contains(r.planes, n) {
			f.Inventory = &r.stored
			f.Kubernetes.Manifests = map[string]string{"kube-apiserver.yaml": "kube-apiserver:v1.37.1"}
		}
		v.Hosts[fmt.Sprint("cp", n)] = f
	}
	v.Cluster = clustertest.LoadCluster(t, file)

	if next.worker == skipped {
		v.Skipped = facts.Skipped{{Host: "w1", Reason: facts.SkipExcluded}}
	} else {
		v.Hosts["w1"] = facts.Host{Identity: facts.Identity{Machine: "1"},
			EndpointServices: facts.EndpointServices{APIServers: r.backends}}
	}
	return v
}

// apply makes a run even if it is refused, as with --allow, and reports whether it was refused.
func (r *replacement) apply(t *testing.T, next run) (refused bool) {
	var steps []plan.Step
	for _, n := range r.planes {
		if !slices.Contains(next.planes, n) && !next.lost {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: fmt.Sprint("cp", n), Name: leave.Stop}})
		}
	}
	v := r.snapshot(t, next)
	refusals := clustertest.Blocking(rollout.GuardAPIServers(v, steps))

	if next.worker == updated {
		r.backends = v.Cluster.APIServers("w1")
		v = r.snapshot(t, next)
	}
	r.stored, _ = inventory.Desired(v.Cluster, v.Hosts, nil, nil, nil)
	r.planes = next.planes
	return strings.Contains(strings.Join(refusals, " "), "w1")
}

func TestSkippedWorkerKeepsAnAPIServer(t *testing.T) {
	first := []int{1}
	all := []int{1, 2, 3}
	others := []int{2, 4, 5}
	for name, c := range map[string]struct {
		settings  string
		oldRecord bool
		runs      []run // after the creation with cp1
		refused   []int // indexes of runs
	}{
		"one run": {runs: []run{{planes: []int{2}}}, refused: []int{0}},
		"two runs, and none after the override": {
			runs: []run{{planes: all}, {planes: others}, {planes: others}}, refused: []int{1}},
		"the old one is lost":   {runs: []run{{planes: all}, {planes: others, lost: true}}, refused: []int{1}},
		"its update had failed": {runs: []run{{planes: all, worker: failed}, {planes: others}}, refused: []int{1}},
		"it catches up":         {runs: []run{{planes: all}, {planes: all, worker: updated}, {planes: others}}},
		"one by one": {runs: []run{{planes: all, worker: updated}, {planes: others}, {planes: []int{4, 5, 6}}},
			refused: []int{2}},
		"a known one stays": {runs: []run{{planes: all}, {planes: []int{1, 4, 5}}}},
		"an old record": {oldRecord: true, runs: []run{{planes: all}, {planes: []int{1, 4, 5}}},
			refused: []int{1}},
		"an external load balancer": {settings: "endpoint: {kind: external, address: 10.0.0.100}\n",
			runs: []run{{planes: all}, {planes: others}}},
	} {
		t.Run(name, func(t *testing.T) {
			r := replacement{settings: c.settings}
			r.apply(t, run{planes: first, worker: updated})
			for i := range r.stored.Hosts {
				if c.oldRecord {
					r.stored.Hosts[i].APIServers = nil
				}
			}

			var refused []int
			for i, next := range c.runs {
				if r.apply(t, next) {
					refused = append(refused, i)
				}
			}
			if !slices.Equal(refused, c.refused) {
				t.Errorf("of the runs %+v, these are refused: %v; want %v", c.runs, refused, c.refused)
			}
		})
	}
}
