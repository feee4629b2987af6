// Package leave plans the removal of hosts that were taken out of the cluster file. It drains each node, gracefully
// stops its API server and etcd member, resets the host and deletes the Node object. It derives steps from host facts
// and performs no I/O. Package etcd plans the removal of members, and this package waits for it through goals.
package leave

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
)

// Names of the steps on a host that is being removed.
const (
	// Stop names the step that stops the control plane's static Pods.
	Stop = "control plane leaves"
	// Reset names the step that resets the host.
	Reset = "reset"
	// Ended names the step that confirms the removal of the host's etcd members and releases their data for deletion.
	Ended = "etcd leaves"
)

// Component returns the component that removes departing hosts.
func Component() component.Component {
	return component.Component{Name: "removal of hosts", Steps: Steps}
}

// losesEtcdMember reports whether a host that stays in the cluster still has an etcd manifest but should no longer run
// a member.
func losesEtcdMember(in component.Context, h v1alpha1.Host) bool {
	f, answered := in.Hosts[h.Name]
	return answered && f.Kubernetes.Manifests["etcd.yaml"] != "" && !in.Cluster.HasMember(h)
}

// Steps returns the steps for hosts that are being removed, and for remaining hosts that lose their control plane role
// or etcd member. It also returns a warning for each of these destructive changes.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	var problems []plan.Finding
	for _, h := range in.Cluster.Hosts {
		losesAPIServer := transition.StopsAPIServer(in, h.Name)
		losesMember := losesEtcdMember(in, h)
		if !losesAPIServer && !losesMember {
			continue
		}
		if losesAPIServer {
			const staysInCluster = "" // in place of the name of a host that is being removed
			steps = append(steps, stop(in, h.Name, staysInCluster))
		}

		// This step waits until the host's etcd members are removed, and releases their data. The cleanup, which runs
		// after all steps of the host, then deletes that data.
		retireStep := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Ended},
			Order: plan.Order{Needs: membersRemoved(in, h.Name)}}
		if losesMember {
			retireStep.Resources = transition.RetireMember(in, in.Cluster.MainEtcd(), h.Name, in.Hosts[h.Name])
		}
		steps = append(steps, retireStep)

		warning := plan.Finding{Host: h.Name, Severity: plan.Risky,
			Message: "is no longer a control plane node: its API server will be stopped and its etcd member removed"}
		switch {
		case !losesAPIServer:
			warning.Message = "no longer runs an etcd member: the member will be removed and its data deleted"
		case in.Cluster.HasMember(h), in.Cluster.Etcd.External.Wanted():
			warning.Message = "is no longer a control plane node: its API server will be stopped"
		}
		problems = append(problems, warning)
	}

	// Plan the removal of whole hosts. They are no longer in the cluster file, so they have no drain timeout of their
	// own.
	nodeDrain := drain.Drain{API: in.API, Unreachable: in.Unreachable(),
		Timeout: in.Cluster.DrainTimeout(v1alpha1.Host{}), BGP: bgpsession.OverviewOf(in.Cluster.Cluster, in.Hosts)}
	for _, l := range in.Leaving {
		nodeDrain.Together = append(nodeDrain.Together, l.Name)
	}

	// Control plane and etcd hosts are removed one at a time, and other hosts several at a time. Each of the two groups
	// has a list of the completions of its earlier removals. The key is true for the first group.
	completions := map[bool][]plan.Prerequisite{}
	for _, l := range in.Leaving {
		isCoreHost := slices.Contains(l.Roles, string(v1alpha1.ControlPlane)) ||
			slices.Contains(l.Roles, string(v1alpha1.Etcd))
		atOnce := 1
		if !isCoreHost {
			atOnce = in.Cluster.Rollout.AtOnce(len(in.Cluster.Hosts))
		}

		var startAfter []plan.Prerequisite
		if n := len(completions[isCoreHost]); n >= atOnce {
			startAfter = append(startAfter, completions[isCoreHost][n-atOnce]) // wait until a slot is free
		}
		nodeDrain.Node = l.Name
		nodeDrain.Dead = l.Host == nil // unreachable
		list, completion := removalSteps(in, l, nodeDrain, startAfter)
		steps = append(steps, list...)
		completions[isCoreHost] = append(completions[isCoreHost], completion)
		problems = append(problems, removalWarning(l))
	}
	return steps, problems
}

