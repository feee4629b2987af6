package converge

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/clusterobjects"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// everything returns a bundle with everything that a cluster needs.
func everything() *bundle.Bundle { return everythingOf("v1.37.1") }

// everythingOf returns a complete test bundle for the given Kubernetes version.
func everythingOf(version string) *bundle.Bundle {
	etcd := "3.7.3-0"
	if minor(version) < 37 {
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

// debian returns the facts of a fresh Debian machine.
func debian(h v1alpha1.Host) facts.Host {
	return facts.Host{
		BootID: "boot-" + h.Name, Hostname: h.Name, OS: facts.OS{ID: "debian", Version: "12",
			Name: "Debian GNU/Linux 12 (bookworm)"}, Kernel: "6.1.0-18-amd64",
		Arch: "amd64", Virtualization: "kvm", CPUs: 4, Memory: 8 << 30, Cgroup: 2, Systemd: 252, RaisePriority: true,
		SetClock: true, LoadModules: true,
		Packages: "apt", Addresses: []netip.Addr{netip.MustParseAddr(h.Address)},
		Free: map[string]uint64{"/var/lib": 40 << 30, "/": 40 << 30},
	}
}

// standard returns the steps and findings of the test cluster. Hosts in the given map get those Kubernetes facts, hosts
// listed as unreachable get no facts, and the rest are fresh machines.
func standard(t *testing.T, is map[string]facts.Kubernetes, unreachable ...string) ([]plan.Step, []plan.Finding) {
	t.Helper()
	c := ringCluster(t, "")
	w := Input{Cluster: c, Hosts: map[string]facts.Host{}}
	for i, h := range c.Hosts {
		// fill in the internal addresses as a session would detect them
		c.Hosts[i].InternalAddresses = []string{h.Address}
		if slices.Contains(unreachable, h.Name) {
			continue
		}
		f := debian(h)
		f.Kubernetes = is[h.Name]
		w.Hosts[h.Name] = f
	}
	w.Keys = newKeyring(machines{}.fetch).current(c, w.Hosts)
	steps, problems := Standard(everything())(w)
	if err := plan.Check(steps, groups(c)); err != nil {
		t.Error(err)
	}
	return steps, problems
}

// blocking returns the blocking findings as strings.
func blocking(problems []plan.Finding) (list []string) {
	for _, p := range problems {
		if p.Blocks {
			list = append(list, p.String())
		}
	}
	return list
}

// hostsOf returns the hosts that have a step with the given name.
func hostsOf(steps []plan.Step, name string) (hosts []string) {
	for _, s := range steps {
		if s.Name == name {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

// runningHosts returns the facts of a control plane, with all keys, and of a worker in a running cluster.
func runningHosts(t *testing.T) (plane, worker facts.Kubernetes) {
	t.Helper()
	keys := freshKeys(t, ringCluster(t, ""))
	plane = factsWithKeys(keys).Kubernetes
	plane.Formed, plane.API, plane.Kubelet, plane.Joined = true, true, true, true
	plane.Etcd = facts.Etcd{Data: true, Log: true,
		InitialCluster: "cp1=https://10.0.0.11:2380,cp2=https://10.0.0.12:2380,cp3=https://10.0.0.13:2380"}
	worker = factsWithKeys(map[string][]byte{certificatePath("ca"): keys[certificatePath("ca")]}).Kubernetes
	worker.Joined = true
	return plane, worker
}

func TestStandardOfANewCluster(t *testing.T) {
	steps, problems := standard(t, nil)
	if got := blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}
	planes, all := []string{"cp1", "cp2", "cp3"}, []string{"cp1", "cp2", "cp3", "w1", "w2"}
	for name, want := range map[string][]string{etcd.Step: planes, etcd.Formed: planes, controlplane.Step: planes,
		kubelet.Step:        all,
		clusterobjects.Join: {"cp1"}, clusterobjects.Roles: {"cp1"}} {
		if got := hostsOf(steps, name); !slices.Equal(got, want) {
			t.Errorf("step %s runs on %q; want %q", name, got, want)
		}
	}
	for _, o := range objects(steps) {
		if !o.API.New {
			t.Errorf("%s expects an existing API", o.ID())
		}
	}
}

// A healthy kubelet is updated after the static Pods, which it has to stop and start. An unhealthy kubelet is repaired
// first.
func TestStandardOrdersKubelets(t *testing.T) {
	healthy, worker := runningHosts(t)
	noKubelet, noAPI := healthy, healthy
	noKubelet.Kubelet, noAPI.API = false, false
	steps, problems := standard(t, map[string]facts.Kubernetes{"cp1": healthy, "cp2": noKubelet, "cp3": noAPI,
		"w1": worker, "w2": worker})
	if got := blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}
	waits := func(host, step, other string) bool {
		i := slices.IndexFunc(steps, func(s plan.Step) bool { return s.StepID == plan.StepID{Host: host, Name: step} })
		return slices.ContainsFunc(steps[i].Requires, func(c plan.Condition) bool {
			return slices.Contains(c.Of, plan.StepID{Host: host, Name: other})
		})
	}
	for host, last := range map[string]bool{"cp1": true, "cp2": false, "cp3": false} {
		if waits(host, kubelet.Step, controlplane.Step) != last || waits(host, etcd.Step, kubelet.Step) == last ||
			waits(host, controlplane.Step, kubelet.Step) == last {
			t.Errorf("%s: want the kubelet to come last = %t", host, last)
		}
	}
}

// kubeadm-config holds the settings that an upgrade with kubeadm would otherwise remove.
func TestKubeadmIsTold(t *testing.T) {
	steps, _ := standard(t, nil)
	for _, o := range objects(steps) {
		if o.ID().Name != "ConfigMap kube-system/kubeadm-config" {
			continue
		}
		for _, want := range []string{"name: audit-policy-file", "name: authentication-config",
			"name: encryption-provider-config", "hostPath: /etc/kubernetes/encryption.yaml", "pathType: File",
			"hostPath: /var/log/kubernetes/audit", "name: node-cidr-mask-size", "name: quota-backend-bytes"} {
			if !strings.Contains(string(o.Object), want) {
				t.Errorf("%s is missing from %s", want, o.Object)
			}
		}
		return
	}
	t.Error("there is no kubeadm-config")
}

func objects(steps []plan.Step) (list []kubeapi.Object) {
	for _, s := range steps {
		for _, r := range s.Resources {
			if o, ok := r.(kubeapi.Object); ok {
				list = append(list, o)
			}
		}
	}
	return list
}

// An unreachable control plane does not block other hosts, and no step relies on it.
func TestStandardWithAnUnreachableControlPlane(t *testing.T) {
	plane, worker := runningHosts(t)
	steps, problems := standard(t, map[string]facts.Kubernetes{"cp2": plane, "cp3": plane, "w1": worker, "w2": worker},
		"cp1")
	if got := blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}
	for name, want := range map[string][]string{etcd.Step: {"cp2", "cp3"}, controlplane.Step: {"cp2", "cp3"},
		kubelet.Step: {"cp2", "cp3", "w1", "w2"}, clusterobjects.Roles: {"cp2"}} {
		if got := hostsOf(steps, name); !slices.Equal(got, want) {
			t.Errorf("step %s runs on %q; want %q", name, got, want)
		}
	}
	for _, o := range objects(steps) {
		if o.API.New || o.API.Servers[0] != "10.0.0.12:6443" {
			t.Errorf("%s uses the API at %v, new: %t", o.ID(), o.API.Servers, o.API.New)
		}
	}
	// A new cluster is not created until all control planes are reachable.
	if _, problems := standard(t, nil, "cp1"); len(blocking(problems)) == 0 {
		t.Error("a new cluster is created without one of its control planes")
	}
	if steps, problems := standard(t, map[string]facts.Kubernetes{"w1": worker}, "cp1", "cp2",
		"cp3"); len(blocking(problems)) == 0 || len(objects(steps)) > 0 {
		t.Errorf("without control planes, got %d objects and findings %q", len(objects(steps)), problems)
	}
}

func TestExecutor(t *testing.T) {
	ready := facts.Host{Kubernetes: facts.Kubernetes{API: true}}
	for _, tt := range []struct {
		name  string
		hosts map[string]facts.Host
		want  string
	}{
		{"nobody", nil, ""},
		{"only workers", map[string]facts.Host{"w1": ready}, ""},
		{"none is ready", map[string]facts.Host{"cp1": {}, "cp2": {}}, "cp1"},
		{"only the second is reachable", map[string]facts.Host{"cp2": {}}, "cp2"},
		{"the last is ready", map[string]facts.Host{"cp1": {}, "cp2": {}, "cp3": ready}, "cp3"},
		{"all are ready", map[string]facts.Host{"cp1": ready, "cp2": ready, "cp3": ready}, "cp1"},
	} {
		if got := executor(ringCluster(t, ""), tt.hosts); got != tt.want {
			t.Errorf("%s: %q; want %q", tt.name, got, tt.want)
		}
	}
}
