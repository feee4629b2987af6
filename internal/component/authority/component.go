package authority

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// Component returns the component that distributes the CAs.
func Component() component.Component {
	return component.Component{
		Name:  "certificate authorities",
		Steps: Steps,
		Reports: func(*cluster.Cluster, v1alpha1.Host) []resource.Report {
			return []resource.Report{credential.CertificatesReport{}}
		},
	}
}

// ObjectsComponent returns the component that keeps API objects and Pod tokens in step with key rotations.
func ObjectsComponent() component.Component {
	return component.Component{Name: "keys in the API", Steps: ObjectSteps}
}
