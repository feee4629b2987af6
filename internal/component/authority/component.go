package authority

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
)

// Component returns the component that distributes the CAs.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
		Reports: func(*cluster.Cluster, v1alpha1.Host) []resource.Report {
			return []resource.Report{credential.CertificatesReport{}}
		},
	}
}
