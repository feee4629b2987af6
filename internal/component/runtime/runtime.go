// Package runtime plans the container runtime on each host and the images that the host's roles need. Each runtime is
// described by an engine value in its own file. The package derives steps from the cluster model, the bundle and host
// facts, and performs no I/O.
package runtime

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Step and Images are the names of the steps on each host.
const (
	Step   = "container runtime"
	Images = "images"
)

// engine describes a container runtime.
type engine struct {
	// packages returns the Debian names of the packages that the runtime needs on a host.
	packages func(facts.Host) []string
	// programs lists the runtime's binaries in the bundle, in installation order.
	programs []string
	// resources returns the runtime's own resources on a host. They follow its binaries and the resources common to all
	// runtimes.
	resources func(in component.Context, h v1alpha1.Host, pause string) []resource.Resource
	// pods describes how to find and remove the kubelet's Pods.
	pods container.Pods
	// ensures are the probes that must pass after the step.
	ensures []resource.Probe
	// findings returns the runtime's limitations on a host and unsupported combinations. It may be nil.
	findings func(in component.Context, h v1alpha1.Host) []plan.Finding
	// images returns the resource that loads images into the runtime.
	images func(in component.Context, h v1alpha1.Host, images []containerd.Image) resource.Resource
}

// engineOf returns the engine for a runtime from the cluster file, which has been validated.
func engineOf(r v1alpha1.Runtime) engine {
	engines := map[string]func(v1alpha1.Runtime) engine{
		v1alpha1.Containerd: containerdEngine,
		v1alpha1.Docker:     dockerEngine,
		v1alpha1.CRIO:       crioEngine,
	}
	return engines[r.Name](r)
}

// needed reports whether a host runs containers. A dedicated load balancer host does not, because HAProxy is a systemd
// service.
func needed(h v1alpha1.Host) bool {
	return cluster.RunsContainers(h)
}

// Steps returns the steps for each reachable host that runs containers, and their findings.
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

		hostEngine := engineOf(in.Cluster.RuntimeOf(h))
		if keepsContainerd(in, h) { // the host's own Docker runs on the bundle's containerd
			hostEngine = onContainerd(hostEngine, in, h)
		}
		programs, pause, lacking := parts(in, h, hostEngine)
		if len(lacking) > 0 {
			return nil, lacking
		}

		problems = append(problems, handlerFindings(in, h)...)
		if hostEngine.findings != nil {
			problems = append(problems, hostEngine.findings(in, h)...)
		}

		step, findings := runtimeStep(in, h, hostEngine, programs, pause)
		problems = append(problems, findings...)
		steps = append(steps, step)
		if transition.RuntimeUnproven(in, h) { // an earlier apply stopped halfway through a runtime change
			steps = append(steps, proofStep(in, h))
		}
		// During a runtime change, the runtime step itself loads the images into the new runtime.
		if !transition.ChangesRuntime(in, h) {
			steps = append(steps, imagesStep(in, h, hostEngine, plan.After(step.StepID)))
		} else if transition.ChangesRuntimeLast(in, h) {
			// Until the change, new Pods start under the old runtime, so the old runtime needs the images too.
			steps = append(steps, imagesStep(in, h, engineOf(formerRuntime(in, h)), in.First(h.Name)...))
		}
	}
	return steps, problems
}

// runtimeStep returns the step that installs the runtime on a host. The findings announce that the step replaces
// another runtime, moves the runtime's root directory or rebuilds a damaged store.
func runtimeStep(in component.Context, h v1alpha1.Host, e engine, programs []resource.Resource,
	pause string) (plan.Step, []plan.Finding) {
	s := plan.Step{
		StepID:     plan.StepID{Host: h.Name, Name: Step},
		Disruption: plan.Disruption{Group: cluster.GroupOf(h), Rollout: in.Rollout(h)},
		Resources: slices.Concat(programs, selinuxLabels(in, h), cniDirectories(), earlierCNI(in, h),
			e.resources(in, h, pause)),
		Health: plan.Health{Ensures: e.ensures},
		Order:  plan.Order{Needs: []plan.Goal{component.Prepared(h.Name)}},
	}

	var findings []plan.Finding
	if transition.ChangesRuntime(in, h) {
		s = changeStep(in, h, s)
		findings = append(findings, changeFinding(in, h))
	} else {
		if rootMoves(in, h) {
			s.Restarts = stoppedWithPods(in, h)
			findings = append(findings, moveFinding(in, h))
		}
		if f, damaged := storeFinding(in.Cluster, h, in.Hosts[h.Name]); damaged {
			s = rebuildStep(in, h, s, len(programs)) // insert the rebuild right after the binaries
			findings = append(findings, f)
		}
	}

	// The crictl configuration comes last. The step reruns until that file is written, so the host always records how a
	// reset must stop its Pods.
	s.Resources = append(s.Resources, podNetwork(in, h), e.pods, crictlConfig(in.Runtime(h)))
	return s, findings
}

// parts returns the binaries of an engine and the name of the pause image, with a finding for each one that the bundle
// lacks.
func parts(in component.Context, h v1alpha1.Host, e engine) (programs []resource.Resource, pause string,
	problems []plan.Finding) {
	b := in.BundleOf(h)
	reportMissing := func(what string) {
		problems = append(problems,
			plan.Finding{Severity: plan.Error,
				Message: fmt.Sprintf("the bundle for Kubernetes %s does not contain the %s", b.Kubernetes,
					what),
				Remedy: component.Recreate(in.Bundle)})
	}

	for _, name := range e.programs {
		program, found := component.Program(b, name)
		if !found {
			reportMissing("binary " + name)
		}
		// Network plugin installers overwrite portmap, loopback and others with their own versions.
		program.Replaceable = name == "cni"
		program.ReplacesOlder = program.Replaceable && in.Cluster.Network.Plugin != v1alpha1.NoPlugin
		programs = append(programs, component.Members(b, name)...)
		programs = append(programs, program)
	}

	image, found := b.Image("pause")
	if !found {
		reportMissing("pause image")
	}
	return programs, image.Name, problems
}

// startCopy returns the drop-in with which a runtime's unit copies its configuration files when it starts, and the
// reload without which systemd would miss it.
func startCopy(unit string, paths ...string) []resource.Resource {
	dropIn := files.NewFile(facts.UnitDir+"/"+unit+".d/"+systemd.StartCopyDropIn,
		files.Header+".\n"+systemd.StartCopyDirectives(unit, paths...))
	return []resource.Resource{dropIn, systemd.Reloaded{Name: "drop-in of " + unit, After: []resource.ID{dropIn.ID()}}}
}

func crictlConfig(r facts.ContainerRuntime) files.File {
	return files.NewFile(container.CrictlConfig, fmt.Sprintf(
		files.Header+".\n"+
			"runtime-endpoint: %s\nimage-endpoint: %[1]s\ntimeout: 10\n", r.Endpoint()))
}

// removePods returns the command that stops and removes all Pods of a runtime.
func removePods(r facts.ContainerRuntime) []string {
	return []string{bundle.ProgramPath("crictl"), "--runtime-endpoint", r.Endpoint(), "--timeout", "2m",
		"rmp", "--all", "--force"}
}

// CAsOnHosts returns the path of a registry's CA certificates on hosts with the given runtime.
func CAsOnHosts(runtime string, r v1alpha1.Registry) string {
	switch runtime {
	case v1alpha1.CRIO:
		return crioCAsPath(r.Host, r.Host)
	case v1alpha1.Docker:
		return dockerCAsPath(r.Host, r.Host)
	}
	return containerdCAsPath(cluster.Registry{Registry: r})
}
