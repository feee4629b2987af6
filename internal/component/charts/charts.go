// Package charts plans the Helm releases of the cluster file. It derives steps from the cluster model and the bundle
// and performs no I/O.
package charts

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// The names of the steps that do not belong to one chart.
const (
	ProgramStep = "helm program"
	RemovedStep = "removed charts"
)

// part is the name of the optional bundle part, and of its program.
const part = "helm"

// Steps returns a step for each chart, and the steps that install helm and uninstall removed charts. A chart that
// cannot be applied gets a finding, and its release is left alone.
func Steps(in component.Context) (steps []plan.Step, findings []plan.Finding) {
	runner := helm.Runner{API: in.API, Host: in.Executor, Program: helm.ProgramPath}
	if inherited := in.Stored.Inherited; inherited != nil {
		runner.Inherited = entries(inherited.Charts) // releases from before Kubewright kept records
	}
	program, bundled := bundledProgram(in)

	// removed uninstalls every recorded release that is not in Keep, which maps release names to namespaces.
	removed := helm.Removed{Runner: runner, Keep: map[string]string{},
		Unreadable: unreadable(in.Cluster.Applications)}
	for _, c := range in.Cluster.Charts {
		removed.Keep[c.Name] = "" // keep it in any namespace, unless the chart can be applied (see below)
	}

	// Uninstalling a release needs helm, which the host may not have. Provide a spare copy that is installed only for
	// that purpose or, if the bundle lacks helm, the command that adds helm to the bundle.
	if bundled {
		spare := program
		spare.Name = part + "-temporary"
		spare.Path = program.Path + ".tmp"
		removed.Spare = &spare
	} else {
		removed.BundleCommand = bundleCommand(in)
	}

	if bundled && len(in.Cluster.Charts) > 0 {
		steps = append(steps, plan.Step{StepID: stepID(in, ProgramStep), Application: ProgramStep, Shared: true,
			Resources: []resource.Resource{program}, Order: plan.Order{Needs: []plan.Goal{component.Access}}})
	}

	// Charts wait until the uninstall step has ended, even if it failed, because a removed release may own objects that
	// a chart is about to create. They also wait for the step that installs helm, the only one in steps so far.
	chartPrerequisites := []plan.Prerequisite{{Name: RemovedStep, Of: []plan.StepID{stepID(in, RemovedStep)},
		Ended: true}}
	for _, s := range steps {
		chartPrerequisites = append(chartPrerequisites, plan.After(s.StepID))
	}

	for _, c := range in.Cluster.Applications.Charts {
		step := in.EntryStep("chart", c.Name, c.After, c.Provides)
		if problem, found := obstacle(c, removed.BundleCommand); found {
			step.Action = plan.Unavailable{}
			findings = append(findings, problem)
		} else {
			removed.Keep[c.Name] = c.Namespace
			step.Requires = slices.Clone(chartPrerequisites)
			step.Resources = []resource.Resource{release(in, runner, c)}
			step.Timeout = c.Wait
			step.Ensures = []resource.Probe{helm.Ready{API: in.API, Timeout: c.Wait,
				Scope: workload.NewScope(in.AwaitsCustomResources(c.Name), c.Wait),
				Entry: helm.Entry{Name: c.Name, Namespace: c.Namespace}}}
		}
		steps = append(steps, step)
	}

	// When the last chart is removed, helm stays until its release is uninstalled.
	order := plan.Order{Needs: []plan.Goal{component.Access}, Replaces: []resource.ID{program.ID()}}
	providers := application.Providers(in.Cluster.Cluster)
	// Uninstall hooks need the Pod network. If a chart is one of the providers that the network depends on, the network
	// waits for this step instead.
	networkWaitsForChart := slices.ContainsFunc(in.Cluster.Charts,
		func(c v1alpha1.Chart) bool { return providers[c.Name] })
	if !networkWaitsForChart {
		order.NeedsToInstall = []plan.Goal{component.Networked}
	}
	uninstallStep := plan.Step{StepID: stepID(in, RemovedStep), Application: RemovedStep, Shared: true,
		Resources: []resource.Resource{removed}, Order: order}
	return slices.Insert(steps, 0, uninstallStep), findings
}

// unreadable names the charts and manifests that could not be read or fetched.
func unreadable(all application.Set) (names []string) {
	for _, c := range all.Charts {
		if c.Err != nil || c.Archive == nil {
			names = append(names, "chart "+c.Name)
		}
	}
	for _, m := range all.Manifests {
		if m.Err != nil {
			names = append(names, "manifest "+m.Name)
		}
	}
	return names
}

func stepID(in component.Context, name string) plan.StepID {
	return plan.StepID{Host: in.Executor, Name: name}
}

// bundledProgram returns the executor's helm. If the bundle has none, only the ID of the result is valid.
func bundledProgram(in component.Context) (p files.Program, found bool) {
	p, found = component.Program(in.BundleOf(*in.Cluster.Host(in.Executor)), part)
	p.From = p.Path
	p.Path = helm.ProgramPath
	p.Commands = nil
	return p, found
}

// bundleCommand returns the command that adds helm, and all other parts that the cluster needs, to the executor's
// bundle.
func bundleCommand(in component.Context) string {
	parts := append(in.Cluster.OptionalComponents(), part)
	slices.Sort(parts)
	return in.BundleOf(*in.Cluster.Host(in.Executor)).Request(slices.Compact(parts)...).String()
}

// obstacle returns the finding that blocks a chart, if there is one. The argument addHelm is the command that adds helm
// to the bundle, or "" if the bundle has it.
func obstacle(c application.Chart, addHelm string) (f plan.Finding, found bool) {
	f = plan.Finding{Application: c.Name, Severity: plan.Error}
	switch {
	case c.Err != nil:
		f.Message = c.Err.Error()
	case addHelm != "":
		f.Message = "the bundle does not contain helm"
		f.Remedy = "Add it with " + addHelm
	case c.Archive == nil:
		f.Message = "the chart has not been fetched"
		f.Remedy = `Run "kubewright plan", which fetches it`
	default:
		return plan.Finding{}, false
	}
	f.Message = "chart " + c.Name + ": " + f.Message
	return f, true
}

func release(in component.Context, runner helm.Runner, c application.Chart) helm.Release {
	r := helm.Release{Runner: runner, Name: c.Name, Namespace: c.Namespace, Archive: c.Archive, Values: c.MergedValues,
		Timeout: c.Wait}
	for _, other := range in.Cluster.Charts {
		if other.Name != c.Name {
			r.Others = append(r.Others, other.Name)
		}
	}
	return r
}
