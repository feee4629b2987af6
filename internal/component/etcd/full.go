package etcd

import (
	"fmt"
	"slices"

	quantity "k8s.io/apimachinery/pkg/api/resource"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// full reports whether etcd has a NOSPACE alarm and its data is not about to be replaced by a restore.
func (in Input) full() bool {
	return !in.restoring() && slices.Contains(in.Members.alarms, etcd.NoSpace)
}

// freeSteps returns the steps that make an etcd with a NOSPACE alarm accept writes again, or a finding that explains
// why that is not possible. They run after the steps of all members, which may raise the quota and make defragmentation
// unnecessary.
func freeSteps(in Input) ([]plan.Step, []plan.Finding) {
	if !in.full() {
		return nil, nil
	}
	warn := func(message, remedy string) []plan.Finding {
		return []plan.Finding{{Severity: plan.Risky, Reason: condition.DatabaseFull, Remedy: remedy,
			Message: in.Etcd.Name + " is full and rejects writes (alarm NOSPACE)" + message}}
	}
	if slices.Contains(in.Members.alarms, etcd.Corrupt) {
		return nil, warn("; it also has a CORRUPT alarm, so Kubewright does not change it", CorruptRemedy)
	}

	var unreachable []string
	var memberSteps []plan.StepID
	for _, h := range in.Etcd.Hosts {
		if _, answered := in.Hosts[h.Name]; !answered {
			unreachable = append(unreachable, h.Name)
		}
		memberSteps = append(memberSteps, plan.StepID{Host: h.Name, Name: StepOf(in.Etcd)})
	}

	if len(unreachable) > 0 {
		hostsAre := subjectWithVerb(unreachable, "is", "are")
		return nil, warn(fmt.Sprintf("; space cannot be freed while %s unreachable", hostsAre),
			"Bring the unreachable hosts back online or, if they are permanently lost, remove them from the "+
				"cluster file")
	}

	quota, err := quantity.ParseQuantity(in.Cluster.Etcd.Quota)
	if err != nil {
		return nil, nil // the members' steps report the error
	}

	// Defragment one member at a time: each step waits for all earlier ones.
	var steps []plan.Step
	earlierSteps := []plan.Prerequisite{plan.After(memberSteps...)}
	hosts := in.AllFacts()
	for _, name := range in.Members.voters { // the leader is last
		current := hosts[name].Kubernetes.EtcdOf(in.Etcd.Name)
		s := plan.Step{StepID: plan.StepID{Host: name, Name: in.Etcd.Name + " defragmented"},
			Order: plan.Order{Requires: earlierSteps}, Disruption: plan.Disruption{Outages: in.outages(name)}}
		member := etcdmember.Defragmented{Report: etcdmember.Report{URL: current.ClientURL, Client: client(in.Etcd)},
			DataDir: current.DataDir}
		if in.Etcd.HasHost(name) { // members that are being removed keep their current settings
			member.Report = Report(in.Etcd, *in.Cluster.Host(name))
			member.Quota = quota.Value()
			s.Group = in.group()
		}
		s.Resources = []resource.Resource{member}
		steps = append(steps, s)
		earlierSteps = append(slices.Clip(earlierSteps), plan.After(s.StepID))
	}

	// Finally, clear the alarm through a member that has quorum.
	disarmHost := *in.Cluster.Host(in.Members.changeHost)
	disarm := plan.Step{StepID: plan.StepID{Host: disarmHost.Name, Name: in.Etcd.Name + " alarm"},
		Order:     plan.Order{Requires: earlierSteps},
		Resources: []resource.Resource{etcdmember.NoSpaceAlarmCleared{Report: Report(in.Etcd, disarmHost)}}}
	if !in.Etcd.Events() {
		disarm.Provides = []plan.Goal{component.Writable}
	}

	const noRemedy = "" // the steps repair etcd
	notice := warn(": members close to etcd.quota will be compacted and defragmented one at a "+
		"time, the leader last, and the alarm will then be disarmed. Clients with watches may have to relist", noRemedy)
	return append(steps, disarm), notice
}
