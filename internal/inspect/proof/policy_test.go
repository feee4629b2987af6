package proof

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/policy"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// policyFaults describes how the test of NetworkPolicies ends. The zero value stands for enforcement.
type policyFaults struct {
	state    testpod.PolicyState
	enforced testpod.Enforced
	err      error
}

type policyFleet struct {
	*fakeFleet
	policy policyFaults
}

func (f *policyFleet) Exchange(ctx context.Context, host string, r resource.Report, result any) error {
	switch result := result.(type) {
	case *testpod.Enforced:
		*result = f.policy.enforced
		return f.policy.err
	case *testpod.Started:
		result.Policy = f.policy.state
	}
	return f.fakeFleet.Exchange(ctx, host, r, result)
}

func TestSurveyProvesPolicies(t *testing.T) {
	open := testpod.Enforced{DeniedPasses: true}
	const failed = "enforced on 0 of 4 nodes, 1 failed, 3 could not be tested"
	const unknown = "enforced on 0 of 4 nodes, 4 could not be tested"
	for name, c := range map[string]struct {
		calico           bool
		policy           policyFaults
		summary, finding string
	}{
		"enforced":     {summary: "enforced on 1 of 4 nodes, 3 could not be tested"},
		"not enforced": {policy: policyFaults{enforced: open}, summary: failed, finding: applyRestarts},
		"all is dropped": {policy: policyFaults{enforced: testpod.Enforced{AllowedFailure: "no response"}},
			summary: failed, finding: "although a NetworkPolicy allows it"},
		"no result": {policy: policyFaults{err: errors.New("lost")}, summary: unknown, finding: "lost"},
		"no policy": {policy: policyFaults{state: testpod.PolicyState{Missing: "quota"}}, summary: unknown,
			finding: "quota"},
		"the user allows it": {
			policy:  policyFaults{enforced: open, state: testpod.PolicyState{OpenedBy: []string{"a/b"}}},
			summary: unknown, finding: "NetworkPolicy a/b"},
		"Calico may allow it": {calico: true, policy: policyFaults{enforced: open}, summary: unknown,
			finding: "Calico"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &policyFleet{newFleet(faults{}), c.policy}
			known := f.command(t, false).tester
			enforcer := cluster.BuiltInEnforcer
			if c.calico {
				enforcer = cluster.CalicoEnforcer
			}

			s := NewTester(f, known.cluster.WithEnforcer(enforcer), known.hosts).Survey(t.Context(), []string{"w1"})

			if got := s.PoliciesText(); got != c.summary || len(f.pods) > 0 {
				t.Errorf("%s: got %q and the Pods %v, want %q and none", name, got, f.pods, c.summary)
			}
			got := ""
			for _, finding := range s.Findings {
				got += finding.String()
			}
			if (got == "") != (c.finding == "") || !strings.Contains(got, c.finding) {
				t.Errorf("%s: got the findings %q, want %q", name, got, c.finding)
			}
		})
	}
}

func TestMissingEnforcementFailsItsChange(t *testing.T) {
	open := policyFaults{enforced: testpod.Enforced{DeniedPasses: true}}
	for name, c := range map[string]struct {
		before, after          policyFaults
		step, failure, warning string
	}{
		"enforced":       {},
		"newly enforced": {before: open},
		"never enforced": {before: open, after: open, warning: "is not enforced"},
		"no effect":      {before: open, after: open, step: policy.Step, failure: "is not enforced"},
		"lost":           {after: open, failure: "k8s-app=kubewright-policy --field-selector spec.nodeName="},
		"untestable":     {after: policyFaults{state: testpod.PolicyState{Missing: "quota"}}, warning: "quota"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &policyFleet{newFleet(faults{}), c.before}
			p := f.command(t, false)
			p.tester.fleet = f
			round := engine.ClusterRound{Snapshot: engine.Snapshot{Hosts: p.tester.hosts,
				Cluster: p.tester.cluster.WithEnforcer(cluster.BuiltInEnforcer)}}
			step := plan.Step{StepID: plan.StepID{Host: "c1", Name: cmp.Or(c.step, controlplane.Step)},
				Resources: []resource.Resource{kubeapi.Object{}}}
			p.BeginCluster(t.Context(), round, []plan.StepChange{{Step: step}})
			f.policy = c.after

			f.expect(t, name+", before a drain", p.runGuard(t, run.ClusterProof, nil), "", "")
			f.expect(t, name, p.SettleCluster(t.Context(), round), c.failure, c.warning)
		})
	}
}
