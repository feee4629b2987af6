package all_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

var upgrades = flag.Int("upgrades", 20, "number of fleets that TestUpgradeOfFleets upgrades")

// TestUpgradeOfFleets upgrades simulated fleets with the real steps, order, groups and engine. Only machines and time
// are simulated: hosts die midway and come back before a later run, a worker's disk is full, and the first upgraded API
// server fails to start for a while.
//
// The following must never happen: a worker's kubelet is newer than an API server, or restarts while no API server
// runs; a kubelet restarts while its host's static Pods are being replaced; kube-proxy rolls out before the reachable
// hosts have its image.
//
// Half of the fleets get a patch upgrade and half a minor upgrade. In a minor upgrade, no API server stops emulating
// the old version until all have the new binaries and a backup exists, no kubelet is upgraded before its node is
// drained, and the number of drained nodes stays within the limit. In the end, all work that is possible must be done.
func TestUpgradeOfFleets(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	n := uint64(*upgrades)
	if testing.Short() {
		n /= 10
	}

	for seed := range n {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := &upgradeFleet{
					t: t, random: rand.New(rand.NewPCG(seed, 1)), plane: plane, worker: worker,
					dead: map[string]bool{}, done: map[string]bool{}, busy: map[string]bool{},
				}
				f.minor = seed%2 == 1
				f.file()
				if f.random.IntN(3) == 0 {
					f.full = "w1"
				}

				for i := range 4 {
					f.sick = i < 2 && f.random.IntN(2) == 0
					f.apply()
					clear(f.dead)
				}

				f.calm = true
				f.sick = false
				for range 3 { // a minor upgrade has two stages
					f.apply()
				}

				steps, _ := f.steps()
				left := slices.DeleteFunc(f.left(steps), func(s string) bool {
					return (f.full != "" && strings.HasPrefix(s, f.full+" ")) || strings.HasSuffix(s, " "+f.full)
				})
				if len(left) > 0 {
					t.Errorf("these steps remain after runs without faults: %v", left)
				}
			})
		})
	}
}

// upgradeFleet is a cluster whose API servers are older than its bundle.
type upgradeFleet struct {
	t             *testing.T
	random        *rand.Rand
	plane, worker facts.Kubernetes
	text          string
	names         []string
	members       map[string]string // addresses of etcd members
	calm          bool
	full          string // a host whose disk is full; empty if there is none
	sick          bool   // the upgraded API server on cp1 fails to start
	minor         bool   // the upgrade is to a new minor version
	// serves holds the version of each API server, followed by a slash and the emulated minor version if there is one.
	serves   map[string]string
	next     string          // the API server version that the current stage wants
	cordoned map[string]bool // nodes that are drained and not yet uncordoned

	mu         sync.Mutex
	dead       map[string]bool
	done, busy map[string]bool // finished and running steps
}

// file generates a cluster file of random size, with etcd on the control planes or on dedicated hosts.
func (f *upgradeFleet) file() {
	f.serves = map[string]string{}
	f.cordoned = map[string]bool{}
	var b strings.Builder
	f.members = map[string]string{}
	host := func(name, role string, n, of int) {
		for i := range n {
			fmt.Fprintf(&b, "- {name: %s%d, address: 10.0.%d.%d, roles: [%s]}\n", name, i+1, of, i+1, role)
		}
	}

	planes := 1 + 2*f.random.IntN(2)
	host("cp", "control-plane", planes, 1)
	host("w", "worker", 1+f.random.IntN(12), 2)
	role := "cp"
	of := 1
	members := planes
	if f.random.IntN(4) == 0 {
		role = "e"
		of = 3
		members = 3
		host("e", "etcd", members, 3)
	}

	for i := range members {
		f.members[fmt.Sprintf("%s%d", role, i+1)] = fmt.Sprintf("10.0.%d.%d", of, i+1)
	}
	f.text = b.String() + "kubernetesVersion: v1.37.1\n"
}

// steps returns all steps and groups for the current state of the hosts.
func (f *upgradeFleet) steps() ([]plan.Step, []plan.Group) {
	f.names = nil
	is := map[string]facts.Kubernetes{}
	before := "v1.37.0"
	if f.minor {
		before = "v1.36.8"
	}

	w := alltest.InputFor(f.t, f.text, func(name string, h *facts.Host) {
		f.names = append(f.names, name)
		switch {
		case strings.HasPrefix(name, "w"):
			k := f.worker
			k.KubeletVersion = f.kubelet(name, before)
			is[name] = k
		case strings.HasPrefix(name, "cp"):
			k := f.plane
			k.Etcd = facts.Etcd{}
			version, as, _ := strings.Cut(cmp.Or(f.serves[name], before), "/")
			k.KubeletVersion = f.kubelet(name, before)
			k.Settings = map[string]string{facts.Emulated: as}
			k.Manifests = map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:" + version}
			is[name] = k
		default:
			is[name] = facts.Kubernetes{Kubelet: true, KubeletVersion: f.kubelet(name, before)}
		}
	})

	alltest.WithEtcdMembers(is, f.members)
	for name := range f.members {
		if f.minor && !f.done[name+" etcd"] {
			is[name].Manifests["etcd.yaml"] = "registry.k8s.io/etcd:3.6.17-0"
		}
	}

	for name, h := range w.Hosts {
		h.Kubernetes = is[name]
		w.Hosts[name] = h
	}

	w.Bundles = []*bundle.Bundle{clustertest.EverythingOf("v1.36.8")}
	now, _ := upgrade.State{Cluster: w.Cluster, Hosts: w.Hosts, Bundles: w.Bundles}.Stage(clustertest.Everything())
	f.next = "v1.37.1"
	if now.NextBundle != nil {
		f.next = "v1.37.1/1.36"
	}

	steps, problems := all.Standard(clustertest.Everything())(w)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		f.t.Fatalf("unexpected blockers: %q", got)
	}
	steps = all.AddPlaceholders(steps, w.Hosts)
	return steps, all.Groups(w.Cluster)
}

