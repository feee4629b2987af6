package charts

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Component returns the component for the user's Helm charts.
func Component() component.Component {
	return component.Component{Name: "charts", Steps: Steps, Applications: reports}
}

func reports(c *cluster.Cluster, api kubeapi.API) []component.ApplicationsReport {
	if len(c.Charts) == 0 {
		return nil
	}
	return []component.ApplicationsReport{helm.Report{API: api, Entries: entries(c.Charts)}}
}

func entries(charts []v1alpha1.Chart) (all []helm.Entry) {
	for _, chart := range charts {
		all = append(all, helm.Entry{Name: chart.Name, Namespace: chart.Namespace})
	}
	return all
}
