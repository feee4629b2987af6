package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// addSchedulableFinding reports a cluster in which cordons and taints leave no node for new Pods. Taints from the
// cluster file are intended, so they do not count.
func (c *checker) addSchedulableFinding() {
	hosts := map[string]v1alpha1.Host{}
	for _, h := range c.cluster.Nodes() {
		hosts[h.Name] = h
	}

	hasWorkers := len(c.cluster.With(v1alpha1.Worker)) > 0
	var reasons []string
	remedy := ""
	for _, n := range c.apiNodes() {
		h, managed := hosts[n.Name]
		// A worker that has the control plane taint only by mistake is meant to run Pods.
		reserved := slices.Contains(n.Taints, controlPlaneTaint) && (!managed || declaresTaint(h, controlPlaneTaint))
		taints := unplannedTaints(n, h, reserved)
		switch {
		case !n.Ready || (hasWorkers && reserved):
			// Other findings report a node that is not ready, and a reserved control plane is not meant to run Pods.
		case n.Cordoned:
			reasons = append(reasons, n.Name+" is cordoned")
			remedy = cmp.Or(remedy, "When maintenance is finished, run \"kubewright node uncordon "+n.Name+"\"")
		case slices.Contains(n.Taints, noNetworkTaint):
			reasons = append(reasons, n.Name+" has the condition NetworkUnavailable")
			remedy = cmp.Or(remedy, "Check the network plugin or the cloud provider's routes; \"kubectl describe "+
				"node "+n.Name+"\" shows which of them set the condition")
		case len(taints) > 0:
			reasons = append(reasons, n.Name+" has the taint "+taints[0])
			remedy = cmp.Or(remedy, "Run \"kubectl taint node "+n.Name+" "+taints[0]+"-\", or if your Pods tolerate "+
				"the taint, add it to the host's taints in the cluster file")
		default:
			return // this node accepts new Pods
		}
	}

	if len(reasons) > 0 { // otherwise no node is ready, which other findings report
		c.fail(condition.NoSchedulableNode, "", "no node accepts new Pods: "+words.Join(reasons, maxListed), remedy)
	}
}

const (
	controlPlaneTaint = cluster.ControlPlaneRole + ":NoSchedule"
	noNetworkTaint    = "node.kubernetes.io/network-unavailable:NoSchedule"
	// outOfServiceKey is the only taint under node.kubernetes.io that administrators set and must remove themselves.
	outOfServiceKey = "node.kubernetes.io/out-of-service"
)

// declaresTaint reports whether the cluster file gives a host a taint, directly or through its roles.
func declaresTaint(h v1alpha1.Host, taint string) bool {
	return slices.ContainsFunc(cluster.TaintsOf(h),
		func(t v1alpha1.Taint) bool { return t.Key+":"+string(t.Effect) == taint })
}

// unplannedTaints returns the taints of a node that neither the cluster file nor the node's conditions explain.
func unplannedTaints(n kubenode.NodeFound, h v1alpha1.Host, reserved bool) []string {
	return slices.DeleteFunc(slices.Clone(n.Taints), func(taint string) bool {
		automatic := strings.HasPrefix(taint, "node.cloudprovider.kubernetes.io/") ||
			(strings.HasPrefix(taint, "node.kubernetes.io/") && !strings.HasPrefix(taint, outOfServiceKey+":"))
		return automatic || (reserved && taint == controlPlaneTaint) || declaresTaint(h, taint)
	})
}
