package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// maxNames is the number of nodes that one finding names.
const maxNames = 5

// optOut ends the remedies that the user may not want to follow.
const optOut = ". To opt out, set network.policy: false"

// heldBack returns a finding that explains why enforcement does not begin.
func heldBack(cause, remedy string) plan.Finding {
	return plan.Finding{Reason: condition.PolicyUnenforced, Message: "NetworkPolicies are not enforced: " + cause,
		Remedy: remedy}
}

func noImageFinding(b *bundle.Set) plan.Finding {
	return heldBack(lacksImage(b), component.Recreate(b)+optOut)
}

func lacksImage(b *bundle.Set) string {
	return "the bundle for Kubernetes " + b.Kubernetes + " does not contain the " + name + " image"
}

func noModulesFinding(nodes, modules []string) plan.Finding {
	return heldBack("kernel modules are missing on "+words.List(nodes, maxNames)+": "+strings.Join(modules, ", "),
		"Install the modules for the running kernel, and apply again"+optOut)
}

func nftCrashesFinding(nodes []string) plan.Finding {
	return heldBack("the enforcer's nft crashes on a set or map in the rules of "+words.List(nodes, maxNames),
		`In your own nftables tables, use "typeof" instead of "type", and separate rules instead of "vmap"`+optOut)
}

func queryFailedFinding(failure string) plan.Finding {
	return heldBack("cannot check whether the cluster has any: "+failure, "")
}

func limitedFinding() plan.Finding {
	return heldBack("enforcement must begin on all nodes together", "Apply without --limit")
}

func unreachableFinding(nodes []string) plan.Finding {
	return heldBack("enforcement must begin on all nodes together, and this run leaves out "+
		words.List(nodes, maxNames), "Apply again when every node is reachable, without --exclude")
}

func upgradeFinding(target *bundle.Bundle) plan.Finding {
	return heldBack("enforcement begins once the cluster runs Kubernetes "+target.Kubernetes, "")
}

// dormantFinding asks the user to decide about policies that have had no effect so far.
func dormantFinding(found kubeapi.Policies) plan.Finding {
	return plan.Finding{Reason: condition.DormantPolicies,
		Message: "enforcement of NetworkPolicies is held back, because those that exist could cut off running " +
			"applications: " + withPods(found),
		Remedy: `Review them with "kubectl get networkpolicies -A", and enforce them with "kubewright apply ` +
			condition.DormantPolicies.Flag() + `"` + optOut}
}

// allowedFinding announces that dormant policies take effect.
func allowedFinding(found kubeapi.Policies) plan.Finding {
	return plan.Finding{Reason: condition.DormantPolicies, Severity: plan.Risky,
		Message: "these NetworkPolicies will be enforced: " + withPods(found),
		Loss:    "connections that they do not allow will fail"}
}

// withPods lists policies with the Pods that they select.
func withPods(found kubeapi.Policies) string {
	var entries []string
	for _, p := range found.Listed {
		pods := "no Pods"
		if len(p.Pods) > 0 {
			pods = words.Plural(len(p.Pods), "Pod ", "Pods ") + strings.Join(p.Pods, ", ")
		}
		if p.MorePods {
			pods += " and more"
		}
		entries = append(entries, p.Name+" ("+pods+")")
	}
	if more := found.Count - len(found.Listed); more > 0 {
		entries = append(entries, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(entries, "; ")
}

// Unenforced returns the message for a cluster that has policies, but no enforcer.
func Unenforced(found kubeapi.Policies) string {
	example := ""
	if len(found.Listed) > 0 {
		example = ", such as " + found.Listed[0].Name + ","
	}
	return "the cluster's NetworkPolicies" + example + " are not enforced"
}

// Unprotected returns the message for nodes that are not in the cluster file. ProtectNodes is its remedy.
func Unprotected(nodes []string) string {
	return "NetworkPolicies do not apply to the Pods on " + words.List(nodes, maxNames) +
		": only the nodes in the cluster file run their enforcer"
}

// ProtectNodes is the remedy for Unprotected.
const ProtectNodes = `Run "kubeadm reset" on such a node and add it to the cluster file, or delete its Node`

func unprotectedFinding(nodes []string) plan.Finding {
	return plan.Finding{Reason: condition.PolicyUnenforced, Message: Unprotected(nodes), Remedy: ProtectNodes}
}

// olderBundleFindings returns the findings for a cluster that has the enforcer, and a bundle that lacks it. They block
// new nodes, on which no policy would apply, except in a restore or a rollback.
func olderBundleFindings(in component.Context, o Observed) []plan.Finding {
	remedy := component.Recreate(in.Bundle)
	findings := []plan.Finding{{Remedy: remedy,
		Message: "the enforcer of NetworkPolicies keeps running, but is not updated or repaired: " +
			lacksImage(in.Bundle)}}
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		if !in.Hosts[h.Name].Kubernetes.PolicyRules {
			findings = append(findings, plan.Finding{Host: h.Name, Severity: plan.ErrorIf(!o.StoredFile),
				Reason:  condition.PolicyUnenforced,
				Message: "the node cannot enforce NetworkPolicies: " + lacksImage(in.Bundle), Remedy: remedy})
		}
	}
	return findings
}

// removalFindings warns about the effects of removing the built-in enforcer.
func removalFindings(in component.Context) []plan.Finding {
	recorded := func(h v1alpha1.Host) bool { return in.Hosts[h.Name].Kubernetes.EnforcesPolicies }
	if !slices.ContainsFunc(in.Cluster.CoreHosts(), recorded) {
		return nil
	}

	message := "NetworkPolicies will no longer be enforced"
	if in.Cluster.UsesCalico() {
		message = "NetworkPolicies will not be enforced for a Pod until Calico has replaced it"
	}
	findings := []plan.Finding{{Severity: plan.Risky, Reason: condition.PolicyUnenforced, Message: message}}
	if nodes := unreachableNodes(in); len(nodes) > 0 {
		findings = append(findings, plan.Finding{Severity: plan.Risky, Reason: condition.PolicyRulesLeft,
			Message: "new Pods may have no network on " + words.List(nodes, maxNames) +
				" until an apply removes the rules of NetworkPolicies there"})
	}
	return findings
}
