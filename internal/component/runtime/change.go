package runtime

import (
	"fmt"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// formerRuntime returns the runtime that a host runs before the change.
func formerRuntime(in component.Context, h v1alpha1.Host) v1alpha1.Runtime {
	k := in.Hosts[h.Name].Kubernetes
	h.Runtime = v1alpha1.HostRuntime{Name: k.Runtime, Root: k.RuntimeRoot}
	r := in.Cluster.RuntimeOf(h)
	r.Docker.External = in.Hosts[h.Name].Docker.External
	r.CRIO.External = in.Hosts[h.Name].CRIO.External
	return r
}

// changeStep turns the step that installs a runtime into one that migrates the host's Pods from the old runtime.
// Nothing of the new runtime is installed before the host's disruption slot. The old runtime is pruned afterwards, like
// any other orphaned resource.
func changeStep(in component.Context, h v1alpha1.Host, step plan.Step) plan.Step {
	from := formerRuntime(in, h)
	to := in.Cluster.RuntimeOf(h)
	images := imagesOf(in, h)
	step.Resources = append(step.Resources, engineOf(to).images(in, h, images))
	if copiesImages(from, to) && !in.Hosts[h.Name].Kubernetes.RuntimeDown {
		copied := container.ImagesCopied{Root: to.Root, Ctr: bundle.ProgramPath("ctr")}
		for _, image := range images {
			copied.Own = append(copied.Own, image.Name)
		}
		step.Resources = append(step.Resources, copied)
	}

	// If the network plugin or the cloud controller runs from collected images, the new runtime needs those at once.
	if selected := selectCollected(in, h); selected.forProvider {
		step.Resources = append(step.Resources, collectedResource(in, h, selected))
	}
	runtimeSwitch := container.RuntimeSwitch{From: from.Name, To: to.Name, Pods: engineOf(from).pods}
	if from.Name == v1alpha1.Docker {
		runtimeSwitch.Unmount = runtimeSwitch.Pods.Namespaces // Docker never unmounts the host's network namespace
	}
	step.Resources = append(step.Resources, runtimeSwitch)

	// The probes test the new runtime, so they say nothing about the host's health before the change. Unlike Ensures,
	// Restores are checked only after the step, and not during planning.
	step.Restores = step.Ensures
	step.Ensures = nil
	step.Provides = []plan.Goal{component.RuntimeChanged(h.Name)}
	if !transition.ChangesRuntimeLast(in, h) {
		// An unhealthy host changes its runtime first. Its other steps run afterwards and make it healthy, so this step
		// does not wait for the services that it stops.
		step.Provides = append(step.Provides, component.Images(h.Name))
		step.Stops = stoppedWithPods(in, h)
		return step
	}

	// A healthy host changes its runtime after all other changes and its drain, and waits for its services to return.
	step.Restarts = stoppedWithPods(in, h)
	step.Needs = append(step.Needs, transition.Settled(in, h)...)
	step.Needs = append(step.Needs, component.Images(h.Name), component.APIServer(h.Name), component.Drained(h.Name))
	step.Provides = append(step.Provides, component.PodsRestarted(h.Name))
	if in.Hosts[h.Name].Kubernetes.Joined && in.Cluster.IsNode(h) {
		step.Restores = append(step.Restores, criticalPods(in, h))
	}
	return step
}

func criticalPods(in component.Context, h v1alpha1.Host) resource.Probe {
	return kubenode.CriticalPodsRun{API: kubeapi.API{Servers: in.Cluster.APIServers(h.Name)}, Node: h.Name,
		Runtime: in.Runtime(h).Name}
}

// proofStep returns a step that waits for the critical Pods to run under the new runtime. Like an unfinished change
// step, it holds back the uncordon, the removal of the old runtime, and the next host.
func proofStep(in component.Context, h v1alpha1.Host) plan.Step {
	return plan.Step{
		StepID: plan.StepID{Host: h.Name, Name: "Pods under the new runtime"},
		Health: plan.Health{Ensures: []resource.Probe{criticalPods(in, h)}},
		Order: plan.Order{Needs: []plan.Goal{component.Kubelet(h.Name)},
			Provides: []plan.Goal{component.RuntimesProven}},
	}
}

func copiesImages(from, to v1alpha1.Runtime) bool {
	return from.Name == v1alpha1.Docker && to.Name == v1alpha1.Containerd
}

// changeFinding returns a warning about the disruption that a runtime change causes, or a finding that blocks the
// change.
func changeFinding(in component.Context, h v1alpha1.Host) plan.Finding {
	from := formerRuntime(in, h)
	to := in.Cluster.RuntimeOf(h)
	kubeletVersion := in.Hosts[h.Name].Kubernetes.KubeletVersion
	change := from.Name + " will be replaced by " + to.Name
	if kubeletVersion != "" &&
		semver.MajorMinor(kubeletVersion) != semver.MajorMinor(transition.ControlPlaneBundle(in).Kubernetes) {
		return plan.Finding{Host: h.Name, Severity: plan.Error,
			Message: change + ", but the runtime cannot change during a minor Kubernetes upgrade",
			Remedy: "Keep runtime.name: " + from.Name +
				" until the upgrade is complete, and change the runtime afterwards"}
	}

	if (from.Name == v1alpha1.CRIO && from.External()) || (to.Name == v1alpha1.CRIO && to.External()) {
		return plan.Finding{Host: h.Name, Severity: plan.Error,
			Message: change + ", but Pods cannot be migrated to or from the host's own CRI-O",
			Remedy:  "Keep runtime.name: " + from.Name + ", or remove the host from the cluster and add it again"}
	}
	if refusal := externalDockerConflict(in, h); refusal != nil {
		return *refusal
	}
	rootsOverlap := strings.HasPrefix(from.Root+"/", to.Root+"/") || strings.HasPrefix(to.Root, from.Root+"/")
	if rootsOverlap {
		return plan.Finding{Host: h.Name, Severity: plan.Error, Remedy: "Set runtime.root to a separate directory",
			Message: fmt.Sprintf("%s, but the two runtimes cannot share the directory %s", change, from.Root)}
	}

	if copiesImages(from, to) && in.Hosts[h.Name].Kubernetes.RuntimeDown {
		loss := "all images, containers and volumes in " + from.Root + " on " + h.Name + " will be lost"
		if from.Docker.External {
			loss = "Pods on " + h.Name + " will lose the images that exist only in its Docker"
		}
		return plan.Finding{Host: h.Name, Severity: plan.Error, Reason: condition.RuntimeDown, Loss: loss,
			Message: change + ", but Docker is not responding, so its images cannot be copied",
			Remedy:  "First repair Docker by applying with runtime.name: docker"}
	}

	return changeWarning(in, h, from, to, change)
}

// changeWarning describes what a runtime change does to a host's Pods, its images and the old runtime. change names the
// two runtimes, and starts the message.
func changeWarning(in component.Context, h v1alpha1.Host, from, to v1alpha1.Runtime, change string) plan.Finding {
	podEffect := "all Pods on the host restart without a drain"
	imageEffect := "images that are not in the bundle are pulled again"
	if transition.Drains(in, h) {
		podEffect = "the node is drained, and its remaining Pods restart"
	}
	if copiesImages(from, to) {
		imageEffect = "images are copied"
	}

	cleanupEffect := fmt.Sprintf(
		"Afterwards %s is removed with everything in %s, including containers and volumes that do not belong to Pods",
		from.Name, from.Root)
	if keepsContainerd(in, h) {
		cleanupEffect = "The bundle's containerd stays installed, because Docker runs on it"
	} else if from.Docker.External {
		dockerEffect := "Docker stays installed, and runs on the bundle's containerd instead of its own: " +
			container.ConfigPath +
			" is replaced, and Docker and your other containers may restart"
		if from.Name == v1alpha1.Docker { // the old runtime is the host's own Docker, which is not removed
			cleanupEffect = dockerEffect
		} else {
			cleanupEffect += ". " + dockerEffect
		}
	}
	return plan.Finding{Host: h.Name, Severity: plan.Risky, Message: fmt.Sprintf("%s: %s; %s. %s", change, podEffect,
		imageEffect, cleanupEffect)}
}
