package operation

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// The simulated services, besides the two etcd clusters.
const (
	apiServer   = "kube-apiserver"
	scheduler   = "kube-scheduler"
	runtimeUnit = "containerd.service"
)

const modelClusterID = "model"

// clusterModel models a cluster: which services run on which host, the members of etcd, and which nodes are drained.
type clusterModel struct {
	t *testing.T
	*scenario
	trial
	start time.Time

	mu       sync.Mutex
	machines map[string]*machine
	members  map[string][]facts.EtcdMember // by etcd cluster; the ID of a host's member is "id-HOST"
	full     bool                          // the main etcd has the alarm NOSPACE
	backup   bool
	restored restoredState
	// reachedByRecovery holds the hosts that were reachable when the last recovery began. forcedAt is the time at which
	// it forced a new cluster, or 0.
	reachedByRecovery map[string]facts.Host
	forcedAt          time.Duration

	// pods is nil unless the test has deployed applications.
	pods *podModel
	// slowProbe, if it names a node, confines the user's DaemonSet to it, with a probe that takes 25 seconds to fail.
	slowProbe struct {
		node   string
		passed time.Time
	}

	// allow holds the --allow flags of the next command, and hooksRun the hooks that have run.
	allow    condition.Allowed
	hooksRun []string

	// lastRecord saves decoding the same record of proofs for each host that stores it.
	lastRecord struct {
		content []byte
		facts.Proofs
	}
	// excluded holds the --exclude flag of the next command, and skipped what the latest command left out.
	excluded []string
	skipped  facts.Skipped

	// gathered holds the facts of the reachable hosts, as of the last Refresh.
	gathered map[string]facts.Host
	// lockHosts lists the hosts of which the running command needs a majority.
	lockHosts []v1alpha1.Host
	round     round
	log       []string
	// trace is nil unless an operator runs the commands.
	trace *trace
	// healed is true once the faults are removed, and started counts the steps that have started.
	healed  bool
	started int
	// These fields record what happened in a simulated run, so that the test can choose faults to inject into later
	// runs.
	planned           []plan.StepID
	worked, restarted map[plan.StepID]bool
	starts            []time.Duration
	// backedUpFirst is true if the first step of the run was the backup before removals.
	backedUpFirst bool
}

type machine struct {
	facts facts.Host
	// The files field holds the digest of each file. The owned field lists the resources that are pruned once no step
	// declares them.
	files map[string]string
	owned []resource.ID
	// The data field holds the etcd clusters whose data is on the host. The released field holds those for which the
	// removal of the host's member was confirmed (etcdmember.Retired).
	data, released map[string]bool
	// These sets hold services that are down: units that wait to be started (inactive), services that a running step
	// has stopped (restarting), and services that a bad change keeps down (broken).
	inactive, restarting, broken map[string]bool
	// revived holds the services that were restarted after they began to hang. escalated holds those whose latest
	// restart was an escalation.
	revived, escalated map[string]bool
	// localEtcd reports whether the API server uses only the member on its own host.
	localEtcd                         bool
	registered, drained, defragmented bool

	// These conditions are part of a scenario, and outlast the injected faults: the host never answers (gone), a
	// member cannot start with its data (corrupt), or a budget forbids evictions (pinned).
	gone, pinned bool
	corrupt      map[string]bool
	// cutOff keeps the kubelet from the API. While blocked returns true, drains time out, and blockShows is true if a
	// budget shows that beforehand.
	cutOff, blockShows bool
	blocked            func() bool
	// restoredBy is the ID of the restore that created the data of the main etcd, and relistedFor the event for which
	// the control plane was last restarted.
	restoredBy, relistedFor string
	// reconnected is true once the kubelet has been restarted for its first API server.
	reconnected bool
	// forced reports whether a member's manifest has --force-new-cluster, and cordoned whether the user's cordon is
	// recorded.
	forced, cordoned, hasBackup, wasReset bool
	rebootState
	settingsState
	adoptionState
}

