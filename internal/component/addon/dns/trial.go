package dns

import (
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testpod"
)

// Trial returns a Pod that tries the step's Corefile, and its DNS port. The Pod is nil unless the step changes the
// existing ConfigMap. It derives from the step's objects, so that it includes the user's patches.
func Trial(s *plan.StepChange) (trial *testpod.Trial, port uint16) {
	const name = "coredns"
	var fields struct {
		Data map[string]string                         // of the ConfigMap
		Spec struct{ Template corev1.PodTemplateSpec } // of the Deployment
	}

	// Decode both objects into fields. Data stays nil unless the step updates the ConfigMap.
	for _, r := range s.Resources {
		o, isObject := r.(kubeapi.Object)
		updated := slices.ContainsFunc(s.Changes,
			func(c plan.ResourceChange) bool { return c.Resource == r.ID() && c.Action == plan.Update })
		needed := isObject && (o.Ref().Kind == "Deployment" || (o.Ref().Kind == "ConfigMap" && updated))
		if needed && json.Unmarshal(o.Object, &fields) != nil {
			return nil, 0 // the API rejects such a patch
		}
	}

	spec := fields.Spec.Template.Spec
	for _, c := range spec.Containers {
		for _, p := range c.Ports {
			if c.Name == name && p.Name == "dns" && fields.Data != nil {
				return &testpod.Trial{Spec: spec, Container: name, ConfigMap: name, Data: fields.Data},
					uint16(p.ContainerPort)
			}
		}
	}
	return nil, 0
}
