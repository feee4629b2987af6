package hostprep

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// module is a kernel module that clusters need.
type module struct {
	name   string
	why    string
	guides string // reference guides that load it
	// harmless explains why a host works without the module. It is empty if the module is required.
	harmless string
}

// onlyForIPVS explains why a host works without the IPVS modules.
const onlyForIPVS = "only kube-proxy in IPVS mode needs it"

// kernelModules are the modules that every host loads.
var kernelModules = []module{
	{"overlay", "layers of images become one file system", "A, B, C", ""},
	// The kernel does not list br_netfilter if it is built in. Its sysctls, which are required, show whether it works.
	{"br_netfilter", "what crosses a bridge of Pods meets the rules of Services", "A, C",
		"where net.bridge.bridge-nf-call-iptables can be set, the kernel has it"},
	{"nf_conntrack", "connections to Services are followed", "A, C",
		"the kernel loads it when the first rule needs it"},
	{"ip_vs", "kube-proxy in IPVS mode", "A, C", onlyForIPVS},
	{"ip_vs_rr", "scheduling in turn in IPVS mode", "A, C", onlyForIPVS},
	{"ip_vs_wrr", "scheduling in weighted turn in IPVS mode", "A, C", onlyForIPVS},
	{"ip_vs_sh", "scheduling by source in IPVS mode", "A, C", onlyForIPVS},
	// Guide C lists nine more IPVS schedulers. The kernel loads them on demand when kube-proxy uses one.
}

// modules returns the resources that load kernel modules now and at boot. It omits the boot configuration on hosts that
// cannot load modules, where it would only make systemd-modules-load fail.
func modules(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []resource.Resource {
	p := c.PreparationOf(h)
	var loadNow []resource.Resource
	var bootConfig strings.Builder
	bootConfig.WriteString(header("hostPreparation.kernelModules"))
	for _, m := range kernelModules {
		if slices.Contains(p.KernelModules, m.name) {
			continue // requested in the cluster file, so it is added below as required
		}
		if m.name == "ip_vs" && c.ProxyMode() == v1alpha1.IPVS && !c.KubeProxy.Disabled && c.IsNode(h) {
			m.harmless = "" // kube-proxy uses the module on this host; without a reason to skip it, it is required
		}
		loadNow = append(loadNow, kernel.Module{Name: m.name, Optional: m.harmless})
		bootConfig.WriteString("# " + m.why + "\n" + m.name + "\n")
	}

	for i, name := range p.KernelModules {
		if slices.Contains(p.KernelModules[:i], name) {
			continue // listed twice
		}
		// Only Kubewright's own modules are known to be safe to unload.
		isOwn := slices.ContainsFunc(kernelModules, func(m module) bool { return m.name == name })
		loadNow = append(loadNow, kernel.Module{Name: name, Stays: !isOwn})
		bootConfig.WriteString("# as the cluster file says\n" + name + "\n")
	}

	if !f.LoadModules {
		return loadNow
	}
	// The file comes last, so that a reset removes it first. A reboot during a reset must not load the modules again.
	return append(loadNow, files.NewFile("/etc/modules-load.d/kubewright.conf", bootConfig.String()))
}

// checkWireGuard reports a node whose kernel lacks WireGuard. That blocks the node from joining and the cluster from
// switching, but not the repairs of a node that has booted another kernel since.
func checkWireGuard(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if !c.EncryptsPodTraffic() || !c.IsNode(h) || f.WireGuard {
		return nil
	}
	return []plan.Finding{{Severity: plan.ErrorOrRisky(!f.PodNetwork.Guarded()), Reason: condition.NotSupported,
		Message: "the kernel module " + facts.WireGuardModule + " is missing, which network.flannel.backend needs",
		Remedy:  "Install the modules for the running kernel, or use Linux 5.6 or newer"}}
}
