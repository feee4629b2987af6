package resource

import (
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// Observation is the state that an agent observed on its host. It includes only resources that differ from the desired
// state or have something to report.
type Observation struct {
	// observed state, keyed by resource.ID.String
	Resources map[string]Observed `json:"resources,omitempty"`
	// Removals lists the orphaned resources, in removal order: Kubewright installed them, but no step wants them any
	// more.
	Removals []ID `json:"removals,omitempty"`
	// Running lists the orphaned resources whose removal stops a running service: units, Pods and manifests.
	Running []ID `json:"running,omitempty"`
	// Unhealthy holds the reason for each failing probe, by resource.ID.String.
	Unhealthy condition.Set `json:"unwell,omitempty"`
}
