package all_test

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/approver"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// TestFirstPodsOfANewClusterGoFirst checks which steps of a creation leave the CPUs to CoreDNS. The policy enforcer
// must not, because NetworkPolicies would have no effect while CoreDNS is stuck.
func TestFirstPodsOfANewClusterGoFirst(t *testing.T) {
	// A failure of CoreDNS must not leave the cluster without backups.
	awaitsEndOfDNS := func(p plan.Prerequisite) bool {
		return p.Mostly && slices.ContainsFunc(p.Of, func(id plan.StepID) bool { return id.Name == dns.Step })
	}
	later := []string{approver.Step, backups.CopiesStep, backups.Step}
	for file, want := range map[string][]string{"": later, "addons: {metricsServer: {disabled: true}}\n": nil} {
		steps, _ := all.Standard(clustertest.Everything())(renewalInput(t, file))
		var waiting []string
		for _, s := range steps {
			if slices.ContainsFunc(s.Requires, awaitsEndOfDNS) {
				waiting = append(waiting, s.Name)
			}
		}
		if !sets.New(waiting...).Equal(sets.New(want...)) {
			t.Errorf("with %q, the steps %q wait for CoreDNS; want %q", file, waiting, want)
		}
	}
}
