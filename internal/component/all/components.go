package all

import (
	"slices"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/preflight"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Input holds the desired state and the state that a session observed.
type Input struct {
	Cluster *cluster.Cluster
	// Stored holds the settings that the cluster remembers from earlier applies.
	Stored cluster.Stored
	// Untainted holds the nodes that are about to get a NoExecute taint.
	Untainted map[string]bool
	// Hosts holds the facts of the reachable hosts, by name.
	Hosts map[string]facts.Host
	// Leaving lists the hosts that were removed from the cluster file, sorted by name.
	Leaving []facts.Leaver
	// Restore is the restore from a backup that is in progress, or nil.
	Restore *component.Restore
	// Restored describes a restore from a backup that has progressed far enough for the API servers to run again.
	Restored *component.Restored
	// RollingBack is true if the cluster file is an earlier one to which a rollback returns.
	RollingBack bool
	// External is the observed state of the external etcd.
	External etcd.External
	// Bundles lists all available release bundles, newest first. Hosts of other platforms get their bundles from it,
	// and an upgrade those of the intermediate minor versions.
	Bundles []*bundle.Bundle
	// Keys holds the non-secret information about the cluster's keys.
	Keys keyring.Keys
	// FirstStep names the step that precedes the components' steps on every host. It may be empty.
	FirstStep string
}

// Components computes the plan steps and findings from the desired and observed state of a cluster.
type Components func(w Input) ([]plan.Step, []plan.Finding)

// Hosts returns the components that prepare hosts to run a cluster.
func Hosts(b *bundle.Bundle) Components {
	return func(w Input) ([]plan.Step, []plan.Finding) {
		c, onTheWay := w.context(b)
		c.All = w.contents()
		omitted := omissions{}
		steps, problems := componentSteps(c, true, omitted)
		steps = withoutUnusableBundles(append(steps, omitted.steps(c)...), onTheWay)
		return plan.Wire(steps), append(onTheWay, problems...)
	}
}

// upgrade returns the part of the input that determines the stage of an upgrade.
func (w Input) upgrade() upgrade.State {
	return upgrade.State{Cluster: w.Cluster, Hosts: w.Hosts, Bundles: w.Bundles, Restoring: w.Restore != nil,
		RollingBack: w.RollingBack}
}

// context returns the context that components receive, and findings about the upgrade path to the desired Kubernetes
// version and about missing bundles.
func (w Input) context(b *bundle.Bundle) (component.Context, []plan.Finding) {
	now, problems := w.upgrade().Stage(b)
	c := component.Context{
		Cluster: w.Cluster, Hosts: w.Hosts, Leaving: w.Leaving, Restore: w.Restore, FirstStep: w.FirstStep,
		Bundle: bundle.NewSet(now.Bundle, w.Bundles...), NextBundle: bundle.NewSet(now.NextBundle, w.Bundles...),
		PreviousBundle: bundle.NewSet(now.Previous, w.Bundles...), Restored: w.Restored,
		Running: inventory.Bootstrapped(w.Hosts), Stored: w.Stored, Urgent: w.Keys.Urgent, Untainted: w.Untainted,

		Executor: component.Executor(w.Cluster, w.Hosts),
	}
	if c.Executor != "" {
		c.API = kubeapi.API{Servers: w.Cluster.APIServers(c.Executor), New: !c.Running}
	}
	return c, append(problems, w.checkBundles(c, b)...)
}

// componentSteps returns the steps and problems of the components that prepare hosts or, if preparesHosts is false, of
// all other components.
func componentSteps(c component.Context, preparesHosts bool, omitted omissions) (steps []plan.Step,
	problems []plan.Finding) {
	if preparesHosts {
		problems = slices.Concat(preflight.PortsInUse(c), inventory.SharedAddresses(c.Cluster, c.Hosts),
			preflight.SmallMTU(c.Cluster, c.Hosts), preflight.Overlaps(c.Cluster, c.Hosts))
	}

	for _, one := range c.All {
		if one.PreparesHosts == preparesHosts {
			s, p := one.Steps(c)
			omitted.note(c, s, p)
			steps = append(steps, s...)
			problems = append(problems, p...)
		}
	}
	return steps, problems
}