func newModel(t *testing.T, s *scenario, c trial) *clusterModel {
	w := &clusterModel{t: t, scenario: s, trial: trial{rollout: c.rollout, prepares: c.prepares}, start: time.Now(),
		machines: map[string]*machine{}, members: map[string][]facts.EtcdMember{},
		worked: map[plan.StepID]bool{}, restarted: map[plan.StepID]bool{}}
	for name, f := range (component.Context{Hosts: s.input.Hosts, Leaving: s.input.Leaving}).AllFacts() {
		f.Identity.Machine = "machine of " + name
		if _, exists := s.existing[name]; exists {
			f.Identity.Cluster = modelClusterID
			f.Identity.ClusterName = s.input.Cluster.Name
		}
		w.machines[name] = newMachine(f)
		for _, etcd := range []string{facts.MainEtcd, facts.EventsEtcd} {
			if listed := f.Kubernetes.EtcdOf(etcd).Members; listed != nil {
				w.members[etcd] = slices.Clone(listed)
			}
		}
		w.full = w.full || len(f.Kubernetes.Etcd.Alarms) > 0
	}

	stored := w.initialInventory()
	for _, h := range s.input.Cluster.With(v1alpha1.ControlPlane) {
		if _, exists := s.existing[h.Name]; exists {
			w.machines[h.Name].facts.Inventory = stored
			w.machines[h.Name].facts.Kubernetes.Backups = true
		}
	}

	w.gather()
	apply := s.applyOperation()
	for _, step := range s.build(t, apply, w.snapshot(apply.Needs())).Steps {
		if _, exists := s.existing[step.Host]; exists {
			w.install(step)
		}
	}

	w.faults = c.faults
	for _, f := range c.faults {
		if m := w.machines[f.host]; f.kind == stepFails {
			delete(m.files, otherWork(plan.StepID{Name: f.subject}).Path)
		}
	}
	return w
}

// initialInventory lists the hosts that are part of the cluster at the start.
func (w *clusterModel) initialInventory() *facts.Inventory {
	w.gather()
	stored, _ := inventory.Desired(w.input.Cluster, w.gathered, nil, nil, nil)
	stored.Hosts = slices.DeleteFunc(stored.Hosts, func(h facts.InventoryHost) bool {
		_, exists := w.existing[h.Name]
		return !exists
	})
	for _, l := range w.input.Leaving {
		l.Machine = w.gathered[l.Name].Identity.Machine
		stored.Hosts = append(stored.Hosts, l.InventoryHost)
	}
	return &stored
}

// newMachine creates a simulated machine and completes its facts, because test scenarios specify only the facts that
// affect the order of steps.
func newMachine(f facts.Host) *machine {
	k := &f.Kubernetes
	k.Manifests, k.Settings, k.CAs = cloneOrMake(k.Manifests), cloneOrMake(k.Settings), cloneOrMake(k.CAs)
	m := &machine{files: map[string]string{}, data: map[string]bool{}, released: map[string]bool{},
		restarting: map[string]bool{}, broken: map[string]bool{}, corrupt: map[string]bool{}, registered: k.Joined,
		revived: map[string]bool{}, escalated: map[string]bool{},
		inactive:  map[string]bool{systemd.KubeletUnit: true, runtimeUnit: true},
		localEtcd: k.Manifests["etcd.yaml"] != ""}
	if k.Joined || len(k.Manifests) > 0 {
		m.inactive = map[string]bool{systemd.KubeletUnit: k.Checkpoints.Down}
		k.KubeletVersion = cmp.Or(k.KubeletVersion, component.APIVersion(f), "v1.37.1")
		k.Runtime = cmp.Or(k.Runtime, v1alpha1.Containerd)
	}

	if api := k.Manifests[apiServer+".yaml"]; api != "" {
		for _, pod := range component.ControlPlanePods() {
			k.Manifests[pod+".yaml"] = strings.Replace(api, apiServer, pod, 1)
		}
	}
	if f.Docker.Bundled {
		m.owned = append(m.owned, dockerID())
	}

	for _, name := range slices.Sorted(maps.Keys(k.Manifests)) {
		pod := strings.TrimSuffix(name, ".yaml")
		m.owned = append(m.owned, manifestID(pod))
		if strings.HasPrefix(pod, "etcd") {
			m.data[pod] = true
			m.owned = append(m.owned, dataDirID(pod))
		}
	}

	m.facts = f
	m.sysctls = map[string]string{}
	return m
}

