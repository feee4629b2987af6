package proof

import (
	"context"
	"net/netip"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// changesCorefile reports whether a step changes the Corefile of a running CoreDNS.
func changesCorefile(step plan.StepChange) bool {
	if step.Name != dns.Step {
		return false
	}
	trial, _ := dns.Trial(&step)
	return trial != nil
}

// tryCorefile runs a changed Corefile in one Pod outside the Service. All replicas reload the ConfigMap, so a rolling
// update protects none of them. A failure counts only if the current Corefile passes the same test, and the new one
// then fails again. Policies, an outage, and a current Corefile that needs the repair therefore never block the change.
func (p *Prover) tryCorefile(ctx context.Context, step *plan.StepChange) error {
	changed, port := dns.Trial(step)
	if changed == nil {
		return nil
	}
	current := *changed
	current.Data = nil // without replacements, the trial uses the current ConfigMap
	tester := p.cluster.tester
	defer tester.awaitDeletions(ctx)

	patience := timing.Recovery
	if p.cluster.mayUndo() { // do not delay what may be the repair
		patience = 0
	}

	v := tester.awaitConclusive(ctx, patience, func(s site) Verdict {
		// Test the new Corefile. If it fails, test the current one for comparison, and then the new one again.
		if v := tester.testNameServer(ctx, s, changed, port); !v.Failed() || v.Inconclusive {
			return v
		}
		if v := tester.testNameServer(ctx, s, &current, port); v.Failed() {
			return inconclusive(v.Prefixed("even with the current one, "))
		}
		return tester.testNameServer(ctx, s, changed, port)
	})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case v.Inconclusive:
		p.warn("", "the new Corefile cannot be tested: %s", v.Message)
	case v.Failed():
		return p.failCluster("the new Corefile for ConfigMap kube-system/coredns fails in a test Pod: " + v.Message)
	}
	return nil
}

// testNameServer starts a CoreDNS Pod, and queries it for the API's Service.
func (t *Tester) testNameServer(ctx context.Context, s site, trial *testpod.Trial, port uint16) Verdict {
	pod, stop := t.startPod(ctx, testpod.Start{Node: s.node, Image: s.image, Trial: trial})
	defer stop()
	r := Result{facts.CheckStart: pod.Failure}
	if pod.Failure.Failed() {
		return r.Verdict()
	}

	lookup := measure.Target{At: netip.AddrPortFrom(pod.Address, port), IPv6: kubernetesServiceIP(t.cluster).Is6(),
		Name: "kubernetes.default.svc." + t.cluster.Network.DNSDomain + "."}
	var reached []measure.Reached
	reach := testpod.Reach{UID: pod.UID, Targets: []measure.Target{lookup}}
	if err := t.query(ctx, s.node, queryTime, reach, &reached); err != nil { // CoreDNS exits when it detects a loop
		return Verdict{Condition: condition.New(condition.LookupFailed, "", err.Error())}
	}
	r.addReached(nil, reached) // without targets, the result counts as a DNS lookup
	return r.Verdict()
}