// bundleSteps names the steps that a new bundle changes.
var bundleSteps = []string{"kubernetes programs", "container runtime", "images", "etcd", "control plane", "kubelet",
	"cluster records", "kube-proxy", "pod network"}

// kubelet returns the kubelet version of a host.
func (f *upgradeFleet) kubelet(name, before string) string {
	if f.done[name+" kubelet"] {
		return "v1.37.1"
	}
	return before
}

// left returns the upgrade steps that are not done yet.
func (f *upgradeFleet) left(steps []plan.Step) (list []string) {
	ahead := strings.Contains(f.next, "/")
	for _, s := range steps {
		about, isNode := strings.CutPrefix(s.Name, "node ")
		left := !ahead && slices.Contains(bundleSteps, s.Name) && !f.done[s.String()]
		switch {
		case s.Name == controlplane.Step:
			left = f.serves[s.Host] != f.next
		case s.Until != plan.StepID{}:
			left = !f.cordoned[s.TargetHost()]
		case isNode:
			left = f.cordoned[about] ||
				slices.ContainsFunc(steps,
					func(s plan.Step) bool { return s.Until != plan.StepID{} && s.TargetHost() == about })
		case s.Name == "backup before the upgrade":
			left = !f.done["backup"]
		}

		if left {
			list = append(list, s.String())
		}
	}
	return list
}

