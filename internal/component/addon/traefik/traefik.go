// Package traefik plans Traefik, which serves Ingress and Gateway API objects. It runs behind a LoadBalancer Service if
// the cluster has an address pool, and otherwise on host ports. The package derives steps from the cluster model and
// the bundle and performs no I/O.
package traefik

import (
	_ "embed"
	"net/netip"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/addon"
)

var (
	//go:embed upstream.yaml
	upstream string
	//go:embed traefik.yaml
	commonManifest string
	//go:embed deployment.yaml
	deploymentManifest string
	//go:embed budget.yaml
	budgetManifest string
	//go:embed daemonset.yaml
	daemonSetManifest string
	// podSpec continues the manifest of the Deployment or the DaemonSet.
	//
	//go:embed pod.yaml
	podSpec string
)

// The Services of the two modes. They need different names, because a Service's loadBalancerClass cannot change.
const (
	poolService  = "traefik"
	hostsService = "traefik-hosts"
)

// maxPublished is the limit of addresses in a Gateway's status.
const maxPublished = 16

// Steps returns the step that deploys Traefik, or the findings that block it.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	return addons.Traefik().Steps(in, content)
}

func content(in component.Context) addons.Content {
	image, _ := in.Bundle.Image("library/traefik")
	c := addons.Content{Upstream: upstream, Versions: watchedVersions(), Rollouts: rollouts(in.Cluster, in.API),
		Controllers: []string{"traefik.io/ingress-controller", "traefik.io/gateway-controller"},
		Values:      map[string]any{"image": image.Name, "tolerations": addons.Tolerations(in.Cluster)}}
	if in.Cluster.Addons.LoadBalancer.Enabled() {
		usePool(&c, in.Cluster)
	} else {
		useHostPorts(&c, in)
	}
	return c
}

// watchedVersions returns the version of each Gateway API kind that Traefik watches. It serves no Gateway unless it can
// watch all of them.
func watchedVersions() map[string]string {
	const group = ".gateway.networking.k8s.io"
	versions := map[string]string{"referencegrants" + group: "v1beta1"}
	for _, plural := range []string{"gatewayclasses", "gateways", "httproutes", "grpcroutes", "tlsroutes",
		"backendtlspolicies"} {
		versions[plural+group] = "v1"
	}
	return versions
}

// usePool completes content for a cluster with an address pool: Traefik runs as a Deployment behind a LoadBalancer
// Service. It sets the manifest, and the values for its template, in which a nil value omits the field.
func usePool(content *addons.Content, c *cluster.Cluster) {
	ingress := c.Addons.Ingress
	values := content.Values
	minNodes := min(2, ingress.Replicas, len(addons.Nodes(c))) // the Pods must spread over this many nodes
	content.Manifest = commonManifest + "---\n" + deploymentManifest + podSpec
	if minNodes > 1 { // on a single node, a PodDisruptionBudget would block every drain
		content.Manifest += "---\n" + budgetManifest
	}
	values["args"] = args(c, poolService)
	values["podSecurity"] = nil
	values["httpHostPort"] = nil
	values["httpsHostPort"] = nil
	values["replicas"] = ingress.Replicas

	// This topology spread constraint keeps half of the Pods pending while only one node is available, so that they
	// start on a second node later. The address can fail over only to a node that has a Pod.
	values["minDomains"] = minNodes
	values["maxSkew"] = (ingress.Replicas + 1) / 2

	// MetalLB assigns addresses only of the Service's IP families. In a dual-stack cluster, request both families, or
	// only the family of the address that the user has chosen.
	values["annotations"] = nil
	values["ipFamilyPolicy"] = nil
	values["ipFamilies"] = nil
	dualStack := len(c.Network.ServiceRanges) > 1
	address, err := netip.ParseAddr(ingress.Address)
	if err != nil { // no address is set
		if dualStack {
			values["ipFamilyPolicy"] = "PreferDualStack"
		}
		return
	}
	values["annotations"] = map[string]string{"metallb.io/loadBalancerIPs": address.String()}
	if dualStack {
		family := "IPv6"
		if address.Is4() {
			family = "IPv4"
		}
		values["ipFamilyPolicy"] = "SingleStack"
		values["ipFamilies"] = []string{family}
	}
}

// useHostPorts completes content for a cluster without an address pool: Traefik runs as a DaemonSet on host ports, and
// a Service publishes the addresses of its nodes.
func useHostPorts(content *addons.Content, in component.Context) {
	values := content.Values
	content.Manifest = commonManifest + "---\n" + daemonSetManifest + podSpec
	values["args"] = args(in.Cluster, hostsService)
	values["podSecurity"] = "privileged" // the baseline Pod Security Standard forbids host ports
	values["httpHostPort"] = 80
	values["httpsHostPort"] = 443

	published := addon.ServiceAddresses{API: in.API, Namespace: addons.Traefik().Namespace, Name: hostsService}
	for _, h := range addons.Nodes(in.Cluster) {
		for _, a := range in.Cluster.PodFamilyAddresses(h) { // those of an unreachable host may be unknown
			if len(published.Addresses) < maxPublished {
				published.Addresses = append(published.Addresses, a.String())
			}
		}
	}
	content.After = []resource.Resource{published}
}
