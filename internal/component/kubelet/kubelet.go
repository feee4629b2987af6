// Package kubelet makes hosts nodes, or has them carry static Pods without being nodes: Kubernetes' binaries, the
// kubelet with its settings as kubeadm has them, and the credentials that it begins with. It decides by the model, the
// bundle and what machines are, and does nothing itself. Which container runtime there is, is for others to know.
package kubelet

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/systemd"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// Programs and Step are the names of the steps on each host.
const (
	Programs = "kubernetes programs"
	Step     = "kubelet"
)

const (
	// dir is where the kubelet has what it needs, and what Pods have.
	dir = "/var/lib/kubelet"
	// program is all of Kubernetes' binaries in one.
	program = "kubernetes"
)

// ProgramSteps are the step of Kubernetes' binaries for each host with a kubelet that answered, and what blocks them. A
// kubelet that runs goes on with the program that it was started from.
func ProgramSteps(in component.Context) ([]plan.Step, []plan.Finding) {
	program, found := component.Program(in.Bundle, program)
	if !found {
		return nil, []plan.Finding{{Blocks: true, Message: fmt.Sprintf("the bundle of Kubernetes %s has no program %s",
			in.Bundle.Kubernetes, program.Name),
			Remedy: "Build it again with \"kubewright bundle build\""}}
	}
	var steps []plan.Step
	for _, h := range in.Cluster.Hosts {
		if _, answered := in.Hosts[h.Name]; !answered || !in.Cluster.HasKubelet(h) {
			continue
		}
		steps = append(steps, plan.Step{
			StepID:    plan.StepID{Host: h.Name, Name: Programs},
			Resources: append(component.Members(in.Bundle, program.Name), program),
			// one that is restarted meanwhile is of the new version
			Needs:    []plan.Goal{component.Prepared(h.Name), component.Drained(h.Name)},
			Provides: []plan.Goal{component.Binaries(h.Name)},
		})
	}
	return steps, nil
}

// Steps are a step for each host with a kubelet that answered, after its binaries, and what blocks them.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	program, found := component.Program(in.Bundle, program)
	if !found {
		return nil, nil // ProgramSteps says so
	}
	var steps []plan.Step
	var problems []plan.Finding
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered || !in.Cluster.HasKubelet(h) {
			continue
		}
		config, err := configuration(in, h, f)
		if err != nil {
			problems = append(problems, plan.Finding{Host: h.Name, Blocks: true, Message: err.Error(),
				Remedy: "Correct kubelet.config in the cluster file"})
			continue
		}
		s := plan.Step{
			StepID: plan.StepID{Host: h.Name, Name: Step}, Group: cluster.GroupOf(h),
			Resources: resources(in, h, f, program, config),
			Needs:     needs(in, h), Provides: []plan.Goal{component.Kubelet(h.Name), in.KeysInUse(h)},
			Steady:  true, // one that was just started may miss a manifest that changes
			Ensures: probes(in.Cluster, h),
		}
		if in.Outdated(h) {
			s.Needs = append(s.Needs, component.APIVersionsKnown)
		}
		if in.RestartsPods(h) {
			s.Restarts = staticPods(in, h)
			s.Needs = append(s.Needs, in.Settled(h)...)
			s.Provides = append(s.Provides, component.PodsRestarted(h.Name))
		}
		if !in.ManagesPods(h) {
			s.Provides = append(s.Provides, component.StaticPods(h.Name))
		}
		// Where nothing is drained, the new settings are tried before any node is. An upgrade has its own order.
		if in.CheckpointsUnproven(h) || in.StaleCheckpoints(h) && !in.Drains(h) && !in.RestartsPods(h) {
			s.Provides = append(s.Provides, component.CheckpointsProven)
		}
		steps, problems = append(steps, s), append(problems, checkpointFindings(in, h)...)
	}
	return steps, problems
}

// needs are what the kubelet of a host waits for. Images have to be there: a node that is registered gets Pods at once.
// And one that waits long for its API server looks for it ever less often, in the end every half minute (client-go's
// reflectors).
func needs(in component.Context, h v1alpha1.Host) []plan.Goal {
	list := []plan.Goal{
		component.Binaries(h.Name), component.Images(h.Name), component.CAs(h.Name), component.APIPath(h.Name),
		component.DNSCacheAddress(h.Name), component.RuntimeChanged(h.Name), component.Drained(h.Name),
		// a kubelet that was restarted stops no static Pod before it reaches an API server
		component.APIServerGone(h.Name),
	}
	switch {
	case in.ManagesPods(h):
		list = append(list, staticPods(in, h)...)
		if !slices.Contains(h.Roles, v1alpha1.ControlPlane) { // it asks the API servers of others
			list = append(list, component.Upgraded)
		}
		return list
	case !in.Cluster.Carries(h):
		// no kubelet is to be newer than an API server that it asks
		return append(list, component.APIReady, component.CanJoin, component.Upgraded)
	case in.Cluster.IsNode(h), slices.Contains(h.Roles, v1alpha1.ControlPlane):
		return append(list, component.KeysPlaced) // the API may need its static Pods first, so we sign its certificate
	}
	return list
}

