package operation

import (
	"cmp"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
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
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// observe returns what the agent of a host would report for its steps.
func (w *clusterModel) observe(host string, steps []plan.Step) resource.Observation {
	o := resource.Observation{Resources: map[string]resource.Observed{}, Unhealthy: condition.Set{}}
	wanted := map[resource.ID]bool{}
	for _, s := range steps {
		for _, r := range s.Resources {
			wanted[r.ID()] = true
			if found, differs := w.observeResource(host, r); differs {
				o.Resources[r.ID().String()] = found
			}
		}

		for _, p := range s.Ensures {
			if w.passes(host, p) {
				continue
			}
			o.Unhealthy[p.ID().String()] = w.reason(host, p)
			// A probe of a resource that is about to change says nothing about what runs now.
			if f, follows := p.(resource.Follower); !follows || o.Resources[f.Follows().String()].State == "" {
				w.round.repairs[s.StepID] = true
			}
		}
	}

	for _, id := range w.machines[host].owned {
		if wanted[id] {
			continue
		}
		o.Removals = append(o.Removals, id)
		if etcdOfDataDir(id) == "" && id.Kind != "sysctl" && !isUsersFile(id.Name) {
			o.Running = append(o.Running, id)
		}
	}

	if w.input.Cluster.Host(host) == nil && w.machines[host].facts.Kubernetes.Runtime != "" {
		o.Removals = append(o.Removals, systemd.Unit{Name: systemd.KubeletUnit}.ID())
	}
	return o
}

func present(values ...string) resource.Observed {
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for pair := range slices.Chunk(values, 2) {
		o.Values[pair[0]] = pair[1]
	}
	return o
}

// observeResource reports whether a resource differs from its desired state and, if so, returns an observation from
// which the resource's own Diff derives the change.
func (w *clusterModel) observeResource(host string, r resource.Resource) (resource.Observed, bool) {
	m := w.machines[host]
	absent := resource.Observed{State: resource.Absent}
	k := m.facts.Kubernetes
	switch r := r.(type) {
	case files.File:
		digest, exists := m.files[r.Path]
		if pod := podOf(r.ID()); !exists || (pod != "" && k.Manifests[pod+".yaml"] == "") {
			return absent, true
		}
		if r.Path == checkpoint.Config && k.KubeletVersion != cmp.Or(w.wantedKubelet(host), k.KubeletVersion) {
			digest = "outdated" // simulate a changed binary path in the unit file
		}
		return present("type", "file", "digest", digest, "mode", "0600", "owner", "root:root"), digest != r.Digest
	case files.Directory:
		return absent, !slices.Contains(m.owned, r.ID())
	case kernel.Sysctl:
		return present("value", m.sysctl(r.Name)), m.sysctl(r.Name) != r.Value
	case systemd.Unit:
		crashed := r.Name == systemd.KubeletUnit && m.kubeletCrashes
		return present("active", "inactive", "enabled", "enabled"), m.inactive[r.Name] || crashed
	case checkpoint.Valid:
		stale := checkpoint.Stale(k.Checkpoints, r.Wanted)
		return resource.Observed{State: resource.Present, Values: stale}, len(stale) > 0
	case container.RuntimeSwitch:
		return present("runtime", k.Runtime), k.Runtime == r.From
	// These repair actions fix none of the injected faults, so they never have work to do.
	case staticpod.Started, workload.RolloutNotStalled, workload.RolloutRetried:
		return absent, false
	case systemd.Restarted: // the worst case: the service runs, so the escalation restarts it
		return absent, true
	case staticpod.HungPodRestarted:
		return present("container", r.Name), w.hangs(host, r.Name)
	case staticpod.Stopped:
		o := present()
		for _, name := range r.Names {
			if k.Manifests[name+".yaml"] != "" {
				o.Values["runs "+name] = "yes"
			}
		}
		return o, len(o.Values) > 0
	case systemd.KubeletReconnected:
		return present("early", "yes"), !m.reconnected
	case container.Relisted:
		return absent, m.relistedFor != r.Since
	case files.Identity:
		return absent, m.facts.Identity.Cluster != r.Cluster
	case files.SetAside:
		return present("there", "yes"), m.data[etcdOfMemberDir(r)]
	case etcdmember.BackupFetched:
		return absent, !m.hasBackup
	case etcdmember.Restored:
		o := present("restore", m.restoredBy)
		if m.data[facts.MainEtcd] && m.restoredBy != r.Restore {
			o.Blocked = "other data must be set aside first"
		}
		return o, m.restoredBy != r.Restore
	case workload.RolloutUnseen:
		return w.observeNode(r.Of.API, present("seen", "yes"), !w.restored.statusReset[r.ID()])
	case reboot.Request, reboot.Command, reboot.Reboot, drain.BackInService, etcdmember.Follower:
		o := w.observeReboot(m, r)
		return o, o.State == resource.Unknown || o.Blocked != "" || len(r.Diff(o)) > 0
	case takeover.Record, takeover.Closed, takeover.Owned, container.Replaced:
		o := w.observeAdoption(host, r)
		return o, o.State == resource.Unknown || len(r.Diff(o)) > 0
	case takeover.MarkerDeleted: // the model has no Secrets
		return absent, false
	case drain.Cordon:
		cordoned := w.machines[r.Node].cordoned
		return w.observeNode(r.API, present("cordoned", resource.YesNo(cordoned)), cordoned != r.Cordoned)
	case credential.NoCAKey:
		return present(), k.CAs[r.Name].Key
	case etcdmember.Retired:
		return absent, m.data[etcdOfClient(r.Client)] && !m.released[etcdOfClient(r.Client)]
	case etcdmember.Defragmented:
		return present("full", "8 GiB"), !m.defragmented
	case etcdmember.NoSpaceAlarmCleared:
		return present("raised", "yes"), w.full
	case etcdmember.BackupTaken:
		return absent, true
	case etcdmember.BackupBefore:
		return absent, !w.backup
	case etcdmember.Member:
		return w.observeMember(r.Client, absent, w.member(etcdOfClient(r.Client), r.Name) < 0)
	case etcdmember.Vote:
		return w.observeMember(r.Client, absent, !slices.Contains(w.voters(etcdOfClient(r.Client)), r.Name))
	case etcdmember.Absent:
		return w.observeMember(r.Client, present(), w.member(etcdOfClient(r.Client), r.Name) >= 0)
	case drain.Drain:
		node := w.machines[r.Node]
		if r.CordonOnly {
			return w.observeNode(r.API, present().WithDetails(drain.Details{}), !node.cordoned && !node.rebootCordon)
		}
		pods := drain.Details{Pods: []drain.PodToEvict{{Name: "default/app"}}}
		return w.observeNode(r.API, present().WithDetails(pods), node.registered && !node.drained)
	case kubenode.Node:
		node := w.machines[r.Name]
		return w.observeNode(r.API, absent, !node.registered || (node.drained && !node.rebootCordon) || r.Kubelet != "")
	case drain.NodeAbsent:
		return w.observeNode(r.API, present("registered", "yes"), slices.Contains(w.nodes(), r.Name))
	}

	w.violation("the model does not know %s", r.ID())
	return absent, false
}

// nodes returns the names of the Node objects.
func (w *clusterModel) nodes() []string {
	names := slices.Clone(w.restored.otherNodes)
	for name, m := range w.machines {
		if m.registered {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (w *clusterModel) wantedKubelet(host string) string {
	for _, s := range w.round.byHost[host] {
		for _, r := range s.Resources {
			if f, isFile := r.(files.File); isFile && f.Path == facts.KubeletVersionFile {
				return f.Digest
			}
		}
	}
	return ""
}

func (w *clusterModel) observeMember(client string, o resource.Observed, differs bool) (resource.Observed, bool) {
	if !w.quorum(etcdOfClient(client)) {
		return resource.Observed{State: resource.Unknown, Reason: "no quorum"}, true
	}
	return o, differs
}

func (w *clusterModel) observeNode(api kubeapi.API, o resource.Observed, differs bool) (resource.Observed, bool) {
	if !api.New && !w.apiReady() {
		return resource.Observed{State: resource.Unknown, Reason: "no API server is ready"}, true
	}
	return o, differs
}

func etcdOfClient(client string) string {
	if client == etcdmember.EventsClient {
		return facts.EventsEtcd
	}
	return facts.MainEtcd
}

func (w *clusterModel) etcdCluster(name string) cluster.EtcdCluster {
	if name == facts.EventsEtcd {
		return w.input.Cluster.EventsEtcd()
	}
	return w.input.Cluster.MainEtcd()
}

// unhealthy returns the probes that fail on a host.
func (w *clusterModel) unhealthy(host string, probes []resource.Probe) condition.Set {
	failing := condition.Set{}
	for _, p := range probes {
		if !w.passes(host, p) {
			failing[p.ID().String()] = w.reason(host, p)
		}
	}
	return failing
}

func (w *clusterModel) passes(host string, p resource.Probe) bool {
	if w.failsForEntry(p) {
		return false
	}

	switch p := p.(type) {
	case staticpod.Runs:
		if w.machines[host].forced && time.Since(w.start) < w.forcedAt+15*time.Second {
			return false // the step has to wait for the member, which is when users interrupt it
		}
		return (w.running(host, p.Name) || w.hangs(host, p.Name)) && w.running(host, runtimeUnit)
	case systemd.HTTPAnswers:
		if p.Name == "kubelet" {
			return w.ready(host, systemd.KubeletUnit)
		}
		if slices.Contains([]string{facts.MainEtcd, facts.EventsEtcd, apiServer, scheduler}, p.Name) {
			return w.ready(host, p.Name)
		}
	case container.RuntimeAnswers:
		return w.ready(host, runtimeUnit)
	case etcdmember.Healthy:
		return w.ready(p.URLs[0], etcdOfClient(p.Client))
	case kubenode.Ready:
		return w.apiReady() && w.nodeReady(p.Name)
	case reboot.Booted:
		return w.machines[host].facts.BootID != p.BootID
	case kubenode.Rejoined:
		return w.apiReady() && w.nodeReady(host)
	case kubenode.CriticalPodsRun:
		return w.apiReady() && w.ready(p.Node, systemd.KubeletUnit)
	case workload.Rollout:
		return w.apiReady()
	}
	return true
}
