package component

import (
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Pending describes a setting that an apply alone does not put into effect on a host. It is derived from the host's
// facts and never stored, so it disappears however the host is brought up to date.
type Pending struct {
	// Field is the setting's path in the cluster file.
	Field string
	// Needs is NeedsNewPods, NeedsReboot or NeedsNewNode.
	Needs condition.Reason
	// State describes what the host still has. Hosts with the same text share a warning.
	State string
	// Pods holds the Pods with the old value, if any.
	Pods facts.PodGroup
}
