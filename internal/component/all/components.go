package all

import (
	"slices"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/policy"
	"github.com/kubewright/kubewright/internal/component/registry"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Input holds the desired state and the state that a session observed.
type Input struct {
	Cluster *cluster.Cluster
	// ClusterID is the cluster's random identifier.
	ClusterID string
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
	// BackupInventory is the inventory in the backup that is being restored, if any.
	BackupInventory facts.Inventory
	// RollingBack is true if the cluster file is an earlier one to which a rollback returns.
	RollingBack bool
	// External is the observed state of the external etcd.
	External etcd.External
	// Bundles lists all available release bundles, newest first. Hosts of other platforms get their bundles from it,
	// and an upgrade those of the intermediate minor versions.
	Bundles []*bundle.Bundle
	// Keys holds the information about the cluster's keys.
	Keys keyring.Keys
	// Policies holds what was observed about NetworkPolicies, and what the user has allowed.
	Policies policy.Observed
	// FirstStep names the step that precedes the components' steps on every host. It may be empty.
	FirstStep string

	// enforcement is the decision about NetworkPolicies, which build makes.
	enforcement policy.Decision
}

// Components computes the plan steps and findings from the desired and observed state of a cluster.
type Components func(in Input) ([]plan.Step, []plan.Finding)

// Hosts returns the components that prepare hosts to run a cluster.
func Hosts(b *bundle.Bundle) Components {
	return func(in Input) ([]plan.Step, []plan.Finding) {
		c, upgradeFindings := in.context(b)
		c.All = in.contents()
		omitted := omissions{}
		steps, problems := componentSteps(c, true, omitted)
		steps = withoutUnusableBundles(append(steps, omitted.steps(c)...), upgradeFindings)
		return plan.Wire(steps), append(upgradeFindings, problems...)
	}
}

// upgrade returns the part of the input that determines the stage of an upgrade.
func (in Input) upgrade() upgrade.State {
	return upgrade.State{Cluster: in.Cluster, Hosts: in.Hosts, Bundles: in.Bundles, Restoring: in.Restore != nil,
		RollingBack: in.RollingBack}
}

// context returns the context that components receive, and findings about the upgrade path to the desired Kubernetes
// version and about missing bundles.
func (in Input) context(b *bundle.Bundle) (component.Context, []plan.Finding) {
	stage, problems := in.upgrade().Stage(b)
	c := component.Context{
		Cluster: in.Cluster, Hosts: in.Hosts, Leaving: in.Leaving, Restore: in.Restore, FirstStep: in.FirstStep,
		Bundle: bundle.NewSet(stage.Bundle, in.Bundles...), NextBundle: bundle.NewSet(stage.NextBundle, in.Bundles...),
		PreviousBundle: bundle.NewSet(stage.Previous, in.Bundles...), Restored: in.Restored,
		Running: inventory.Bootstrapped(in.Hosts), Stored: in.Stored, Urgent: in.Keys.Urgent, Untainted: in.Untainted,

		Executor: component.Executor(in.Cluster, in.Hosts), ClusterID: in.ClusterID,
	}
	if c.Executor != "" {
		c.API = kubeapi.API{Servers: in.Cluster.APIServers(c.Executor), New: !c.Running}
	}
	c.Cluster = registry.WithNodeLogin(c, in.Keys.NewNodePassword)
	return c, append(problems, in.checkBundles(c, b)...)
}

// componentSteps returns the steps and problems of the components that prepare hosts or, if preparesHosts is false, of
// all other components. It adds to omitted the hosts for which a blocked component may have left out steps.
func componentSteps(c component.Context, preparesHosts bool, omitted omissions) (steps []plan.Step,
	problems []plan.Finding) {
	if preparesHosts {
		problems = slices.Concat(assess.PortsInUse(c), inventory.SharedAddresses(c.Cluster, c.Hosts),
			assess.SmallMTU(c.Cluster, c.Hosts), assess.Overlaps(c.Cluster, c.Hosts))
	}

	for _, candidate := range c.All {
		if candidate.PreparesHosts == preparesHosts {
			newSteps, newProblems := candidate.Steps(c)
			omitted.note(c, newSteps, newProblems)
			steps = append(steps, newSteps...)
			problems = append(problems, newProblems...)
		}
	}
	return steps, problems
}