// apply performs one run.
func (f *upgradeFleet) apply() run.Result {
	steps, groups := f.steps()
	p := &plan.Plan{Graph: steps, Groups: groups, Hosts: f.names}
	left := f.left(steps)
	for _, s := range steps {
		if slices.Contains(left, s.String()) {
			p.Steps = append(p.Steps, plan.StepChange{Step: s, ID: s.StepID, Changes: []plan.ResourceChange{{
				Resource: resource.ID{Kind: "file", Name: "/x"}, Action: plan.Update,
				Changes: []resource.Change{{What: "restart", Disturbs: s.Group != ""}}}}})
		} else if s.String() == "cp1 control plane" && f.sick {
			p.Steps = append(p.Steps, plan.StepChange{Step: s, ID: s.StepID,
				Unhealthy: []plan.Remark{{Text: "it does not answer"}}})
		}
	}

	r, err := run.Run(f.t.Context(), p, run.Options{
		Events: func(event.Event) {},
		Host: func(_ context.Context, name string) (run.Host, error) {
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.dead[name] {
				return nil, &agent.LostError{Host: name, Err: errors.New("no route to host")}
			}
			return &upgradedHost{f, name}, nil
		},
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return r
}

// upgradedHost simulates a step by waiting for a random time.
type upgradedHost struct {
	f    *upgradeFleet
	name string
}

func (h *upgradedHost) Apply(_ context.Context, s plan.Step, _ func(agent.Progress)) error {
	f := h.f
	f.mu.Lock()
	f.allowed(s)
	f.busy[s.String()] = true
	takes := time.Duration(1+f.random.IntN(30)) * time.Second
	dies := !f.calm && f.random.IntN(40) == 0
	f.mu.Unlock()
	time.Sleep(takes)
	f.mu.Lock()
	defer f.mu.Unlock()

	delete(f.busy, s.String())
	f.dead[h.name] = f.dead[h.name] || dies
	if f.dead[h.name] {
		return &agent.LostError{Host: h.name, Err: errors.New("connection reset")}
	}
	if h.name == f.full && s.Name == "images" {
		return resource.BlockedError{Reason: "there is no room"}
	}

	f.done[s.String()] = true
	about, isNode := strings.CutPrefix(s.Name, "node ")
	switch {
	case s.Name == controlplane.Step:
		f.serves[s.Host] = f.next
	case s.Until != plan.StepID{}:
		f.cordoned[s.TargetHost()] = true
	case isNode:
		delete(f.cordoned, about)
	case s.Name == "backup before the upgrade":
		f.done["backup"] = true
	}
	return nil
}

// allowed checks the upgrade's safety rules when a step starts.
func (f *upgradeFleet) allowed(s plan.Step) {
	if f.minor {
		f.allowedInMinor(s)
	}

	worker := strings.HasPrefix(s.Host, "w")
	lack := 0
	for _, name := range f.names {
		plane := strings.HasPrefix(name, "cp")
		if !strings.HasPrefix(name, "e") && !f.done[name+" images"] && !f.dead[name] {
			lack++
		}
		switch {
		case plane && f.serves[name] != "v1.37.1" && (s.Name == "kube-proxy" ||
			s.Name == "cluster records" ||
			(s.Name == "kubelet" && worker)):
			f.t.Errorf("%s begins while the API server of %s is older", s.StepID, name)
		case s.Name == "kubelet" && worker && f.sick && f.serves["cp1"] != "" && !strings.Contains(f.text, "name: cp2"):
			f.t.Errorf("%s begins while there is no API server", s.StepID)
		case name == s.Host && s.Name == "kubelet" && (f.busy[name+" etcd"] || f.busy[name+" control plane"]):
			f.t.Errorf("%s begins while static Pods there are replaced", s.StepID)
		}
	}

	if most := (len(f.names) + 9) / 10; lack > most && (s.Name == "kube-proxy" || s.Name == "pod network") {
		f.t.Errorf("%s begins while %d hosts lack its image", s.StepID, lack)
	}
}

// allowedInMinor checks the additional invariants of a minor upgrade.
func (f *upgradeFleet) allowedInMinor(s plan.Step) {
	commits := !strings.Contains(f.next, "/")
	drained := 0
	for _, name := range f.names {
		plane := strings.HasPrefix(name, "cp")
		// A node whose kubelet an earlier run upgraded only has to be uncordoned.
		if f.cordoned[name] && !f.done[name+" kubelet"] &&
			strings.HasPrefix(name, "cp") == strings.HasPrefix(s.TargetHost(), "cp") {
			drained++
		}
		if plane && s.Name == controlplane.Step && commits && f.serves[name] == "" {
			f.t.Errorf("the API server on %s runs as 1.37 while %s still has the old binary", s.Host, name)
		}
		if plane && s.Name == "kubelet" && !strings.HasPrefix(s.Host, "e") && f.serves[name] != "v1.37.1" {
			f.t.Errorf("%s begins while the API server on %s emulates 1.36", s.StepID, name)
		}
	}

	f.undisturbed(s)
	workers := 0
	for _, name := range f.names {
		if strings.HasPrefix(name, "w") {
			workers++
		}
	}

	switch {
	case (s.Name == controlplane.Step || s.Name == "etcd") && commits && !f.done["backup"]:
		f.t.Errorf("%s begins without a backup", s.StepID)
	case s.Name == "kubelet" && !f.cordoned[s.Host] && workers > 1 && !strings.HasPrefix(s.Host, "e"):
		f.t.Errorf("%s begins, and its node is not drained", s.StepID)
	case s.Until != plan.StepID{} && drained > max(0, workers/10-1) && !f.cordoned[s.TargetHost()]:
		f.t.Errorf("%s begins while %v are drained", s.StepID, f.cordoned)
	}
}

// undisturbed checks that no two kubelets restart their static Pods at the same time, and that nothing that Services
// depend on restarts during a drain.
func (f *upgradeFleet) undisturbed(s plan.Step) {
	var drains, kubelets, others []string
	for _, step := range append(slices.Collect(maps.Keys(f.busy)), s.String()) {
		switch host, name, _ := strings.Cut(step, " "); {
		case strings.HasPrefix(name, "drain "):
			drains = append(drains, step)
		case name == "kubelet" && !strings.HasPrefix(host, "w"):
			kubelets = append(kubelets, step)
		case name == "etcd", name == controlplane.Step:
			others = append(others, step)
		}
	}

	network := s.Name == "kube-proxy" || s.Name == "pod network" ||
		f.busy["cp1 kube-proxy"] || f.busy["cp1 pod network"]
	if restarts := len(kubelets) + len(others); (len(kubelets) > 0 && restarts > 1) ||
		(len(drains) > 0 && (restarts > 0 || network)) {
		f.t.Errorf("%s begins while %v are running", s.StepID, f.busy)
	}
}

func (h *upgradedHost) Check(_ context.Context, probes []resource.Probe) (condition.Set, error) {
	h.f.mu.Lock()
	defer h.f.mu.Unlock()
	if h.f.dead[h.name] {
		return nil, &agent.LostError{Host: h.name, Err: errors.New("no route to host")}
	}
	for _, p := range probes {
		if strings.Contains(p.ID().Name, "kube-apiserver") && h.f.sick && h.name == "cp1" && h.f.serves["cp1"] != "" {
			return condition.Set{p.ID().String(): {Message: "it does not answer"}}, nil
		}
	}
	return nil, nil
}

func (h *upgradedHost) Remove(context.Context, []resource.ID, func(agent.Progress)) error { return nil }

func (h *upgradedHost) Reset(context.Context, func(agent.Progress)) error { return nil }

func (h *upgradedHost) Finish() {}

func (h *upgradedHost) ResetWithData(context.Context, func(agent.Progress)) error { return nil }
