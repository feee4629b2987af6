package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// upgrading returns the steps for a cluster with the given API server and kubelet versions; "v1.37.1/1.36" emulates
// 1.36. Its control planes run etcd. The hosts named in the last arguments are unreachable.
func upgrading(t *testing.T, file, api, kubelet string, silent ...string) []plan.Step {
	t.Helper()
	plane, worker := alltest.RunningHosts(t)
	is := map[string]facts.Kubernetes{}
	members := map[string]string{}
	w := alltest.InputFor(t, file, func(name string, f *facts.Host) {
		is[name] = worker
		if strings.HasPrefix(name, "cp") {
			is[name] = plane
			members[name] = f.Addresses[0].String()
		}
	})

	alltest.WithEtcdMembers(is, members)
	version, as, _ := strings.Cut(api, "/")
	for name, h := range w.Hosts {
		h.Kubernetes = is[name]
		h.Kubernetes.KubeletVersion = kubelet
		if strings.HasPrefix(name, "cp") {
			h.Kubernetes.Settings = map[string]string{facts.Emulated: as}
			h.Kubernetes.Manifests["kube-apiserver.yaml"] = "registry.k8s.io/kube-apiserver:" + version
			h.Kubernetes.Manifests["etcd.yaml"] = "registry.k8s.io/etcd:3.6.17-0"
		}
		w.Hosts[name] = h
	}

	for _, name := range silent {
		delete(w.Hosts, name)
	}

	old := clustertest.EverythingOf("v1.36.8")
	w.Bundles = []*bundle.Bundle{clustertest.Everything(), old}
	wanted := clustertest.Everything()
	if w.Cluster.KubernetesVersion == old.Kubernetes {
		wanted = old
	}
	steps, problems := all.Standard(wanted)(w)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Fatalf("unexpected blockers: %q", got)
	}
	return all.AddPlaceholders(steps, w.Hosts)
}

// TestDrains checks which nodes are drained for a minor upgrade of the kubelet.
func TestDrains(t *testing.T) {
	const (
		to   = "kubernetesVersion: v1.37.1\n"
		back = "kubernetesVersion: v1.36.8\n"
		w2   = "- {name: w2, address: 10.0.0.22, roles: [worker]}\n"
	)
	tainted := func(file string) string {
		return strings.ReplaceAll(file, "[worker]}", "[worker], taints: [{key: a, effect: NoSchedule}]}")
	}
	for _, c := range []struct{ name, file, api, kubelet, drained string }{
		{"all", clustertest.PlanesFile + clustertest.WorkerFile + w2 + to, "v1.37.1", "v1.36.8", "cp1 cp2 cp3 w1 w2"},
		{"a patch", clustertest.PlanesFile + clustertest.WorkerFile + w2 + to, "v1.37.1", "v1.37.0", ""},
		{"the first stage", clustertest.PlanesFile + clustertest.WorkerFile + w2 + to, "v1.36.8", "v1.36.8", ""},
		{"workers become control planes", clustertest.PlanesFile +
			strings.ReplaceAll(clustertest.WorkerFile+w2, "[", "[control-plane, ") + to,
			"v1.37.1", "v1.36.8", "cp1 cp2 cp3"},
		{"one worker", clustertest.PlanesFile + clustertest.WorkerFile + to, "v1.37.1", "v1.36.8", "cp1 cp2 cp3"},
		{"workers with the same taint", clustertest.PlanesFile + tainted(clustertest.WorkerFile+w2) + to, "v1.37.1",
			"v1.36.8",
			"cp1 cp2 cp3 w1 w2"},
		{"one host", "- {name: cp1, address: 10.0.0.11, roles: [control-plane, worker]}\n" + to, "v1.37.1", "v1.36.8",
			""},
		{"kubelets are newer, after a restore", clustertest.PlanesFile + clustertest.WorkerFile + w2 + back, "v1.36.8",
			"v1.37.1", ""},
	} {
		var drained []string
		for _, s := range upgrading(t, c.file, c.api, c.kubelet) {
			if host, ok := strings.CutPrefix(s.Name, "drain "); ok {
				drained = append(drained, host)
			}
		}
		if got := strings.Join(drained, " "); got != c.drained {
			t.Errorf("%s: %q are drained; want %q", c.name, got, c.drained)
		}
	}
}

