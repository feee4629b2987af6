package etcd

import (
	"fmt"
	"slices"

	quantity "k8s.io/apimachinery/pkg/api/resource"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/etcd"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// full says whether the cluster has the alarm NOSPACE, and keeps its data.
func (in Input) full() bool {
	return !in.restoring() && slices.Contains(in.Members.alarms, etcd.NoSpace)
}

// freeSteps make a full cluster take writes again, or say why they cannot. They come after the steps of all members,
// which bring a larger quota: then there may be nothing to defragment.
func freeSteps(in Input) ([]plan.Step, []plan.Finding) {
	if !in.full() {
		return nil, nil
	}
	say := func(message, remedy string) []plan.Finding {
		return []plan.Finding{{Careful: true, Kind: plan.KindFull, Remedy: remedy,
			Message: in.Etcd.Name + " is full and rejects writes (alarm NOSPACE)" + message}}
	}
	if slices.Contains(in.Members.alarms, etcd.Corrupt) {
		return nil, say(", and has raised the alarm CORRUPT, so it is left as it is", CorruptRemedy)
	}
	var unreachable []string
	var started []plan.StepID
	for _, h := range in.Etcd.Hosts {
		if _, answered := in.Hosts[h.Name]; !answered {
			unreachable = append(unreachable, h.Name)
		}
		started = append(started, plan.StepID{Host: h.Name, Name: StepOf(in.Etcd)})
	}
	if len(unreachable) > 0 {
		return nil, say(fmt.Sprintf(", and stays so while %s unreachable", verb(unreachable, "is", "are")),
			"Bring back the unreachable hosts or, if they are lost, take them out of the cluster file")
	}
	quota, err := quantity.ParseQuantity(in.Cluster.Etcd.Quota)
	if err != nil {
		return nil, nil // the steps of members say so
	}
	var steps []plan.Step
	last, hosts := []plan.Condition{plan.After(started...)}, in.Every()
	for _, name := range in.Members.voters {
		is := hosts[name].Kubernetes.EtcdOf(in.Etcd.Name)
		s := plan.Step{StepID: plan.StepID{Host: name, Name: in.Etcd.Name + " defragmented"}, Requires: last,
			Outages: in.outages(name)}
		member := etcdmember.Defragmented{Report: etcdmember.Report{URL: is.ClientURL, Client: client(in.Etcd)},
			DataDir: is.DataDir}
		if in.Etcd.Carries(name) { // others leave, with the settings that they have
			member.Report, member.Quota, s.Group = Report(in.Etcd, *in.Cluster.Host(name)), quota.Value(), in.group()
		}
		s.Resources = []resource.Resource{member}
		steps, last = append(steps, s), append(slices.Clip(last), plan.After(s.StepID))
	}
	on := *in.Cluster.Host(in.Members.changeHost)
	disarm := plan.Step{StepID: plan.StepID{Host: on.Name, Name: in.Etcd.Name + " alarm"}, Requires: last,
		Resources: []resource.Resource{etcdmember.Disarmed{Report: Report(in.Etcd, on)}}}
	if !in.Etcd.Events() {
		disarm.Provides = []plan.Goal{component.Writable}
	}
	return append(steps, disarm), say(": members that are near etcd.quota are compacted and defragmented one at a "+
		"time, the leader last; then the alarm is disarmed. Watchers may have to list again", "")
}