// staticPods are the goals that those of a host provide.
func staticPods(in component.Context, h v1alpha1.Host) []plan.Goal {
	return []plan.Goal{component.APIServer(h.Name), component.Member(in.Cluster.MainEtcd(), h.Name),
		component.Member(in.Cluster.EventsEtcd(), h.Name)}
}

// endFirst are the static Pods that a new kubelet would kill all at once, each before what it depends on.
func endFirst(in component.Context, h v1alpha1.Host) []resource.StaticPod {
	if !in.RestartsPods(h) {
		return nil
	}
	names := append([]string{facts.MainEtcd, facts.EventsEtcd}, component.ControlPlanePods()...)
	var list []resource.StaticPod
	for _, name := range slices.Backward(names) {
		if _, there := in.Hosts[h.Name].Kubernetes.Manifests[name+".yaml"]; there {
			list = append(list, resource.StaticPod{Name: name})
		}
	}
	return list
}

// resources are what a kubelet is on a host.
func resources(in component.Context, h v1alpha1.Host, f facts.Host, program files.Program,
	config string) []resource.Resource {
	written := []files.File{
		private(checkpoint.Config, config),
		files.NewFile(dir+"/kubeadm-flags.env", environment(in.Cluster, h)),
		private("/etc/systemd/system/"+unit, service(in.Runtime(h).Unit, in.ToolsInPath())),
		private(systemd.KubeadmDropIn, dropIn(f, program, in.Cluster.Standalone(h))+in.Cluster.RuntimeSliceDirective()),
	}
	list := []resource.Resource{
		files.Directory{Path: staticpod.Dir, Mode: 0o700}, // as kubeadm makes it
		files.Directory{Path: dir, Mode: 0o700, Purge: true},
		files.Directory{Path: "/var/log/pods", Mode: 0o750, Purge: true}, // as the kubelet makes them
		files.Directory{Path: "/var/log/containers", Purge: true},
		// for volume plugins, as the kubelet and kubeadm have it
		files.Directory{Path: "/usr/libexec/kubernetes/kubelet-plugins/volume/exec", Purge: true},
		// Pods that load modules mount it; without a kernel of its own a machine has none
		files.Directory{Path: "/lib/modules"},
		// "kubeadm upgrade" asks it for the runtime (GetNodeRegistration in cmd/kubeadm/app/util/config/cluster.go).
		files.NewFile(dir+"/instance-config.yaml",
			fmt.Sprintf("containerRuntimeEndpoint: %q\n", in.Runtime(h).Endpoint())),
	}
	list = append(list, checkpoints(in, h, written[0])...)
	var restart []resource.ID
	for _, file := range append(written, component.DropIns(in.Cluster, h, unit)...) {
		list, restart = append(list, file), append(restart, file.ID())
	}
	for _, r := range in.Cluster.EnforcedReservations() {
		file, service := reservationUnit(r, f)
		list, restart = append(list, file, service), append(restart, service.ID())
	}
	for _, r := range append(reissued(in, h), restored(in, h)...) {
		list, restart = append(list, r), append(restart, r.ID())
	}
	credentials, joined := credentials(in, h)
	if credentials != nil {
		list, restart = append(list, credentials), append(restart, credentials.ID())
	}
	list = append(list,
		systemd.Unit{Name: unit, Active: true, Enabled: true, RestartOn: restart, EndFirst: endFirst(in, h)},
		files.NewFile(facts.KubeletVersionFile, in.Bundle.Kubernetes+"\n"))
	if joined != nil {
		list = append(list, joined)
	}
	if f.Kubernetes.Joined && in.Cluster.IsNode(h) { // one that joins now registers its node by itself
		list = append(list, kubeapi.NodeRegistered{Node: h.Name, API: asked(in.Cluster, h)})
		list = append(list, podRules(in)...)
	}
	if in.Cluster.IsNode(h) {
		list = append(list, copies(in, h))
	}
	return list
}

// private is a file that only root reads (CIS Kubernetes Benchmark 4.1.1 and 4.1.9). Plans still show what changes.
func private(path, content string) files.File {
	f := files.NewFile(path, content)
	f.Mode, f.ShowMasked = 0o600, true
	return f
}

// copies are what Pods that share the node's network know of its address, and on a control plane, which is its own
// way to the API, of that. The kubelet has to know the address before them: it tells them.
func copies(in component.Context, h v1alpha1.Host) container.HostsCopies {
	known := map[string]string{h.Name: cluster.NodeAddress(h)}
	if !in.Cluster.UsesLoadBalancer(h) {
		known[in.Cluster.Endpoint.Name] = cluster.NodeAddress(h)
	}
	return container.HostsCopies{Addresses: known}
}

// asked is the API as the kubelet of a host reaches it.
func asked(c *cluster.Cluster, h v1alpha1.Host) kubeapi.API {
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return kubeapi.API{Servers: []string{c.APIServer(h)}}
	}
	return kubeapi.API{Servers: c.APIServers(h.Name)}
}
