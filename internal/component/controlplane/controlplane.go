// Package controlplane makes hosts control planes: API server, controller manager and scheduler as static Pods, with
// their certificates and kubeconfigs, as kubeadm has them. It decides by the model and the bundle, does nothing itself,
// and knows nothing of etcd but where its members answer.
package controlplane

import (
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/systemd"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// Step is the name of the step on each control plane.
const Step = "control plane"

// kubernetesDir is where a machine has what is Kubernetes', as kubeadm has it.
const kubernetesDir = "/etc/kubernetes"

// The programs, which are Pods, containers and images of the same names.
const (
	apiServer         = "kube-apiserver"
	controllerManager = "kube-controller-manager"
	scheduler         = "kube-scheduler"
)

// Steps are a step for each control plane that answered, and what blocks them.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	images, problems := images(in.ControlPlanes())
	if len(problems) > 0 {
		return nil, problems
	}
	var steps []plan.Step
	for _, h := range in.Cluster.With(v1alpha1.ControlPlane) {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}
		s, err := controlPlane(in, h, f, images)
		if err != nil {
			problems = append(problems, plan.Finding{Host: h.Name, Blocks: true, Message: err.Error()})
			continue
		}
		if !f.Kubernetes.API && !in.Cluster.Balancer(h) { // it was a worker, whose load balancer has the port
			s.Resources = append([]resource.Resource{systemd.UnitStopped{Name: facts.BalancerUnit}}, s.Resources...)
		}
		s.Needs, s.Provides = needs(in, h), provides(in, h, f)
		steps = append(steps, s)
	}
	return steps, problems
}

// needs are what a control plane waits for. Of its etcd that is a quorum, its own member if it has one, and that all
// members vote which it asks: learners answer nobody.
func needs(in component.Context, h v1alpha1.Host) []plan.Goal {
	main := in.Cluster.MainEtcd()
	list := []plan.Goal{
		component.Images(h.Name), component.StaticPods(h.Name), component.KeysPlaced, component.APIPort(h.Name),
		component.Saved, component.Writable,
	}
	beside := in.Restore == nil && in.Cluster.HasMember(h) && in.Hosts[h.Name].Kubernetes.Etcd.Quorum
	if !beside {
		list = append(list, component.Quorum(main))
	}
	// In an upgrade both change at once: a kubelet that replaces the member asks the API server beside it first, and
	// that one hangs for half a minute while its etcd is away, unless it is away itself.
	if !beside || !in.Upgrades() && !in.ReplacesMember(in.Hosts[h.Name]) {
		list = append(list, component.Member(main, h.Name))
	}
	asked := main.Hosts
	if in.Cluster.HasMember(h) {
		asked = []v1alpha1.Host{h}
	}
	for _, m := range asked {
		list = append(list, component.MemberVotes(main, m.Name))
	}
	return append(list, needsOfEvents(in, h)...)
}

// needsOfEvents are what an API server waits for of the etcd for events. One that is told of it now waits for its
// quorum. One that knows it is healthy without it, but does not start again before it is connected to some member
// (cluster.WithoutEvents): if none answers, it waits for one of them, so that it is left as it is if none comes.
func needsOfEvents(in component.Context, h v1alpha1.Host) []plan.Goal {
	e := in.Cluster.EventsEtcd()
	var list []plan.Goal
	for _, m := range e.Hosts {
		list = append(list, component.MemberVotes(e, m.Name))
	}
	answers := func(m v1alpha1.Host) bool { return in.Hosts[m.Name].Kubernetes.Events.ID != "" }
	switch {
	case !component.SeparatesEvents(in.Hosts[h.Name]):
		return append(list, component.Quorum(e))
	case !slices.ContainsFunc(e.Hosts, answers):
		return append(list, component.AnyMember(e))
	}
	return list
}

