package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
	"github.com/kubewright/kubewright/internal/ui/words"
)

// addSchedulableFinding reports a cluster in which cordons and taints leave no node for new Pods. Taints from the
// cluster file are intended, so they do not count.
func (v *statusData) addSchedulableFinding(f *findingList) {
	hosts := map[string]v1alpha1.Host{}
	for _, h := range v.cluster.Nodes() {
		hosts[h.Name] = h
	}
	hasWorkers := len(v.cluster.With(v1alpha1.Worker)) > 0
	var reasons []string
	remedy := ""
	for _, n := range v.apiNodes() {
		taints := unplannedTaints(n, hosts[n.Name])
		switch {
		case !n.Ready || hasWorkers && slices.Contains(n.Taints, controlPlaneTaint):
		case n.Cordoned:
			reasons = append(reasons, n.Name+" is cordoned")
			remedy = cmp.Or(remedy, "When maintenance is finished, run \"kubewright node uncordon "+n.Name+"\"")
		case len(taints) > 0:
			reasons = append(reasons, n.Name+" has the taint "+taints[0])
			remedy = cmp.Or(remedy, "Run \"kubectl taint node "+n.Name+" "+taints[0]+"-\", or if your Pods tolerate "+
				"the taint, add it to the host's taints in the cluster file")
		default:
			return
		}
	}
	if len(reasons) > 0 { // otherwise no node is ready, which other findings report
		f.failWithKind(plan.KindScheduling, "", "no node accepts new Pods: "+words.Join(reasons, maxListed), remedy)
	}
}

const controlPlaneTaint = "node-role.kubernetes.io/control-plane:NoSchedule"

// unplannedTaints returns the taints of a node that neither the cluster file nor the node's conditions explain.
func unplannedTaints(n kubenode.NodeFound, h v1alpha1.Host) []string {
	return slices.DeleteFunc(slices.Clone(n.Taints), func(taint string) bool {
		declared := func(t v1alpha1.Taint) bool { return t.Key+":"+string(t.Effect) == taint }
		return taint == controlPlaneTaint || strings.HasPrefix(taint, "node.kubernetes.io/") ||
			strings.HasPrefix(taint, "node.cloudprovider.kubernetes.io/") || slices.ContainsFunc(h.Taints, declared)
	})
}
