package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// reasonsOf returns typical reasons for a probe to fail.
func reasonsOf(p resource.Probe) []string {
	name := p.ID().Name
	return []string{"an unknown reason", name + " did not respond within 3s", name + " " + resource.SuspendedReason,
		name + " is failed", name + " is activating", "container " + name + " of " + name + " exited"}
}

// Every probe of the steps and of status has an action that apply can perform, or advice that does not suggest apply.
func TestEveryProbeHasAnEscalation(t *testing.T) {
	reported := map[resource.ID]bool{}
	for name, topology := range alltest.Topologies(t) {
		in := topology.Input(t)
		steps, _ := all.Standard(clustertest.Everything())(in)
		var ofSteps, ofStatus []resource.Probe
		for _, s := range steps {
			ofSteps = slices.Concat(ofSteps, s.Probes())
			for _, o := range s.AllOutages() {
				if o.Instance.Probe != nil {
					ofSteps = append(ofSteps, o.Instance.Probe)
				}
			}
		}
		for _, h := range in.Cluster.Hosts {
			_, probes := all.Declared().Health(in.Cluster, h)
			ofStatus = append(ofStatus, probes...)
		}
		for _, p := range slices.Concat(ofSteps, ofStatus) {
			for _, why := range reasonsOf(p) {
				if problem := checkEscalation(resource.EscalationOf(p, why)); problem != "" && !reported[p.ID()] {
					reported[p.ID()] = true
					t.Errorf("%s: when %s reports %q, %s", name, p.ID(), why, problem)
				}
			}
		}
	}
}

func checkEscalation(x resource.Escalation) (problem string) {
	destructive := x.Fix != nil && kinds.TraitsOf(x.Fix.ID()).Risk >= resource.RiskPrune
	switch {
	case x.Action == "" && x.Advice == "":
		return "it has neither an action nor advice"
	case strings.Contains(x.Advice, "apply"):
		return "its advice suggests apply"
	case x.Fix == nil:
		return ""
	case x.Action == "" && !x.Routine || x.After == 0:
		return "the plan cannot describe its fix"
	case destructive:
		return "its fix is destructive"
	}
	encoded, err := resource.Encode(x.Fix)
	if err == nil {
		_, err = kinds.Decode(encoded)
	}
	if err != nil {
		return "the agent cannot run its fix: " + err.Error()
	}
	return ""
}
