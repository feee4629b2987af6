package traefik

import (
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
)

// args returns Traefik's flags, sorted by name. The named Service provides the addresses in the status of Ingresses
// and Gateways. The dashboard and API are off unless a flag turns them on.
func args(c *cluster.Cluster, service string) []string {
	namespace := addons.Traefik().Namespace
	flags := map[string]string{
		"global.checknewversion":    "false",
		"global.sendanonymoususage": "false",
		"ping":                      "true",

		// A Gateway's listeners must have the ports of these entry points.
		"entrypoints.web.address":         ":80",
		"entrypoints.web.asdefault":       "true",
		"entrypoints.websecure.address":   ":443",
		"entrypoints.websecure.asdefault": "true",
		"entrypoints.websecure.http.tls":  "true",
		"entrypoints.traefik.address":     ":8080",

		"providers.kubernetesingress.allowemptyservices":               "true",
		"providers.kubernetesingress.strictprefixmatching":             "true",
		"providers.kubernetesingress.ingressendpoint.publishedservice": namespace + "/" + service,
		"providers.kubernetesgateway.statusaddress.service.namespace":  namespace,
		"providers.kubernetesgateway.statusaddress.service.name":       service,
	}

	if c.Addons.LoadBalancer.Enabled() {
		// MetalLB moves the address only after a terminating Pod has failed its readiness probe, which takes 6 seconds.
		for _, entryPoint := range []string{"web", "websecure"} {
			flags["entrypoints."+entryPoint+".transport.lifecycle.requestacceptgracetimeout"] = "10s"
		}
	}
	for name := range c.Addons.Ingress.ExtraArgs {
		delete(flags, strings.ToLower(name)) // Traefik ignores the case of flags
	}

	maps.Copy(flags, c.Addons.Ingress.ExtraArgs)
	var list []string
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		// Kubernetes would expand $(NAME), and reduces $$ to $.
		list = append(list, "--"+name+"="+strings.ReplaceAll(flags[name], "$", "$$"))
	}
	return list
}
