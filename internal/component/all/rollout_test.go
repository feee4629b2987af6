package all_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func rollingSteps(t *testing.T, r alltest.Recorded) []plan.Step {
	steps, _ := all.Standard(clustertest.Everything())(r.Input(t))
	return slices.DeleteFunc(steps, func(s plan.Step) bool { return s.Rollout == "" })
}

func TestOnlyJoinedHostsRoll(t *testing.T) {
	names := map[string][]string{}
	for _, s := range rollingSteps(t, alltest.Topologies(t)["running, hosts are added"]) {
		names[s.Host] = append(names[s.Host], s.Name)
	}
	want := []string{"host preparation", "mounts", "container runtime", "endpoint", "network configuration",
		"VXLAN filter"}
	if !slices.Equal(names["w1"], want) || names["w3"] != nil || names["cp4"] != nil {
		t.Errorf("got %q; want %q on w1, and none on w3 and cp4", names, want)
	}
}

func TestAddingAWorkerStartsNoRollout(t *testing.T) {
	r := alltest.Topologies(t)["running, nothing changes"]
	before := rollingSteps(t, r)
	r.File += "- {name: w3, address: 10.0.0.23, roles: [worker]}\n"
	after := rollingSteps(t, r)
	if len(before) == 0 || len(after) != len(before) {
		t.Fatalf("%d rolling steps became %d", len(before), len(after))
	}
	for i, s := range before {
		if !reflect.DeepEqual(s.Resources, after[i].Resources) {
			t.Errorf("%s changes", s.StepID)
		}
	}
}
