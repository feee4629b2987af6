package alltest

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// RunningHosts returns the facts of a control plane, with all keys, and of a worker in a running cluster.
func RunningHosts(t *testing.T) (plane, worker facts.Kubernetes) {
	t.Helper()
	keys := FreshKeys(t, clustertest.RingCluster(t, ""))
	plane = clustertest.FactsWithKeys(keys).Kubernetes
	plane.Formed = true // the etcd cluster has been bootstrapped
	plane.API = true
	plane.Kubelet = true
	plane.Joined = true
	plane.Etcd = facts.Etcd{Data: true, Log: true,
		InitialCluster: "cp1=https://10.0.0.11:2380,cp2=https://10.0.0.12:2380,cp3=https://10.0.0.13:2380"}

	// A worker has only the certificate of the Kubernetes CA.
	ca := credential.CACertificatePath(pki.Kubernetes)
	worker = clustertest.FactsWithKeys(map[string][]byte{ca: keys[ca]}).Kubernetes
	worker.Joined = true
	return plane, worker
}

// WithEtcdMembers modifies the facts in hosts, so that each host in addresses runs an etcd member at its address. Both
// maps are keyed by host name.
func WithEtcdMembers(hosts map[string]facts.Kubernetes, addresses map[string]string) {
	var members []facts.EtcdMember
	for _, name := range slices.Sorted(maps.Keys(addresses)) {
		members = append(members, facts.EtcdMember{ID: "id-" + name, Name: name,
			PeerURLs: []string{"https://" + addresses[name] + ":2380"}})
	}

	for name := range addresses {
		k := hosts[name]
		k.Formed = true
		k.Etcd = facts.Etcd{Data: true, Log: true, ID: "id-" + name, Leader: "id-e1", Quorum: true, Members: members}

		// Replace the map of manifests, which hosts may share, but keep the version of an existing API server.
		apiServerImage := cmp.Or(k.Manifests["kube-apiserver.yaml"], "registry.k8s.io/kube-apiserver:v1.37.1")
		k.Manifests = map[string]string{"etcd.yaml": "registry.k8s.io/etcd:3.7.3-0"}
		if k.API {
			k.Manifests["kube-apiserver.yaml"] = apiServerImage
		}
		hosts[name] = k
	}
}

// EventsOn modifies the facts in hosts, so that each host in addresses runs a member of the etcd for Events, and all
// API servers use that etcd. Both maps are keyed by host name.
func EventsOn(hosts map[string]facts.Kubernetes, addresses map[string]string) {
	var members []facts.EtcdMember
	for _, name := range slices.Sorted(maps.Keys(addresses)) {
		members = append(members, facts.EtcdMember{ID: "id-" + name, Name: name,
			PeerURLs: []string{"https://" + addresses[name] + ":2383"}})
	}

	for name, k := range hosts {
		k.Manifests = maps.Clone(k.Manifests) // hosts may share these maps
		k.Settings = maps.Clone(k.Settings)
		if k.API {
			k.Settings[facts.EtcdOverrides] = "/events#https://10.0.0.11:2382"
		}

		if _, hasMember := addresses[name]; hasMember {
			k.EventsFormed = true
			k.Events = facts.Etcd{Data: true, Log: true, ID: "id-" + name, Leader: "id-" + name, Quorum: true,
				Members: members}
			if k.Manifests == nil {
				k.Manifests = map[string]string{}
			}
			k.Manifests["etcd-events.yaml"] = "registry.k8s.io/etcd:3.7.3-0"
		}
		hosts[name] = k
	}
}

// DefaultCheckpoints returns the checkpoints of a kubelet with default resource manager settings.
func DefaultCheckpoints() facts.Checkpoints {
	return facts.Checkpoints{CPU: facts.Checkpoint{Policy: "none"}, Memory: facts.Checkpoint{Policy: "None"},
		Configured: checkpoint.ManagersOf()}
}
