package policy

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Observed holds what Decide needs besides the facts of the hosts. The zero value stands for a cluster without
// policies.
type Observed struct {
	// Found is empty if the query failed. Failure is then the reason.
	Found   kubeapi.Policies
	Failure string
	// Allowed is true if the user lets dormant policies take effect.
	Allowed bool
	// Limited is true if the apply changes only some hosts.
	Limited bool
	// StoredFile is true in a restore and a rollback, whose cluster file the user cannot edit.
	StoredFile bool
}

// Decision states what enforces NetworkPolicies after an apply.
type Decision struct {
	Enforcer cluster.Enforcer
	// KeepsObjects is true if the API objects must stay as they are: it is unknown whether the enforcer is installed,
	// or the bundle cannot describe it.
	KeepsObjects bool
	// OtherNodes names the nodes that are not in the cluster file, which cannot run the built-in enforcer.
	OtherNodes []string
	// HasPolicies is true if the cluster is known to have NetworkPolicies.
	HasPolicies bool
	Findings    []plan.Finding
}

// Installed returns the enforcer that the cluster file selects, or else the one that the cluster has, or NoEnforcer.
// The API knows it when no host does, as after a restore onto new hosts.
func Installed(c *cluster.Cluster, hosts map[string]facts.Host, found kubeapi.Policies) cluster.Enforcer {
	recorded := inventory.RecordedEnforcer(c, hosts)
	// Calico's record on a node means at this point that Calico was the network plugin, and is being replaced.
	hadCalicoPlugin := slices.ContainsFunc(c.Nodes(),
		func(h v1alpha1.Host) bool { return hosts[h.Name].Kubernetes.Calico != nil })
	switch {
	case recorded != cluster.NoEnforcer || !c.StateSelectsEnforcer():
		return recorded
	case found.BuiltIn:
		return cluster.BuiltInEnforcer
	case found.Calico && !hadCalicoPlugin:
		return cluster.CalicoEnforcer
	}
	return cluster.NoEnforcer
}

// Decide returns the enforcer that a cluster gets. The cluster in the context must have its Installed enforcer. The
// argument target is the bundle with which the apply ends, which during an upgrade is not yet that of the context.
func Decide(in component.Context, target *bundle.Bundle, o Observed) Decision {
	installed := in.Cluster.Enforcer()
	switch {
	case installed == cluster.BuiltInEnforcer && hasLostEnforcer(in, o):
		return beginOrHoldBack(in, target, o)
	case installed == cluster.BuiltInEnforcer:
		return keepEnforcing(in, o)
	case installed == cluster.NoEnforcer && in.Cluster.StateSelectsEnforcer():
		return beginOrHoldBack(in, target, o)
	}
	return Decision{Enforcer: installed, Findings: removalFindings(in)}
}

// hasLostEnforcer reports whether the hosts' record of the enforcer is outdated: the API has no enforcer, and either it
// comes from a backup whose policies were never enforced, or the bundle cannot install one. The rules on the nodes
// would otherwise keep blocking new Pods.
func hasLostEnforcer(in component.Context, o Observed) bool {
	isKnownAbsent := in.Running && in.Restore == nil && o.Failure == "" && !o.Found.BuiltIn
	_, hasImage := in.Bundle.Image(name)
	return isKnownAbsent && (in.Restored != nil || !hasImage)
}

// keepEnforcing returns the decision for a cluster that has the built-in enforcer. No obstacle removes it.
func keepEnforcing(in component.Context, o Observed) Decision {
	d := enforce(o)
	if _, hasImage := in.Bundle.Image(name); !hasImage {
		d.KeepsObjects = true
		d.Findings = append(d.Findings, olderBundleFindings(in, o)...)
	}
	return d
}

func enforce(o Observed) Decision {
	d := Decision{Enforcer: cluster.BuiltInEnforcer, OtherNodes: o.Found.OtherNodes, HasPolicies: o.Found.Count > 0}
	if len(d.OtherNodes) > 0 {
		d.Findings = []plan.Finding{unprotectedFinding(d.OtherNodes)}
	}
	return d
}

// beginOrHoldBack returns the decision for a cluster without an enforcer. It reports only the first obstacle, whose
// remedy must come first.
func beginOrHoldBack(in component.Context, target *bundle.Bundle, o Observed) Decision {
	if in.Restore != nil { // the backup may have an enforcer, which shows once its API servers run
		return Decision{Enforcer: cluster.NoEnforcer, KeepsObjects: true}
	}
	holdBack := func(findings ...plan.Finding) Decision {
		return Decision{Enforcer: cluster.NoEnforcer, KeepsObjects: o.Failure != "", Findings: findings}
	}

	if _, hasImage := target.Image(name); !hasImage {
		f := noImageFinding(bundle.NewSet(target))
		// With a failed query, true may still stand for a Calico that only the API knows of.
		f.Severity = plan.ErrorIf(in.Cluster.Network.RequiresPolicies() && !o.StoredFile && o.Failure == "")
		return holdBack(f)
	}
	if !in.Running { // host preparation refuses new hosts that lack kernel modules
		return enforce(o)
	}
	if nodes, modules := missingModules(in); len(nodes) > 0 {
		return holdBack(noModulesFinding(nodes, modules))
	}
	if nodes := nodesThatCrashNft(in); len(nodes) > 0 {
		return holdBack(nftCrashesFinding(nodes))
	}
	if o.Failure != "" {
		return holdBack(queryFailedFinding(o.Failure))
	}
	if o.Found.Count > 0 && !o.Allowed {
		return holdBack(dormantFinding(o.Found))
	}

	// Enforcement begins on all nodes together.
	if o.Limited {
		return holdBack(limitedFinding())
	}
	if nodes := unreachableNodes(in); len(nodes) > 0 {
		return holdBack(unreachableFinding(nodes))
	}

	d := enforce(o)
	if _, hasImage := in.Bundle.Image(name); !hasImage {
		d = holdBack(upgradeFinding(target))
	}
	if o.Found.Count > 0 {
		d.Findings = append(d.Findings, allowedFinding(o.Found))
	}
	return d
}

// missingModules returns the nodes of the cluster that lack kernel modules of the enforcer, and those modules.
func missingModules(in component.Context) (nodes, modules []string) {
	for _, h := range in.Cluster.Nodes() {
		f := in.Hosts[h.Name]
		missing := lists.Filter(f.MissingModules,
			func(module string) bool { return slices.Contains(facts.PolicyModules(), module) })
		if len(missing) > 0 && f.Identity.Cluster != "" {
			nodes = append(nodes, h.Name)
			modules = lists.AppendNew(modules, missing...)
		}
	}
	return nodes, modules
}

// nodesThatCrashNft returns the names of the nodes on whose rules the enforcer's nft crashes.
func nodesThatCrashNft(in component.Context) []string {
	return lists.Filter(cluster.Names(in.Cluster.Nodes()), func(node string) bool { return in.Hosts[node].NftCrashes })
}

// unreachableNodes returns the names of the nodes that are unreachable or skipped.
func unreachableNodes(in component.Context) []string {
	return lists.Filter(cluster.Names(in.Cluster.Nodes()), func(node string) bool {
		_, reachable := in.Hosts[node]
		return !reachable
	})
}