func dockerID() resource.ID { return systemd.Unit{Name: "docker.service"}.ID() }

func cloneOrMake[V any](m map[string]V) map[string]V {
	clone := map[string]V{}
	maps.Copy(clone, m)
	return clone
}

// install puts the files of a step on an existing simulated host, except for the files that the test case is about to
// change.
func (w *clusterModel) install(step plan.Step) {
	m := w.machines[step.Host]
	k := m.facts.Kubernetes
	for _, r := range step.Resources {
		if s, isSysctl := r.(kernel.Sysctl); isSysctl {
			m.sysctls[s.Name] = s.Value
		}
		f, isFile := r.(files.File)
		if !isFile {
			continue
		}

		pod := podOf(f.ID())
		info := w.manifests[f.Digest]
		outdated := false
		switch {
		case pod != "" && k.Manifests[pod+".yaml"] == "", f.Path == facts.EventsFormedFile && !k.EventsFormed:
			continue
		case pod == apiServer:
			outdated = w.rollout || info.image != k.Manifests[pod+".yaml"] || info.local() != m.localEtcd ||
				info.emulated != k.Settings[facts.Emulated] || info.eventsServers != k.Settings[facts.EtcdOverrides]
		case pod != "":
			outdated = w.rollout || info.image != k.Manifests[pod+".yaml"]
		case f.Path == checkpoint.Config:
			outdated = w.rollout || k.Checkpoints != facts.Checkpoints{}
		case f.Path == protocol.InventoryFile:
			outdated = len(w.input.Leaving) > 0 || len(m.facts.Inventory.Hosts) != len(w.input.Cluster.Hosts)
		case step.Name == hostprep.Step:
			outdated = w.prepares
		case f.Path == container.ConfigPath:
			outdated = w.rollout
		}

		m.files[f.Path] = f.Digest
		if outdated {
			m.files[f.Path] = "outdated"
		}
	}

	m.files[facts.KubeletVersionFile] = k.KubeletVersion
}

func (i manifestInfo) local() bool { return strings.Contains(i.etcdServers, "127.0.0.1") }

// services returns the names of the services that a host has.
func (m *machine) services() []string {
	var names []string
	if m.facts.Kubernetes.Runtime != "" {
		names = []string{systemd.KubeletUnit, runtimeUnit}
	}
	for _, pod := range []string{facts.MainEtcd, facts.EventsEtcd, apiServer, scheduler} {
		if m.facts.Kubernetes.Manifests[pod+".yaml"] != "" {
			names = append(names, pod)
		}
	}
	return names
}

// hasFault reports whether an injected fault is in effect.
func (w *clusterModel) hasFault(kind faultKind, host, subject string) bool {
	return slices.ContainsFunc(w.faults, func(f injection) bool {
		return f.kind == kind && f.host == host && f.subject == subject && time.Since(w.start) >= f.at
	})
}

// heal removes all injected faults.
func (w *clusterModel) heal() {
	w.note("the faults are removed")
	w.faults = nil
	w.healed = true
	for _, m := range w.machines {
		clear(m.broken)
	}
}

func (w *clusterModel) lost(host string) bool {
	return w.machines[host].gone || w.machines[host].booting() || w.hasFault(hostIsLost, host, "")
}

// running reports whether the process of a service is running.
func (w *clusterModel) running(host, service string) bool {
	m := w.machines[host]
	if w.lost(host) || m.restarting[service] || m.broken[service] || m.corrupt[service] ||
		w.hasFault(serviceIsDown, host, service) || w.hangs(host, service) {
		return false
	}
	if service == systemd.KubeletUnit || service == runtimeUnit {
		return !m.inactive[service] && (service == runtimeUnit || !m.kubeletCrashes)
	}
	return m.facts.Kubernetes.Manifests[service+".yaml"] != ""
}

