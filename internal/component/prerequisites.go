package component

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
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

// CheckAfterProviders splits a step whose resources a provider may need, and whose probes need the provider. The probes
// move to a step with the given key. Until their subject exists, they are left to a later round.
func (c Context) CheckAfterProviders(s plan.Step, key plan.Key, exists bool) []plan.Step {
	check := plan.Step{StepID: plan.StepID{Host: s.Host, Name: string(key)}}
	if s.Scope() == plan.NodeScope {
		check = plan.NodeStep(s.Host, key, s.TargetHost())
	}
	check.Requires = []plan.Prerequisite{plan.After(s.StepID)}
	check.Needs = []plan.Goal{ProvidersReady}

	if slices.Contains(s.Provides, Networked) {
		check.Provides = []plan.Goal{Networked}
	}
	if exists {
		check.Ensures, check.Timeout = s.Ensures, c.Cluster.Applications.ProviderWait()
	}
	s.Ensures = nil
	return []plan.Step{s, check}
}
