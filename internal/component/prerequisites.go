package component

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// Prerequisites returns what the user must install before nodes can run ordinary Pods: a network plugin or a cloud
// controller that no entry provides. A workload's rollout check reports these prerequisites, unless its Pods tolerate
// the taints of new nodes.
func Prerequisites(c *cluster.Cluster) kubenode.Prerequisites {
	provided := Provided(c)
	return kubenode.Prerequisites{Plugin: c.Network.Plugin == v1alpha1.NoPlugin && !provided.Plugin,
		CloudController: c.CloudProvider != "" && !provided.CloudController}
}

// Provided returns the prerequisites that manifests and charts install.
func Provided(c *cluster.Cluster) kubenode.Prerequisites {
	return kubenode.Prerequisites{Plugin: c.Provided(v1alpha1.ProvidesNetwork),
		CloudController: c.Provided(v1alpha1.ProvidesCloudController)}
}

// EntryStep returns the step of a manifest or chart, without resources. The kind is "manifest" or "chart".
func (c Context) EntryStep(kind, name string, after []string, provides v1alpha1.Capability) plan.Step {
	s := plan.Step{StepID: plan.StepID{Host: c.Executor, Name: kind + " " + name}, Application: name,
		Order: plan.Order{Needs: []plan.Goal{Access}, Provides: []plan.Goal{ApplicationReady(name)}}}
	for _, other := range after {
		s.Needs = append(s.Needs, ApplicationReady(other))
	}
	if !application.Providers(c.Cluster.Cluster)[name] {
		s.NeedsToInstall = []plan.Goal{Networked, AddonsReady}
	}
	if provides != "" { // an operator updates its DaemonSet only after the entry's own objects are ready
		s.HealthyFor = timing.Hold
	}
	return s
}

// AwaitsCustomResources reports whether an entry is ready only once its custom resources are, because another entry
// comes after it. Those of a provider are not awaited: they may need the network, or stay unready while a node is down.
func (c Context) AwaitsCustomResources(name string) bool {
	var prerequisites []string
	for _, m := range c.Cluster.Manifests {
		prerequisites = append(prerequisites, m.After...)
	}
	for _, chart := range c.Cluster.Charts {
		prerequisites = append(prerequisites, chart.After...)
	}
	return slices.Contains(prerequisites, name) && !application.Providers(c.Cluster.Cluster)[name]
}

// CheckAfterProviders splits a step in two, to avoid a deadlock with a provider (a manifest or chart that installs the
// network plugin or cloud controller). The provider may need the step's resources, while the step's probes need the
// provider. The probes therefore move to a second step, named by key, that waits for the providers. If subjectExists is
// false, there is nothing to probe yet, and the probes are left to a later round.
func (c Context) CheckAfterProviders(step plan.Step, key plan.Key, subjectExists bool) []plan.Step {
	check := plan.Step{StepID: plan.StepID{Host: step.Host, Name: string(key)}}
	if step.Scope() == plan.NodeScope { // the check concerns the same node as the step
		check = plan.NodeStep(step.Host, key, step.TargetHost())
	}
	check.Requires = []plan.Prerequisite{plan.After(step.StepID)}
	check.Needs = []plan.Goal{ProvidersReady}

	// Steps that wait for the goal Networked must also wait for the probes, which move to the check.
	if slices.Contains(step.Provides, Networked) {
		check.Provides = []plan.Goal{Networked}
	}
	if subjectExists {
		check.Ensures = step.Ensures
		check.Timeout = c.Cluster.Applications.ProviderWait()
	}
	step.Ensures = nil
	return []plan.Step{step, check}
}
