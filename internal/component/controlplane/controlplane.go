// Package controlplane plans the API server, the controller manager and the scheduler as static Pods, with the same
// certificates and kubeconfigs as kubeadm. It derives steps from the cluster model and the bundle and performs no I/O.
// It does not manage etcd and only needs the members' client URLs.
package controlplane

import (
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Step is the name of the step on each control plane node.
const Step = "control plane"

// kubernetesDir is the Kubernetes configuration directory on a host, the same as kubeadm's.
const kubernetesDir = "/etc/kubernetes"

// The control plane components. Each name is also the name of the Pod, the container and the image.
const (
	apiServer         = "kube-apiserver"
	controllerManager = "kube-controller-manager"
	scheduler         = "kube-scheduler"
)

// Steps returns a step for each reachable control plane node, and the findings that block them.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	problems := missingImages(transition.ControlPlaneBundle(in))
	if len(problems) > 0 {
		return nil, problems
	}

	var steps []plan.Step
	for _, h := range in.Cluster.With(v1alpha1.ControlPlane) {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}
		s, err := controlPlane(in, h, f)
		if err != nil {
			problems = append(problems, plan.Finding{Host: h.Name, Severity: plan.Error, Message: err.Error()})
			continue
		}

		if postponesGoaway(in.Cluster, h, in.Hosts) {
			problems = append(problems, goawayNote(h))
		}
		// The host may be a former worker, whose load balancer still occupies the API port.
		if !f.Kubernetes.API && !in.Cluster.Balancer(h) {
			s.Resources = append([]resource.Resource{systemd.UnitStopped{Name: facts.BalancerUnit}}, s.Resources...)
		}
		s.Needs = needs(in, h)
		s.Provides = provides(in, h, f)
		steps = append(steps, s)
	}
	return steps, problems
}

// needs returns the goals that a control plane node waits for. For etcd these are a quorum, the local member if there
// is one, and the promotion of every member that the API server uses, because learners do not serve requests.
func needs(in component.Context, h v1alpha1.Host) []plan.Goal {
	mainEtcd := in.Cluster.MainEtcd()
	list := []plan.Goal{
		component.Images(h.Name), component.StaticPods(h.Name), component.KeysPlaced, component.APIPort(h.Name),
		component.Saved,    // a tested backup, before an upgrade that only a restore can undo
		component.Writable, // etcd has no NOSPACE alarm
	}
	// The API server uses only its local member, so a member that already has quorum is enough.
	localMemberHasQuorum := in.Restore == nil && in.Cluster.HasMember(h) && in.Hosts[h.Name].Kubernetes.Etcd.Quorum
	if !localMemberHasQuorum {
		list = append(list, component.Quorum(mainEtcd))
	}

	// During an upgrade the member and the API server are replaced together, so the API server does not wait for the
	// member. A kubelet that replaces the member first calls the local API server, which hangs for half a minute while
	// its etcd is down, unless it is stopped too.
	replacedTogether := localMemberHasQuorum &&
		(transition.Upgrades(in) || transition.ReplacesMember(in, in.Hosts[h.Name]))
	if !replacedTogether {
		list = append(list, component.Member(mainEtcd, h.Name))
	}

	usedMembers := mainEtcd.Hosts
	if in.Cluster.HasMember(h) {
		usedMembers = []v1alpha1.Host{h}
	}
	for _, m := range usedMembers {
		list = append(list, component.MemberVotes(mainEtcd, m.Name))
	}
	return append(list, needsOfEvents(in, h)...)
}

// needsOfEvents returns the goals of the events etcd that an API server waits for. An API server that is switching to
// the events etcd waits for a quorum. One that already uses it stays healthy without it, but cannot restart until it
// connects to a member (cluster.WithoutEvents). If no member responds, the step therefore waits for any member, and
// leaves the API server untouched if none comes up.
func needsOfEvents(in component.Context, h v1alpha1.Host) []plan.Goal {
	e := in.Cluster.EventsEtcd()
	list := lists.Map(e.Hosts, func(m v1alpha1.Host) plan.Goal { return component.MemberVotes(e, m.Name) })
	answers := func(m v1alpha1.Host) bool { return in.Hosts[m.Name].Kubernetes.Events.ID != "" }
	switch {
	case !component.SeparatesEvents(in.Hosts[h.Name]):
		return append(list, component.Quorum(e))
	case !slices.ContainsFunc(e.Hosts, answers):
		return append(list, component.AnyMember(e))
	}
	return list
}

