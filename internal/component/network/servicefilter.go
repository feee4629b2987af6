package network

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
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
	serviceFilterUnit  = "kubewright-service-filter.service"
	serviceFilterTable = "inet kubewright_service_filter"
	serviceFilterPath  = "/etc/kubewright/service-filter.nft"
)

// serviceFilter returns the resources that keep packets to Service addresses on a node. After a boot, Pods can start
// before kube-proxy has its rules, and their packets would follow the default route unencrypted. A blackhole route
// cannot do this: it would also drop the node's own requests, which are routed before they are translated.
func serviceFilter(in component.Context, h v1alpha1.Host) []resource.Resource {
	return firewall.NftablesRules(hostimage.Nft(in, h), serviceFilterUnit,
		"Rules that drop Service traffic until kube-proxy translates it",
		files.NewFile(serviceFilterPath, serviceFilterRules(in.Cluster)), serviceFilterTable)
}

func serviceFilterProbes() []resource.Probe {
	return []resource.Probe{systemd.UnitActive{Name: serviceFilterUnit},
		firewall.NftablesTables{Unit: serviceFilterUnit, Tables: []string{serviceFilterTable}}}
}

// serviceFilterRules returns the filter's table. It comes after kube-proxy's rules, which reject the requests to a
// Service without endpoints. IPVS and the DNS cache make Service addresses local, so those packets use lo.
func serviceFilterRules(c *cluster.Cluster) string {
	var rules strings.Builder
	for _, cidr := range cluster.Prefixes(c.Network.ServiceRanges) {
		fmt.Fprintf(&rules, "\t\t%s daddr %s oifname != \"lo\" drop\n", vxlanfilter.FamilyOf(cidr.Addr()), cidr)
	}
	return files.Header + `: it follows network.serviceRanges.
add table ` + serviceFilterTable + `
delete table ` + serviceFilterTable + `
table ` + serviceFilterTable + ` {
	chain postrouting {
		type filter hook postrouting priority 0;
` + rules.String() + `	}
}
`
}

// serviceFilterObstacles refuses WireGuard for the nodes that cannot load the Service filter.
func serviceFilterObstacles(in component.Context) (findings []plan.Finding) {
	if !in.Cluster.EncryptsPodTraffic() {
		return nil
	}
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		const effect = "with WireGuard, requests to Services could leave the node unencrypted after a boot"
		if finding, unsupported := cannotLoadRules(in, h, effect); unsupported {
			finding.Severity = plan.Error
			findings = append(findings, finding)
		}
	}
	return findings
}
