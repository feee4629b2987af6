package network

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/host/vxlanfilter"
)

// The parts of the Service filter, which nodes with WireGuard have.
const (
	serviceFilterStep  = "Service filter"
	serviceFilterUnit  = "kubewright-service-filter.service"
	serviceFilterTable = "inet kubewright_service_filter"
	serviceFilterPath  = "/etc/kubewright/service-filter.nft"
)

// serviceFilter returns the step that keeps packets to Service addresses on a node. After a boot, Pods can start
// before kube-proxy has its rules, and their packets would follow the default route unencrypted. A blackhole route
// cannot do this: it would also drop the node's own requests, which are routed before they are translated.
func serviceFilter(in component.Context, h v1alpha1.Host) plan.Step {
	step := plan.Step{StepID: plan.StepID{Host: h.Name, Name: serviceFilterStep},
		Resources: firewall.NftablesRules(hostimage.Nft(in, h), serviceFilterUnit,
			"Rules that drop Service traffic until kube-proxy translates it",
			files.NewFile(serviceFilterPath, serviceFilterRules(in.Cluster)), serviceFilterTable),
		Health: plan.Health{Ensures: serviceFilterProbes()},
		Order:  plan.Order{Needs: []plan.Goal{component.Prepared(h.Name)}}}

	// Changed rules reach the nodes in turn. Missing ones fail the probes, and a repair does not wait.
	if in.Hosts[h.Name].PodNetwork.Guarded() {
		step.Rollout = in.Rollout(h)
	}
	return step
}

func serviceFilterProbes() []resource.Probe {
	return []resource.Probe{systemd.UnitActive{Name: serviceFilterUnit},
		firewall.NftablesTables{Unit: serviceFilterUnit, Tables: []string{serviceFilterTable}}}
}

// serviceFilterRules returns the filter's table. It comes after kube-proxy's rules, which reject the requests to a
// Service without endpoints. IPVS and the DNS cache make Service addresses local, so those packets use lo. Replies
// pass, because a workstation may have an address in the Service CIDR.
func serviceFilterRules(c *cluster.Cluster) string {
	var drops strings.Builder
	for _, cidr := range cluster.Prefixes(c.Network.ServiceRanges) {
		fmt.Fprintf(&drops, "\t\t%s daddr %s drop\n", vxlanfilter.FamilyOf(cidr.Addr()), cidr)
	}

	// The node itself may need to reach the addresses of LoadBalancers, for example to pull kube-proxy's image.
	for _, pods := range cluster.Prefixes(c.Network.PodRanges) {
		family := vxlanfilter.FamilyOf(pods.Addr())
		for _, addresses := range c.Addons.LoadBalancer.Pool() {
			if vxlanfilter.FamilyOf(addresses.First) == family {
				fmt.Fprintf(&drops, "\t\t%s saddr %s %s daddr %s drop\n", family, pods, family, addresses)
			}
		}
	}

	return files.Header + `: it follows the cluster file.
add table ` + serviceFilterTable + `
delete table ` + serviceFilterTable + `
table ` + serviceFilterTable + ` {
	chain postrouting {
		type filter hook postrouting priority 0;
		oifname "lo" accept
		ct direction reply accept
` + drops.String() + `	}
}
`
}

// serviceFilterObstacles returns findings if a node cannot load the Service filter, or if the filter would cut off
// hosts or Pods.
func serviceFilterObstacles(in component.Context) (findings []plan.Finding) {
	c := in.Cluster
	if !c.EncryptsPodTraffic() {
		return nil
	}
	if what := insideServiceRanges(c); what != "" {
		findings = append(findings, plan.Finding{Severity: plan.Error, Reason: condition.NetworkOverlap,
			Message: "with WireGuard, nodes send nothing to the Service CIDR, but it overlaps " + what,
			Remedy:  "Use another network.flannel.backend for this cluster"})
	}

	for _, h := range in.Reachable(c.Nodes()) {
		if f := in.Hosts[h.Name]; f.NoNftables {
			findings = append(findings, plan.Finding{Host: h.Name, Reason: condition.NotSupported,
				Severity: plan.ErrorOrRisky(!f.PodNetwork.Guarded()),
				Message:  "requests to Services can leave the node unencrypted, because the kernel lacks nf_tables",
				Remedy:   "Install the modules for the running kernel"})
		}
	}
	return findings
}

// insideServiceRanges describes a Pod CIDR or a host's address that overlaps a Service CIDR, or returns "". Only an
// adopted cluster can have one.
func insideServiceRanges(c *cluster.Cluster) string {
	for _, services := range cluster.Prefixes(c.Network.ServiceRanges) {
		if pods, found := lists.Find(cluster.Prefixes(c.Network.PodRanges), services.Overlaps); found {
			return "the Pod CIDR " + pods.String()
		}
		for _, h := range c.Hosts {
			if address, found := lists.Find(c.PodFamilyAddresses(h), services.Contains); found {
				return fmt.Sprintf("the address %s of %s", address, h.Name)
			}
		}
	}
	return ""
}
