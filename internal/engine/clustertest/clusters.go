package clustertest

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

// LoadCluster returns the cluster that the text of a cluster file describes.
func LoadCluster(t *testing.T, file string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Load(t.Context(), spec, ".")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Model returns a cluster of three control planes and two workers.
func Model(t *testing.T) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
hosts:
- {name: w1, address: 10.0.0.4, roles: [worker]}
- {name: c1, address: 10.0.0.1, roles: [control-plane]}
- {name: c2, address: 10.0.0.2, roles: [control-plane]}
- {name: c3, address: 10.0.0.3, roles: [control-plane]}
- {name: w2, address: 10.0.0.5, roles: [worker]}
`))
	if err != nil {
		t.Fatal(err)
	}
	return &cluster.Cluster{Cluster: spec}
}

// RingFile is a cluster file with three control planes and two workers. It ends with the list of hosts.
const RingFile = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: w2, address: 10.0.0.22, roles: [worker]}
`

// RingCluster returns the cluster of RingFile with the given text appended.
func RingCluster(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	return LoadCluster(t, RingFile+more)
}

// Parts of cluster files, which follow the line "hosts:". DedicatedEtcdFile and StandaloneFile have hosts that run
// static Pods but have no Node object.
const (
	PlanesFile = "- {name: cp1, address: 10.0.0.11, roles: [control-plane]}\n" +
		"- {name: cp2, address: 10.0.0.12, roles: [control-plane]}\n" +
		"- {name: cp3, address: 10.0.0.13, roles: [control-plane]}\n"
	EtcdFile = "- {name: e1, address: 10.0.0.31, roles: [etcd]}\n- {name: e2, address: 10.0.0.32, roles: [etcd]}\n" +
		"- {name: e3, address: 10.0.0.33, roles: [etcd]}\n"
	WorkerFile        = "- {name: w1, address: 10.0.0.21, roles: [worker]}\n"
	DedicatedEtcdFile = PlanesFile + EtcdFile + WorkerFile
	StandaloneFile    = PlanesFile + WorkerFile +
		"- {name: w2, address: 10.0.0.22, roles: [worker]}\ncontrolPlane: {standalone: true}\n"
)

const addressedFile = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
hosts:
- {name: cp1, address: 10.0.0.11, internalAddresses: [10.0.0.11], roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, internalAddresses: [10.0.0.12], roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, internalAddresses: [10.0.0.13], roles: [control-plane]}
- {name: w1, address: 10.0.0.21, internalAddresses: [10.0.0.21], roles: [worker]}
- {name: w2, address: 10.0.0.22, internalAddresses: [10.0.0.22], roles: [worker]}
`

// Addressed is like RingCluster, but its hosts have internal addresses and it loads no files.
func Addressed(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(addressedFile+more))
	if err != nil {
		t.Fatal(err)
	}
	return &cluster.Cluster{Cluster: spec}
}
