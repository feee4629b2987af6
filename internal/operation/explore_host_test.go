package operation

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/authority"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/adopt"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// modelHost simulates the agent on a host. It lacks the agent's own protection of etcd data, so that the order of steps
// is tested without that safety net.
type modelHost struct {
	w    *clusterModel
	name string
}

func (modelHost) Finish() {}

func (h modelHost) Check(_ context.Context, probes []resource.Probe) (condition.Set, error) {
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	if h.w.killed() {
		return nil, errKilled
	}
	if h.w.lost(h.name) {
		return nil, &agent.LostError{Host: h.name, Err: errors.New("connection reset")}
	}
	return h.w.unhealthy(h.name, probes), nil
}

func (h modelHost) Apply(_ context.Context, s plan.Step, _ func(agent.Progress)) error {
	err := h.act(s.StepID, func(a *action) error {
		for _, r := range s.Resources {
			o, differs := h.w.observeResource(h.name, r)
			switch unit, _ := r.(systemd.Unit); {
			case o.State == resource.Unknown:
				return errors.New(o.Reason)
			case o.Blocked != "":
				return errors.New(o.Blocked)
			case differs, slices.ContainsFunc(unit.RestartOn, func(id resource.ID) bool { return a.changed[id] }):
				a.changed[r.ID()] = true
				if err := a.apply(r); err != nil {
					return err
				}
			}
		}
		return nil
	})

	for _, r := range s.Resources {
		if d, is := r.(drain.Drain); is && !d.CordonOnly && err == nil && h.w.pods != nil {
			return h.w.evict(d)
		}
	}
	return err
}

func (h modelHost) Remove(_ context.Context, ids []resource.ID, _ func(agent.Progress)) error {
	return h.act(plan.StepID{Host: h.name, Name: plan.CleanUp}, func(a *action) error {
		if !a.round.applies() {
			a.violation("%s removes %v, although the round is partial", a.step, ids)
		}
		for _, id := range ids {
			a.remove(id)
		}
		return nil
	})
}

func (h modelHost) Reset(context.Context, func(agent.Progress)) error {
	return h.act(plan.StepID{Host: h.name, Name: "reset"}, func(a *action) error {
		a.checkPrerequisites(a.step, "resets the host")
		if a.m.registered && !a.m.drained {
			a.violation("%s runs, but the node is not drained", a.step)
		}
		for _, id := range slices.Clone(a.m.owned) {
			a.remove(id)
		}
		a.wipe()
		return nil
	})
}

func (h modelHost) ResetWithData(context.Context, func(agent.Progress)) error {
	return h.act(plan.StepID{Host: h.name, Name: resetStep}, func(a *action) error {
		if _, aborts := a.round.op.(adopt.Abort); aborts {
			a.m.unclaim()
			return nil
		}
		a.checkReset(h.name)
		a.wipe()
		return nil
	})
}

// action is one step in progress. Its effects happen when it starts; the services that it stops come back when it ends.
type action struct {
	*clusterModel
	step    plan.StepID
	m       *machine
	changed map[resource.ID]bool
	stopped []string
}

func (h modelHost) act(step plan.StepID, do func(*action) error) error {
	w := h.w
	w.mu.Lock()
	w.advancePods()
	a := &action{clusterModel: w, step: step, m: w.machines[h.name], changed: map[resource.ID]bool{}}
	err := errors.New("injected failure")
	if !w.hasFault(stepFails, step.Host, step.Name) {
		err = do(a)
	}
	w.mu.Unlock()

	// Each step takes between 1 and 10 seconds. Steps that ended at the same instant would be ordered by the Go
	// scheduler.
	time.Sleep(time.Second + time.Duration(hash(step.String())%uint64(9*time.Second)))
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, service := range a.stopped {
		delete(a.m.restarting, service)
		a.m.broken[service] = a.m.broken[service] || w.hasFault(changeBreaks, step.Host, step.Name)
	}

	if w.lost(h.name) {
		return &agent.LostError{Host: h.name, Err: errors.New("connection reset")}
	}
	return err
}

