package status

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/bgp"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// IngressStatus tells where the ingress add-on accepts connections.
type IngressStatus struct {
	// Addresses lists the addresses of its LoadBalancer Service.
	Addresses []string `json:"addresses,omitempty"`
	// HostPorts is true if it listens on the workers instead.
	HostPorts bool `json:"hostPorts,omitempty"`
	// Why is the reason why the addresses could not be queried.
	Why string `json:"why,omitempty"`
}

// Text returns the addresses, or describes why there are none.
func (s IngressStatus) Text() string {
	switch {
	case s.HostPorts:
		return "ports 80 and 443 of every worker"
	case s.Why != "":
		return "address unknown: " + s.Why
	}
	return cmp.Or(strings.Join(s.Addresses, ", "), "no address yet")
}

// Ingress queries the address of the ingress add-on. It returns nil if the add-on is off.
func Ingress(ctx context.Context, s *engine.Session) *IngressStatus {
	v := statusData{}
	hosts, _ := s.FileHosts()
	v.cluster = withRuntimesInUse(s.Cluster(), hosts)
	if !v.cluster.Addons.Ingress.Enabled {
		return nil
	}
	if ready := engine.ReadyControlPlanes(v.cluster, hosts); len(ready) > 0 {
		v.apiHost = ready[0].Name
	}
	v.services = v.queryReports(ctx, s, loadBalancerReports(v.cluster, v.apiOfHost()))
	return v.ingress()
}

// loadBalancerReports returns the reports on LoadBalancer Services, if the cluster has an address pool.
func loadBalancerReports(c *cluster.Cluster, api kubeapi.API) []resource.Report {
	if !c.Addons.LoadBalancer.Enabled() {
		return nil
	}
	r := kubehealth.LoadBalancersReport{API: api}
	if c.Addons.Ingress.Enabled {
		r.Ingress = kubehealth.Service{Namespace: "traefik", Name: "traefik"}
	}
	if c.Addons.LoadBalancer.UsesBGP() {
		return []resource.Report{r, bgp.Report{API: api}}
	}
	return []resource.Report{r}
}

// loadBalancers returns the result of the report on LoadBalancer Services, or the reason why there is none.
func (v *statusData) loadBalancers() (found kubehealth.LoadBalancers, why string) {
	if v.apiHost == "" {
		return found, "no API server is available"
	}
	why = v.services.Get(kubehealth.LoadBalancersReport{}, &found)
	return found, why
}

func (v *statusData) ingress() *IngressStatus {
	switch {
	case !v.cluster.Addons.Ingress.Enabled:
		return nil
	case !v.cluster.Addons.LoadBalancer.Enabled():
		return &IngressStatus{HostPorts: true}
	}
	found, why := v.loadBalancers()
	return &IngressStatus{Addresses: found.Ingress, Why: why}
}

// addLoadBalancerFindings warns about Services that got no address from the pool.
func (c *checker) addLoadBalancerFindings() {
	if !c.cluster.Addons.LoadBalancer.Enabled() || c.apiHost == "" {
		return
	}
	services, why := c.loadBalancers()
	if why != "" {
		c.warn(condition.NotChecked, "", "could not check LoadBalancer Services: "+why, "Run the command again")
	}

	for _, service := range services.Pending {
		message := "LoadBalancer Service " + service.String() + " has no address"
		if service.Why != "" {
			message += ": " + service.Why
		}
		c.warn(condition.NoExternalAddress, "", message,
			fmt.Sprintf("Check \"kubectl -n %s describe service %s\". If the pool is used up, add "+
				"addresses to addons.loadBalancer.addresses and run \"kubewright apply\"", service.Namespace,
				service.Name))
	}

	// The report lists only the first few Services.
	if more := services.Count - len(services.Pending); more > 0 {
		c.warn(condition.NoExternalAddress, "",
			words.Quantity(more, "more LoadBalancer Service has", "more LoadBalancer Services have")+
				" no address", "List them with \"kubectl get services -A --field-selector spec.type=LoadBalancer\"")
	}
}
