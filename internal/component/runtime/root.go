package runtime

import (
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// rootMoves reports whether containerd's root directory on a host differs from the one in the cluster file.
func rootMoves(in component.Context, h v1alpha1.Host) bool {
	root := in.Hosts[h.Name].Kubernetes.RuntimeRoot
	return in.Runtime(h).Name == v1alpha1.Containerd && !transition.ChangesRuntime(in, h) &&
		root != "" && root != in.Cluster.RuntimeOf(h).Root
}

// stoppedWithPods returns the goals of the services that stop with the host's Pods, and that must be healthy again
// before the next host is disrupted. Services that the host does not run yet are omitted.
func stoppedWithPods(in component.Context, h v1alpha1.Host) []plan.Goal {
	f := in.Hosts[h.Name]
	var goals []plan.Goal
	if f.Kubernetes.KubeletVersion != "" {
		goals = append(goals, component.Kubelet(h.Name))
	}
	if component.HasAPIServer(f) {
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

// moveFinding returns a warning about the disruption that moving runtime.root causes, or a finding that blocks the
// move.
func moveFinding(in component.Context, h v1alpha1.Host) plan.Finding {
	if refusal := externalDockerConflict(in, h); refusal != nil {
		return *refusal
	}
	return plan.Finding{Host: h.Name, Severity: plan.Risky, Message: fmt.Sprintf(
		"runtime.root moves from %s to %s: all Pods on the host stop without a drain while the images are copied, "+
			"and then restart. Data that containers wrote outside volumes is lost",
		in.Hosts[h.Name].Kubernetes.RuntimeRoot, in.Cluster.RuntimeOf(h).Root)}
}