func (a *action) stop(services ...string) {
	a.checkAdoptionStop()
	for _, service := range services {
		a.checkStop(a.step, service)
	}
	for _, service := range services {
		a.m.restarting[service] = true
		a.restarted[a.step] = true
		a.m.revived[service] = a.hasFault(serviceHangs, a.step.Host, service)
		a.m.escalated[service] = false
	}
	a.stopped = append(a.stopped, services...)
}

func (a *action) wipe() {
	m := a.m
	m.facts.Kubernetes = facts.Kubernetes{}
	m.facts.Inventory = nil
	m.facts.Identity = facts.Identity{Machine: m.facts.Identity.Machine}
	m.owned = nil
	m.inactive[systemd.KubeletUnit] = true
	m.wasReset = true
	clear(m.data)
}

func (a *action) own(id resource.ID) {
	if !slices.Contains(a.m.owned, id) {
		a.m.owned = append(a.m.owned, id)
	}
}

func (a *action) remove(id resource.ID) {
	if etcd := etcdOfDataDir(id); etcd != "" {
		a.checkDeletion(a.step.Host, etcd)
		delete(a.m.data, etcd)
	} else if pod := podOf(id); pod != "" {
		a.removePod(pod)
	} else if id == dockerID() {
		a.m.facts.Docker.Bundled = false
	} else if id == (files.File{Path: facts.RestoringFile}).ID() {
		a.m.facts.Kubernetes.Restoring = nil
		delete(a.m.files, facts.RestoringFile)
	} else if isUsersFile(id.Name) {
		delete(a.m.files, id.Name)
	}
	delete(a.m.sysctls, id.Name)
	a.m.owned = slices.DeleteFunc(a.m.owned, func(other resource.ID) bool { return other == id })
}

func (a *action) removePod(pod string) {
	// A restore and a recovery stop members that are still listed, and keep their data.
	if a.round.applies() && (pod == facts.MainEtcd || pod == facts.EventsEtcd) {
		a.checkDeletion(a.step.Host, pod)
	}
	if manifests := a.m.facts.Kubernetes.Manifests; manifests[pod+".yaml"] != "" {
		a.stop(pod)
		delete(manifests, pod+".yaml")
	}
}

func (a *action) apply(r resource.Resource) error {
	k := &a.m.facts.Kubernetes
	if isDestructive(r) {
		a.checkPrerequisites(a.step, "applies "+r.ID().String())
	}

	a.checkCommandChanges(r)
	switch r := r.(type) {
	case files.File:
		return a.write(r)
	case kernel.Sysctl:
		a.m.sysctls[r.Name] = r.Value
		a.own(r.ID())
	case files.Identity:
		a.m.facts.Identity.Cluster = r.Cluster
		a.m.facts.Identity.ClusterName = r.ClusterName
	case systemd.Restarted:
		a.stop(r.Name)
	case staticpod.HungPodRestarted:
		a.restartHung(r.Name)
	case systemd.KubeletReconnected:
		a.stop(systemd.KubeletUnit)
		a.m.reconnected = true
	case container.Relisted:
		a.stop(apiServer, scheduler, systemd.KubeletUnit)
		a.m.relistedFor = r.Since
	case workload.RolloutUnseen:
		a.restored.statusReset[r.ID()] = true
	case drain.Cordon:
		a.machines[r.Node].cordoned = r.Cordoned
	case files.Directory:
		a.own(r.ID())
	case systemd.Unit:
		a.restart(r)
	case checkpoint.Valid:
		a.checkDrained(a.step)
		k.Checkpoints.CPU = facts.Checkpoint{}
	case container.RuntimeSwitch:
		a.checkDrained(a.step)
		a.stop(a.m.services()...)
		k.Runtime = r.To
	case staticpod.Stopped:
		for _, pod := range r.Names {
			a.removePod(pod)
		}
	case credential.NoCAKey:
		k.CAs[r.Name] = facts.CA{Certificate: k.CAs[r.Name].Certificate}
	case reboot.Request, reboot.Command, reboot.Reboot, drain.BackInService:
		a.applyToReboot(r)
	case takeover.Record, takeover.Closed, takeover.Owned, container.Replaced:
		a.applyToAdoption(r)
	case drain.Drain:
		if node := a.machines[r.Node]; r.Reboot {
			a.checkRebootLimit(r.Node)
			node.rebootCordon = !node.cordoned
		}
		if r.CordonOnly {
			return nil
		}

		if (r.Returns || !a.round.applies()) && !a.ready(r.Node, systemd.KubeletUnit) {
			return errors.New("the kubelet does not end the evicted Pods")
		}
		if node := a.machines[r.Node]; node.pinned || (node.blocked != nil && node.blocked()) {
			return resource.BlockedError{Reason: "a budget forbids the eviction"}
		}
		a.checkDrain(a.step, r.Node)
		a.machines[r.Node].drained = true
	case kubenode.Node:
		if !a.ready(r.Name, systemd.KubeletUnit) {
			return errors.New("the kubelet does not report")
		}
		if a.drains(r.Name) {
			a.checkPrerequisites(a.step, "uncordons the node")
		}
		a.machines[r.Name].registered, a.machines[r.Name].drained = true, false
		a.pods.unqueue(r.Name)
	case drain.NodeAbsent:
		if a.input.Cluster.Host(r.Name) != nil || r.Name == foreignNode {
			a.violation("%s deletes a node of the cluster file, or one that was joined by other means", a.step)
		}
		a.restored.otherNodes = slices.DeleteFunc(a.restored.otherNodes, func(n string) bool { return n == r.Name })
		if m := a.machines[r.Name]; m != nil {
			m.registered = false
		}
	default:
		return a.applyToEtcd(r)
	}
	return nil
}

