// Package kubelet plans the Kubernetes binaries, the kubelet with kubeadm's settings, and its initial credentials. The
// kubelet either registers the host as a node or runs standalone, with only static Pods. The package derives steps from
// the cluster model, the bundle and host facts, and performs no I/O. Other packages install the container runtime.
package kubelet

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/kubeyaml"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// Programs and Step are the names of the steps on each host.
const (
	Programs = "kubernetes programs"
	Step     = "kubelet"
)

const (
	// dir holds the kubelet's configuration and certificates, whatever its root directory is.
	dir = resource.DefaultKubeletRoot
	// program is the multi-call binary that contains all Kubernetes binaries.
	program = "kubernetes"
)

// ProgramSteps returns a step that installs the Kubernetes binaries on each reachable host with a kubelet, or the
// findings that block it. A running kubelet keeps using the binary that it was started from.
func ProgramSteps(in component.Context) ([]plan.Step, []plan.Finding) {
	if !in.Bundle.HasProgram(program) {
		return nil, []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf("the bundle for Kubernetes %s does not contain the %s binary",
				in.Bundle.Kubernetes, program),
			Remedy: component.Recreate(in.Bundle)}}
	}

	var steps []plan.Step
	for _, h := range in.Cluster.Hosts {
		if _, answered := in.Hosts[h.Name]; !answered || !in.Cluster.HasKubelet(h) {
			continue
		}
		binary, _ := component.Program(in.BundleOf(h), program)
		steps = append(steps, plan.Step{
			StepID:    plan.StepID{Host: h.Name, Name: Programs},
			Resources: append(component.Members(in.BundleOf(h), program), binary),
			// Drain first: a kubelet that restarts after this step runs the new version.
			Order: plan.Order{Needs: []plan.Goal{component.Prepared(h.Name), component.Drained(h.Name)},
				Provides: []plan.Goal{component.Binaries(h.Name)}},
		})
	}
	return steps, nil
}

// Steps returns the kubelet step for each reachable host with a kubelet, and the findings that block it. The step runs
// after the binaries are installed.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	if !in.Bundle.HasProgram(program) {
		return nil, nil // ProgramSteps reports it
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
			problems = append(problems, plan.Finding{Host: h.Name, Severity: plan.Error, Message: err.Error(),
				Remedy: "Correct kubelet.config in the cluster file"})
			continue
		}

		binary, _ := component.Program(in.BundleOf(h), program)
		s := plan.Step{
			StepID: plan.StepID{Host: h.Name, Name: Step}, Disruption: plan.Disruption{Group: cluster.GroupOf(h)},
			Resources: resources(in, h, f, binary, config),
			Order: plan.Order{Needs: needs(in, h),
				Provides: []plan.Goal{component.Kubelet(h.Name), keyuse.Goal(in, h)}},
			// Steady delays the host's next steps, because a kubelet that has just started may miss a manifest change.
			Health: plan.Health{Steady: true, Ensures: probes(in.Cluster, h)},
		}

		if onlyRelists(in, h) {
			s.Group = ""
			s.HealthyFor = timing.Hold
		}
		if transition.Outdated(in, h) { // the new kubelet must not be newer than any API server
			s.Needs = append(s.Needs, component.APIVersionsKnown)
		}
		if restartsPods(in, h) { // a kubelet of another minor version restarts the control plane and etcd Pods
			s.Restarts = staticPods(in, h)
			s.Needs = append(s.Needs, transition.Settled(in, h)...)
			s.Provides = append(s.Provides, component.PodsRestarted(h.Name))
		}
		// Static Pods wait for this step, unless the kubelet that runs now can manage them.
		if !transition.ManagesPods(in, h) {
			s.Provides = append(s.Provides, component.StaticPods(h.Name))
		}

		// New CPU or memory manager settings require the deletion of the kubelet's checkpoints, and the kubelet may
		// reject those settings. Before other nodes are drained for them, the kubelet must start on each host where it
		// has been down since such a deletion, or where the checkpoints are deleted without a drain. The second case
		// excludes a host whose static Pods restart for an upgrade, which has its own order.
		if checkpointsUnproven(in, h) ||
			(transition.StaleCheckpoints(in, h) && !transition.Drains(in, h) && !restartsPods(in, h)) {
			s.Provides = append(s.Provides, component.CheckpointsProven)
		}
		steps = append(steps, s)
		problems = append(problems, checkpointFindings(in, h)...)
		steps = append(steps, reconnectSteps(in, h)...)
	}
	return steps, problems
}

