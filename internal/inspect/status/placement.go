package status

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// placementReports returns the report on whether Kubewright's workloads still run where they should.
func (v *statusData) placementReports() []resource.Report {
	report := workload.PlacementReport{API: v.apiOfHost()}
	for _, w := range v.all.Rollouts(v.cluster, report.API) {
		placed := workload.Placed{ToleratesAll: w.Kind == "DaemonSet" && !w.SkipsNodes,
			Ref: kube.Ref{APIVersion: "apps/v1", Kind: w.Kind, Namespace: w.Namespace, Name: w.Name}}
		for _, patch := range v.cluster.Patches {
			if targets(patch, placed.Ref) {
				placed.Ignored = append(placed.Ignored, patch.Ignore...)
				placed.ToleratesAll = placed.ToleratesAll && !mentionsTolerations(patch)
			}
		}
		report.Workloads = append(report.Workloads, placed)
	}
	return []resource.Report{report}
}

func targets(patch v1alpha1.Patch, object kube.Ref) bool {
	t := patch.Target
	return t.Kind == object.Kind && t.Name == object.Name && (t.Namespace == "" || t.Namespace == object.Namespace)
}

// mentionsTolerations reports whether a patch may remove tolerations. The API does not record who removed a field.
func mentionsTolerations(patch v1alpha1.Patch) bool {
	return strings.Contains(fmt.Sprint(patch.Patch, patch.JSONPatch), "tolerations")
}

// placementFault returns the fault of a workload that was edited so that it no longer runs where it should. Only the
// nodes of the cluster file count, because users may exclude others on purpose, such as virtual nodes.
func (v *statusData) placementFault(w workload.Rollout) condition.Condition {
	var list []workload.Misplaced
	_ = v.placement.Get(workload.PlacementReport{}, &list) // addAddonFindings reports the error
	m, found := lists.Find(list, func(m workload.Misplaced) bool { return m.Ref.String() == w.ID().Name })
	if !found {
		return condition.Condition{}
	}
	if w.Kind != "DaemonSet" {
		return condition.New(condition.ScaledToZero, "", "it was scaled to 0 replicas, so it runs on no node")
	}

	isOurs := map[string]bool{}
	for _, h := range v.cluster.Nodes() {
		isOurs[h.Name] = true
	}
	nodes := lists.Filter(m.Nodes, func(node string) bool { return isOurs[node] })
	if len(nodes) == 0 {
		return condition.Condition{}
	}
	return condition.Newf(condition.AddonMisplaced, "", "it does not run on %s, because of an edit of its %s",
		listHosts(nodes), strings.Join(m.Fields, " and "))
}

// placementRemedy returns the remedy for a fault from placementFault, or "" for any other. An apply restores only the
// fields that Kubewright sets.
func placementRemedy(a AddonStatus) string {
	switch a.Reason {
	case condition.ScaledToZero:
		return `Run "kubewright apply" to restore its replicas`
	case condition.AddonMisplaced:
		return fmt.Sprintf(`Run "kubewright apply" to restore the fields that Kubewright sets. If a field was `+
			`added, remove it with "kubectl -n %s edit daemonset %s". To keep the edit, add it to patches in the `+
			`cluster file`, a.Namespace, a.Name)
	}
	return ""
}
