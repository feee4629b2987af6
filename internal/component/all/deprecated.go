package all

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// deprecatedFeatures returns one note for each feature in use that Kubernetes is going to remove, however many hosts
// use it.
func deprecatedFeatures(c component.Context) (findings []plan.Finding) {
	// The schedule is that of KEP-5495, as cmd/kube-proxy/app/server_linux.go of v1.38 states it.
	if c.Cluster.ProxyMode() == v1alpha1.IPVS && !c.Cluster.KubeProxy.Disabled {
		findings = append(findings, plan.Finding{Reason: condition.Deprecated,
			Message: "kube-proxy's ipvs mode is deprecated: Kubernetes plans to disable it by default in 1.40, and " +
				"to remove it in 1.43",
			Remedy: "Set kubeProxy.mode: nftables, or iptables if a node's kernel is older than 5.13"})
	}

	var withCgroupV1 []string
	for _, h := range c.Cluster.Hosts {
		if c.Hosts[h.Name].Cgroup == 1 && c.Cluster.HasKubelet(h) {
			withCgroupV1 = append(withCgroupV1, h.Name)
		}
	}
	if len(withCgroupV1) > 0 {
		const maxNames = 3
		findings = append(findings, plan.Finding{Reason: condition.Deprecated,
			Message: "cgroup v1 is deprecated, and a future kubelet will not start with it; it is in use on " +
				words.Join(withCgroupV1, maxNames),
			Remedy: `Add systemd.unified_cgroup_hierarchy=1 to the kernel command line of each host, and run ` +
				`"kubewright node reboot NAME"`})
	}
	return findings
}