// provides returns the goals that the API server on h contributes to.
func provides(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Goal {
	list := []plan.Goal{component.APIServer(h.Name), component.APIReady, component.KeysInUse}
	if !component.HasAPIServer(f) { // the remaining goals concern only API servers that already run
		return append(list, component.NewAPIServers)
	}
	list = append(list, component.RepointedEvents) // every API server uses all members of the events etcd
	if transition.Upgrades(in) {
		list = append(list, component.Upgraded)
	}
	if _, runsMember := f.Kubernetes.Manifests["etcd.yaml"]; !runsMember || !in.Cluster.HasMember(h) {
		list = append(list, component.Repointed) // it uses, or is about to use, members on other hosts
	}
	return list
}

// missingImages returns a blocking finding for each image of a control plane component that the bundle lacks.
func missingImages(b *bundle.Set) []plan.Finding {
	var problems []plan.Finding
	for _, name := range []string{apiServer, controllerManager, scheduler} {
		if _, found := b.Image(name); !found {
			problems = append(problems,
				plan.Finding{Severity: plan.Error,
					Message: fmt.Sprintf("the bundle for Kubernetes %s does not contain the %s image",
						b.Kubernetes, name),
					Remedy: component.Recreate(b)})
		}
	}
	return problems
}

// controlPlane returns the step for one control plane node.
func controlPlane(in component.Context, h v1alpha1.Host, f facts.Host) (plan.Step, error) {
	c := in.Cluster
	images := map[string]bundle.Part{}
	for _, name := range []string{apiServer, controllerManager, scheduler} {
		images[name], _ = in.BundleFrom(transition.ControlPlaneBundle(in), h).Image(name)
	}
	apiServerFiles := slices.Concat(auditFiles(c), authenticationFiles(c), admissionFiles(c))

	s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step},
		Disruption: plan.Disruption{Group: cluster.GroupOf(h)},
		Resources:  resourcesBeforePods(in, h, apiServerFiles)}
	for _, pod := range staticPods(in, h, f, images) {
		if err := addStaticPod(&s, in, h, pod, images[pod.Name], apiServerFiles); err != nil {
			return plan.Step{}, err
		}
	}

	s.Ensures = append(s.Ensures, component.APIServerReady(c, h))
	if in.Restore != nil {
		return s, nil
	}
	s.Ensures = append(s.Ensures, probes(c, h)...)
	if endsOutage := component.HasAPIServer(f) && !f.Kubernetes.API; endsOutage {
		s.Ensures = append(s.Ensures, staticpod.CaughtUp{Name: scheduler})
	}
	return s, nil
}

// resourcesBeforePods returns the resources that precede the static Pod manifests: the certificates, kubeconfigs and
// files that the Pods read, and the restarts that a new kubeconfig needs.
func resourcesBeforePods(in component.Context, h v1alpha1.Host, apiServerFiles []files.File) []resource.Resource {
	c := in.Cluster
	var list []resource.Resource
	for _, name := range component.ControlPlanePods() {
		list = append(list, component.OptionsOf(c, name).Required(c, h, name)...)
	}

	list = slices.Concat(list, certificates(in, h), kubeconfigs(in, h))
	for _, file := range append(component.ControlPlaneFiles(in, h), apiServerFiles...) {
		list = append(list, file)
	}
	if !c.Audit.Disabled {
		list = append(list, files.Directory{Path: auditDir, Mode: 0o700, Purge: true})
	}

	// The controller manager and the scheduler read their certificates only at startup, so they restart when their
	// kubeconfigs change. The API server reloads its certificates.
	return append(list, restart(controllerManager, controllerManagerConf), restart(scheduler, schedulerConf))
}