// An unreachable control plane may come back with an older API server, so no kubelet is upgraded in the meantime.
func TestKubeletsWaitForUnreachableControlPlanes(t *testing.T) {
	steps := upgrading(t, clustertest.PlanesFile+clustertest.WorkerFile+"kubernetesVersion: v1.37.1\n", "v1.37.1",
		"v1.36.8", "cp2")
	for _, host := range []string{"cp1", "w1"} {
		kubelet := plan.StepID{Host: host, Name: "kubelet"}
		if !waitsFor(steps, kubelet, plan.StepID{Host: "cp2", Name: "unreachable"}) {
			t.Errorf("the kubelet of %s does not wait for cp2", host)
		}
	}
}

// API servers switch to a new minor version only after a backup, which in turn needs the backup configuration on the
// host.
func TestBackupComesFirst(t *testing.T) {
	steps := upgrading(t, clustertest.PlanesFile+clustertest.WorkerFile+"kubernetesVersion: v1.37.1\n", "v1.37.1/1.36",
		"v1.36.8")
	i := slices.IndexFunc(steps, func(s plan.Step) bool { return s.Name == "backup before the upgrade" })
	if i < 0 {
		t.Fatal("there is no backup step")
	}
	if on := steps[i].Host; !waitsFor(steps, steps[i].StepID, plan.StepID{Host: on, Name: "backups"}) ||
		!waitsFor(steps, plan.StepID{Host: "cp2", Name: "control plane"}, steps[i].StepID) {
		t.Errorf("the backup is taken too early or too late: %+v", steps[i].Requires)
	}
}

// A minor upgrade of the kubelet restarts static Pods. They are stopped gracefully, and are running again before the
// step completes.
func TestNewKubeletRestartsStaticPods(t *testing.T) {
	for kubelet, want := range map[string]string{"v1.36.8": "kube-apiserver etcd", "v1.37.0": ""} {
		steps := upgrading(t, clustertest.PlanesFile+clustertest.WorkerFile+"kubernetesVersion: v1.37.1\n", "v1.37.1",
			kubelet)
		s := steps[slices.IndexFunc(steps, func(s plan.Step) bool { return s.String() == "cp2 kubelet" })]
		var ends, asks []string
		for _, r := range s.Resources {
			unit, _ := r.(systemd.Unit)
			for _, p := range unit.EndFirst {
				ends = append(ends, p.Name)
			}
		}

		for _, p := range slices.Concat(s.Restores, s.Inherited.Probes) {
			if answers, is := p.(systemd.HTTPAnswers); is {
				asks = append(asks, answers.Name)
			}
		}

		for what, names := range map[string][]string{"ends": ends, "ensures": asks} {
			names = slices.DeleteFunc(names, func(n string) bool { return n != "kube-apiserver" && n != "etcd" })
			if got := strings.Join(names, " "); got != want {
				t.Errorf("upgrading from kubelet %s, the step %s %q; want %q", kubelet, what, got, want)
			}
		}
	}
}

// A kubelet upgrade must check each etcd cluster's quorum. The disruption limit for etcd hosts is not enough, because
// those hosts may belong to two etcd clusters.
func TestNewKubeletAsksTheEtcdMembers(t *testing.T) {
	w := alltest.Topologies(t)["running, upgrade of kubelets with dedicated etcd"].Input(t)
	steps, _ := all.Standard(clustertest.Everything())(w)
	s := steps[slices.IndexFunc(steps, func(s plan.Step) bool { return s.String() == "e1 kubelet" })]
	if !slices.Equal(s.Inherited.Groups, []string{cluster.MainMembers}) {
		t.Errorf("the step's other groups are %q", s.Inherited.Groups)
	}
}
