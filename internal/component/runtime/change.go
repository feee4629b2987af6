package runtime

import (
	"fmt"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// formerRuntime is the runtime that a host has until it changes.
func formerRuntime(in component.Context, h v1alpha1.Host) v1alpha1.Runtime {
	f := in.Hosts[h.Name]
	h.Runtime = v1alpha1.HostRuntime{Name: f.Kubernetes.Runtime, Root: f.RuntimeRoot()}
	r := in.Cluster.RuntimeOf(h)
	r.Docker.External = f.Docker.External
	return r
}

// changeStep makes the step that installs a runtime one that takes the Pods over from another. Nothing of the new one
// comes before the host's turn, and the old one goes afterwards like all that is no longer wanted.
func changeStep(in component.Context, h v1alpha1.Host, s plan.Step) plan.Step {
	from, to, images := formerRuntime(in, h), in.Cluster.RuntimeOf(h), imagesOf(in, h)
	s.Resources = append(s.Resources, engineOf(to).images(in, h, images))
	if copiesImages(from, to) {
		copied := container.ImagesCopied{Root: to.Root, Ctr: bundle.ProgramPath("ctr")}
		for _, i := range images {
			copied.Own = append(copied.Own, i.Name)
		}
		s.Resources = append(s.Resources, copied)
	}
	s.Resources = append(s.Resources, container.RuntimeChanged{From: from.Name, To: to.Name, Pods: engineOf(from).pods})
	// A host is not unhealthy for lack of the new runtime: all would change at once.
	s.Ensures, s.Restores = nil, s.Ensures
	s.Provides = []plan.Goal{component.RuntimeChanged(h.Name)}
	if in.Restore == nil {
		s.Restarts = stoppedWithPods(in, h)
	}
	if !in.ChangesRuntimeLast(h) {
		s.Provides = append(s.Provides, component.Images(h.Name))
		return s
	}
	s.Needs = append(append(s.Needs, in.Settled(h)...), component.Images(h.Name), component.APIServer(h.Name),
		component.Drained(h.Name))
	s.Provides = append(s.Provides, component.PodsRestarted(h.Name))
	if in.Hosts[h.Name].Kubernetes.Joined && in.Cluster.IsNode(h) {
		s.Restores = append(s.Restores, kubeapi.CriticalPodsRun{
			API: kubeapi.API{Servers: in.Cluster.APIServers(h.Name)}, Node: h.Name, Runtime: to.Name})
	}
	return s
}

func copiesImages(from, to v1alpha1.Runtime) bool {
	return from.Name == v1alpha1.Docker && to.Name == v1alpha1.Containerd
}

// changeFinding says what a change costs, or why it cannot be.
func changeFinding(in component.Context, h v1alpha1.Host) plan.Finding {
	from, to := formerRuntime(in, h), in.Cluster.RuntimeOf(h)
	kubelet, change := in.Hosts[h.Name].Kubernetes.KubeletVersion, from.Name+" gives way to "+to.Name
	if kubelet != "" && semver.MajorMinor(kubelet) != semver.MajorMinor(in.ControlPlanes().Kubernetes) {
		return plan.Finding{Host: h.Name, Blocks: true, Message: change + " during a minor upgrade of Kubernetes",
			Remedy: "Do one after the other: say runtime.name: " + from.Name + " until the upgrade is over"}
	}
	if strings.HasPrefix(from.Root+"/", to.Root+"/") || strings.HasPrefix(to.Root, from.Root+"/") {
		return plan.Finding{Host: h.Name, Blocks: true, Remedy: "Name a directory beside it in runtime.root",
			Message: fmt.Sprintf("%s, which cannot share %s with it", change, from.Root)}
	}
	pods, images := "all Pods of a host restart, without a drain", "images that are not of the bundle are pulled again"
	if in.Drains(h) {
		pods = "a node is drained, and the Pods that stay on it restart"
	}
	if copiesImages(from, to) {
		images = "images are copied"
	}
	return plan.Finding{Host: h.Name, Careful: true, Message: fmt.Sprintf("%s: %s; %s. If Kubewright installed %s, "+
		"it is then removed with all in %s, also containers and volumes that are not of Pods",
		change, pods, images, from.Name, from.Root)}
}
