package operation

import (
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
)

// nodesToDrain splits the nodes that are reset into those that are drained first and the others. A drain needs a ready
// API server, and a kubelet and runtime that can stop Pods. If the whole cluster is deleted, both lists are empty.
func (r Reset) nodesToDrain(v engine.Snapshot, scope resetScope) (drained, undrained []string) {
	if namesAllHosts(v.Cluster, scope.named) {
		return nil, nil
	}

	executor, _, err := readyAPI(v)
	canDrain := !r.SkipDrain && err == nil && v.Hosts[executor].Identity.Cluster == scope.cluster
	for _, name := range scope.named {
		switch f := scope.hosts[name]; {
		case !f.Kubernetes.Joined || scope.left[name].Left || scope.mayReset(name, f.Identity) != nil:
			// There is nothing to drain: the host is not a node, has already left the cluster, or will not be reset.
		case canDrain && f.Kubernetes.Kubelet && !f.Kubernetes.RuntimeDown:
			drained = append(drained, name)
		default:
			undrained = append(undrained, name)
		}
	}
	return drained, undrained
}

// drainRound returns the round that drains nodes before the reset. Their Node objects stay cordoned until an apply
// installs the hosts again, or removes them.
func (r Reset) drainRound(v engine.Snapshot, nodes []string) (engine.Round, error) {
	executor, api, err := readyAPI(v)
	round := engine.Round{Then: Reset{Hosts: r.Hosts, SkipDrain: true}}
	round.Explain = advise("No host was reset. Run the command again, or pass --skip-drain to kill the remaining " +
		"Pods; to keep a node instead, run \"kubewright node uncordon\"")
	bgp := bgpsession.OverviewOf(v.Cluster.Cluster, v.Hosts)
	for _, name := range r.Hosts { // deletion protection must refuse the reset before any Pod is evicted
		round.Removes = append(round.Removes, resource.Subject{Kind: resource.SubjectHost, Name: name})
	}

	for _, name := range nodes {
		round.Steps = append(round.Steps, plan.Step{StepID: plan.StepID{Host: executor, Name: "drain " + name},
			// The host is reachable, but its kubelet may be cut off from the API. Dead keeps the drain from waiting for
			// Pods whose termination such a kubelet could never confirm.
			Resources: []resource.Resource{drain.Drain{API: api, Node: name, Dead: true,
				Together: r.Hosts, Unreachable: unreachableHosts(v), BGP: bgp}}})
	}

	// Concurrent drains could each evict one of a workload's last two replicas.
	for i := 1; i < len(round.Steps); i++ {
		round.Steps[i].Requires = []plan.Prerequisite{plan.After(round.Steps[i-1].StepID)}
	}
	return round, err
}
