package backups

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
)

// Component returns the component for scheduled backups.
func Component() component.Component {
	return component.Component{
		Name:    "backups",
		Steps:   stepsAroundNewKey,
		Reports: reports,
	}
}

func reports(c *cluster.Cluster, h v1alpha1.Host) []resource.Report {
	if !c.TakesBackups() || !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return nil
	}
	return []resource.Report{Report(c)}
}