func (a *action) restart(u systemd.Unit) {
	k := &a.m.facts.Kubernetes
	var services []string
	for _, pod := range u.EndFirst {
		services = append(services, pod.Name)
	}

	a.stop(append(services, u.Name)...)
	delete(a.m.inactive, u.Name)
	if u.Name == runtimeUnit {
		a.m.foreignContainerd = ""
		if k.Runtime == "" {
			k.Runtime = v1alpha1.Containerd
		}
		return
	}

	if len(a.changed) > 1 { // starting the installed kubelet needs no drain
		a.checkDrained(a.step)
	}
	a.m.kubeletCrashes = a.has(a.step.Host, crashesKubelet) || a.has(a.step.Host, badDropIn)
	k.Joined = a.input.Cluster.IsNode(*a.input.Cluster.Host(a.step.Host))
	if k.Checkpoints != (facts.Checkpoints{}) {
		wanted := transition.Managers(a.input.Cluster, *a.input.Cluster.Host(a.step.Host))
		k.Checkpoints = facts.Checkpoints{CPU: facts.Checkpoint{Policy: wanted.CPUPolicy},
			Memory: facts.Checkpoint{Policy: wanted.MemoryPolicy}, Configured: wanted}
	}
}

func (a *action) write(f files.File) error {
	k := &a.m.facts.Kubernetes
	a.m.files[f.Path] = f.Digest
	switch f.Path {
	case kubeletDefaults, badNetwork, hostsDeny:
		a.own(f.ID())
	case protocol.InventoryFile:
		var stored facts.Inventory
		err := json.Unmarshal(a.contents[f.Digest], &stored)
		a.checkForgotten(a.m.facts.Inventory, stored)
		a.m.facts.Inventory = &stored
		return err
	case facts.RestoringFile:
		a.own(f.ID())
		k.Restoring = &facts.Restoring{}
		return json.Unmarshal(a.contents[f.Digest], k.Restoring)
	case facts.KubeletVersionFile:
		a.checkSkew(a.step, k.KubeletVersion, f.Digest)
		k.KubeletVersion = f.Digest
	case facts.FormedFile:
		k.Formed = true
	case facts.ExternalFile:
		k.Formed = true
		k.External = a.input.External.Found["cp1"].File[0].Cluster
	case facts.EventsFormedFile:
		k.EventsFormed = true
	case otherWork(plan.StepID{Name: authority.Step}).Path:
		if h := a.input.Cluster.Host(a.step.Host); slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			k.CAs = cloneOrMake(a.planeCAs)
		} else if len(k.CAs) == 0 {
			k.CAs = cloneOrMake(a.workerCAs)
		}
	}

	if pod := podOf(f.ID()); pod != "" {
		a.writeManifest(pod, f)
	}
	return nil
}