// needs returns the goals that the kubelet on h waits for. Images must be present, because a node gets Pods as soon as
// it registers. The kubelet should also not start long before its API server, because client-go's reflectors back off
// to one retry every half minute.
func needs(in component.Context, h v1alpha1.Host) []plan.Goal {
	list := []plan.Goal{
		component.Binaries(h.Name), component.Images(h.Name), component.CAs(h.Name), component.APIPath(h.Name),
		component.DNSCacheAddress(h.Name), component.RuntimeChanged(h.Name), component.Drained(h.Name),
		// A restarted kubelet does not stop static Pods until it reaches an API server.
		component.APIServerGone(h.Name),
	}

	switch {
	case transition.ManagesPods(in, h): // the running kubelet updates its static Pods before it restarts
		list = append(list, staticPods(in, h)...)
		if !slices.Contains(h.Roles, v1alpha1.ControlPlane) { // it uses the API servers on other hosts
			list = append(list, component.Upgraded)
		}
		return list
	case !in.Cluster.RunsStaticPods(h):
		// A kubelet must not be newer than any API server that it uses.
		return append(list, component.APIReady, component.CanJoin, component.Upgraded)
	case in.Cluster.IsNode(h), slices.Contains(h.Roles, v1alpha1.ControlPlane):
		// The API may depend on this kubelet's static Pods, so the kubelet cannot use TLS bootstrapping. Kubewright
		// signs its certificate directly, once the CA keys are on the control plane nodes.
		return append(list, component.KeysPlaced)
	}
	return list // a standalone kubelet on a host without the control plane role
}

// staticPods returns the goals that the static Pods on h provide.
func staticPods(in component.Context, h v1alpha1.Host) []plan.Goal {
	return []plan.Goal{component.APIServer(h.Name), component.Member(in.Cluster.MainEtcd(), h.Name),
		component.Member(in.Cluster.EventsEtcd(), h.Name)}
}

// endFirst returns the static Pods to stop before a kubelet restart that would otherwise kill them all at once. Each
// Pod is listed before the Pods that it depends on.
func endFirst(in component.Context, h v1alpha1.Host) []resource.StaticPod {
	if !restartsPods(in, h) {
		return nil
	}
	names := append([]string{facts.MainEtcd, facts.EventsEtcd}, component.ControlPlanePods()...)
	var list []resource.StaticPod
	for _, name := range slices.Backward(names) {
		if _, exists := in.Hosts[h.Name].Kubernetes.Manifests[name+".yaml"]; exists {
			list = append(list, resource.StaticPod{Name: name})
		}
	}
	return list
}

// resources returns the resources of the kubelet step on a host, in order: directories, configuration files,
// credentials, the running unit, and the repairs that need a running kubelet. The argument config is the content of
// config.yaml.
func resources(in component.Context, h v1alpha1.Host, f facts.Host, program files.Program,
	config string) []resource.Resource {
	configFile := private(checkpoint.Config, config)
	proxy := component.IgnoreProxyUnless(component.KeptProxy(in.Cluster, h, f).Kubelet)
	configFiles := []files.File{
		configFile,
		files.NewFile(resource.KubeletFlags, environment(in.Cluster, h)),
		private("/etc/systemd/system/"+unit,
			service(in.Runtime(h).Unit, hostimage.ToolsInPath(in.BundleOf(h))+proxy)),
		private(systemd.KubeadmDropIn,
			dropIn(f, program, in.Cluster.Standalone(h))+in.Cluster.RuntimeSliceDirective(h)),
	}
	list := []resource.Resource{
		files.Directory{Path: staticpod.Dir, Mode: 0o700}, // same mode as kubeadm
		files.Directory{Path: dir, Mode: 0o700, Purge: true},
		files.Directory{Path: "/var/log/pods", Mode: 0o750, Purge: true}, // same modes as the kubelet
		files.Directory{Path: "/var/log/containers", Purge: true},
		// The default volume plugin directory of the kubelet and kubeadm.
		files.Directory{Path: "/usr/libexec/kubernetes/kubelet-plugins/volume/exec", Purge: true},
		// Pods that load kernel modules mount this directory. It is missing on hosts without their own kernel.
		files.Directory{Path: "/lib/modules"},
		// "kubeadm upgrade" reads the runtime endpoint from this file (GetNodeRegistration in
		// cmd/kubeadm/app/util/config/cluster.go).
		files.NewFile(dir+"/instance-config.yaml",
			fmt.Sprintf("containerRuntimeEndpoint: %q\n", in.Runtime(h).Endpoint())),
	}
	if root := in.Cluster.KubeletOf(h).Root(); root != dir {
		list = append(list, files.Directory{Path: root, Mode: 0o700, Purge: true, KubeletRoot: true})
	}
	list = append(list, inhibitDelayFiles(in.Cluster.KubeletOf(h).Config)...)
	list = append(list, checkpoints(in, h, configFile)...)
	if f.Kubernetes.Checkpoints.Damaged != "" {
		list = append(list, checkpoint.Readable{}) // sets the damaged state files aside
	}

	// A change of any of the following resources restarts the kubelet.
	var restartOn []resource.ID
	for _, file := range append(configFiles, component.DropIns(in.Cluster, h, unit)...) {
		list = append(list, file)
		restartOn = append(restartOn, file.ID())
	}
	for _, r := range in.Cluster.EnforcedReservations(h) {
		file, service := reservationUnit(r, f)
		list = append(list, file, service)
		restartOn = append(restartOn, service.ID())
	}
	reissuedCertificates := reissued(in, h)
	restartAfterRestore := restored(in, h)
	for _, r := range append(reissuedCertificates, restartAfterRestore...) {
		list = append(list, r)
		restartOn = append(restartOn, r.ID())
	}
	credentials, joined := credentials(in, h)
	if credentials != nil {
		list = append(list, credentials)
		restartOn = append(restartOn, credentials.ID())
	}

	kubeletUnit := systemd.Unit{Name: unit, Active: true, Enabled: true, RestartOn: restartOn,
		EndFirst: endFirst(in, h)} // static Pods to stop gracefully, which the restarted kubelet would kill
	// inputs also restarts the kubelet for files that RestartOn cannot cover, such as the binary from an earlier step.
	inputs := systemd.InputsOf(kubeletUnit, program.Path)
	inputs.Writers = []resource.ID{program.ID()}
	list = append(list, kubeletUnit, inputs, systemd.KubeletCgroups{Runtime: in.Runtime(h).Units()},
		files.NewFile(facts.KubeletVersionFile, in.Bundle.Kubernetes+"\n"))
	if joined != nil {
		list = append(list, joined)
	}
	if f.Kubernetes.Joined && in.Cluster.IsNode(h) { // a kubelet that is joining now registers its Node anyway
		list = append(list, kubenode.Registered{Node: h.Name, API: kubeletAPI(in.Cluster, h)})
		list = append(list, podRules(in)...)             // restarts Pods whose nftables rules were flushed
		list = append(list, resolverCopies(in, h, f)...) // restarts CoreDNS if the host's name servers changed
		list = append(list, currentImages(in, h)...)     // restarts add-ons that missed a patch
		list = append(list, workingPods(in, h)...)       // restarts add-ons that run but do not work
	}
	if in.Cluster.IsNode(h) {
		list = append(list, hostsCopies(in, h)) // updates /etc/hosts in host-network Pods
	}
	return list
}

