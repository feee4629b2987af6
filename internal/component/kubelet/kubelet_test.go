package kubelet

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const hosts = `
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: lb1, address: 10.0.0.5, roles: [loadbalancer]}
`

func load(t *testing.T, hosts, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml",
		[]byte(
			"apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\n"+
				"endpoint: {kind: keepalived, address: 10.0.0.10}\nhosts:"+hosts+more))
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Load(t.Context(), spec, ".")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func input(c *cluster.Cluster, digit string, hosts map[string]facts.Host) component.Context {
	return component.Context{
		Cluster: c, Hosts: hosts,
		Bundle: bundle.NewSet(&bundle.Bundle{Kubernetes: "v1.37.1", Parts: []bundle.Part{{Kind: bundle.Programs,
			Name: "kubernetes",
			Blobs: []bundle.Blob{{
				Digest: v1.Hash{Algorithm: "sha256", Hex: strings.Repeat(digit, 64)}, Size: 1000,
				MediaType: bundle.ProgramLayer, Title: "kubernetes",
				Commands: []string{"kubeadm", "kubectl", "kubelet"},
			}}}}}),
	}
}

var server = facts.Host{Hostname: "localhost", RaisePriority: true, Packages: "apt", Cgroup: 2}

func TestSteps(t *testing.T) {
	for _, c := range []struct {
		name, hosts, more string
		facts             map[string]facts.Host
	}{
		{"debian", hosts, "", map[string]facts.Host{"cp1": server, "w1": server, "lb1": server}},
		{"container", `
- name: cp1
  address: cp1.example
  internalAddresses: ["fd00::11", 10.0.0.11]
  roles: [control-plane, worker]
  labels: {disk: fast, topology.kubernetes.io/zone: a, node-role.kubernetes.io/storage: "", kubelet.kubernetes.io/x: "1", example.org/team: "7"}
  taints: [{key: dedicated, value: db, effect: NoExecute}, {key: other, effect: PreferNoSchedule}]
`, `
hostPreparation: {hostname: false, swap: true}
network: {dnsDomain: prod.example, serviceRanges: ["fd00:10:96::/112", 10.96.0.0/16], podRanges: ["fd00:10:244::/56", 10.244.0.0/16]}
kubelet:
  maxPods: 200
  systemReserved: {cpu: 500m, memory: 1Gi}
  kubeReserved: {memory: 512Mi}
  evictionHard: {memory.available: 500Mi}
cloudProvider: external
`, map[string]facts.Host{"cp1": {Hostname: "ip-10-0-0-11", Packages: "dnf", Cgroup: 1, Resolver: true}}},
		{"enforced", hosts, `
kubelet:
  kubeReserved: {cpu: "1", memory: 2Gi}
  systemReserved: {cpu: "1"}
  enforceNodeAllocatable: [pods, kube-reserved, system-reserved-compressible]
`, map[string]facts.Host{"w1": {Cgroup: 1}}},
		{"standalone", `
- {name: cp1, address: 10.0.0.11, internalAddresses: [10.0.0.11], roles: [control-plane], labels: {rack: a}}
- {name: e1, address: 10.0.0.31, internalAddresses: [10.0.0.31], roles: [etcd]}
- {name: e2, address: 10.0.0.32, internalAddresses: [10.0.0.32], roles: [etcd, worker], taints: [{key: etcd, effect: NoSchedule}]}
- {name: e3, address: 10.0.0.33, internalAddresses: [10.0.0.33], roles: [etcd]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: lb1, address: 10.0.0.5, roles: [loadbalancer]}
`, `
controlPlane: {standalone: true}
kubelet: {systemReserved: {memory: 1Gi}, config: {podPidsLimit: 4096, authentication: {webhook: {cacheTTL: 30s}}}}
cloudProvider: external
`, map[string]facts.Host{"cp1": server, "e1": server, "e2": server, "lb1": server}},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := load(t, c.hosts, c.more)
			if c.name == "container" {
				model.Cluster.Kubelet.Config = map[string]any{
					"authentication": map[string]any{"webhook": map[string]any{"cacheTTL": "30s"}},
					"evictionHard":   map[string]any{"nodefs.available": "5%"},
					"clusterDNS":     []any{"10.96.0.99"}, "podPidsLimit": 4096,
				}
			}

			in := input(model, "a", c.facts)
			steps, problems := ProgramSteps(in)
			kubelets, more := Steps(in)
			steps = append(steps, kubelets...)
			problems = append(problems, more...)
			if err := plan.Check(steps, []plan.Group{{Name: cluster.ControlPlanes, AtOnce: 1},
				{Name: cluster.EtcdHosts, AtOnce: 1}, {Name: cluster.Workers, AtOnce: 1}}); err != nil {
				t.Error(err)
			}
			plantest.Golden(t, c.name, steps, problems)
		})
	}
}

