package converge

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Input is what shall be and what is, as a session finds it out.
type Input struct {
	Cluster *cluster.Cluster
	// Hosts are those that answered, by name.
	Hosts map[string]facts.Host
	// Leaving are the hosts that left the cluster file, in order of their names.
	Leaving []facts.Leaver
	// Restore is a restore from a backup that is in progress; nil if there is none.
	Restore *component.Restore
	// Restored is one whose API servers are back.
	Restored *component.Restored
	// External is what is found of an etcd of the user's.
	External etcd.External
	// Bundles are all that there are, the newest first: an upgrade takes those of minor versions on its way.
	Bundles []*bundle.Bundle
	// Keys finds out what may be known of the keys of the cluster.
	Keys func() (Keys, []plan.Finding)
	// After is what the first step on a host has to wait for.
	After func(host string) []plan.Condition
}

// Components make steps of an Input.
type Components func(w Input) ([]plan.Step, []plan.Finding)

// Hosts are the components that make hosts fit to carry a cluster.
func Hosts(b *bundle.Bundle) Components {
	return func(w Input) ([]plan.Step, []plan.Finding) {
		c, onTheWay := w.context(b)
		c.All = w.contents()
		omitted := omissions{}
		steps, problems := componentSteps(c, true, omitted)
		return plan.Wire(append(steps, omitted.steps(c)...)), append(onTheWay, problems...)
	}
}

// running says that some host remembers the cluster to have been bootstrapped.
func (w Input) running() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(w.Hosts)),
		func(f facts.Host) bool { return f.Kubernetes.Formed })
}

// context is what components are told of an Input, and what to know of the way to its version of Kubernetes.
func (w Input) context(b *bundle.Bundle) (component.Context, []plan.Finding) {
	now, problems := w.stage(b)
	c := component.Context{
		Cluster: w.Cluster, Hosts: w.Hosts, Leaving: w.Leaving, Restore: w.Restore, Begin: w.After, Bundle: now.bundle,
		Ahead: now.ahead, Leaves: now.leaves, Restored: w.Restored,
		Running: w.running(),

		Executor: executor(w.Cluster, w.Hosts),
	}
	if c.Executor != "" {
		c.API = kubeapi.API{Servers: w.Cluster.APIServers(c.Executor), New: !c.Running}
	}
	return c, problems
}

// executor is the control plane that speaks with the API for the cluster: the first whose own API server is ready, or
// else the first that answered.
func executor(c *cluster.Cluster, hosts map[string]facts.Host) string {
	first := ""
	for _, h := range c.With(v1alpha1.ControlPlane) {
		f, answered := hosts[h.Name]
		if answered && f.Kubernetes.API {
			return h.Name
		}
		if answered && first == "" {
			first = h.Name
		}
	}
	return first
}

// componentSteps are the steps and problems of the components that prepare hosts, or of the others.
func componentSteps(c component.Context, preparesHosts bool, omitted omissions) (steps []plan.Step,
	problems []plan.Finding) {
	if preparesHosts {
		problems = slices.Concat(portsInUse(c), sharedAddresses(c.Cluster, c.Hosts), smallMTU(c.Cluster, c.Hosts))
	}
	for _, one := range c.All {
		if one.PreparesHosts == preparesHosts {
			s, p := one.Steps(c)
			omitted.note(c, s, p)
			steps, problems = append(steps, s...), append(problems, p...)
		}
	}
	return steps, problems
}
