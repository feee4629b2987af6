package doctor

import (
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// maxDriftLines limits the changed lines that are shown for each file.
const maxDriftLines = 6

// drift returns the configuration drift on hosts that already belong to the cluster. It skips other hosts, on which
// everything differs, and manifests and charts, which cannot explain a host's faults.
func (v *surveyResult) drift() []Drift {
	list := []Drift{}
	if v.plan == nil {
		return list
	}

	for i := range v.plan.Steps {
		step := &v.plan.Steps[i]
		if v.hosts[step.Host].Identity.Cluster == "" || step.Application != "" {
			continue
		}
		for _, resourceChange := range step.Changes {
			for _, change := range resourceChange.Changes {
				list = append(list, newDrift(step.StepID, resourceChange, change))
				if resourceChange.Action == plan.Create {
					break // a missing resource is reported once, not for each of its changes
				}
			}
		}
	}
	return list
}

// newDrift describes one planned change of a resource as drift. A resource that must be created is reported as missing.
func newDrift(step plan.StepID, r plan.ResourceChange, change resource.Change) Drift {
	d := Drift{Reason: driftReason(r.Resource), Host: step.Host, Step: step.Name, Resource: r.Resource.String(),
		Change: change.String(), Lines: change.Lines[:min(len(change.Lines), maxDriftLines)], subject: r.Resource.Name}
	if change.Action == resource.Load { // the plan loads an image
		d.Reason = condition.ImageMissing
		d.subject = change.What
	}

	if r.Action == plan.Create {
		d.Change = "missing"
		d.Lines = nil
		switch d.Reason {
		case condition.Drifted:
			d.Reason = condition.NotFound
		case condition.ImageMissing:
			d.subject = "" // all images are missing
		}
	}
	d.Kind = condition.KindOf(d.Reason)
	return d
}

// driftReason classifies a resource that is not in its desired state.
func driftReason(r resource.ID) condition.Reason {
	switch r.Kind {
	case kernel.Swap{}.ID().Kind, kernel.FstabSwap{}.ID().Kind:
		return condition.SwapOn
	case kernel.Module{}.ID().Kind, kernel.Sysctl{}.ID().Kind:
		if strings.HasPrefix(r.Name, "net.bridge.bridge-nf-call-ip") {
			return condition.BridgeBypassed
		}
		return condition.KernelDrifted
	case firewall.Forwarding{}.ID().Kind:
		return condition.FirewallRule
	case staticpod.ManifestCopiesKind:
		return condition.DuplicateManifest
	}
	return condition.Drifted
}