// Only changes in its own step restart the unit, so a new binary must change the drop-in.
func TestAnotherBinaryRestartsTheKubelet(t *testing.T) {
	digests := func(digit string) map[resource.ID]string {
		steps, _ := Steps(input(load(t, hosts, ""), digit, map[string]facts.Host{"w1": server}))
		found := map[resource.ID]string{}
		for _, r := range steps[0].Resources {
			if f, ok := r.(files.File); ok {
				found[f.ID()] = f.Digest
			}
		}
		return found
	}

	steps, _ := Steps(input(load(t, hosts, ""), "a", map[string]facts.Host{"w1": server}))
	var u systemd.Unit
	for _, r := range steps[0].Resources {
		if found, ok := r.(systemd.Unit); ok {
			u = found
		}
	}

	before := digests("a")
	after := digests("b")
	changed := 0
	for _, id := range u.RestartOn {
		if before[id] != after[id] {
			changed++
		}
	}

	if changed != 1 {
		t.Errorf("%d of %v changed with the binary; want 1", changed, u.RestartOn)
	}
}

func TestOneMoreHostTouchesNoOther(t *testing.T) {
	text := func(more string) string {
		steps, problems := Steps(input(load(t, hosts+more, ""), "a", map[string]facts.Host{"cp1": server,
			"w1": server}))
		return plantest.Render(t, steps, problems)
	}
	if before, after := text(""), text("- {name: w2, address: 10.0.0.22, roles: [worker]}\n"); before != after {
		t.Errorf("adding a worker changes the steps:\n%s", strings.Join(resource.UnmaskedDiff(before, after), "\n"))
	}
}

func TestMayLabel(t *testing.T) {
	for name, want := range map[string]bool{
		"disk": true, "example.org/disk": true, "notkubernetes.io/x": true, "kubernetes.io/hostname": true,
		"topology.kubernetes.io/zone": true,
		"node.kubernetes.io/anything": true, "my.node.kubernetes.io/anything": true, "kubelet.kubernetes.io/x": true,
		"node-role.kubernetes.io/worker": false, "kubernetes.io/role": false, "k8s.io/x": false, "my.k8s.io/x": false,
		"node-restriction.kubernetes.io/x": false,
	} {
		if got := mayLabel(name); got != want {
			t.Errorf("mayLabel(%s) = %t", name, got)
		}
	}
}

func TestBundleWithoutKubernetes(t *testing.T) {
	in := input(load(t, hosts, ""), "a", map[string]facts.Host{"w1": server})
	in.BundleOf(v1alpha1.Host{}).Parts = nil
	steps, problems := ProgramSteps(in)
	if len(steps) > 0 || len(problems) != 1 || !problems[0].Blocks() ||
		problems[0].Message != "the bundle for Kubernetes v1.37.1 does not contain the kubernetes binary" {
		t.Errorf("%d steps, problems %v", len(steps), problems)
	}
}

// These are the reservations from RKE's guide, for a node with 32 CPUs, 64 GiB of memory and 100 GiB of disk.
// TestAllocatable in package sizing checks the remaining 60.5 GiB and 88 GiB.
func TestReservations(t *testing.T) {
	model := load(t, hosts, `
kubelet:
  kubeReserved: {cpu: "1", memory: 2Gi, ephemeral-storage: 1Gi}
  systemReserved: {cpu: "1", memory: 1Gi, ephemeral-storage: 1Gi}
  evictionHard: {memory.available: 500Mi, nodefs.available: 10%}
`)
	text, err := Configuration(model)
	if err != nil {
		t.Fatal(err)
	}

	var config map[string]any
	if err := yaml.Unmarshal([]byte(text), &config); err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]any{
		"kubeReserved":   map[string]any{"cpu": "1", "memory": "2Gi", "ephemeral-storage": "1Gi"},
		"systemReserved": map[string]any{"cpu": "1", "memory": "1Gi", "ephemeral-storage": "1Gi"},
		"evictionHard":   map[string]any{"memory.available": "500Mi", "nodefs.available": "10%"},
		// Unlisted eviction signals keep their default thresholds.
		"mergeDefaultEvictionSettings": true,
		// Pods are limited to the allocatable resources, which is the kubelet's default. System daemons are not limited
		// to their reservation, because that could kill them.
		"enforceNodeAllocatable": nil, "kubeReservedCgroup": nil, "systemReservedCgroup": nil,
	} {
		if !reflect.DeepEqual(config[name], want) {
			t.Errorf("%s = %v, want %v", name, config[name], want)
		}
	}
}

