package all_test

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/component/addon/metricsserver"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/approver"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// TestFirstPodsOfANewClusterGoFirst checks which steps of a creation leave the CPUs to CoreDNS.
func TestFirstPodsOfANewClusterGoFirst(t *testing.T) {
	needsDNS := func(p plan.Prerequisite) bool {
		return slices.ContainsFunc(p.Of, func(id plan.StepID) bool { return id.Name == dns.Step })
	}
	for file, want := range map[string][]string{
		"": {approver.Step, backups.CopiesStep, backups.Step},
		"addons: {metricsServer: {disabled: true}}\n": {backups.CopiesStep, backups.Step},
	} {
		steps, _ := all.Standard(clustertest.Everything())(renewalInput(t, file))
		for _, name := range []string{approver.Step, backups.CopiesStep, backups.Step, metricsserver.Step} {
			waits := slices.ContainsFunc(steps,
				func(s plan.Step) bool { return s.Name == name && slices.ContainsFunc(s.Requires, needsDNS) })
			if waits != slices.Contains(want, name) {
				t.Errorf("with %q, the step %q waits for CoreDNS: %t", file, name, waits)
			}
		}
	}
}
