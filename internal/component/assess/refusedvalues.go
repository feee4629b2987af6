package assess

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// RefusedValues returns a blocking finding for each refusal of a cluster file. applied lists the refusals of the file
// that was applied last: a permanent value that the cluster already has gets no finding. If mustProceed is true, as in
// a restore or a rollback, the findings do not block.
func RefusedValues(refusals, applied []v1alpha1.Problem, mustProceed bool) (findings []plan.Finding) {
	for _, p := range refusals {
		switch {
		case v1alpha1.IsPermanent(p.Field) && isAmong(p, applied):
		case mustProceed:
			findings = append(findings, plan.Finding{Message: p.String(),
				Remedy: "Edit the cluster file before the next apply"})
		default:
			findings = append(findings, plan.Finding{Severity: plan.Error, Message: p.String()})
		}
	}
	return findings
}

// NewRefusals returns the refusals of a cluster file that none of the given stored files has.
func NewRefusals(refusals []v1alpha1.Problem, storedFiles ...[]byte) []v1alpha1.Problem {
	var known []v1alpha1.Problem
	for _, file := range storedFiles {
		review, _ := v1alpha1.ReviewFile(nil, "", file) // an unreadable file excuses nothing
		known = append(known, review.Refusals...)
	}
	return lists.Filter(refusals, func(p v1alpha1.Problem) bool { return !isAmong(p, known) })
}

// isAmong reports whether a list has the same refusal as p, in whichever line.
func isAmong(p v1alpha1.Problem, list []v1alpha1.Problem) bool {
	return slices.ContainsFunc(list, func(other v1alpha1.Problem) bool {
		return other.Field == p.Field && other.Wrong == p.Wrong
	})
}