func TestRestartAfterRestore(t *testing.T) {
	in := input(load(t, hosts, ""), "1", map[string]facts.Host{"w1": {Kubernetes: facts.Kubernetes{Joined: true}}})
	for _, in.Restored = range []*component.Restored{nil, {ID: "a"}} {
		steps, _ := Steps(in)
		restarts := slices.ContainsFunc(steps[0].Resources, func(r resource.Resource) bool {
			u, _ := r.(systemd.Unit)
			return slices.ContainsFunc(u.RestartOn, func(id resource.ID) bool { return id.Kind == "noticed" })
		})
		if restarts != (in.Restored != nil) {
			t.Errorf("restore %v: the kubelet restarts: %t", in.Restored, restarts)
		}
	}
}

// If Managers differed from the written configuration, checkpoints would be stale on every apply.
func TestManagersAreThoseOfTheConfiguration(t *testing.T) {
	for _, more := range []string{"", `
kubelet:
  kubeReserved: {cpu: 700m}
  systemReserved: {cpu: 700m}
  config:
    cpuManagerPolicy: static
    cpuManagerPolicyOptions: {strict-cpu-reservation: "true"}
    memoryManagerPolicy: Static
    reservedMemory: [{numaNode: 0, limits: {memory: 100Mi}}]
`} {
		in := input(load(t, hosts, more), "a", nil)
		text, err := configuration(in, in.Cluster.Hosts[1], server)
		var fields map[string]any
		if err := errors.Join(err, yaml.Unmarshal([]byte(text), &fields)); err != nil {
			t.Fatal(err)
		}
		want := transition.Managers(in.Cluster, in.Cluster.Hosts[1])
		if got := checkpoint.ManagersOf(fields); got != want || (got.ReservedCount == 2) != (more != "") {
			t.Errorf("the configuration has %+v; want %+v", got, want)
		}
	}
}

// Plans mask secrets in root-only files. Nothing that Kubewright writes into them may be mistaken for a secret.
func TestPlansShowPrivateFiles(t *testing.T) {
	steps, _ := Steps(input(load(t, hosts, "controlPlane: {standalone: true}\n"), "a",
		map[string]facts.Host{"cp1": server, "w1": server}))
	checked := 0
	for _, r := range slices.Concat(steps[0].Resources, steps[1].Resources) {
		f, ok := r.(files.File)
		if !ok || !f.ShowMasked {
			continue
		}
		checked++
		if shown := resource.Mask(string(f.Content)); shown != string(f.Content) {
			t.Errorf("plans show %s as\n%s\nwant\n%s", f.Path, shown, f.Content)
		}
	}
	if checked == 0 {
		t.Error("the steps have no masked file, so nothing was checked")
	}
}

func TestPoolsExtendExtraArgs(t *testing.T) {
	c := load(t, hosts+"- {name: w2, address: 10.0.0.22, roles: [worker], pool: a}\n", `
controlPlane: {standalone: true}
kubelet: {extraArgs: {v: 2, vmodule: a=1}}
pools: [{name: a, kubelet: {extraArgs: {v: 4}}}]`)
	for i, want := range map[int]string{0: "2", 1: "2", 3: "4"} {
		if got := environment(c, c.Hosts[i]); !strings.Contains(got, " --v="+want+" --vmodule=a=1") {
			t.Errorf("environment(%s) = %q; want --v=%s --vmodule=a=1", c.Hosts[i].Name, got, want)
		}
	}
}

func TestOnlyRestoredControlPlanesRestartTogether(t *testing.T) {
	controlPlane := facts.Kubernetes{Joined: true, Manifests: map[string]string{"kube-apiserver.yaml": ""}}
	in := input(load(t, hosts, ""), "1",
		map[string]facts.Host{"cp1": {Kubernetes: controlPlane}, "w1": {Kubernetes: facts.Kubernetes{Joined: true}}})
	for _, in.Restored = range []*component.Restored{nil, {ID: "a"}} {
		steps, _ := Steps(in)
		for _, host := range []string{"cp1", "w1"} {
			s := plan.Find(steps, host, Step)
			together := host == "cp1" && in.Restored != nil
			if (s.Group == "") != together || (together && s.HealthyFor == 0) {
				t.Errorf("restore %v: the kubelet of %s has the group %q and is watched for %s", in.Restored, host,
					s.Group, s.HealthyFor)
			}
		}
	}
}