// staticPods returns the Pods that run on a control plane node, starting with the API server.
func staticPods(in component.Context, h v1alpha1.Host, f facts.Host, images map[string]bundle.Part) []corev1.Pod {
	c := in.Cluster
	pods := []corev1.Pod{
		apiServerPod(c, h, in.Hosts, images[apiServer].Name),
		controllerManagerPod(c, h, f, images[controllerManager].Name),
		schedulerPod(c, h, images[scheduler].Name),
	}
	for i := range pods {
		emulate(&pods[i], transition.EmulatedVersion(in))
		followKeys(&pods[i], in.Keys) // replace the Pod when a key rotation changes its keys
		pods[i].Spec.SecurityContext.SELinuxOptions = component.HostFilesAccess(c)
	}

	// controllers and the scheduler must not run until the restored state has been cleaned up
	if in.Restore != nil {
		return pods[:1] // only the API server
	}
	return pods
}

// addStaticPod adds a Pod's manifest and its probe to a step. For the API server, it also declares the outage. The
// argument apiServerFiles lists the configuration files whose change restarts the API server.
func addStaticPod(s *plan.Step, in component.Context, h v1alpha1.Host, pod corev1.Pod, image bundle.Part,
	apiServerFiles []files.File) error {
	c := in.Cluster
	options := component.OptionsOf(c, pod.Name)

	digests := []string{image.Content()} // replace the Pod if the image content changes under the same name
	digests = append(digests, options.Digests(c, h)...)
	if pod.Name == apiServer {
		digests = append(digests, apiServerDigests(c, apiServerFiles)...)
	}
	manifest, runningProbe, err := staticpod.Manifest(pod, digests...)
	if err != nil {
		return err
	}
	manifest.KeepEdits = options.WhereToSet()

	// inputs restarts the Pod if its files change although its manifest does not. copies moves stray copies of the
	// manifest, which the kubelet would read too, out of the manifest directory.
	inputs := options.Inputs(in, h, pod, runningProbe)
	copies := staticpod.ManifestCopies{Manifest: manifest.Path}
	if pod.Name == apiServer {
		for _, file := range apiServerFiles {
			inputs.RestartOn = append(inputs.RestartOn, file.ID())
		}
		outage := component.APIServerOutage(c, h.Name)
		outage.Causes = []resource.ID{manifest.ID(), copies.ID(), inputs.ID()}
		// The controller manager and the scheduler use only the local API server, and exit if they cannot renew their
		// Leases.
		outage.SideEffect = "a leading controller manager or scheduler may restart with its API server"
		if !in.HonorsForeignLocks() {
			outage.ForeignLock = plan.ForeignLock{}
		}
		s.Outages = []plan.Outage{outage}
	}

	s.Resources = append(s.Resources, inputs, manifest, copies)
	s.Ensures = append(s.Ensures, runningProbe)
	return nil
}

// apiServerDigests returns the digests of the files whose change must replace the API server's Pod.
func apiServerDigests(c *cluster.Cluster, apiServerFiles []files.File) []string {
	var digests []string
	for _, file := range apiServerFiles {
		// The API server reads the file at startup, and a single-file mount keeps the old content when the file is
		// replaced on the host.
		digests = append(digests, file.Digest)
	}
	// the client certificate and key are reloaded for each connection, the CA is not
	if c.Etcd.External.Wanted() {
		digests = append(digests, resource.DigestOf(c.EtcdAccess.CA))
	}
	return digests
}

// emulate adds --emulated-version, so that the component serves, stores and defaults like the given minor version. A
// value from the cluster file takes precedence.
func emulate(pod *corev1.Pod, version string) {
	const flag = "--emulated-version="
	command := &pod.Spec.Containers[0].Command
	if version != "" && !slices.ContainsFunc(*command, func(arg string) bool { return strings.HasPrefix(arg, flag) }) {
		*command = append(*command, flag+version)
	}
}

// restart returns a resource that restarts a component when its kubeconfig changes.
func restart(program, conf string) resource.Resource {
	return staticpod.Restart{Name: program, Manifest: path.Join(staticpod.Dir, program+".yaml"),
		RestartOn: []resource.ID{credential.Kubeconfig{Path: kubernetesDir + "/" + conf}.ID()}}
}

// localURL returns the URL of the API server on h.
func localURL(c *cluster.Cluster, h v1alpha1.Host) string { return "https://" + c.APIServer(h) }
