package clustertest

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
)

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

// HostInCluster returns the facts of a host that belongs to the given cluster.
func HostInCluster(name, cluster string) facts.Host {
	f := facts.Host{Identity: facts.Identity{Machine: "machine of " + name, Cluster: cluster}}
	if cluster != "" {
		f.Identity.ClusterName = "called " + cluster
	}
	return f
}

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

func RingCluster(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(RingFile+more))
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Load(t.Context(), spec, ".")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Machines holds the files that control planes share, by host and path.
type Machines map[string]map[string][]byte

func (m Machines) Fetch(_ context.Context, host string) (map[string][]byte, error) {
	if m[host] == nil {
		return nil, errors.New(host + " is gone")
	}
	return m[host], nil
}

// FactsWithKeys returns the facts of a host that has the given shared files.
func FactsWithKeys(held map[string][]byte) facts.Host {
	f := facts.Kubernetes{CAs: map[string]facts.CA{}, Shared: map[string]string{}}
	for _, name := range pki.CAs() {
		if certificate := held[credential.CACertificatePath(name)]; certificate != nil {
			f.CAs[name] = facts.CA{Certificate: string(certificate), Key: held[credential.CAKeyPath(name)] != nil}
		}
	}
	for _, path := range credential.SharedFiles() {
		if content := held[path]; content != nil {
			f.Shared[path] = resource.DigestOf(content)
		}
	}
	return facts.Host{Kubernetes: f}
}

// Without returns a copy of a map of files without the given paths.
func Without(held map[string][]byte, paths ...string) map[string][]byte {
	held = maps.Clone(held)
	for _, p := range paths {
		delete(held, p)
	}
	return held
}

// Everything returns a bundle with everything that a cluster needs.
func Everything() *bundle.Bundle { return EverythingOf("v1.37.1") }

// EverythingOf returns a complete test bundle for the given Kubernetes version.
func EverythingOf(version string) *bundle.Bundle {
	etcd := "3.7.3-0"
	if semver.Compare(semver.MajorMinor(version), "v1.37") < 0 {
		etcd = "3.6.17-0"
	}
	hash := func(letter string) v1.Hash { return v1.Hash{Algorithm: "sha256", Hex: strings.Repeat(letter, 64)} }
	b := &bundle.Bundle{Kubernetes: version, Platform: "linux/amd64", Parts: []bundle.Part{
		{Kind: bundle.Packages, Name: "debian-12",
			Blobs: []bundle.Blob{{Digest: hash("a"), MediaType: bundle.RepositoryLayer}}}}}
	for _, n := range []string{"containerd", "ctr", "containerd-shim-runc-v2", "runc", "crictl", "kubernetes", "cni",
		"etcd", "etcdctl", "etcdutl"} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs, Name: n, Blobs: []bundle.Blob{
			{Digest: hash("b"), Size: 1000, MediaType: bundle.ProgramLayer, Title: n, Commands: []string{"kubelet",
				"kubectl", "kubeadm"}}}})
	}
	for _, n := range []string{"coredns/coredns:v1.14.6", "etcd:" + etcd, "kube-apiserver:" + version,
		"kube-controller-manager:" + version, "kube-proxy:" + version,
		"kube-scheduler:" + version, "metrics-server/metrics-server:v0.9.0", "pause:3.10.2", "flannel:v0.28.4",
		"kubewright-approver:v0.1.0", "host-haproxy", "host-keepalived", "host-chrony", "host-tools"} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: "registry.k8s.io/" + n,
			Digest: hash("c").String()})
	}
	return b
}

// Debian returns the facts of a fresh Debian machine.
func Debian(h v1alpha1.Host) facts.Host {
	return facts.Host{
		BootID: "boot-" + h.Name, Hostname: h.Name, OS: facts.OS{ID: "debian", Version: "12",
			Name: "Debian GNU/Linux 12 (bookworm)"}, Kernel: "6.1.0-18-amd64",
		Arch: "amd64", Virtualization: "kvm", CPUs: 4, Memory: 8 << 30, Cgroup: 2, Systemd: 252, RaisePriority: true,
		SetClock: true, LoadModules: true,
		Packages: "apt", Addresses: []netip.Addr{netip.MustParseAddr(h.Address)},
		Free: map[string]uint64{"/var/lib": 40 << 30, "/": 40 << 30},
	}
}

// Blocking returns the blocking findings as strings.
func Blocking(problems []plan.Finding) (list []string) {
	for _, p := range problems {
		if p.Blocks {
			list = append(list, p.String())
		}
	}
	return list
}

// HostsOf returns the hosts that have a step with the given name.
func HostsOf(steps []plan.Step, name string) (hosts []string) {
	for _, s := range steps {
		if s.Name == name {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

// Cluster files with hosts that run static Pods but have no Node object: dedicated etcd hosts and standalone control
// planes.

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