// removalWarning returns a warning that describes what happens to a removed host.
func removalWarning(l facts.Leaver) plan.Finding {
	if l.Renamed != "" {
		return plan.Finding{Severity: plan.Risky, Message: fmt.Sprintf(
			"%s is renamed to %s: in one run it will leave the cluster as %s, be reset, and rejoin as %s",
			l.Name, l.Renamed, l.Name, l.Renamed)}
	}
	if l.Host == nil {
		return plan.Finding{Host: l.Name, Severity: plan.Risky,
			Message: "was removed from the cluster file and is unreachable (" +
				l.Unreachable +
				"): it will be removed from the cluster without a reset, and anything still running on " +
				"it will be unmanaged"}
	}

	if !l.Host.Kubernetes.Joined && slices.Contains(l.Roles, string(v1alpha1.Etcd)) &&
		!slices.Contains(l.Roles, string(v1alpha1.Worker)) {
		return plan.Finding{Host: l.Name, Severity: plan.Risky,
			Message: "was removed from the cluster file: its etcd member will be removed, and the host will be reset"}
	}
	return plan.Finding{Host: l.Name, Severity: plan.Risky,
		Message: "was removed from the cluster file: it will be drained and reset"}
}

// removalSteps returns the steps that remove one host, and the condition that the removal is complete. The first step
// waits for startAfter.
func removalSteps(in component.Context, l facts.Leaver, nodeDrain drain.Drain,
	startAfter []plan.Prerequisite) (steps []plan.Step, completion plan.Prerequisite) {
	// First move away what others depend on: Pods, API connections and the etcd vote. Then reset the host. Delete the
	// Node object last, because a running kubelet would register it again.
	evict := plan.Step{
		StepID: plan.StepID{Host: in.Executor, Name: "drain " + l.Name}, Disruption: plan.Disruption{Leaves: l.Name},
		Order:     plan.Order{Requires: startAfter, Needs: []plan.Goal{component.Access}},
		Resources: []resource.Resource{nodeDrain},
	}

	steps = append(steps, evict)
	previous := []plan.Prerequisite{plan.After(evict.StepID)}
	if l.Host != nil && transition.IsControlPlane(*l.Host) {
		leavingHost := l.Name // marks the step as part of this host's removal
		s := stop(in, l.Name, leavingHost, previous...)
		steps = append(steps, s)
		previous = append(previous, plan.After(s.StepID))
	}

	needs := membersRemoved(in, l.Name)
	if slices.Contains(l.Roles, string(v1alpha1.LoadBalancer)) {
		needs = append(needs, component.Balanced) // no host sends traffic to it any more
	}
	if l.Host != nil { // only a reachable host can be reset
		retire := slices.Concat(transition.RetireMember(in, in.Cluster.MainEtcd(), l.Name, *l.Host),
			transition.RetireMember(in, in.Cluster.EventsEtcd(), l.Name, *l.Host))
		if len(retire) > 0 { // the host runs an etcd member, which is retired in a step before the reset
			s := plan.Step{StepID: plan.StepID{Host: l.Name, Name: Ended}, Disruption: plan.Disruption{Leaves: l.Name},
				Order: plan.Order{Requires: previous, Needs: needs}, Resources: retire}
			steps = append(steps, s)
			previous = append(slices.Clip(previous), plan.After(s.StepID))
		}

		reset := plan.Step{StepID: plan.StepID{Host: l.Name, Name: Reset}, Disruption: plan.Disruption{Leaves: l.Name},
			Action: plan.Reset{}, Order: plan.Order{Requires: previous, Needs: needs}}
		steps = append(steps, reset)
		previous = []plan.Prerequisite{plan.After(reset.StepID)}
		needs = nil // the reset has already waited for them
	}

	node := plan.Step{
		StepID:     plan.StepID{Host: in.Executor, Name: "node " + l.Name + " leaves"},
		Disruption: plan.Disruption{Leaves: l.Name},
		Order:      plan.Order{Requires: previous, Needs: needs},
		Resources:  []resource.Resource{drain.NodeAbsent{API: in.API, Name: l.Name}},
	}
	return append(steps, node), plan.After(node.StepID)
}

// membersRemoved returns the goals that the host's members have been removed from both etcd clusters.
func membersRemoved(in component.Context, host string) []plan.Goal {
	return []plan.Goal{component.MemberRemoved(in.Cluster.MainEtcd(), host),
		component.MemberRemoved(in.Cluster.EventsEtcd(), host)}
}

// stop returns the step that stops a host's control plane Pods once load balancers no longer send traffic to it. The
// argument leaves is the host's name if it is being removed from the cluster, and "" if it only loses its role.
func stop(in component.Context, name, leaves string, after ...plan.Prerequisite) plan.Step {
	s := plan.Step{StepID: plan.StepID{Host: name, Name: Stop},
		Disruption: plan.Disruption{Leaves: leaves,
			Outages: []plan.Outage{component.APIServerOutage(in.Cluster, name)}},
		Order: plan.Order{Requires: slices.Clone(after), Needs: []plan.Goal{component.Balanced},
			Provides: []plan.Goal{component.APIServerGone(name)}}}
	if leaves == "" {
		s.Group = cluster.GroupOf(*in.Cluster.Host(name))
	}
	s.Resources = []resource.Resource{staticpod.Stopped{Names: component.ControlPlanePods(), Dir: staticpod.Dir}}
	return s
}
