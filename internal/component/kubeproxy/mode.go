package kubeproxy

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// DefaultModeStep is the name of the step that records the default proxy mode on a host.
const DefaultModeStep = "default mode of kube-proxy"

// tooOld reports whether a host's kernel is too old for kube-proxy's nftables mode (pkg/proxy/nftables/supported.go).
func tooOld(f facts.Host) bool {
	var major, minor int
	_, err := fmt.Sscanf(f.Kernel, "%d.%d", &major, &minor)
	return err == nil && slices.Compare([]int{major, minor}, []int{5, 13}) < 0
}

// DefaultMode returns the proxy mode to use if the cluster file sets none. Kernel versions affect it only while no
// kube-proxy runs in the default mode: in a new cluster, or while the file sets a mode that old kernels support. Hosts
// record a default of iptables. An existing cluster without that record uses nftables.
func DefaultMode(in component.Context) string {
	recordedIPTables, clusterExists := recordedDefault(in)
	configuredMode := in.Cluster.KubeProxy.Mode
	kernelsDecide := !clusterExists || configuredMode == v1alpha1.IPTables || configuredMode == v1alpha1.IPVS
	hasOldKernel := func(h v1alpha1.Host) bool { return tooOld(in.Hosts[h.Name]) }
	if recordedIPTables || (kernelsDecide && slices.ContainsFunc(in.Cluster.Nodes(), hasOldKernel)) {
		return v1alpha1.IPTables
	}
	return v1alpha1.NFTables
}

// recordedDefault reports whether hosts have recorded iptables as the default mode, and whether the cluster exists. A
// newly added worker may still belong to another cluster, so workers are consulted only if no other host knows of the
// cluster, as in a restore onto new control plane nodes.
func recordedDefault(in component.Context) (iptables, exists bool) {
	consult := func(f facts.Host) {
		k := f.Kubernetes
		iptables = iptables || k.DefaultIPTables
		exists = exists || k.Formed || (k.Joined && f.Identity.Cluster != "")
	}
	for _, h := range in.Cluster.CoreHosts() {
		consult(in.Hosts[h.Name])
	}

	if !exists {
		for _, f := range in.AllFacts() {
			consult(f)
		}
	}
	return iptables, exists
}

// DefaultModeSteps returns the steps that record iptables as the default mode. They run before any cluster component,
// so every host that has a record of the cluster also has this one.
func DefaultModeSteps(in component.Context) ([]plan.Step, []plan.Finding) {
	if DefaultMode(in) != v1alpha1.IPTables {
		return nil, nil
	}

	record := files.NewFile(facts.DefaultIPTablesFile,
		"Without kubeProxy.mode in the cluster file, the mode is iptables: a node had a kernel older than 5.13.\n")
	var steps []plan.Step
	for _, h := range in.Reachable(in.Cluster.Hosts) {
		steps = append(steps, plan.Step{
			StepID:    plan.StepID{Host: h.Name, Name: DefaultModeStep},
			Resources: []resource.Resource{record},
			Order:     plan.Order{Requires: in.First(h.Name), Provides: []plan.Goal{component.Prepared(h.Name)}},
		})
	}
	return steps, nil
}

// checkKernels returns a finding for each node whose kernel does not support the proxy mode. Host preparation reports
// missing kernel modules.
func checkKernels(in component.Context) []plan.Finding {
	var list []plan.Finding
	mode := in.Cluster.ProxyMode()
	defaultMode := DefaultMode(in)
	for _, h := range in.Cluster.Nodes() {
		switch f := in.Hosts[h.Name]; {
		case mode == v1alpha1.IPVS && f.Container:
			list = append(list, plan.Finding{Host: h.Name, Severity: plan.Error,
				Message: "kube-proxy's ipvs mode needs kernel modules, but the host shares its kernel (" +
					f.Virtualization + ") and cannot load them",
				Remedy: "Set kubeProxy.mode: nftables in the cluster file"})
		case mode == v1alpha1.NFTables && tooOld(f):
			list = append(list, oldKernel(h.Name, f, defaultMode))
		}
	}
	return list
}

// oldKernel returns the finding for a kernel that is too old for nftables mode. It blocks a host from joining, and a
// cluster from switching to nftables. For a node in a cluster that already uses nftables it is only a warning, so that
// the node can still be repaired. A default mode of iptables means that the cluster is only now switching to nftables.
func oldKernel(host string, f facts.Host, defaultMode string) plan.Finding {
	p := plan.Finding{Host: host, Severity: plan.ErrorIf(!f.Kubernetes.Joined),
		Message: "kernel " + f.Kernel + " is too old: kube-proxy's nftables mode needs 5.13 or newer",
		Remedy: "Install a newer kernel, or set kubeProxy.mode: iptables in the cluster file; that changes all " +
			"nodes, and NodePorts then listen on all node addresses"}
	if f.Kubernetes.Joined && defaultMode == v1alpha1.IPTables {
		// Block the whole plan: the DaemonSet would roll out to a blocked host anyway.
		p.Host = ""
		p.Severity = plan.Error
		p.Message = host + ": " + p.Message
		p.Reason = condition.KernelTooOld
		p.Loss = "kube-proxy will not start on " + host
	}
	return p
}
