package dns

import (
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// Trial returns a test Pod that runs CoreDNS with the step's new Corefile, and the Pod's DNS port. It returns nil
// unless the step updates the existing ConfigMap. The Pod is built from the step's objects, so that it includes the
// user's patches.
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
			return nil, 0 // a user's patch has made the object invalid, and the API server will reject it
		}
	}
	if fields.Data == nil {
		return nil, 0
	}

	spec := fields.Spec.Template.Spec
	for _, c := range spec.Containers {
		for _, p := range c.Ports {
			if c.Name == name && p.Name == "dns" {
				return &testpod.Trial{Spec: spec, Container: name, ConfigMap: name, Data: fields.Data},
					uint16(p.ContainerPort)
			}
		}
	}
	return nil, 0
}
