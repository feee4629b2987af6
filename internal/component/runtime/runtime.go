// Package runtime gives hosts a container runtime and the images that their roles need. Which runtime is a seam: each
// is an engine in a file of its own. It decides by the model, the bundle and what machines are, and does nothing
// itself.
package runtime

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Step and Images are the names of the steps on each host.
const (
	Step   = "container runtime"
	Images = "images"
)

// engine is a container runtime.
type engine struct {
	// packages of the distribution that it needs on a host, by Debian's names.
	packages func(facts.Host) []string
	// programs of the bundle that make it up, in the order in which they come.
	programs []string
	// resources are what it is on a host, after its binaries and what all runtimes have.
	resources func(in component.Context, h v1alpha1.Host, pause string) []resource.Resource
	// pods are what it runs for the kubelet.
	pods container.Pods
	// ensures is what has to be healthy then.
	ensures []resource.Probe
	// findings are what it cannot do on a host, or what upstream does not support; may be nil.
	findings func(in component.Context, h v1alpha1.Host) []plan.Finding
	// images are loaded into it.
	images func(in component.Context, h v1alpha1.Host, images []containerd.Image) resource.Resource
}

// engineOf is the engine that the cluster file names for a host. It was checked to name one.
func engineOf(r v1alpha1.Runtime) engine {
	engines := map[string]func(v1alpha1.Runtime) engine{
		v1alpha1.Containerd: containerdEngine,
		v1alpha1.Docker:     dockerEngine,
		v1alpha1.CRIO:       crioEngine,
	}
	return engines[r.Name](r)
}

// needed says whether anything runs in containers on a host: a load balancer is a service of its own.
func needed(h v1alpha1.Host) bool {
	return cluster.RunsContainers(h)
}

// Steps are those of each host that answered and carries containers, and what blocks them.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	if lacking := Lacking(in.Cluster, in.Bundle); lacking != nil {
		return nil, lacking
	}
	var steps []plan.Step
	var problems []plan.Finding
	for _, h := range in.Cluster.Hosts {
		if _, answered := in.Hosts[h.Name]; !answered || !needed(h) {
			continue
		}
		e := engineOf(in.Cluster.RuntimeOf(h))
		if keepsContainerd(in, h) {
			e = onContainerd(e, in, h)
		}
		programs, pause, lacking := parts(in, e)
		if len(lacking) > 0 {
			return nil, lacking
		}
		if e.findings != nil {
			problems = append(problems, e.findings(in, h)...)
		}
		s := plan.Step{
			StepID: plan.StepID{Host: h.Name, Name: Step}, Group: cluster.GroupOf(h),
			Resources: slices.Concat(programs, cniDirectories(), earlierCNI(in, h), e.resources(in, h, pause)),
			Ensures:   e.ensures, Needs: []plan.Goal{component.Prepared(h.Name)},
		}
		if in.ChangesRuntime(h) {
			s, problems = changeStep(in, h, s), append(problems, changeFinding(in, h))
		} else if rootMoves(in, h) {
			s.Restarts, problems = stoppedWithPods(in, h), append(problems, moveFinding(in, h))
		}
		// While the last differs, the step runs, and the host remembers by which runtime a reset stops Pods.
		s.Resources = append(s.Resources, podNetwork(in), e.pods, crictlConfig(in.Runtime(h)))
		steps = append(steps, s)
		if in.RuntimeUnproven(h) {
			steps = append(steps, proofStep(in, h))
		}
		if !in.ChangesRuntime(h) {
			steps = append(steps, imagesStep(in, h, e, plan.After(s.StepID)))
		} else if in.ChangesRuntimeLast(h) { // until then, new Pods start by the old runtime
			steps = append(steps, imagesStep(in, h, engineOf(formerRuntime(in, h)), in.First(h.Name)...))
		}
	}
	return steps, problems
}

// parts are the binaries of an engine, and the image that holds a Pod's namespaces.
func parts(in component.Context, e engine) (programs []resource.Resource, pause string, problems []plan.Finding) {
	b := in.Bundle
	lacks := func(what string) {
		problems = append(problems,
			plan.Finding{Blocks: true, Message: fmt.Sprintf("the bundle of Kubernetes %s has no %s", b.Kubernetes,
				what),
				Remedy: "Build it again with \"kubewright bundle build\""})
	}
	for _, name := range e.programs {
		p, found := component.Program(b, name)
		if !found {
			lacks("program " + name)
		}
		// Installers of network plugins bring their own portmap, loopback and others.
		p.Replaceable = name == "cni" && in.Cluster.Network.Plugin == v1alpha1.NoPlugin
		programs = append(append(programs, component.Members(b, name)...), p)
	}
	image, found := b.Image("pause")
	if !found {
		lacks("image pause")
	}
	return programs, image.Name, problems
}

func crictlConfig(r facts.ContainerRuntime) files.File {
	return files.NewFile(container.CrictlConfig, fmt.Sprintf(
		"# Kubewright wrote this, and writes it again when it is changed here.\n"+
			"runtime-endpoint: %s\nimage-endpoint: %[1]s\ntimeout: 10\n", r.Endpoint()))
}

// removePods is the command that has a runtime stop and remove all Pods.
func removePods(r facts.ContainerRuntime) []string {
	return []string{bundle.ProgramPath("crictl"), "--runtime-endpoint", r.Endpoint(), "--timeout", "2m",
		"rmp", "--all", "--force"}
}

// CAsOnHosts is where hosts with a runtime have the certificates that a registry is trusted by.
func CAsOnHosts(runtime string, r v1alpha1.Registry) string {
	switch runtime {
	case v1alpha1.CRIO:
		return crioCAsPath(r.Host, r.Host)
	case v1alpha1.Docker:
		return dockerCAsPath(r.Host, r.Host)
	}
	return containerdCAsPath(cluster.Registry{Registry: r})
}