// provides are what comes about with the API server of a host.
func provides(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Goal {
	list := []plan.Goal{component.APIServer(h.Name), component.APIReady, component.KeysInUse}
	if !component.Serves(f) {
		return append(list, component.NewAPIServers)
	}
	list = append(list, component.RepointedEvents) // each asks all members of that
	if in.Upgrades() {
		list = append(list, component.Upgraded)
	}
	if _, member := f.Kubernetes.Manifests["etcd.yaml"]; !member || !in.Cluster.HasMember(h) {
		list = append(list, component.Repointed) // it asked others than the one beside it, or is to do so
	}
	return list
}

// images are those of the binaries, by their names.
func images(b *bundle.Bundle) (map[string]bundle.Part, []plan.Finding) {
	list := map[string]bundle.Part{}
	var problems []plan.Finding
	for _, name := range []string{apiServer, controllerManager, scheduler} {
		image, found := b.Image(name)
		if !found {
			problems = append(problems,
				plan.Finding{Blocks: true, Message: fmt.Sprintf("the bundle of Kubernetes %s has no image %s",
					b.Kubernetes, name),
					Remedy: "Build it again with \"kubewright bundle build\""})
		}
		list[name] = image
	}
	return list, problems
}

// controlPlane is the step of one host.
func controlPlane(in component.Context, h v1alpha1.Host, f facts.Host, images map[string]bundle.Part) (plan.Step,
	error) {
	c := in.Cluster
	s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step}, Group: cluster.GroupOf(h)}
	for _, name := range component.ControlPlanePods() {
		s.Resources = append(s.Resources, component.OptionsOf(c, name).Required(c, h, name)...)
	}
	s.Resources = slices.Concat(s.Resources, certificates(in, h), kubeconfigs(in, h))
	settings := slices.Concat(auditFiles(c), authenticationFiles(c), admissionFiles(c))
	for _, file := range append(in.ControlPlaneFiles(h), settings...) {
		s.Resources = append(s.Resources, file)
	}
	if !c.Audit.Disabled {
		s.Resources = append(s.Resources, files.Directory{Path: auditDir, Mode: 0o700, Purge: true})
	}
	// These two read their certificates only when they start; API servers reload theirs.
	s.Resources = append(s.Resources, restart(controllerManager, controllerManagerConf),
		restart(scheduler, schedulerConf))
	pods := []corev1.Pod{
		apiServerPod(c, h, in.Hosts, images[apiServer].Name),
		controllerManagerPod(c, h, f, images[controllerManager].Name),
		schedulerPod(c, h, images[scheduler].Name),
	}
	for i := range pods {
		emulate(&pods[i], in.Emulated())
		followKeys(&pods[i], in.Keys)
	}
	if in.Restore != nil { // what acts on its own account waits until the state of the cluster is put right
		pods = pods[:1]
	}
	for _, pod := range pods {
		reads := []string{images[pod.Name].Content()} // an image of the same name with other content is another Pod
		reads = append(reads, component.OptionsOf(c, pod.Name).Digests(c, h)...)
		if pod.Name == apiServer {
			for _, file := range settings {
				// It is read at the start, and a file that is mounted alone stays what it was in a container when
				// another takes its place.
				reads = append(reads, file.Digest)
			}
			if c.Etcd.External.Wanted() { // its certificate and key it reads with each connection
				reads = append(reads, resource.DigestOf(c.EtcdAccess.CA))
			}
		}
		manifest, runs, err := staticpod.Manifest(pod, reads...)
		if err != nil {
			return plan.Step{}, err
		}
		s.Resources, s.Ensures = append(s.Resources, manifest, container.ManifestCopies{Manifest: manifest.Path}),
			append(s.Ensures, runs)
		if pod.Name == apiServer {
			outage := component.APIServerOutage(c, h.Name)
			outage.Causes = []resource.ID{manifest.ID(), container.ManifestCopies{Manifest: manifest.Path}.ID()}
			s.Outages = []plan.Outage{outage}
		}
	}
	s.Ensures = append(s.Ensures, component.APIServerReady(c, h))
	if in.Restore != nil {
		return s, nil
	}
	s.Ensures = append(s.Ensures, probes(c, h)...)
	return s, nil
}

// emulate has a program serve, store and default as another minor version does, unless the cluster file says which.
func emulate(pod *corev1.Pod, version string) {
	const flag = "--emulated-version="
	command := &pod.Spec.Containers[0].Command
	if version != "" && !slices.ContainsFunc(*command, func(arg string) bool { return strings.HasPrefix(arg, flag) }) {
		*command = append(*command, flag+version)
	}
}

// restart has a program restarted when its kubeconfig changes.
func restart(program, conf string) resource.Resource {
	return container.PodRestart{Name: program, Manifest: path.Join(staticpod.Dir, program+".yaml"),
		RestartOn: []resource.ID{credential.Kubeconfig{Path: kubernetesDir + "/" + conf}.ID()}}
}

// localURL is the API server of a control plane itself.
func localURL(c *cluster.Cluster, h v1alpha1.Host) string { return "https://" + c.APIServer(h) }
