// Package approver plans the Deployment that approves kubelet serving certificate requests, so that certificates are
// renewed while Kubewright is not running. The approver checks each request against the known nodes and their
// addresses. The package derives steps from the cluster model and the bundle and performs no I/O.
package approver

import (
	_ "embed"
	"fmt"
	"net"
	"strconv"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Step is the name of the step, and owner is the value of the owner label on its objects.
const (
	Step  = "approver"
	owner = "approver"
)

// healthPort is the port of the approver's health endpoint, on the loopback interface of control plane nodes. It is the
// first port after 10248 to 10260, which Kubernetes uses (pkg/cluster/ports, cloud-provider/options and kube-scheduler
// in v1.37.1).
const healthPort = 10261

//go:embed approver.yaml
var manifest string

// Steps returns the step that deploys the approver of kubelet serving certificates, or the findings that block it.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	image, found := in.Bundle.Image("kubewright-approver")
	if !found {
		return nil, []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf("the bundle for Kubernetes %s does not contain the kubewright-approver image",
				in.Bundle.Kubernetes),
			Remedy: component.Recreate(in.Bundle)}}
	}

	// The approver's token can approve certificates.
	hosts, nodeAffinity := component.TrustedNodes(in.Cluster)
	objects, err := kubeapi.ObjectsOf(in.API, owner, manifest, map[string]any{
		"image":      image.Name,
		"replicas":   min(2, len(hosts)),
		"on":         nodeAffinity,
		"arguments":  []string{"--health-address=" + net.JoinHostPort("127.0.0.1", strconv.Itoa(healthPort))},
		"healthPort": healthPort,
		"endpoint":   in.Cluster.Endpoint.Name,
		"port":       strconv.Itoa(in.Cluster.Cluster.APIServer.Port),
	})
	if err != nil {
		return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error()}}
	}

	step := plan.Step{
		StepID:    plan.StepID{Host: in.Executor, Name: Step},
		Resources: in.OnlyObjects(owner, objects),
		Health:    plan.Health{Ensures: component.AsProbes(rollouts(in.Cluster, in.API))},
		// The approver normally runs on control plane nodes, so it waits for their Node objects (PlanesAreNodes).
		Order: plan.Order{Needs: []plan.Goal{component.Access, component.NodeImages, component.PlanesAreNodes}},
	}
	step.Needs = append(step.Needs, in.AfterFirstPods()...) // new kubelets start with their certificates
	return []plan.Step{step}, nil
}
