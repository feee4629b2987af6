package assess

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// maxEndpointProbers limits how many hosts probe the endpoint for a plan; thousands would give the same result. Status
// probes from all hosts.
const maxEndpointProbers = 5

// EndpointProbers returns the hosts that probe an external endpoint. It prefers nodes that use the endpoint, because
// control planes may be unable to reach themselves through a load balancer that works for other hosts. It returns no
// hosts until a kubeadm cluster is fully adopted.
func EndpointProbers(c *cluster.Cluster, hosts map[string]facts.Host) []string {
	if c.Endpoint.Kind != v1alpha1.ExternalEndpoint {
		return nil
	}

	var endpointUsers, controlPlanes []string
	for _, h := range c.Nodes() {
		node := hosts[h.Name].Kubernetes
		adoptionUnfinished := node.Adoption != ""
		runsUnadoptedAPIServer := node.API && hosts[h.Name].Identity.Cluster == ""
		switch {
		case adoptionUnfinished, runsUnadoptedAPIServer:
			return nil // kubeadm's certificates lack the name that the probe verifies
		case c.UsesEndpoint(h) && node.Joined:
			endpointUsers = append(endpointUsers, h.Name)
		case slices.Contains(h.Roles, v1alpha1.ControlPlane) && node.API:
			controlPlanes = append(controlPlanes, h.Name)
		}
	}

	switch {
	case len(controlPlanes) == 0: // no API server is running
		return nil
	case len(endpointUsers) > 0:
		return endpointUsers[:min(len(endpointUsers), maxEndpointProbers)]
	}
	return controlPlanes[:1]
}

// UnreachableEndpoint returns a finding if some hosts cannot reach the cluster's API servers through the endpoint.
// unhealthy holds the error of each prober that failed, by host name.
func UnreachableEndpoint(c *cluster.Cluster, probers []string, unhealthy map[string]string) []plan.Finding {
	var failedProbers []string
	lastFailure := ""
	for _, host := range probers {
		if unhealthy[host] != "" {
			failedProbers = append(failedProbers, host)
			lastFailure = unhealthy[host]
		}
	}

	if len(failedProbers) == 0 {
		return nil
	}
	return []plan.Finding{{Reason: condition.APIUnavailable,
		Message: fmt.Sprintf("none of the cluster's API servers responds at the endpoint %s (probed from %s): %s",
			c.PublicAddress(), strings.Join(failedProbers, ", "), strings.TrimPrefix(lastFailure,
				c.PublicAddress()+": ")),
		Severity: plan.Risky, // nodes that use the endpoint cannot reach the API
		Remedy: "Check that your load balancer is running and has the control planes as backends; \"kubewright " +
			"endpoint config\" prints a configuration for it",
	}}
}