func (a *action) writeManifest(pod string, f files.File) {
	k := &a.m.facts.Kubernetes
	info := a.manifests[f.Digest]
	if f.EndsFirst.Name != "" {
		a.stop(f.EndsFirst.Name, pod)
	} else {
		a.stop(pod)
	}
	k.Manifests[pod+".yaml"] = info.image
	a.own(f.ID())

	stored := facts.Etcd{InitialCluster: info.initialCluster, InitialClusterState: info.initialState}
	switch pod {
	case apiServer:
		k.Settings[facts.Emulated] = info.emulated
		k.Settings[facts.EtcdOverrides] = info.eventsServers
		a.m.localEtcd = info.local()
	case facts.MainEtcd:
		k.Etcd = stored
		k.Settings[facts.EtcdKeys] = info.keys
		if a.m.restoredBy != "" {
			a.startRestoredMember()
		}
		a.startMember(pod, info.forced)
	case facts.EventsEtcd:
		k.Events = stored
		a.startMember(pod, info.forced)
	default:
		a.checkPruned(pod)
	}
}

// startMember bootstraps an etcd cluster that has no members yet.
func (a *action) startMember(etcd string, forced bool) {
	a.m.forced = forced
	if forced {
		a.forceNewCluster(etcd)
	}
	if e := a.etcdCluster(etcd); len(a.members[etcd]) == 0 {
		for _, h := range e.Hosts {
			a.members[etcd] = append(a.members[etcd],
				facts.EtcdMember{ID: "id-" + h.Name, Name: h.Name, PeerURLs: []string{e.PeerURL(h)}})
		}
	}

	i := a.member(etcd, a.step.Host)
	if i < 0 {
		a.violation("%s starts a member that the cluster does not list", a.step)
		return
	}
	a.members[etcd][i].Name = a.step.Host
	a.m.data[etcd] = true
}

// applyToEtcd simulates a resource that acts on etcd, with the same safety checks as the real resource.
func (a *action) applyToEtcd(r resource.Resource) error {
	switch r := r.(type) {
	case etcdmember.Member:
		a.checkNotForced()
		etcd := etcdOfClient(r.Client)
		a.members[etcd] = append(a.members[etcd],
			facts.EtcdMember{ID: "id-" + r.Name, Learner: true, PeerURLs: []string{r.PeerURL}})
	case etcdmember.Vote:
		etcd := etcdOfClient(r.Client)
		if a.member(etcd, r.Name) < 0 || !a.running(r.Name, etcd) {
			return errors.New("the learner has not caught up")
		}
		a.members[etcd][a.member(etcd, r.Name)].Learner = false
	case etcdmember.Absent:
		return a.removeMember(etcdOfClient(r.Client), r.Name)
	case etcdmember.Retired:
		if etcd := etcdOfClient(r.Client); !a.quorum(etcd) || a.member(etcd, r.Name) >= 0 {
			return errors.New("no quorum confirms that the member is gone")
		}
		a.m.released[etcdOfClient(r.Client)] = true
	case etcdmember.Defragmented:
		a.stop(facts.MainEtcd)
		a.m.defragmented = true
	case etcdmember.NoSpaceAlarmCleared:
		a.full = false
	case etcdmember.BackupBefore:
		a.backup = true
	case etcdmember.BackupTaken:
		a.backedUpFirst = a.started == 1
	case etcdmember.BackupFetched:
		a.m.hasBackup = true
	case etcdmember.Restored:
		if !a.m.hasBackup {
			return errors.New("the backup is not on the host")
		}
		a.m.data[facts.MainEtcd] = true
		a.m.restoredBy = r.Restore
	case files.SetAside:
		a.setAside(etcdOfMemberDir(r))
	}
	return nil
}

func (a *action) removeMember(etcd, host string) error {
	if a.etcdCluster(etcd).HasHost(host) {
		a.violation("%s removes a member that the cluster file wants and that has its data", a.step)
	}
	others := slices.DeleteFunc(a.voters(etcd), func(voter string) bool { return voter == host })
	if countHosts(others, func(voter string) bool { return a.ready(voter, etcd) }) <= len(others)/2 {
		return errors.New("the remaining members would have no quorum")
	}
	i := a.member(etcd, host)
	a.members[etcd] = slices.Delete(a.members[etcd], i, i+1)
	return nil
}
