package status

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// addPodFindings reports Pods that the cluster does not schedule or start, and Pods that share an address.
func (c *checker) addPodFindings() {
	c.addUnscheduledFinding(c.pods.Unscheduled)
	for _, f := range c.pods.StartFailures {
		if c.readyNodes[f.Node] { // the state of Pods on other nodes is out of date
			c.addStartFinding(f)
		}
	}

	var shared []kubehealth.SharedAddress // the addresses that several Pods on Ready nodes have
	for _, s := range c.pods.Shared {
		s.Pods = slices.DeleteFunc(s.Pods, func(p kubehealth.PodOnNode) bool { return !c.readyNodes[p.Node] })
		if len(s.Pods) > 1 {
			shared = append(shared, s)
		}
	}
	addEach(c, condition.DuplicatePodAddress, "addresses are shared by several Pods", shared, c.addSharedAddressFinding)
	c.incomplete = c.pods.Incomplete
}

// stuckText names the example of some stuck Pods, and counts the rest.
func stuckText(s kubehealth.StuckPods) string {
	text := "Pod " + s.Namespace + "/" + s.Name
	if s.Count > 1 {
		text += fmt.Sprintf(" and %d more", s.Count-1)
	}
	return text
}

// addUnscheduledFinding reports Pods that the scheduler does not process or cannot bind. It reports nothing while the
// scheduler has no leader, which has its own finding, or a new one, which may still be catching up.
func (c *checker) addUnscheduledFinding(s kubehealth.StuckPods) {
	if s.Count == 0 || !c.hasSettledLeader(scheduler) {
		return
	}
	message := "the scheduler has a leader, but has made no decision about " + stuckText(s) + " for over a minute"
	remedy := c.leaderLog(scheduler) + " shows its errors"
	if s.Message != "" { // the scheduler has tried, and has recorded this error
		message = "the scheduler cannot bind " + stuckText(s) + ": " + s.Message
	}

	hooks := c.webhooksNamedIn(s.Message)
	if len(hooks) > 0 {
		message = message + "; it is blocked by " + c.blame(hooks)
		remedy = webhookRemedy(hooks)
	}
	c.failWith("", blockedBy(hooks, condition.NotProcessed, scheduler, message), remedy)
}

// addStartFinding reports the Pods of one node that are stuck at the same stage of their start. It is an error if the
// node is at fault, and otherwise a warning.
func (c *checker) addStartFinding(f kubehealth.StartFailure) {
	runtimeLog := "\"journalctl -u " + facts.RuntimeNamed(c.hosts[f.Node].Kubernetes.Runtime).Unit +
		"\" on the host shows the runtime's log"
	reason := condition.PodStartFailed
	pods := stuckText(f.StuckPods)
	var message, remedy string
	switch {
	case f.Stage == kubehealth.NoStatus:
		message = "the kubelet has reported no status for " + pods + " for over a minute"
		remedy = "\"journalctl -u kubelet\" on the host shows whether it cannot start Pods or cannot report on them"
	case f.Stage == kubehealth.Sandbox:
		message = "the sandbox of " + pods + " cannot be created: " + f.Message
		remedy = fmt.Sprintf("Check the Pod's own settings with \"kubectl -n %s describe pod %s\"; %s", f.Namespace,
			f.Name, runtimeLog)
	case f.Stage == kubehealth.Creating:
		reason = condition.PodStuckCreating
		message = fmt.Sprintf("the creation of %s has taken over %s: %s", pods, kubehealth.CreationTime, f.Message)
		remedy = fmt.Sprintf(`"kubectl -n %s describe pod %s" shows what it waits for; "kubewright status --probe" `+
			"tests whether the node can start other Pods", f.Namespace, f.Name)
	case f.Stage == kubehealth.Image:
		reason = condition.NodeLacksImage
		message = "the image of " + pods + " is not available on this node: " + f.Message
		remedy = "Check this node's access to the registry, or load the image on it; " + runtimeLog
	default: // kubehealth.Container: the node is at fault, so the remedy is set below
		message = "the containers of " + pods + " cannot be created: " + f.Message
	}

	if !f.NodeAtFault {
		c.warn(reason, f.Node, message, remedy)
		return
	}
	fault := condition.New(reason, "", "the node cannot start Pods: "+message)
	if f.Stage != kubehealth.NoStatus { // NoStatus keeps its remedy, which points to the kubelet and not to the runtime
		remedy = c.nodeFaultRemedy(f, fault) + "; " + runtimeLog
	}
	c.failWith(f.Node, fault, remedy)
	c.setBrief(f.Node + " cannot start Pods: " + message)
}

