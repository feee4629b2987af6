package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// IsPureWorker reports whether no other host depends on a host, so that a run can leave it out.
func IsPureWorker(h v1alpha1.Host) bool {
	return slices.Equal(h.Roles, []v1alpha1.Role{v1alpha1.Worker})
}

// serves reports whether a role in the inventory is one on which other hosts depend.
func serves(role string) bool { return role != string(v1alpha1.Worker) }

// MaxSkipped returns the number of sick workers that a run may skip.
func MaxSkipped(c *cluster.Cluster) int {
	return c.Rollout.Skippable(lists.Count(c.Hosts, IsPureWorker))
}

// Skippable returns the pure workers that no rollout has left unfinished. The others may be down because of it.
func Skippable(c *cluster.Cluster, hosts map[string]facts.Host) map[string]bool {
	stored := proof.Stored(c, hosts)
	members := inventory.Merged(hosts)
	skippable := map[string]bool{}
	for _, h := range c.Hosts {
		_, untested := stored.Pending[h.Name]
		_, inTurn := stored.Turns[h.Name]
		skippable[h.Name] = IsPureWorker(h) && !slices.ContainsFunc(members[h.Name].Roles, serves) &&
			!untested && !inTurn
	}
	return skippable
}

// FindSick returns the unreachable and NotReady workers that are not skipped yet, and whether rollout.maxSkipped
// allows skipping them. If v.Nodes is empty, it finds only the unreachable ones.
func FindSick(v engine.Snapshot) (sick engine.Sick) {
	c := v.Cluster
	nodes := map[string]kubenode.NodeFound{}
	for _, node := range v.Nodes {
		nodes[node.Name] = node
	}

	skippable := Skippable(c, v.Hosts)
	reboot := assess.PendingReboot(c, v.Hosts)
	members := inventory.Merged(v.Hosts)
	canBeReady := !component.Prerequisites(c).Missing(v.Nodes).Plugin // no node is Ready without a network plugin
	for _, h := range c.Hosts {
		switch node, registered := nodes[h.Name]; {
		case !skippable[h.Name], v.Skipped.Has(h.Name), reboot.Includes(h.Name) && node.Cordoned:
			// The host cannot be skipped, is skipped already, or is down because of an unfinished reboot.
		case members[h.Name].Machine == "":
			// The host was never reached. It is not skipped, because its address or login may be wrong.
		case v.Missing.Has(h.Name):
			sick.Workers = append(sick.Workers, facts.Skip{Host: h.Name, Reason: facts.SkipUnreachable})
		case registered && !node.Ready && canBeReady && v.Hosts[h.Name].Kubernetes.Joined:
			// A host that has a Node but has not joined was reinstalled, and is not skipped.
			sick.Workers = append(sick.Workers, facts.Skip{Host: h.Name, Reason: facts.SkipNotReady})
		}
	}

	alreadySkipped := v.Skipped.Hosts(facts.SkipUnreachable, facts.SkipNotReady) // by a saved plan
	sick.Tolerated = len(alreadySkipped)+len(sick.Workers) <= MaxSkipped(c)
	return sick
}

// NotReady reports for each node whether it is NotReady.
func NotReady(nodes []kubenode.NodeFound) map[string]bool {
	notReady := map[string]bool{}
	for _, n := range nodes {
		notReady[n.Name] = !n.Ready
	}
	return notReady
}

// SkipFindings warns of the skipped workers, with the given remedy, and blocks a run that needs one of them.
func SkipFindings(v engine.Snapshot, remedy string) (findings []plan.Finding) {
	if len(v.Skipped) == 0 {
		return nil
	}
	members := inventory.Merged(v.Hosts)
	for _, name := range v.Skipped.Hosts() {
		if slices.ContainsFunc(members[name].Roles, serves) {
			findings = append(findings,
				plan.Finding{Severity: plan.Error, Remedy: "Run the command without excluding it",
					Message: name + " cannot be excluded, because it still has other roles than worker"})
		}
	}
	return append(findings,
		plan.Finding{Severity: plan.Risky, Message: "skipped: " + v.Skipped.String(), Remedy: remedy})
}

// GuardImages refuses to give Pods new images while a skipped worker is running, because Kubernetes would also start
// those Pods on that worker, which lacks the images. A rollback gets only a warning, because the worker had the earlier
// images. The argument version is the desired Kubernetes version.
func GuardImages(v engine.Snapshot, version string, rollingBack bool) []plan.Finding {
	running := runningSkipped(v)
	if len(running) == 0 {
		return nil
	}

	// A minor upgrade changes the add-ons only in its last stage, when there is no way back. The finding must then
	// apply from the start, although this plan has no new images yet.
	isBehind := func(s upgrade.Server) bool { return s.EffectiveMinor < upgrade.Minor(version) }
	servers := upgrade.State{Cluster: v.Cluster, Hosts: v.Hosts}.Servers()
	imagesChangeLater := len(v.Nodes) > 0 && slices.ContainsFunc(servers, isBehind)

	names := hostrange.Format(running)
	finding := plan.Finding{Reason: condition.ImagesSkipped, OnlyWithNewImages: !imagesChangeLater,
		Message: "this run changes the images of kube-proxy or other add-ons, but does not load them on skipped " +
			"workers that still run Pods: " + names}
	if rollingBack {
		finding.Severity = plan.Risky
		return []plan.Finding{finding}
	}
	finding.Severity = plan.Error
	finding.Remedy = "Make those workers reachable and apply without --exclude, or shut them down and wait until " +
		"they are NotReady"
	finding.Loss = "unless those workers can pull the images from a registry, the add-ons fail there, and their " +
		"Services go stale"
	return []plan.Finding{finding}
}

// runningSkipped returns the skipped workers whose Node is Ready. If the Nodes could not be listed, it returns the
// excluded workers that have joined.
func runningSkipped(v engine.Snapshot) []string {
	if len(v.Nodes) == 0 {
		members := inventory.Merged(v.Hosts)
		hasJoined := func(host string) bool { return members[host].Machine != "" }
		return lists.Filter(v.Skipped.Hosts(facts.SkipExcluded), hasJoined)
	}
	var running []string
	for _, n := range v.Nodes {
		if n.Ready && v.Skipped.Has(n.Name) {
			running = append(running, n.Name)
		}
	}
	return running
}

// SickInPlan returns the skippable workers that a plan found unreachable or NotReady.
func SickInPlan(c *cluster.Cluster, hosts map[string]facts.Host, p *plan.Plan) []string {
	skippable := Skippable(c, hosts)
	notReady := map[string]bool{}
	for i := range p.Steps {
		if s := &p.Steps[i]; s.Scope() == plan.NodeScope && len(s.Unhealthy) > 0 {
			notReady[s.TargetHost()] = s.Unhealthy[0].Reason == condition.NotReady
		}
	}
	return lists.Filter(p.Hosts, func(h string) bool { return skippable[h] && (notReady[h] || p.Missing[h] != "") })
}

// maxAdvised limits the hosts in a suggested flag.
const maxAdvised = 20

// WithSkipAdvice adds to an error how to go on without some sick workers.
func WithSkipAdvice(err error, c *cluster.Cluster, sick []string) error {
	if err == nil || len(sick) == 0 {
		return err
	}
	names := strings.Join(sick, ",")
	if len(sick) > maxAdvised {
		names = "HOSTS"
	}
	return fmt.Errorf("%w\nTo go on without the workers that are down, add --exclude %s. Or set rollout.maxSkipped, "+
		"which skips up to that many workers that have joined (now %d)", err, names, MaxSkipped(c))
}
