package status

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/measure"
)

// runsAPIServer reports whether a node's host runs an API server and has joined the Pod network.
func (v *statusData) runsAPIServer(node string) bool {
	return component.HasAPIServer(v.hosts[node]) && v.hosts[node].Kubernetes.Joined
}

// hostTargets returns the Pods that a node must reach from the host's own network, as its API server does for webhooks.
// It returns none for a node without an API server, and if a NetworkPolicy may admit only Pods to the targets.
func (v *statusData) hostTargets(node string) []target {
	guardsTargets := func(policy string) bool { return strings.HasPrefix(policy, metav1.NamespaceSystem+"/") }
	if !v.runsAPIServer(node) ||
		(v.cluster.Enforcer() != cluster.NoEnforcer && slices.ContainsFunc(v.probes.targets.Policies, guardsTargets)) {
		return nil
	}
	return v.remotePods(node)
}

// countHostReached counts the probes from a node's host to Pods in s, and lists the missed Pods in n. results has one
// entry for each of the node's hostTargets, or none if the node was not probed.
func (v *statusData) countHostReached(s *PodNetworkStatus, n *NodeReachStatus, results []measure.Reached) {
	targets := v.hostTargets(n.Node)
	if len(targets) == 0 || len(results) != len(targets) {
		return
	}

	for i, t := range targets {
		if r := results[i]; r.Obstacle != "" {
			n.HostMissed = append(n.HostMissed, t.missed(r))
		}
	}

	s.ControlPlanes.Tried++
	if len(n.HostMissed) == 0 {
		s.ControlPlanes.Reached++
	}
}

// addHostReachFindings reports the Pods that control plane hosts cannot reach. It omits a node and IP family if a
// failed probe from a Pod to that node is already reported as an error. If that probe is reported only as a warning,
// because a policy may block it, the host's failure is still reported, or else status would succeed.
func (c *checker) addHostReachFindings(s PodNetworkStatus) {
	type destination struct {
		node string
		ipv6 bool
	}

	destinationOf := func(m MissedTarget) destination { return destination{m.Node, m.Address.Addr().Is6()} }
	reportedAsError := map[destination]bool{}
	for _, n := range s.From {
		for _, m := range n.Missed {
			if m.Kind == PodTarget && !c.policyMayBlock(n) {
				reportedAsError[destinationOf(m)] = true
			}
		}
	}

	for _, n := range s.From {
		for _, m := range n.HostMissed {
			if !reportedAsError[destinationOf(m)] {
				c.list = append(c.list, c.hostReachFinding(n.Node, m))
			}
		}
	}
}

// hostReachFinding returns the finding for a Pod that the host of a node's API server cannot reach. It is only a
// warning if a policy may block that traffic on purpose.
func (v *statusData) hostReachFinding(node string, m MissedTarget) plan.Finding {
	var noOtherMissedKinds map[TargetKind]bool // a host probes only Pods
	cause, remedy := v.podNetworkCause(node, m, noOtherMissedKinds)
	finding := m.finding(node, cause, remedy)
	finding.Message = fmt.Sprintf("the API server's host cannot reach Pods on %s (%s, %s): %s",
		m.Node, m.Name, m.Address, m.Why)
	if finding.Is(condition.PacketsLost, condition.PacketsRejected) {
		finding.Remedy = "Webhooks and aggregated APIs need this traffic. Check that the firewalls of both hosts, and " +
			"any between them, allow traffic from " + node + " to the Pod CIDR; " + v.hint(node, m)
	}

	// Calico's own policy types drop packets silently, so they can explain only a probe without a response. A plugin
	// that the user installs may block traffic in any way.
	network := v.cluster.Network
	if network.Plugin == v1alpha1.NoPlugin || (v.cluster.UsesCalico() && m.Obstacle == measure.NoAnswer) {
		finding.Severity = plan.SeverityWarning
		finding.Message += "; a policy of the network plugin may block this traffic"
	}
	return finding
}
