package draft

import (
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// examples returns comments that show how to serve an application. Removing the # from the lines that have no space
// after it gives a valid file.
func examples(c *v1alpha1.Cluster) string {
	pool := "203.0.113.200-203.0.113.220"
	if strings.Contains(c.Network.ServiceRanges[0], ":") {
		pool = "2001:db8:ffff::200-2001:db8:ffff::220"
	}

	return `# Optional add-ons. For loadBalancer, list free addresses in the nodes' subnet.
#addons:
#  localStorage: {enabled: true}  # volumes on the nodes' own disks
#  loadBalancer: {addresses: [` + quoted(pool) + `]}
#  ingress: {enabled: true}  # Traefik, for Ingress and Gateway API
# Your own objects and Helm charts. Paths are relative to this file.
#manifests:
#- {name: web, path: manifests/web}
`
}

// chartExample follows the other examples in a file that has no charts section.
const chartExample = `#charts:
#- {name: shop, chart: charts/shop, namespace: shop, valuesFiles: [shop.yaml]}
`