// private returns a file that only root can read (CIS Kubernetes Benchmark 4.1.1 and 4.1.9). Plans still show its
// changes.
func private(path, content string) files.File {
	f := files.NewFile(path, content)
	f.Mode = 0o600
	f.ShowMasked = true
	return f
}

// hostsCopies returns a resource that updates the copies of /etc/hosts in host-network Pods with the node's address. On
// a control plane node, which uses its own API server, it also updates the endpoint's address. It must come after the
// kubelet's restart, because the kubelet supplies the address to Pods.
func hostsCopies(in component.Context, h v1alpha1.Host) container.HostsCopies {
	known := map[string]string{h.Name: cluster.NodeAddress(h)}
	if !in.Cluster.UsesLoadBalancer(h) {
		known[in.Cluster.Endpoint.Name] = cluster.NodeAddress(h)
	}
	return container.HostsCopies{Addresses: known}
}

// currentImages returns the resource that restarts the add-ons on h that run an outdated image. It must come after the
// images are loaded. Docker has none, because the IDs of its images depend on its storage settings.
func currentImages(in component.Context, h v1alpha1.Host) []resource.Resource {
	images := map[string]container.MarkedImage{}
	for name, mark := range in.Bundle.ImageMarks() {
		if image, found := in.BundleOf(h).ImageNamed(name); found {
			images[mark] = container.MarkedImage{Name: name, ID: image.Content()}
		}
	}
	if len(images) == 0 || in.Cluster.RuntimeOf(h).Name == v1alpha1.Docker {
		return nil
	}
	return []resource.Resource{container.CurrentImages{Images: images}}
}

// resolverCopies returns the resource that restarts CoreDNS when the name servers that it inherits from h change.
func resolverCopies(in component.Context, h v1alpha1.Host, f facts.Host) []resource.Resource {
	if in.Cluster.Addons.CoreDNS.Disabled {
		return nil
	}
	path, set := kubeyaml.Merge(hostSettings(f), in.Cluster.KubeletOf(h).Config)["resolvConf"].(string)
	if !set {
		path = "/etc/resolv.conf"
	}
	return []resource.Resource{container.ResolverCopies{Path: path, StopPod: []string{bundle.ProgramPath("crictl"),
		"--runtime-endpoint", in.Runtime(h).Endpoint(), "--timeout", "1m", "stopp"}}}
}

// kubeletAPI returns the API servers that the kubelet on h can use.
func kubeletAPI(c *cluster.Cluster, h v1alpha1.Host) kubeapi.API {
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return kubeapi.API{Servers: []string{c.APIServer(h)}}
	}
	return kubeapi.API{Servers: c.APIServers(h.Name)}
}
