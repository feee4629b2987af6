package proof

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/container/ownpods"
)

const applyRestarts = `"kubewright apply" restarts it`

// restarts tells which of a node's Pods the next apply restarts, because they have failed their tests.
type restarts struct{ proxy, enforcer bool }

// recordResults tells a node whether its kube-proxy and its enforcer of NetworkPolicies have passed their tests. It
// records nothing for a test that was inconclusive, or whose failure may have another cause.
func (t *Tester) recordResults(ctx context.Context, node string, r Result, covered *coverage) (due restarts) {
	// record reports whether it has stored a failure.
	record := func(name, failure string) bool {
		result := ownpods.TestResult{Workload: ownpods.Workload{Namespace: metav1.NamespaceSystem, Name: name},
			Failure: failure}
		return t.query(ctx, node, queryTime, result, new(bool)) == nil && failure != ""
	}

	if !t.cluster.KubeProxy.Disabled {
		if covered.blamesProxy(node) {
			due.proxy = record("kube-proxy", "the node did not reach a new Service")
		} else if covered.passed(node) {
			record("kube-proxy", "")
		}
	}

	v := r.policyVerdict()
	if t.cluster.Enforcer() == cluster.BuiltInEnforcer && (r.passed(facts.CheckPolicy) || v.isConclusiveFailure()) {
		due.enforcer = record("kubewright-policy", v.Message)
	}
	return due
}