// isHeldUpByNode reports whether a workload is unhealthy because the node that its fault names cannot start Pods.
func (c *checker) isHeldUpByNode(fault condition.Condition) bool {
	return c.readyNodes[fault.Peer] && slices.Contains(c.pods.HeldUp[fault.Peer], fault.Subject)
}

// addHeldUpFinding reports a workload as a symptom of its node. It remains an error of its own, so that a run that
// breaks the workload fails even if the node had a problem before.
func (c *checker) addHeldUpFinding(fault condition.Condition) {
	node := fault.Peer
	fault.Cause = condition.PodStartFailed
	c.failWith("", fault, "Repair "+node+` first: it cannot start Pods, and "kubewright status" shows why`)
	c.setBrief(fault.Subject + ": its Pod on " + node + " cannot start")
}

// Explains reports whether cause is the error of a node that cannot start Pods, and symptom is about a workload that
// waits for that node.
func Explains(cause, symptom plan.Finding) bool {
	return symptom.Cause == condition.PodStartFailed && symptom.Peer == cause.Host &&
		cause.Severity == plan.Error &&
		(cause.Reason == condition.PodStartFailed || cause.Reason == condition.NodeLacksImage)
}

// IsExplained reports whether one of the causes explains a finding.
func IsExplained(f plan.Finding, causes []plan.Finding) bool {
	return f.Cause == condition.PodStartFailed && // saves the search for most findings
		slices.ContainsFunc(causes, func(cause plan.Finding) bool { return Explains(cause, f) })
}

// nodeFaultRemedy returns the remedy for a node whose runtime fails. The message alone does not show whether apply can
// repair the cause, but the plan does.
func (c *checker) nodeFaultRemedy(f kubehealth.StartFailure, fault condition.Condition) string {
	cordon := "\"kubewright node cordon " + f.Node + "\" keeps new Pods away meanwhile"
	switch {
	case fault.Is(condition.DiskFull):
		return "Free disk space and inodes on the host. " + cordon
	case c.cluster.Host(f.Node) == nil:
		return "Repair the node; it is not in the cluster file"
	}
	return "Run \"kubewright plan\" to see whether Kubewright can repair the cause. " + cordon
}

// addSharedAddressFinding reports Pods that have the same IP address.
func (c *checker) addSharedAddressFinding(s kubehealth.SharedAddress) {
	var names, commands []string
	commonNode := s.Pods[0].Node // becomes empty if the Pods are on different nodes
	for _, p := range s.Pods {
		names = append(names, fmt.Sprintf("%s/%s on %s", p.Namespace, p.Name, p.Node))
		commands = append(commands, fmt.Sprintf("\"kubectl -n %s delete pod %s\"", p.Namespace, p.Name))
		if p.Node != commonNode {
			commonNode = ""
		}
	}

	recreate := ". Then recreate the Pods, so that they get new addresses: " + words.Join(commands, maxListed)
	remedy := "Check the address management of your network plugin" + recreate
	switch plugin := c.cluster.Network.Plugin; {
	case commonNode == "":
		remedy = "Check that the Pod CIDRs of these nodes do not overlap" + recreate
	case c.cluster.Host(commonNode) != nil && (plugin == v1alpha1.Flannel || plugin == v1alpha1.Routed):
		remedy = "Run \"kubewright apply\" to restore the address leases and restart the newer Pod with a new address"
	}
	c.fail(condition.DuplicatePodAddress, commonNode,
		fmt.Sprintf("%d Pods have the same IP address, %s: %s", len(s.Pods), s.Address, words.Join(names, maxListed)),
		remedy)
}
