package preflight

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// RefusedValues returns a blocking finding for each refusal of a cluster file. applied lists the refusals of the file
// that was applied last: a permanent value that the cluster already has gets no finding. If mustProceed is true, as in
// a restore or a rollback, the findings do not block.
func RefusedValues(refusals, applied []v1alpha1.Problem, mustProceed bool) (findings []plan.Finding) {
	for _, p := range refusals {
		isSame := func(earlier v1alpha1.Problem) bool { return earlier.Field == p.Field && earlier.Wrong == p.Wrong }
		switch {
		case v1alpha1.IsPermanent(p.Field) && slices.ContainsFunc(applied, isSame):
		case mustProceed:
			findings = append(findings, plan.Finding{Message: p.String(),
				Remedy: "Edit the cluster file before the next apply"})
		default:
			findings = append(findings, plan.Finding{Blocks: true, Message: p.String()})
		}
	}
	return findings
}
