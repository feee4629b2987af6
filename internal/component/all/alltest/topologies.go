package alltest

import (
	"maps"
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

// StaticPolicy is the part of a cluster file that selects the kubelet's static CPU manager policy.
const StaticPolicy = "kubelet: {kubeReserved: {cpu: 500m}, config: {cpuManagerPolicy: static}}\n"

// Recorded is a cluster whose step order is recorded in ../testdata/order.
type Recorded struct {
	// Stage is the key rotation stage that all keys are in; the old keys are marked as distrusted. It is empty if there
	// is no rotation.
	Stage rotation.Stage
	// File is the part of the cluster file that follows the line "hosts:".
	File string
	// Is holds the Kubernetes facts by host name. Other hosts are fresh machines.
	Is      map[string]facts.Kubernetes
	leaving []facts.Leaver
}

// Input returns the input of the components for the cluster, with bundles of two minor versions.
func (r Recorded) Input(t *testing.T) all.Input {
	t.Helper()
	in := InputFor(t, r.File, func(name string, f *facts.Host) {
		f.Kubernetes = r.Is[name] // the zero value describes a fresh machine
		// In Topologies, only the clusters that migrate from Docker set a runtime. Their hosts still have Docker.
		f.Docker.Bundled = f.Kubernetes.Runtime != ""
		isWorker := strings.HasPrefix(name, "w")
		f.EndpointServices.Balancer = f.Kubernetes.Joined && isWorker // a worker has a local API load balancer
		address := netip.PrefixFrom(f.Addresses[0], 24)
		f.Interfaces = []facts.Interface{{Name: "eth0", Addresses: []netip.Prefix{address}}}
	}, r.leaving...)
	in.Bundles = []*bundle.Bundle{clustertest.Everything(), clustertest.EverythingOf("v1.36.8")}
	if r.Stage != "" {
		in.Keys = Rotating(in.Keys, r.Stage)
	}
	return in
}

// Topologies returns, by name, all test clusters whose step order is recorded in ../testdata/order. In each of
// them, File is the desired cluster, and Is holds the current state of the hosts. A cluster without Is is new.
func Topologies(t *testing.T) map[string]Recorded {
	t.Helper()
	plane, worker := RunningHosts(t)
	plane.Manifests = map[string]string{"etcd.yaml": "registry.k8s.io/etcd:3.7.3-0",
		"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}
	plane.Settings = map[string]string{}
	apiOnly := plane // a control plane without an etcd member
	apiOnly.Etcd = facts.Etcd{}
	apiOnly.Manifests = map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}

	// running returns the hosts of a running cluster whose etcd members have the given addresses.
	running := func(planes facts.Kubernetes, members map[string]string) map[string]facts.Kubernetes {
		hosts := map[string]facts.Kubernetes{"cp1": planes, "cp2": planes, "cp3": planes, "w1": worker, "w2": worker}
		WithEtcdMembers(hosts, members)
		return hosts
	}

	stackedEtcd := map[string]string{"cp1": "10.0.0.11", "cp2": "10.0.0.12", "cp3": "10.0.0.13"}
	dedicatedEtcd := map[string]string{"e1": "10.0.0.31", "e2": "10.0.0.32", "e3": "10.0.0.33"}
	leaver := func(name, role string, k facts.Kubernetes) facts.Leaver {
		return facts.Leaver{InventoryHost: facts.InventoryHost{Name: name, Roles: []string{role}},
			Host: &facts.Host{Kubernetes: k}}
	}

	threeAndTwo := clustertest.PlanesFile + clustertest.WorkerFile +
		"- {name: w2, address: 10.0.0.22, roles: [worker]}\n"
	withEventsEtcd := running(plane, stackedEtcd)
	EventsOn(withEventsEtcd, map[string]string{"cp1": "10.0.0.11"})
	standalone := plane // a control plane without a Node object
	standalone.Joined = false
	withAPIVersion := func(k facts.Kubernetes, v string) facts.Kubernetes {
		k.Manifests = maps.Clone(k.Manifests)
		k.Manifests["kube-apiserver.yaml"] = "registry.k8s.io/kube-apiserver:" + v
		return k
	}

	older := withAPIVersion(plane, "v1.37.0")
	olderAPIOnly := withAPIVersion(apiOnly, "v1.37.0")
	// minor returns a cluster in an upgrade from 1.36 to 1.37, given the binary version and the emulated version of its
	// API servers.
	inMinorUpgrade := func(api, emulated string) map[string]facts.Kubernetes {
		hosts := running(withAPIVersion(plane, api), stackedEtcd)
		for name, k := range hosts {
			k.KubeletVersion = "v1.36.8"
			if strings.HasPrefix(name, "cp") {
				k.Manifests["etcd.yaml"] = "registry.k8s.io/etcd:3.6.17-0"
				k.Settings = map[string]string{facts.Emulated: emulated}
			}
			hosts[name] = k
		}
		return hosts
	}

	oldKubelets := withOldKubelets(running(apiOnly, dedicatedEtcd))
	oldMembers := running(plane, stackedEtcd)
	for name := range stackedEtcd {
		oldMembers[name].Manifests["etcd.yaml"] = "registry.k8s.io/etcd:3.7.1-0"
	}

	onDocker := withDocker(running(plane, stackedEtcd))
	halfChanged := maps.Clone(onDocker) // only cp1 has moved to containerd
	changed := onDocker["cp1"]
	changed.Runtime = v1alpha1.Containerd
	halfChanged["cp1"] = changed

	defaultCPUPolicy := withDefaultCPUPolicy(running(plane, stackedEtcd))
	etcdFull := running(plane, stackedEtcd)
	for name := range stackedEtcd {
		k := etcdFull[name]
		k.Etcd.Alarms = []string{"NOSPACE"}
		k.Etcd.Leader = "id-cp1"
		etcdFull[name] = k
	}

	fourthPlane := "- {name: cp4, address: 10.0.0.14, roles: [control-plane]}\n"
	return map[string]Recorded{
		"one host": {
			File: "- {name: cp1, address: 10.0.0.11, roles: [control-plane, worker]}\n"},
		"3 control planes, 2 workers": {File: threeAndTwo},
		"virtual IP on control planes": {File: threeAndTwo +
			"endpoint: {kind: keepalived, address: 10.0.0.100}\n"},
		"DNS cache": {File: threeAndTwo + "addons: {nodeLocalDNS: {enabled: true}}\n"},
		"virtual IP on load balancers": {File: threeAndTwo +
			"- {name: lb1, address: 10.0.0.41, roles: [loadbalancer]}\n" +
			"- {name: lb2, address: 10.0.0.42, roles: [loadbalancer]}\n" +
			"endpoint: {kind: keepalived, address: 10.0.0.100}\n"},
		"dedicated etcd hosts": {File: clustertest.DedicatedEtcdFile},
		"etcd for events on dedicated hosts": {File: clustertest.DedicatedEtcdFile +
			"etcd: {events: {hosts: [e1, e2, e3]}}\n"},
		"external etcd":                           {File: ExternalEtcdFile(t)},
		"standalone control planes":               {File: clustertest.StandaloneFile},
		"running, Docker gives way to containerd": {File: threeAndTwo, Is: onDocker},
		"running, one host has left Docker":       {File: threeAndTwo, Is: halfChanged},
		"running, nothing changes":                {File: threeAndTwo, Is: running(plane, stackedEtcd)},
		"running, CPU manager policy changes":     {File: threeAndTwo + StaticPolicy, Is: defaultCPUPolicy},
		"running, etcd is full":                   {File: threeAndTwo, Is: etcdFull},
		"running, hosts are added": {File: threeAndTwo + fourthPlane +
			"- {name: cp5, address: 10.0.0.15, roles: [control-plane]}\n" +
			"- {name: w3, address: 10.0.0.23, roles: [worker]}\n", Is: running(plane, stackedEtcd)},
		"running, hosts are replaced": {File: strings.ReplaceAll(strings.ReplaceAll(threeAndTwo,
			"cp3, address: 10.0.0.13", "cp4, address: 10.0.0.14"), "w2, address: 10.0.0.22", "w3, address: 10.0.0.23"),
			Is: running(plane, stackedEtcd),
			leaving: []facts.Leaver{leaver("cp3", "control-plane", running(plane, stackedEtcd)["cp3"]),
				leaver("w2", "worker", worker)}},
		"running, a control plane becomes a worker": {File: strings.Replace(threeAndTwo,
			"10.0.0.13, roles: [control-plane]", "10.0.0.13, roles: [worker]", 1) + fourthPlane, Is: running(plane,
			stackedEtcd)},
		"running, etcd moves to dedicated hosts": {File: clustertest.DedicatedEtcdFile, Is: running(plane,
			stackedEtcd)},
		"running, etcd for events is added": {File: clustertest.DedicatedEtcdFile +
			"etcd: {events: {hosts: [e1, e2, e3]}}\n",
			Is: running(apiOnly, dedicatedEtcd)},
		"running, etcd for events moves": {File: threeAndTwo + "etcd: {events: {hosts: [cp2]}}\n",
			Is: withEventsEtcd},
		"running, control planes become nodes": {File: threeAndTwo, Is: running(standalone, stackedEtcd)},
		"running, new keys are trusted": {File: clustertest.DedicatedEtcdFile, Is: running(apiOnly, dedicatedEtcd),
			Stage: rotation.Trusting},
		"running, keys were rotated": {File: threeAndTwo, Is: running(plane, stackedEtcd),
			Stage: rotation.Done},
		"running, upgrade of etcd alone":                   {File: threeAndTwo, Is: oldMembers},
		"running, upgrade of kubelets with dedicated etcd": {File: clustertest.DedicatedEtcdFile, Is: oldKubelets},
		"running, upgrade to another patch": {File: threeAndTwo + "kubernetesVersion: v1.37.1\n",
			Is: running(older, stackedEtcd)},
		"running, upgrade to another minor 1": {File: threeAndTwo + "kubernetesVersion: v1.37.1\n",
			Is: inMinorUpgrade("v1.36.8", "")},
		"running, upgrade to another minor 2": {File: threeAndTwo + "kubernetesVersion: v1.37.1\n",
			Is: inMinorUpgrade("v1.37.1", "1.36")},
		"running, upgrade with dedicated etcd": {File: clustertest.DedicatedEtcdFile + "kubernetesVersion: v1.37.1\n",
			Is: running(olderAPIOnly, dedicatedEtcd)},
	}
}

// withOldKubelets gives all hosts a kubelet of the previous minor version, and returns the modified map.
func withOldKubelets(hosts map[string]facts.Kubernetes) map[string]facts.Kubernetes {
	for name, k := range hosts {
		k.KubeletVersion = "v1.36.8"
		k.Kubelet = len(k.Manifests) > 0
		hosts[name] = k
	}
	return hosts
}

// withDocker gives all hosts a running kubelet that uses Docker, and returns the modified map.
func withDocker(hosts map[string]facts.Kubernetes) map[string]facts.Kubernetes {
	for name, k := range hosts {
		k.Runtime = v1alpha1.Docker
		k.Kubelet = true
		k.KubeletVersion = "v1.37.1"
		hosts[name] = k
	}
	return hosts
}

// withDefaultCPUPolicy gives all hosts the kubelet checkpoints of the default CPU manager policy, and returns the
// modified map. The host w1 is in the middle of a change of the policy.
func withDefaultCPUPolicy(hosts map[string]facts.Kubernetes) map[string]facts.Kubernetes {
	for name, k := range hosts {
		k.Kubelet = true
		k.Checkpoints = DefaultCheckpoints()
		if name == "w1" { // an earlier apply stopped this kubelet and removed its CPU checkpoint
			k.Kubelet = false
			k.Checkpoints.Down = true
			k.Checkpoints.CPU = facts.Checkpoint{}
		}
		hosts[name] = k
	}
	return hosts
}
