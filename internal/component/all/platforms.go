package all

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// checkBundles returns a blocking finding for each bundle that a reachable host needs and lacks. It includes the later
// versions of an upgrade, so that all missing bundles are reported before the upgrade starts.
//
// A control plane or etcd host without a bundle blocks the whole cluster. Steps on other hosts would otherwise add an
// etcd member that cannot start, or begin the removal of a host that cannot be finished.
func (in Input) checkBundles(c component.Context, wanted *bundle.Bundle) (findings []plan.Finding) {
	sets := []*bundle.Set{c.Bundle}
	for _, b := range in.upgrade().Path(wanted) {
		sets = append(sets, bundle.NewSet(b, in.Bundles...))
	}

	for _, h := range c.Reachable(c.Cluster.Hosts) {
		findings = append(findings, c.CheckBundles(h, sets...)...)
		// A control plane node tests the backup before a minor upgrade with the binaries of the old version. At other
		// times, PreviousBundle is nil and yields no finding.
		if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			findings = append(findings, c.CheckBundles(h, c.PreviousBundle)...)
		}
	}

	for _, h := range c.Cluster.CoreHosts() {
		if slices.ContainsFunc(findings, func(f plan.Finding) bool { return f.Host == h.Name }) {
			return append(findings, plan.Finding{Severity: plan.Error,
				Message: "no host can be changed while the control plane or etcd host " + h.Name +
					" has no usable bundle",
				Remedy: "Get the bundle with the command that is shown for " + h.Name})
		}
	}
	return findings
}

// withoutUnusableBundles empties the steps of hosts that lack a bundle, which were computed from the bundle of another
// platform. The steps remain and fail, so nothing that depends on them runs.
func withoutUnusableBundles(steps []plan.Step, findings []plan.Finding) []plan.Step {
	lacking := map[string]bool{}
	for _, f := range findings {
		if f.Reason == condition.NoBundle {
			lacking[f.Host] = true
		}
	}

	for i := range steps {
		if s := &steps[i]; lacking[s.Host] {
			s.Resources = nil
			s.Ensures = nil
			s.Action = plan.Unavailable{}
		}
	}
	return steps
}
