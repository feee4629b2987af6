package runtime

import (
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// rootMoves says whether a host has its images and containers elsewhere than the cluster file says.
func rootMoves(in component.Context, h v1alpha1.Host) bool {
	root := in.Hosts[h.Name].Kubernetes.RuntimeRoot
	return in.Runtime(h).Name == v1alpha1.Containerd && !in.ChangesRuntime(h) &&
		root != "" && root != in.Cluster.RuntimeOf(h).Root
}

// stoppedWithPods has to be healthy again before the next host's turn. What a host does not run yet comes later.
func stoppedWithPods(in component.Context, h v1alpha1.Host) []plan.Goal {
	f := in.Hosts[h.Name]
	var goals []plan.Goal
	if f.Kubernetes.KubeletVersion != "" {
		goals = append(goals, component.Kubelet(h.Name))
	}
	if component.Serves(f) {
		goals = append(goals, component.APIServer(h.Name))
	}
	if f.Kubernetes.Manifests[facts.MainEtcd+".yaml"] != "" {
		goals = append(goals, component.Member(in.Cluster.MainEtcd(), h.Name))
	}
	if f.Kubernetes.Manifests[facts.EventsEtcd+".yaml"] != "" {
		goals = append(goals, component.Member(in.Cluster.EventsEtcd(), h.Name))
	}
	return goals
}

// moveFinding says what a move costs, or why it cannot be.
func moveFinding(in component.Context, h v1alpha1.Host) plan.Finding {
	if refusal := ownDockerInTheWay(in, h); refusal != nil {
		return *refusal
	}
	return plan.Finding{Host: h.Name, Careful: true, Message: fmt.Sprintf(
		"runtime.root moves from %s to %s: all Pods of a host stop, without a drain, while its images are copied, "+
			"and then start again there. What containers wrote outside of volumes is lost",
		in.Hosts[h.Name].Kubernetes.RuntimeRoot, in.Cluster.RuntimeOf(h).Root)}
}
