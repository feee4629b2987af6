package adopt

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/node"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// hostRound returns the round that takes over one host. The round sets Complete, so the engine repeats it until the
// host is healthy, even while the API is down. The host's adoption record advances only after the host has passed its
// test.
func (w *applyRound) hostRound(h v1alpha1.Host) engine.Round {
	w.Steps = append(w.Steps, w.adapt(h)...)
	executor := w.executor() // the host that runs the steps that use the API
	selected := w.serviceSteps(h)
	selected[w.nodeStep(h).StepID] = true
	if s := plan.Find(w.Steps, h.Name, plan.DrainKey); s != nil {
		selected[s.StepID] = true
	}
	steps := subset(w.Steps, selected)

	done := advance(h.Name, facts.AdoptionChanged)
	done.Phase = plan.SuccessPhase // runs only when all other work is done and verified
	require(&done, steps...)
	steps = append(steps, done)

	// A placeholder stands for each host's omitted steps, so that their resources are not removed as orphans.
	hosts := lists.AppendNew([]string{h.Name}, executor)
	for _, name := range hosts {
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: name, Name: "incomplete"}, Action: plan.Incomplete{}})
	}
	return engine.Round{Steps: steps, Groups: w.Groups, Pacing: w.Pacing, Findings: w.blockers(),
		Complete: &engine.Complete{Hosts: hosts}}
}

// serviceSteps returns the steps of a host's services and those that they depend on, as far as they change that host.
func (w *applyRound) serviceSteps(h v1alpha1.Host) map[plan.StepID]bool {
	own := plan.NewGraph(lists.Filter(w.Steps, func(s plan.Step) bool {
		return s.Host == h.Name && s.Scope() != plan.ClusterScope
	}))
	selected := own.WithPrerequisites(w.memberStep(h).StepID,
		w.stepIf(w.Cluster.HasKubelet(h), h.Name, kubelet.Step).StepID,
		w.stepIf(slices.Contains(h.Roles, v1alpha1.ControlPlane), h.Name, controlplane.Step).StepID)
	maps.DeleteFunc(selected, func(id plan.StepID, _ bool) bool { return own[id] == nil })
	return selected
}

func (w *applyRound) nodeStep(h v1alpha1.Host) *plan.Step {
	return w.stepIf(w.Cluster.IsNode(h), h.Name, node.Key)
}

func (w *applyRound) memberStep(h v1alpha1.Host) *plan.Step {
	return w.stepIf(w.Cluster.HasMember(h), h.Name, etcd.Step)
}

// adapt edits the steps of a host that runs kubeadm's services, so that they can replace those services. It returns a
// drain step to add if containerd changes its minor version and the Pods can move to another node, and otherwise nil.
func (w *applyRound) adapt(h v1alpha1.Host) []plan.Step {
	runtimeStep := w.stepIf(w.Cluster.HasKubelet(h), h.Name, runtime.Step)
	loadBalancerStep := w.stepIf(w.Cluster.UsesLoadBalancer(h), h.Name, loadbalancer.Step)
	kubeletStep := w.stepIf(w.Cluster.HasKubelet(h), h.Name, kubelet.Step)
	// The order is runtime, load balancer, kubelet. The kubelet's new kubeconfig names the API endpoint, which the host
	// cannot resolve before the load balancer's step.
	require(kubeletStep, *loadBalancerStep)
	require(loadBalancerStep, *runtimeStep)
	retireSocket(runtimeStep)
	if !w.replacesContainerd(h) || len(runtimeStep.Resources) == 0 {
		return nil
	}

	w.restartPods(h, runtimeStep)
	require(runtimeStep, *w.step(h.Name, kubelet.Programs))
	uncordon := w.nodeStep(h) // the step that updates the Node also uncordons it
	if !transition.PodsCanMove(w.Cluster, h) {
		return nil
	}

	for _, n := range resourcesOf[kubenode.Node](*uncordon) {
		// Naming the kubelet to replace puts the uncordon into the plan although the node is not cordoned yet.
		n.Replaces = "kubeadm"
		uncordon.Resources = []resource.Resource{n}
	}

	// The drain runs just before the runtime's step, and the node stays out of service until the uncordon.
	drainStep := plan.NodeStep(w.executor(), plan.DrainKey, h.Name)
	drainStep.Resources = []resource.Resource{drain.Drain{API: w.api(w.executor()), Node: h.Name, Returns: true,
		Timeout: w.Cluster.DrainTimeout(h)}}
	drainStep.Group = cluster.GroupOf(h)
	drainStep.Until = uncordon.StepID
	drainStep.Requires = runtimeStep.Requires
	require(runtimeStep, drainStep)
	return []plan.Step{drainStep}
}

// retireSocket makes a step that starts the bundle's cri-dockerd first stop the package's socket unit, which listens on
// the same path. Containers keep running.
func retireSocket(s *plan.Step) {
	unit := systemd.Unit{Name: facts.RuntimeNamed(v1alpha1.Docker).Unit}.ID()
	if i := slices.IndexFunc(s.Resources, func(r resource.Resource) bool { return r.ID() == unit }); i >= 0 {
		s.Resources = slices.Insert(s.Resources, i, resource.Resource(systemd.UnitStopped{Name: "cri-docker.socket"}))
	}
}

// replacesContainerd reports whether a host's containerd changes its minor version.
func (w *applyRound) replacesContainerd(h v1alpha1.Host) bool {
	part := lists.First(w.bundle.Parts, func(p bundle.Part) bool {
		return p.Kind == bundle.Programs &&
			slices.ContainsFunc(p.Blobs, func(b bundle.Blob) bool { return b.Title == v1alpha1.Containerd })
	})
	running := w.Hosts[h.Name].Kubernetes.ForeignMinor
	return !w.Cluster.RuntimeOf(h).External() && running != "" && running != container.MinorOf(part.Version)
}

// restartPods makes the runtime's step restart all Pods together with containerd, under the same checks as a reboot.
func (w *applyRound) restartPods(h v1alpha1.Host, runtimeStep *plan.Step) {
	pods := resourcesOf[container.Pods](*runtimeStep)[0]
	// Insert container.Replaced, which removes the Pods and restarts containerd, before containerd's unit.
	var edited []resource.Resource
	for _, r := range runtimeStep.Resources {
		if unit, isUnit := r.(systemd.Unit); isUnit && unit.Name == pods.Runtime {
			unit.RestartOn = nil // a second restart would interrupt the starting Pods
			r = unit
			edited = append(edited, container.Replaced{From: w.Hosts[h.Name].Kubernetes.ForeignMinor, Pods: pods})
		}
		edited = append(edited, r)
	}
	runtimeStep.Resources = edited

	// The host's etcd member and API server are Pods too. The step is done when they and the node are back.
	runtimeStep.Outages = slices.Clone(w.memberStep(h).Outages)
	if component.HasAPIServer(w.Hosts[h.Name]) {
		runtimeStep.Outages = append(runtimeStep.Outages, component.APIServerOutage(w.Cluster, h.Name))
	}
	probes := lists.Map(runtimeStep.Outages, func(o plan.Outage) resource.Probe { return o.Instance.Probe })
	runtimeStep.Restores = append(probes, kubenode.Rejoined{API: w.api(h.Name), Node: h.Name})
	runtimeStep.Restores = append(runtimeStep.Restores, w.step(h.Name, kubelet.Step).Ensures...)
	runtimeStep.Steady = true // a kubelet that has just started may miss a manifest change
}
