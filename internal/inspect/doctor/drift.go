package doctor

import (
	"slices"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/container/docker"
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
		s := &v.plan.Steps[i]
		if v.hosts[s.Host].Identity.Cluster == "" || s.Application != "" {
			continue
		}
		for _, r := range s.Changes {
			for _, c := range r.Changes {
				d := Drift{Kind: kindOf(r.Resource), Host: s.Host, Step: s.Name, Resource: r.Resource.String(),
					Change: c.String(), Lines: c.Lines[:min(len(c.Lines), maxDriftLines)]}
				if r.Action == plan.Create {
					d.Change, d.Lines = "missing", nil
				}
				images := []resource.ID{containerd.Images{}.ID(), crio.Images{}.ID(), docker.Images{}.ID()}
				if slices.Contains(images, r.Resource) && containerd.LacksImage(c) {
					d.Kind = plan.KindNoImage
				}
				list = append(list, d)
				if r.Action == plan.Create {
					break
				}
			}
		}
	}
	return list
}
