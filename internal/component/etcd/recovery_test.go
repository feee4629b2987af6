package etcd

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const etcdImage = "registry.k8s.io/etcd:3.7.3-0"

// survivor returns the facts of a host whose member has data but no quorum.
func survivor() facts.Host {
	return facts.Host{Kubernetes: facts.Kubernetes{Formed: true, Manifests: map[string]string{"etcd.yaml": etcdImage},
		Etcd: facts.Etcd{Data: true, Log: true, ID: "1", InitialCluster: "cp1=https://10.0.0.11:2380",
			Unhealthy: "no leader"}}}
}

func TestMayRecover(t *testing.T) {
	quorum := func(members ...facts.EtcdMember) facts.Host {
		f := survivor()
		f.Kubernetes.Etcd.Quorum = true
		f.Kubernetes.Etcd.Members = members
		return f
	}

	change := func(do func(k *facts.Kubernetes)) facts.Host {
		f := survivor()
		do(&f.Kubernetes)
		return f
	}

	for _, c := range []struct {
		name, host string
		hosts      map[string]facts.Host
		again      bool
		want       string
	}{
		{"one survivor", "cp1", map[string]facts.Host{"cp1": survivor()}, false, ""},
		{"two survivors", "cp1", map[string]facts.Host{"cp1": survivor(), "cp2": survivor()}, false, ""},
		{"manifest missing", "cp1",
			map[string]facts.Host{"cp1": change(func(k *facts.Kubernetes) { k.Manifests = nil })}, false, ""},
		{"interrupted recovery", "cp1", map[string]facts.Host{"cp1": quorum(facts.EtcdMember{ID: "1"}),
			"cp2": survivor()},
			true,
			""},
		{"the member has quorum", "cp1", map[string]facts.Host{"cp1": quorum(facts.EtcdMember{ID: "1"},
			facts.EtcdMember{ID: "2"})}, false,
			"nothing to recover: the etcd member on cp1 has quorum"},
		{"another member has quorum", "cp1", map[string]facts.Host{"cp1": survivor(),
			"cp2": quorum(facts.EtcdMember{ID: "2"})}, false,
			"the etcd member on cp2 has quorum"},
		{"a removed host has quorum", "cp1", map[string]facts.Host{"cp1": survivor(),
			"old": quorum(facts.EtcdMember{ID: "3"})}, false, "the etcd member on old has quorum"},
		{"both", "cp1", map[string]facts.Host{"cp1": quorum(facts.EtcdMember{ID: "1"}),
			"cp2": quorum(facts.EtcdMember{ID: "2"})}, false, "the etcd member on cp2 has quorum"},
		{"no log", "cp1", map[string]facts.Host{"cp1": change(func(k *facts.Kubernetes) { k.Etcd.Log = false })}, false,
			"there is no write-ahead log in /var/lib/etcd/member/wal"},
		{"a learner", "cp1", map[string]facts.Host{"cp1": change(func(k *facts.Kubernetes) { k.Etcd.Learner = true })},
			false, "is a learner"},
		{"data elsewhere", "cp1",
			map[string]facts.Host{"cp1": change(func(k *facts.Kubernetes) { k.Etcd.DataDir = "/data" })}, false,
			"set etcd.dataDir: /data"},
		{"another version", "cp1",
			map[string]facts.Host{"cp1": change(func(k *facts.Kubernetes) {
				k.Manifests["etcd.yaml"] = "registry.k8s.io/etcd:3.6.0-0"
			})}, false, "cannot change the etcd version during a recovery"},
		{"a worker", "w1", map[string]facts.Host{"w1": survivor()}, false,
			"w1 is not an etcd host in the cluster file"},
		{"unknown host", "x", nil, false, "x is not an etcd host in the cluster file"},
		{"unreachable host", "cp1", map[string]facts.Host{"cp2": survivor()}, false, "cp1 is unreachable"},
	} {
		cl := load(t, three, "")
		again, err := MayRecover(Input{Context: component.Context{Cluster: cl, Hosts: c.hosts,
			Bundle: bundle.NewSet(testBundle())},
			Etcd: cl.MainEtcd()}, c.host)
		if (c.want == "" && (err != nil || again != c.again)) ||
			(c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want))) {
			t.Errorf("%s: %v, %v; want %q", c.name, again, err, c.want)
		}
	}
}