// ready reports whether a service passes its health check.
func (w *clusterModel) ready(host, service string) bool {
	if !w.running(host, service) {
		return false
	}

	switch service {
	case facts.MainEtcd, facts.EventsEtcd:
		return slices.Contains(w.voters(service), host) && w.quorum(service)
	case apiServer:
		if w.machines[host].localEtcd {
			return w.ready(host, facts.MainEtcd)
		}
		return w.input.Cluster.Etcd.External.Wanted() || w.quorum(facts.MainEtcd)
	}
	return true
}

func hostOfMember(m facts.EtcdMember) string { return strings.TrimPrefix(m.ID, "id-") }

// member returns the index of a host's member in an etcd cluster, or -1.
func (w *clusterModel) member(etcd, host string) int {
	return slices.IndexFunc(w.members[etcd], func(m facts.EtcdMember) bool { return hostOfMember(m) == host })
}

func (w *clusterModel) voters(etcd string) (hosts []string) {
	for _, m := range w.members[etcd] {
		if !m.Learner {
			hosts = append(hosts, hostOfMember(m))
		}
	}
	return hosts
}

func (w *clusterModel) quorum(etcd string) bool {
	voters := w.voters(etcd)
	return countHosts(voters, func(host string) bool { return w.running(host, etcd) }) > len(voters)/2
}

func (w *clusterModel) apiReady() bool {
	if w.machines["cp1"] != nil && w.ready("cp1", apiServer) { // a shortcut for large clusters
		return true
	}
	for host := range w.machines {
		if w.ready(host, apiServer) {
			return true
		}
	}
	return false
}

func countHosts(hosts []string, matches func(string) bool) (n int) {
	for _, host := range hosts {
		if matches(host) {
			n++
		}
	}
	return n
}

func (w *clusterModel) factsOf(host string) facts.Host {
	f := w.machines[host].facts
	k := &f.Kubernetes
	k.Manifests = maps.Clone(k.Manifests)
	k.Settings = maps.Clone(k.Settings)
	k.CAs = maps.Clone(k.CAs)
	k.Kubelet, k.API = w.ready(host, systemd.KubeletUnit), w.ready(host, apiServer)

	k.RuntimeDown = k.Runtime != "" && !w.ready(host, runtimeUnit)
	if minor := w.machines[host].foreignContainerd; minor != "" {
		if !k.RuntimeDown {
			k.ForeignMinor = minor
		}
		k.Runtime = ""
		k.RuntimeDown = false
	}

	k.Checkpoints.Down = k.Checkpoints != facts.Checkpoints{} && !k.Kubelet
	k.Etcd, k.Events = w.etcdFacts(host, facts.MainEtcd), w.etcdFacts(host, facts.EventsEtcd)
	return f
}

func (w *clusterModel) etcdFacts(host, etcd string) facts.Etcd {
	m := w.machines[host]
	e := facts.Etcd{Data: m.data[etcd], Log: m.data[etcd]}
	if etcd == facts.MainEtcd {
		e.Restored = m.restoredBy
	}
	if m.facts.Kubernetes.Manifests[etcd+".yaml"] == "" {
		return e
	}

	stored := m.facts.Kubernetes.EtcdOf(etcd)
	e.InitialCluster = stored.InitialCluster
	e.InitialClusterState = stored.InitialClusterState
	e.Forced = m.forced && etcd == facts.MainEtcd
	i := w.member(etcd, host)
	if i < 0 || !w.running(host, etcd) {
		e.Unhealthy = "connection refused"
		return e
	}

	e.ID = w.members[etcd][i].ID
	e.Learner = w.members[etcd][i].Learner
	if e.Learner {
		return e
	}

	for _, listed := range w.members[etcd] {
		listed.ClientURLs = []string{hostOfMember(listed)}
		e.Members = append(e.Members, listed)
		if e.Leader == "" && w.ready(hostOfMember(listed), etcd) {
			e.Leader = listed.ID
		}
	}

	e.Quorum = w.quorum(etcd)
	if !e.Quorum {
		e.Unhealthy = "no leader"
	}
	if w.full && etcd == facts.MainEtcd {
		e.Alarms = []string{"NOSPACE"}
	}
	return e
}
