package etcd

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const three = `
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
`

func load(t *testing.T, hosts, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml",
		[]byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\nhosts:"+hosts+more))
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Load(t.Context(), spec, ".")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func testBundle() *bundle.Bundle {
	return &bundle.Bundle{Kubernetes: "v1.37.1", Platform: "linux/amd64", Parts: []bundle.Part{{
		Kind: bundle.Image, Name: "registry.k8s.io/etcd:3.7.3-0", Digest: v1.Hash{Algorithm: "sha256",
			Hex: strings.Repeat("e", 64)}.String(),
	}}}
}

func steps(t *testing.T, c *cluster.Cluster, hosts map[string]facts.Host) ([]plan.Step, []plan.Finding) {
	t.Helper()
	s, problems := stepsOf(Input{Context: component.Context{Cluster: c, Hosts: hosts,
		Bundle: bundle.NewSet(testBundle())}, Etcd: c.MainEtcd()})
	if err := plan.Check(s, []plan.Group{{Name: cluster.ControlPlanes, AtOnce: 1}, {Name: cluster.EtcdHosts, AtOnce: 1},
		{Name: cluster.MainMembers, AtOnce: 1}}); err != nil {
		t.Error(err)
	}
	return s, problems
}

func TestSteps(t *testing.T) {
	answered := map[string]facts.Host{"cp1": {}, "cp2": {}, "cp3": {}, "w1": {}}
	grown := facts.Host{Kubernetes: facts.Kubernetes{Etcd: facts.Etcd{Data: true, Log: true,
		InitialCluster: "cp1=https://10.0.0.11:2380", InitialClusterState: "existing"}}}
	for _, c := range []struct {
		name, hosts, more string
		facts             map[string]facts.Host
	}{
		{"new", three, "", answered},
		{"settings", `
- {name: cp1, address: cp1.example, internalAddresses: ["fd00::11", 10.0.0.11], roles: [control-plane]}
`, `
etcd:
  dataDir: /data/etcd
  quota: 2Gi
  compactionMode: revision
  compactionRetention: "1000"
  extraArgs: {heartbeat-interval: "200"}
network: {podRanges: ["fd00:10:244::/56", 10.244.0.0/16], serviceRanges: ["fd00:10:96::/112", 10.96.0.0/16]}
certificates: {algorithm: RSA-3072, validity: 720h}
`, map[string]facts.Host{"cp1": {}}},
		{"apart", `
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: e1, address: 10.0.0.31, internalAddresses: [10.0.0.31], roles: [etcd]}
`, "", map[string]facts.Host{"cp1": {}, "e1": {}}},
		{"living", three, "", map[string]facts.Host{"cp1": grown}},
		{"ports", three, "etcd: {clientPort: 4001, peerPort: 7001}\n", map[string]facts.Host{"cp1": {}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, problems := steps(t, load(t, c.hosts, c.more), c.facts)
			plantest.Golden(t, c.name, s, problems)
		})
	}
}

// A member with data keeps its --initial-cluster flags when hosts change, because any change would restart it.
func TestMembersStayAsTheyBegan(t *testing.T) {
	manifestOf := func(hosts string, f facts.Host) files.File {
		s, problems := steps(t, load(t, hosts, ""), map[string]facts.Host{"cp1": f})
		if len(problems) > 0 {
			t.Fatalf("planning the steps for the hosts %q found problems %v; want none", hosts, problems)
		}
		for _, r := range s[0].Resources {
			if f, ok := r.(files.File); ok {
				return f
			}
		}
		t.Fatal("the step has no manifest")
		return files.File{}
	}

	const one = "\n- {name: cp1, address: 10.0.0.11, roles: [control-plane]}\n"
	first := manifestOf(one, facts.Host{})
	const alone = "cp1=https://10.0.0.11:2380"
	if !strings.Contains(string(first.Content), "--initial-cluster="+alone+"\n") {
		t.Fatalf("unexpected manifest for the first member:\n%s", first.Content)
	}
	runningHosts := facts.Host{Kubernetes: facts.Kubernetes{Etcd: facts.Etcd{Data: true, Log: true,
		InitialCluster: alone}}}
	if now := manifestOf(three, runningHosts); now.Digest != first.Digest {
		t.Errorf("adding hosts changes the manifest:\n%s",
			strings.Join(resource.UnmaskedDiff(string(first.Content), string(now.Content)), "\n"))
	}

	// A member without data gets the current member list.
	runningHosts.Kubernetes.Etcd.Data = false
	runningHosts.Kubernetes.Etcd.Log = false
	if now := manifestOf(three, runningHosts); !strings.Contains(string(now.Content), "--initial-cluster="+alone+
		",cp2=https://10.0.0.12:2380,cp3=https://10.0.0.13:2380\n") {
		t.Errorf("unexpected manifest for a member without data:\n%s", now.Content)
	}
}

func TestBundleWithoutEtcd(t *testing.T) {
	c := load(t, three, "")
	s, problems := stepsOf(Input{Context: component.Context{Cluster: c, Hosts: map[string]facts.Host{"cp1": {}},
		Bundle: bundle.NewSet(&bundle.Bundle{Kubernetes: "v1.37.1"})}, Etcd: c.MainEtcd()})
	if len(s) > 0 || len(problems) != 1 || !problems[0].Blocks() ||
		problems[0].Message != "the bundle for Kubernetes v1.37.1 does not contain the etcd image" {
		t.Errorf("%d steps, problems %v", len(s), problems)
	}
}

func TestOnlyTheLeadersStepIsMarked(t *testing.T) {
	member := func(id string) facts.Host {
		return facts.Host{Kubernetes: facts.Kubernetes{Etcd: facts.Etcd{Data: true, Log: true, ID: id, Leader: "2"}}}
	}

	// A stopped member reports neither its ID nor a leader, so the two are equal.
	stopped := facts.Host{Kubernetes: facts.Kubernetes{Etcd: facts.Etcd{Data: true, Log: true}}}
	c := load(t, three, "")
	all, _ := steps(t, c, map[string]facts.Host{"cp1": member("1"), "cp2": member("2"), "cp3": stopped})
	got := map[string]bool{}
	for _, s := range all {
		if s.Name == StepOf(c.MainEtcd()) {
			got[s.Host] = s.Leads
		}
	}

	if want := map[string]bool{"cp1": false, "cp2": true, "cp3": false}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMetricsAddress(t *testing.T) {
	c := load(t, three, "etcd: {metricsAddress: '::', events: {hosts: [cp1]}}")
	if n := len(c.EtcdClusters()); n != 2 {
		t.Fatalf("the cluster has %d etcd clusters; want the main one and that for events", n)
	}

	for _, e := range c.EtcdClusters() {
		got, err := flags(c, e, c.Hosts[0], facts.Etcd{}, "")
		if err != nil || got["listen-metrics-urls"] != fmt.Sprint("http://[::]:", e.MetricsPort) {
			t.Errorf("flags(%s) = %v, %v; want listen-metrics-urls=http://[::]:%d", e.Name, got, err, e.MetricsPort)
		}
		if !slices.Contains(ports(component.Context{Cluster: c}, c.Hosts[0]), component.TCP(e.MetricsPort, "etcd")) {
			t.Errorf("port %d is closed", e.MetricsPort)
		}
	}
}