func TestRecovery(t *testing.T) {
	c := load(t, three, "")
	in := RecoveryInput{
		Input: Input{Context: component.Context{Cluster: c, Hosts: map[string]facts.Host{"cp1": survivor(),
			"cp2": survivor()},
			Bundle: bundle.NewSet(testBundle())}, Etcd: c.MainEtcd()},
		Host: *c.Host("cp1"), Others: []string{"cp2", "old"},
	}

	steps, err := Recovery(in)
	if err != nil || plan.Check(steps, nil) != nil || len(steps) != 3 {
		t.Fatalf("Recovery(from cp1) = %v, %v, and plan.Check() = %v; want 3 valid steps",
			steps, err, plan.Check(steps, nil))
	}

	for i, host := range in.Others {
		s := steps[i]
		gone, ends := s.Resources[0].(staticpod.Stopped)
		aside, kept := s.Resources[1].(files.SetAside)
		if s.Host != host || !ends || gone.Names[0] != "etcd" || len(gone.Names) != 1 || !kept ||
			aside.Path != "/var/lib/etcd/member" || aside.Unless != "" {
			t.Errorf("step %d = %+v; want it to stop etcd on %s, and to set /var/lib/etcd/member aside", i, s, host)
		}
	}

	alone := steps[2]
	waits := map[string]bool{}
	for _, r := range alone.Requires {
		for _, id := range r.Of {
			waits[id.String()] = true
		}
	}

	if alone.Host != "cp1" || !maps.Equal(waits, map[string]bool{"cp2 etcd ends": true, "old etcd ends": true}) ||
		len(alone.Ensures) != 2 {
		t.Errorf("the step waits for %v: %+v", waits, alone)
	}
	settles, err := in.RestartNormally()
	if err != nil {
		t.Fatal(err)
	}

	forced := manifestOf(t, alone)
	usual := manifestOf(t, settles)
	if !strings.Contains(forced, "--force-new-cluster=true\n") || strings.Contains(usual, "force-new") {
		t.Errorf("want --force-new-cluster only in the first manifest:\n%s\nsecond manifest:\n%s", forced, usual)
	}

	// A later apply must not change the manifest.
	all, _ := stepsOf(Input{Context: component.Context{Cluster: c, Hosts: in.Hosts,
		Bundle: bundle.NewSet(testBundle())},
		Etcd: c.MainEtcd()})
	i := slices.IndexFunc(all, func(s plan.Step) bool { return s.Host == "cp1" && s.Name == Step })
	if i < 0 {
		t.Fatalf("a later apply has the steps %v; want the step %q on cp1", all, Step)
	}
	if got := manifestOf(t, all[i]); got != usual {
		t.Errorf("apply would write\n%s\nafter\n%s", got, usual)
	}

	in.BundleOf(v1alpha1.Host{}).Parts = nil
	if _, err := Recovery(in); err == nil {
		t.Error("Recovery succeeded without an etcd image")
	}
}

func manifestOf(t *testing.T, s plan.Step) string {
	t.Helper()
	for _, r := range s.Resources {
		if f, ok := r.(files.File); ok && f.Path == "/etc/kubernetes/manifests/etcd.yaml" {
			return string(f.Content)
		}
	}
	t.Fatalf("step %s has the resources %+v; want an etcd manifest among them", s.StepID, s.Resources)
	return ""
}

// The control plane is restarted even if its kubelet reports itself unhealthy after hours without an API.
func TestRelisting(t *testing.T) {
	spec, err := v1alpha1.Parse("cluster.yaml", []byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: a\n"+
		`hosts: [{name: "cp[1-3]", address: "192.0.2.[1-3]", roles: [control-plane]}]`))
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster.Cluster{Cluster: spec}
	serves := facts.Host{Kubernetes: facts.Kubernetes{
		Manifests: map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}}}
	in := RecoveryInput{Input: Input{Etcd: c.MainEtcd(),
		Context: component.Context{Cluster: c, Hosts: map[string]facts.Host{"cp1": serves, "cp2": {}}}}}
	if steps := in.Relisting(time.Time{}); len(steps) != 1 || steps[0].Host != "cp1" {
		t.Errorf("%v; want cp1 alone: cp2 is fresh, and cp3 unreachable", steps)
	}
}
