// Package approver has the cluster approve the certificates that kubelets serve with, when they are renewed and nobody
// runs Kubewright: by Pods that know which nodes there are and which addresses they have. It decides by the model and
// the bundle, and does nothing itself.
package approver

import (
	_ "embed"
	"fmt"
	"net"
	"strconv"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Step is the name of the step, owner labels its objects.
const (
	Step  = "approver"
	owner = "approver"
)

// healthPort is where the approver says whether it works, on loopback of control planes. 10248 to 10260 are Kubernetes'
// own (pkg/cluster/ports, cloud-provider/options and kube-scheduler of v1.37.1); this is the next one.
const healthPort = 10261

//go:embed approver.yaml
var manifest string

// Steps are one step, and what blocks it.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	image, found := in.Bundle.Image("kubewright-approver")
	if !found {
		return nil, []plan.Finding{{Blocks: true,
			Message: fmt.Sprintf("the bundle of Kubernetes %s has no image kubewright-approver", in.Bundle.Kubernetes),
			Remedy:  "Build it again with \"kubewright bundle build\""}}
	}
	hosts, on := in.Cluster.With(v1alpha1.ControlPlane), controlPlanesOnly()
	if in.Cluster.ControlPlane.Standalone {
		hosts, on = in.Cluster.Nodes(), nil // no other hosts have Pods
	}
	objects, err := kubeapi.ObjectsOf(in.API, owner, manifest, map[string]any{
		"image":      image.Name,
		"replicas":   min(2, len(hosts)),
		"on":         on,
		"arguments":  []string{"--health-address=" + net.JoinHostPort("127.0.0.1", strconv.Itoa(healthPort))},
		"healthPort": healthPort,
		"endpoint":   in.Cluster.Endpoint.Name,
		"port":       strconv.Itoa(in.Cluster.Cluster.APIServer.Port),
	})
	if err != nil {
		return nil, []plan.Finding{{Blocks: true, Message: err.Error()}}
	}
	return []plan.Step{{
		StepID:    plan.StepID{Host: in.Executor, Name: Step},
		Resources: kubeapi.OnlyObjects(in.API, owner, objects),
		Ensures:   component.AsProbes(rollouts(in.Cluster, in.API)),
		Needs:     []plan.Goal{component.Access, component.NodeImages, component.PlanesAreNodes}, // it runs on them
	}}, nil
}

// controlPlanesOnly has it on no worker: its token may approve certificates. Pods wait for control planes to have their
// label, and apply approves until then.
func controlPlanesOnly() any {
	term := map[string]any{"matchExpressions": []any{map[string]any{"key": cluster.ControlPlaneRole,
		"operator": "Exists"}}}
	return map[string]any{"requiredDuringSchedulingIgnoredDuringExecution": map[string]any{
		"nodeSelectorTerms": []any{term}}}
}
