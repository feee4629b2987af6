// Package metallb plans MetalLB, which announces the addresses of LoadBalancer Services with ARP and BGP. It derives
// steps from the cluster model and the bundle and performs no I/O.
package metallb

import (
	_ "embed"
	"slices"
	"strconv"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

var (
	//go:embed upstream.yaml
	upstream string
	//go:embed metallb.yaml
	manifest string
)

// Steps returns the step that deploys MetalLB, or the findings that block it.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	return addons.MetalLB().Steps(in, content)
}

// content returns the manifests of MetalLB, and the values for their template. Addon.Steps has already checked that the
// bundle has the images.
func content(in component.Context) addons.Content {
	c := in.Cluster
	controller, _ := in.Bundle.Image("controller")
	speaker, _ := in.Bundle.Image("speaker")
	addresses := words.Strings(c.Addons.LoadBalancer.Pool())
	return addons.Content{Upstream: upstream, Manifest: manifest, Rollouts: rollouts(c, in.API),
		Parts: bgpParts(c), Guards: bgpGuards(in),
		// MetalLB's Secret gets a random value under this key, which the speaker DaemonSet reads.
		SecretKey: "secretkey", SecretReader: "speaker",
		// This object reveals another MetalLB installation in any namespace, which would compete for the same Services.
		Conflicts: []kube.Ref{{APIVersion: "admissionregistration.k8s.io/v1", Kind: "ValidatingWebhookConfiguration",
			Name: "metallb-webhook-configuration"}},
		Values: map[string]any{
			"controllerImage": controller.Name, "speakerImage": speaker.Name, "addresses": addresses,
			"speakerArgs": speakerArgs(c), "tolerations": addons.ControllerTolerations(addons.Nodes(c)),
			// The address of the API, which a host without a default route cannot reach through its Service.
			"endpoint": c.Endpoint.Name, "port": strconv.Itoa(c.Cluster.APIServer.Port),
		}}
}

// speakerArgs lets control plane nodes announce addresses if they run ordinary Pods. They have the label that excludes
// them from load balancers, and a Service with externalTrafficPolicy Local may have endpoints only there.
func speakerArgs(c *cluster.Cluster) []string {
	args := []string{"--log-level=info"}
	controlPlane := func(h v1alpha1.Host) bool { return slices.Contains(h.Roles, v1alpha1.ControlPlane) }
	if slices.ContainsFunc(addons.Nodes(c), controlPlane) {
		args = append(args, "--ignore-exclude-lb")
	}
	return args
}
