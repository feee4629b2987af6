//go:build programs

package rollouts

import "testing"

func TestCases(t *testing.T) {
	w1 := []string{"w1"}
	both := []string{"w1", "w2"}
	stuckPair := workload{Name: "web", Kind: deployment, Replicas: 2, Placement: together, Node: "w1",
		NewPods: creating}
	database := workload{Name: "database", Kind: statefulSet, Replicas: 1, Placement: localVolume, Node: "w1"}
	keepsOneReplica := expectation{Fails: true, Ready: map[string]int{"web": 1}, Reboots: new(0)}

	runScenarios(t, []scenario{{
		Name: "replacements-wait-for-a-secret", Nodes: 2, Reboot: w1,
		Workloads: []workload{stuckPair},
		Want:      keepsOneReplica,
	}, {
		Name: "reboot-breaks-a-daemonset", Nodes: 2, Reboot: both, Retry: rerun,
		Workloads: []workload{{Name: "agent", Kind: daemonSet, NewPods: creating}},
		Want:      expectation{Fails: true, Ready: map[string]int{"agent": 1}, Reboots: new(1)},
	}, {
		Name: "daemonset-needs-an-evicted-pod", Nodes: 2, Reboot: w1, Abrupt: true,
		Workloads: []workload{database, {Name: "agent", Kind: daemonSet, Needs: "database"}},
		Want:      expectation{Ready: map[string]int{"database": 1, "agent": 2}, Reboots: new(1)},
	}, {
		Name: "pod-tolerates-the-cordon", Nodes: 2, Reboot: both,
		Workloads: []workload{
			{Name: "operator", Kind: deployment, Replicas: 1, Placement: together, Node: "w1", Tolerant: true}},
		Want: expectation{Ready: map[string]int{"operator": 1}, Reboots: new(2)},
	}, {
		Name: "budget-blocks-the-drain", Nodes: 2, Reboot: w1,
		Workloads: []workload{
			{Name: "web", Kind: deployment, Replicas: 1, Placement: together, Node: "w1", Budget: closedBudget},
			database,
			{Name: "batch", Kind: job, Replicas: 1, Placement: together, Node: "w1"}},
		Want: expectation{Fails: true, Ready: map[string]int{"web": 1, "database": 1, "batch": 1}, Reboots: new(0)},
	}, {
		Name: "operator-opens-the-budget", Nodes: 2, Reboot: w1,
		Workloads: []workload{database,
			{Name: "storage", Kind: deployment, Replicas: 2, Placement: pinned, Node: "w1", Budget: operatorBudget}},
		Want: expectation{Ready: map[string]int{"storage": 2, "database": 1}, Reboots: new(1)},
	}, {
		Name: "no-operator-opens-the-budget", Nodes: 2, Reboot: w1,
		Workloads: []workload{database,
			{Name: "storage", Kind: deployment, Replicas: 2, Placement: pinned, Node: "w1", Budget: openBudget}},
		Want: expectation{Fails: true, Ready: map[string]int{"database": 1}, Reboots: new(0)},
	}, {
		Name: "replicas-share-a-claim", Nodes: 2, Reboot: w1,
		Workloads: []workload{{Name: "web", Kind: deployment, Replicas: 2, Placement: sharedClaim, Node: "w1"}},
		Want:      expectation{Ready: map[string]int{"web": 2}, Reboots: new(1), BeforeTimeout: true},
	}, {
		Name: "cancel-keeps-the-last-replica", Nodes: 2, Reboot: w1, Retry: cancelAndRerun,
		Workloads: []workload{
			{Name: "web", Kind: deployment, Replicas: 2, Placement: together, Node: "w1", NewPods: pullFails}},
		Want: keepsOneReplica,
	}, {
		Name: "stuck-replacements-on-two-nodes", Nodes: 2, Reboot: both,
		Workloads: []workload{{Name: "web", Kind: deployment, Replicas: 2, Placement: spread, NewPods: creating}},
		Want:      expectation{Fails: true, Ready: map[string]int{"web": 1}, Reboots: new(1)},
	}})
}
