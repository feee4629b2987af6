package clusterobjects

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, internalAddresses: [10.0.0.11, "fd00::11"], roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, internalAddresses: [10.0.0.12, "fd00::12"], roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, internalAddresses: [10.0.0.13, "fd00::13"], roles: [control-plane]}
- {name: w1, address: 10.0.0.21, internalAddresses: [10.0.0.21, "fd00::21"], roles: [worker]}
- {name: w2, address: 10.0.0.22, internalAddresses: [10.0.0.22, "fd00::22"], roles: [worker]}
`

// load returns the test cluster, with more appended to its cluster file.
func load(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file+more))
	if err != nil {
		t.Fatal(err)
	}
	return &cluster.Cluster{Cluster: spec}
}

func input(c *cluster.Cluster) Input {
	return Input{KubeletConfig: []byte("apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"),
		Context: component.Context{
			Cluster: c, Hosts: map[string]facts.Host{"w1": {}}, Executor: "cp3",
			Certificates: map[string]string{
				pki.Kubernetes: "-----BEGIN CERTIFICATE-----\nMAA=\n-----END CERTIFICATE-----\n"},
			Bundle: bundle.NewSet(&bundle.Bundle{Kubernetes: "v1.37.1", Parts: []bundle.Part{
				{Kind: bundle.Image, Name: "registry.k8s.io/etcd:3.7.3-0", KubeadmTag: "3.7.0-0"},
				{Kind: bundle.Image, Name: "registry.k8s.io/coredns/coredns:v1.14.6"},
			}}),
			API: kubeapi.API{Servers: []string{"10.0.0.13:6443"}, New: true},
		}}
}

func TestSteps(t *testing.T) {
	standard := input(load(t, ""))

	special := input(load(t,
		`- {name: w3, address: w3.example, internalAddresses: [10.0.0.23, "2001:db8::23"], roles: [worker]}
network: {podRanges: [10.244.0.0/16, "fd00:1::/56"], serviceRanges: [10.96.0.0/16, "fd00:2::/112"], dnsDomain: k8s.example}
apiServer: {port: 7443, extraSANs: [k8s.example, 192.0.2.1], extraArgs: {v: "2", profiling: "false"}}
scheduler: {extraArgs: {v: "3"}}
etcd: {dataDir: /data/etcd, extraArgs: {snapshot-count: "5000"}}
certificates: {algorithm: RSA-4096, validity: 4380h}
kubeProxy: {disabled: true}
addons: {coreDNS: {disabled: true}}
`))
	special.Hosts = nil // no host is joining
	special.Programs = map[string]Program{"kube-apiserver": {
		Args: map[string]string{"profiling": "true", "audit-log-maxage": "30"},
		Volumes: []Volume{{Name: "audit", HostPath: "/var/log/kubernetes/audit", MountPath: "/var/log/kubernetes/audit",
			PathType: "DirectoryOrCreate"}},
	}}
	special.BundleOf(v1alpha1.Host{}).Parts = []bundle.Part{
		{Kind: bundle.Image, Name: "mirror.example/k8s/etcd:3.7.3-0"},
		{Kind: bundle.Image, Name: "mirror.example/k8s/coredns:v1.14.7", KubeadmTag: "v1.14.6"},
	}

	// With standalone control plane hosts and dedicated etcd hosts, kubeadm needs the etcd endpoints.
	apart := input(load(t, `- {name: e1, address: 10.0.0.31, internalAddresses: [10.0.0.31, "fd00::31"], roles: [etcd]}
controlPlane: {standalone: true}
etcd: {clientPort: 4001}
`))

	for name, in := range map[string]Input{"standard": standard, "special": special, "apart": apart} {
		t.Run(name, func(t *testing.T) {
			steps, problems := Steps(in)
			if err := plan.Check(steps, nil); err != nil {
				t.Error(err)
			}
			plantest.Golden(t, name, steps, problems)
		})
	}
}

// Adding a host changes only the inventory, and no object that all nodes read or that restarts Pods.
func TestAHostMoreChangesTheInventoryAlone(t *testing.T) {
	objects := func(more string) map[string]string {
		steps, problems := Steps(input(load(t, more)))
		if len(problems) > 0 {
			t.Fatalf("Steps() with %q found %v; want no findings", more, problems)
		}

		all := map[string]string{}
		for _, s := range steps {
			for _, r := range s.Resources {
				if o, ok := r.(kubeapi.Object); ok {
					all[o.ID().Name] = string(o.Object)
				}
			}
		}
		return all
	}

	before := objects("")
	after := objects("- {name: a1, address: 10.0.0.24, roles: [worker]}\n")
	if len(before) == 0 || len(before) != len(after) {
		t.Fatalf("got %d objects before and %d after adding a host", len(before), len(after))
	}

	for name, object := range after {
		if changed := object != before[name]; changed != (name == "ConfigMap kube-system/kubewright-inventory") {
			t.Errorf("%s changed: %t", name, changed)
		}
	}
}

// The first step must not depend on the RBAC objects that it creates. Otherwise an interrupted run, or an API server
// that sees the objects late, could block it permanently.
func TestRolesNeedNoRoles(t *testing.T) {
	steps, _ := Steps(input(load(t, "")))
	if len(steps[0].Resources) == 0 {
		t.Fatalf("the first step, %s, has no resources; want the RBAC objects", steps[0].Name)
	}
	for _, r := range steps[0].Resources {
		if o, ok := r.(kubeapi.Object); !ok || o.API.Kubeconfig != superAdmin {
			t.Errorf("%s does not use super-admin.conf: %+v", r.ID(), r)
		}
	}
}

func TestJoining(t *testing.T) {
	in := facts.Host{Kubernetes: facts.Kubernetes{Joined: true}}
	for _, tt := range []struct {
		name  string
		hosts map[string]facts.Host
		want  bool
	}{
		{"a new cluster", map[string]facts.Host{"cp1": {}, "w1": {}}, true},
		{"all joined", map[string]facts.Host{"cp1": in, "w1": in, "w2": in}, false},
		{"control plane nodes need no TLS bootstrap", map[string]facts.Host{"cp1": {}, "w1": in}, false},
		{"an unreachable host is ignored", map[string]facts.Host{"cp1": in, "w1": in}, false},
		{"one new worker", map[string]facts.Host{"cp1": in, "w1": in, "w2": {}}, true},
	} {
		if got := joining(component.Context{Cluster: load(t, ""), Hosts: tt.hosts}); got != tt.want {
			t.Errorf("%s: joining() = %t; want %t", tt.name, got, tt.want)
		}
	}
}

func TestKubeletSANsAreOfOneHostEach(t *testing.T) {
	got, err := inventory(load(t, `- {name: "a[1-2]", address: "10.0.3.[1-2]", roles: [worker],
   kubeletSANs: ["ip-[1-2].example", "192.0.2.[8-9]"]}`))
	const want = `{"name":"a2","addresses":["10.0.3.2","192.0.2.9"],"dnsNames":["a2","ip-2.example"]}`
	if err != nil || !strings.Contains(got, want) {
		t.Errorf("inventory = %s, %v; want it to contain %s", got, err, want)
	}
}
