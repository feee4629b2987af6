package etcd

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// stopLostMember plans to stop the Pod of a member whose data is lost, and to set aside whatever it has written since.
// The kubelet keeps restarting that Pod, and any restart can write a log with the old member's ID. The new member would
// take that log for its own, and exit because the ID was removed.
//
// The step runs after the old member is removed, so nothing in the directory is needed. It runs before the new member
// is added, so a run that resumes never stops the new member.
func (m *membership) stopLostMember(h v1alpha1.Host) {
	hasWAL := m.etcdOn(h.Name).Log
	hasPod := m.Hosts[h.Name].Kubernetes.Manifests[m.Etcd.Name+".yaml"] != ""
	if hasWAL || !hasPod {
		return // the data is not lost, or there is no Pod to stop
	}

	s := plan.Step{
		StepID: plan.StepID{Host: h.Name, Name: m.Etcd.Name + Ends},
		Order:  plan.Order{Requires: m.nextRequires, Needs: []plan.Goal{component.StaticPods(h.Name)}},
		Resources: []resource.Resource{
			staticpod.Stopped{Names: []string{m.Etcd.Name}, Dir: staticpod.Dir, AtOnce: true},
			files.SetAside{Path: m.Etcd.DataDir + "/member"},
		},
	}
	m.stopped[h.Name] = true
	m.Steps = append(m.Steps, s)
	m.nextRequires = []plan.Prerequisite{plan.After(s.StepID)} // the next membership change waits for this step
}
