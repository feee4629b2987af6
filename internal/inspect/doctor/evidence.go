package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// kernelReasons classifies the errors in the kernel log.
var kernelReasons = map[kernel.Trouble]condition.Reason{
	kernel.OutOfMemory: condition.OutOfMemory, kernel.Stalls: condition.KernelStalled,
	kernel.TooManyFlows: condition.NoBufferSpace, kernel.NeighboursFull: condition.NoBufferSpace,
	kernel.DiskErrors: condition.DiskError,
}

// measuredFaults returns the faults that checks, kernel logs and the plan show. Unlike the findings of status, they
// have no severity.
func (d *Diagnosis) measuredFaults() (list []plan.Finding) {
	for _, c := range d.Checks.Checks {
		// The preparation check only predicts what would go wrong during an apply, but a crashing nft is a fault now.
		isPrediction := c.Name == checkPrepared && c.Reason != condition.NftCrashes
		if (c.Outcome == Fail || c.Outcome == Warn) && !isPrediction {
			list = append(list, c.Finding)
		}
	}

	for _, h := range slices.Sorted(maps.Keys(d.Kernel)) {
		for _, c := range d.Kernel[h] {
			list = append(list, plan.Finding{Host: h, Reason: kernelReasons[c.Kind], Message: fmt.Sprintf(
				"the kernel logged this %d times in the last %d hours, most recently: %s", c.Times, kernelHours,
				c.Last)})
		}
	}

	for _, c := range d.Drift {
		lines := append([]string{kinds.DisplayKey(c.Resource) + ": " + c.Change}, c.Lines...)
		list = append(list, plan.Finding{Host: c.Host, Reason: c.Reason, Subject: c.subject,
			Message: strings.Join(lines, "\n")})
	}
	return list
}

// evidence selects the rule's evidence from doctor's measurements and the findings of status, without duplicates.
func (r rule) evidence(measured, findings []plan.Finding) (list []plan.Finding) {
	seen := map[plan.Finding]bool{}
	add := func(f plan.Finding, selected bool) {
		if selected && !seen[f] && (r.only == nil || r.only(f)) {
			seen[f] = true
			list = append(list, f)
		}
	}
	for _, f := range measured {
		add(f, f.Is(r.measured...))
	}

	for _, f := range findings {
		add(f, f.Is(r.findings...) || (f.Severity == plan.Error && f.Is(r.errors...)))
	}
	return list
}
