package kubeproxy

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// DefaultModeStep is the name of the step by which a host remembers the default mode.
const DefaultModeStep = "default mode of kube-proxy"

// tooOld says that kube-proxy refuses the mode nftables on a host's kernel (pkg/proxy/nftables/supported.go).
func tooOld(f facts.Host) bool {
	var major, minor int
	_, err := fmt.Sscanf(f.Kernel, "%d.%d", &major, &minor)
	return err == nil && slices.Compare([]int{major, minor}, []int{5, 13}) < 0
}

// DefaultMode is the mode where the cluster file names none. Kernels decide only while no kube-proxy runs by the
// default: in a new cluster, or while the file names a mode that old kernels have. Hosts remember iptables; an existing
// cluster that remembers nothing has nftables.
func DefaultMode(in component.Context) string {
	iptables, exists := remembered(in)
	named := in.Cluster.KubeProxy.Mode
	open := !exists || named == v1alpha1.IPTables || named == v1alpha1.IPVS
	old := func(h v1alpha1.Host) bool { return tooOld(in.Hosts[h.Name]) }
	if iptables || open && slices.ContainsFunc(in.Cluster.Nodes(), old) {
		return v1alpha1.IPTables
	}
	return v1alpha1.NFTables
}

// remembered is what hosts know of the default mode, and whether the cluster exists. Workers count only if the others
// know no cluster, as in a restore onto new control planes: one that is added may still belong to another cluster.
func remembered(in component.Context) (iptables, exists bool) {
	ask := func(f facts.Host) {
		k := f.Kubernetes
		iptables, exists = iptables || k.DefaultIPTables, exists || k.Formed || k.Joined && f.Identity.Cluster != ""
	}
	for _, h := range in.Cluster.CoreHosts() {
		ask(in.Hosts[h.Name])
	}
	if !exists {
		for _, f := range in.Every() {
			ask(f)
		}
	}
	return iptables, exists
}

// DefaultModeSteps have hosts remember iptables as the default, before anything of the cluster runs on them: whichever
// host knows that the cluster exists knows this, too.
func DefaultModeSteps(in component.Context) ([]plan.Step, []plan.Finding) {
	if DefaultMode(in) != v1alpha1.IPTables {
		return nil, nil
	}
	record := files.NewFile(facts.DefaultIPTablesFile,
		"Without kubeProxy.mode in the cluster file, the mode is iptables: a node had a kernel older than 5.13.\n")
	var steps []plan.Step
	for _, h := range in.Answered(in.Cluster.Hosts) {
		steps = append(steps, plan.Step{
			StepID: plan.StepID{Host: h.Name, Name: DefaultModeStep}, Resources: []resource.Resource{record},
			Requires: in.First(h.Name), Provides: []plan.Goal{component.Prepared(h.Name)},
		})
	}
	return steps, nil
}

// unfit are nodes whose kernel cannot do what the mode needs. Host preparation finds those that lack a module.
func unfit(in component.Context) []plan.Finding {
	var list []plan.Finding
	mode, byDefault := in.Cluster.ProxyMode(), DefaultMode(in)
	for _, h := range in.Cluster.Nodes() {
		switch f := in.Hosts[h.Name]; {
		case mode == v1alpha1.IPVS && f.Container:
			list = append(list, plan.Finding{Host: h.Name, Blocks: true,
				Message: "kube-proxy's mode ipvs needs kernel modules of its own, and it shares its kernel with " +
					"others (" + f.Virtualization + "), so none can be loaded",
				Remedy: "Say kubeProxy.mode: nftables in the cluster file"})
		case mode == v1alpha1.NFTables && tooOld(f):
			list = append(list, oldKernel(h.Name, f, byDefault))
		}
	}
	return list
}

// oldKernel keeps a host from joining, and a cluster from changing to nftables. A node of a cluster that has nftables
// already is only named, so that it can be repaired.
func oldKernel(host string, f facts.Host, byDefault string) plan.Finding {
	p := plan.Finding{Host: host, Blocks: !f.Kubernetes.Joined,
		Message: "its kernel is " + f.Kernel + ", and kube-proxy's mode nftables needs 5.13 or newer",
		Remedy: "Install a newer kernel, or say kubeProxy.mode: iptables in the cluster file: all nodes change, " +
			"and NodePorts then answer at all their addresses"}
	if f.Kubernetes.Joined && byDefault == v1alpha1.IPTables {
		// Blocking the host would not keep the DaemonSet from it.
		p.Host, p.Blocks, p.Message = "", true, host+": "+p.Message
		p.Loss = "kube-proxy does not start on " + host
	}
	return p
}
