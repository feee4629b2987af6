// Package leave has hosts leave the cluster that left the cluster file: their nodes are drained, their API server and
// etcd member end in order, their Node object goes, and they are reset. It decides by what hosts are, does nothing
// itself, and knows nothing of how members of etcd leave: that is said to it.
package leave

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// Names of the steps on a host that leaves.
const (
	// Stop ends what a control plane serves.
	Stop = "control plane leaves"
	// Reset resets the host.
	Reset = "reset"
	// Ended confirms that the host's etcd members were removed, and releases their data for deletion.
	Ended = "etcd leaves"
)

// Input is what steps are made of.
type Input struct {
	component.Context
	// Together is how many workers leave at once; at least 1.
	Together int
}

// ends says whether a host that stays has a member of etcd, or what is left of one, and shall have none.
func ends(in Input, h v1alpha1.Host) bool {
	f, answered := in.Hosts[h.Name]
	return answered && f.Kubernetes.Manifests["etcd.yaml"] != "" && !in.Cluster.HasMember(h)
}

// Steps are those of all hosts that leave, and of those that stay and are control planes no more, or carry no member of
// etcd any more; and warnings of destructive changes.
func Steps(in Input) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	var problems []plan.Finding
	for _, h := range in.Cluster.Hosts {
		stops, ends := in.StopsAPIServer(h.Name), ends(in, h)
		if !stops && !ends {
			continue
		}
		if stops {
			steps = append(steps, stop(in, h.Name, ""))
		}
		// Cleanup runs after all steps of the host, and deletes the data that this step releases.
		ended := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Ended}, Needs: removed(in, h.Name)}
		if ends {
			ended.Resources = in.Retire(in.Cluster.MainEtcd(), h.Name, in.Hosts[h.Name])
		}
		steps = append(steps, ended)
		p := plan.Finding{Host: h.Name, Careful: true,
			Message: "is no longer a control plane: its API server is stopped and its etcd member removed"}
		switch {
		case !stops:
			p.Message = "no longer runs an etcd member: the member is removed and its data deleted"
		case in.Cluster.HasMember(h), in.Cluster.Etcd.External.Wanted():
			p.Message = "is no longer a control plane: its API server is stopped"
		}
		problems = append(problems, p)
	}
	lanes := map[bool][]plan.Condition{} // by whether it is a control plane: the ends of those before
	for _, l := range in.Leaving {
		plane := slices.Contains(l.Roles, string(v1alpha1.ControlPlane)) ||
			slices.Contains(l.Roles, string(v1alpha1.Etcd))
		together := 1
		if !plane {
			together = max(1, in.Together)
		}
		var begin []plan.Condition
		if n := len(lanes[plane]); n >= together {
			begin = append(begin, lanes[plane][n-together])
		}
		list, end := host(in, l, begin)
		steps = append(steps, list...)
		lanes[plane] = append(lanes[plane], end)
		problems = append(problems, careful(l))
	}
	return steps, problems
}

// careful says what becomes of a host.
func careful(l facts.Leaver) plan.Finding {
	if l.Renamed != "" {
		return plan.Finding{Careful: true, Message: fmt.Sprintf("%s is called %s from now on: it leaves the cluster "+
			"as %s, is reset, and joins the cluster as %s in the same run",
			l.Name, l.Renamed, l.Name, l.Renamed)}
	}
	if l.Host == nil {
		return plan.Finding{Host: l.Name, Careful: true, Message: "left the cluster file and does not answer (" +
			l.Unreachable + "): it is removed from the cluster without a reset, and what still runs on it is no longer " +
			"managed"}
	}
	if !l.Host.Kubernetes.Joined && slices.Contains(l.Roles, string(v1alpha1.Etcd)) &&
		!slices.Contains(l.Roles, string(v1alpha1.Worker)) {
		return plan.Finding{Host: l.Name, Careful: true,
			Message: "left the cluster file: its etcd member is removed, and it is reset"}
	}
	return plan.Finding{Host: l.Name, Careful: true,
		Message: "left the cluster file: it is drained and reset"}
}

// host are the steps of one host, and that it has left.
func host(in Input, l facts.Leaver, begin []plan.Condition) (steps []plan.Step, left plan.Condition) {
	// What it was for others goes first: Pods that move away, connections, its vote. Then it is reset, and its node
	// goes last: a kubelet that runs would register it again.
	drain := plan.Step{
		StepID: plan.StepID{Host: in.Executor, Name: "drain " + l.Name}, Leaves: l.Name, Requires: begin,
		Needs:     []plan.Goal{component.Access},
		Resources: []resource.Resource{kubeapi.Drain{API: in.API, Node: l.Name, Dead: l.Host == nil}},
	}
	steps = append(steps, drain)
	done := []plan.Condition{plan.After(drain.StepID)}
	if l.Host != nil && component.IsControlPlane(*l.Host) {
		s := stop(in, l.Name, l.Name, done...)
		steps, done = append(steps, s), append(done, plan.After(s.StepID))
	}
	needs := removed(in, l.Name)
	if slices.Contains(l.Roles, string(v1alpha1.LoadBalancer)) {
		needs = append(needs, component.Balanced) // nobody is led to it any more
	}
	if l.Host != nil {
		retire := slices.Concat(in.Retire(in.Cluster.MainEtcd(), l.Name, *l.Host),
			in.Retire(in.Cluster.EventsEtcd(), l.Name, *l.Host))
		if len(retire) > 0 {
			s := plan.Step{StepID: plan.StepID{Host: l.Name, Name: Ended}, Leaves: l.Name, Requires: done, Needs: needs,
				Resources: retire}
			steps, done = append(steps, s), append(slices.Clip(done), plan.After(s.StepID))
		}
		reset := plan.Step{StepID: plan.StepID{Host: l.Name, Name: Reset}, Leaves: l.Name, Reset: true, Requires: done,
			Needs: needs}
		steps, done, needs = append(steps, reset), []plan.Condition{plan.After(reset.StepID)}, nil
	}
	node := plan.Step{
		StepID: plan.StepID{Host: in.Executor, Name: "node " + l.Name + " leaves"}, Leaves: l.Name, Requires: done,
		Needs:     needs,
		Resources: []resource.Resource{kubeapi.NodeAbsent{API: in.API, Name: l.Name}},
	}
	return append(steps, node), plan.After(node.StepID)
}

// removed is that the host has no member of etcd any more.
func removed(in Input, host string) []plan.Goal {
	return []plan.Goal{component.MemberRemoved(in.Cluster.MainEtcd(), host),
		component.MemberRemoved(in.Cluster.EventsEtcd(), host)}
}

// stop ends what a control plane serves, when nobody is led there any more.
func stop(in Input, name, leaves string, after ...plan.Condition) plan.Step {
	s := plan.Step{StepID: plan.StepID{Host: name, Name: Stop}, Leaves: leaves, Requires: slices.Clone(after),
		Needs: []plan.Goal{component.Balanced}, Provides: []plan.Goal{component.APIServerGone(name)},
		Outages: []plan.Outage{component.APIServerOutage(in.Cluster, name)}}
	if leaves == "" {
		s.Group = cluster.GroupOf(*in.Cluster.Host(name))
	}
	s.Resources = []resource.Resource{container.StaticPodsGone{Names: component.ControlPlanePods(), Dir: staticpod.Dir}}
	return s
}
