package converge

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// testdata/order records the order of all steps for a range of clusters, so that reviewers can see how a change affects
// it. Each file lists every step with its hosts and, below it, its prerequisites. Transitive prerequisites are omitted.

// certain returns, for each step, the steps that are guaranteed to be done before it starts.
func certain(steps []plan.Step) map[plan.StepID]map[plan.StepID]bool {
	before := map[plan.StepID]map[plan.StepID]bool{}
	for _, s := range steps {
		before[s.StepID] = map[plan.StepID]bool{}
	}
	for changed := true; changed; {
		changed = false
		for _, s := range steps {
			for _, c := range s.Requires {
				for id := range implied(before, c) {
					if !before[s.StepID][id] {
						before[s.StepID][id], changed = true, true
					}
				}
			}
		}
	}
	return before
}

// implied returns the steps that must be done whenever a condition holds, whichever of the condition's steps satisfied
// it.
func implied(before map[plan.StepID]map[plan.StepID]bool, c plan.Condition) map[plan.StepID]bool {
	by := map[plan.StepID]int{}
	for _, id := range c.Of {
		by[id]++
		for b := range before[id] {
			by[b]++
		}
	}
	sure := map[plan.StepID]bool{}
	for id, n := range by {
		if c.Needed() > 0 && n > len(c.Of)-c.Needed() {
			sure[id] = true
		}
	}
	return sure
}

// reduced returns the conditions of a step that its other conditions do not imply. A condition that needs all of its
// steps is split into one condition per step.
func reduced(before map[plan.StepID]map[plan.StepID]bool, s plan.Step) []plan.Condition {
	var all []plan.Condition
	for _, c := range s.Requires {
		if c.Needed() < len(c.Of) {
			all = append(all, c)
			continue
		}
		for _, id := range c.Of {
			all = append(all, plan.Condition{Of: []plan.StepID{id}})
		}
	}
	// Of two equivalent conditions, keep the condition with fewer steps.
	slices.SortStableFunc(all, func(a, b plan.Condition) int { return len(b.Of) - len(a.Of) })
	for i := 0; i < len(all); {
		others := map[plan.StepID]bool{}
		for j, c := range all {
			if j != i {
				maps.Copy(others, implied(before, c))
			}
		}
		met := len(slices.DeleteFunc(slices.Clone(all[i].Of), func(id plan.StepID) bool { return !others[id] }))
		if met >= all[i].Needed() {
			all = slices.Delete(all, i, i+1)
		} else {
			i++
		}
	}
	return all
}

// order formats the prerequisites of all steps. Steps with the same name and prerequisites on several hosts share one
// entry.
func order(steps []plan.Step) string {
	before := certain(steps)
	type entry struct {
		name, after string
		hosts       []string
	}
	var entries []*entry
	for _, s := range steps {
		after := strings.Join(describe(s.Host, reduced(before, s)), "\n")
		i := slices.IndexFunc(entries, func(e *entry) bool { return e.name == s.Name && e.after == after })
		if i < 0 {
			i, entries = len(entries), append(entries, &entry{name: s.Name, after: after})
		}
		entries[i].hosts = append(entries[i].hosts, s.Host)
	}
	var text strings.Builder
	for _, e := range entries {
		fmt.Fprintf(&text, "%s (%s)\n", e.name, strings.Join(e.hosts, " "))
		for line := range strings.Lines(e.after) {
			text.WriteString("    " + strings.TrimSpace(line) + "\n")
		}
	}
	return text.String()
}

// describe formats the conditions of a step as sorted lines. It omits the host for steps on the same host.
func describe(host string, conditions []plan.Condition) []string {
	all := map[string][]string{} // the hosts that must all have finished a step, by step name
	var lines []string
	for _, c := range conditions {
		if len(c.Of) == 1 {
			all[c.Of[0].Name] = append(all[c.Of[0].Name], c.Of[0].Host)
			continue
		}
		names := map[string][]string{}
		for _, id := range c.Of {
			names[id.Name] = append(names[id.Name], id.Host)
		}
		for name, hosts := range names {
			slices.Sort(hosts)
			lines = append(lines, fmt.Sprintf("%s, on %d of %s", name, c.Needed(), strings.Join(hosts, " ")))
		}
	}
	for name, hosts := range all {
		if slices.Equal(hosts, []string{host}) {
			lines = append(lines, name)
			continue
		}
		slices.Sort(hosts)
		lines = append(lines, name+", on "+strings.Join(hosts, " "))
	}
	slices.Sort(lines)
	return lines
}

// recorded is a cluster whose step order is recorded in testdata/order.
type recorded struct {
	// stage is the key rotation stage that all keys are in; the old keys are marked as distrusted. It is empty if there
	// is no rotation.
	stage   rotation.Stage
	file    string
	is      map[string]facts.Kubernetes
	leaving []facts.Leaver
}

func (r recorded) input(t *testing.T) Input {
	t.Helper()
	w := inputFor(t, r.file, func(name string, f *facts.Host) {
		f.Kubernetes = r.is[name]
		f.Docker.Bundled = f.Kubernetes.Runtime != ""
		f.Ways.Balancer = f.Kubernetes.Joined && strings.HasPrefix(name, "w")
		f.Interfaces = []facts.Interface{{Name: "eth0", Addresses: []netip.Prefix{netip.PrefixFrom(f.Addresses[0],
			24)}}}
	}, r.leaving...)
	w.Bundles = []*bundle.Bundle{everything(), everythingOf("v1.36.8")}
	if r.stage != "" {
		w.Keys = rotating(w.Keys, r.stage)
	}
	return w
}

// topologies returns, by name, all test clusters whose step order is recorded in testdata/order.
func topologies(t *testing.T) map[string]recorded {
	t.Helper()
	plane, worker := runningHosts(t)
	plane.Manifests = map[string]string{"etcd.yaml": "registry.k8s.io/etcd:3.7.3-0",
		"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}
	plane.Settings = map[string]string{}
	serves := plane
	serves.Etcd, serves.Manifests = facts.Etcd{},
		map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}
	// running returns the hosts of a running cluster whose etcd members have the given addresses.
	running := func(planes facts.Kubernetes, members map[string]string) map[string]facts.Kubernetes {
		is := map[string]facts.Kubernetes{"cp1": planes, "cp2": planes, "cp3": planes, "w1": worker, "w2": worker}
		withEtcdMembers(is, members)
		return is
	}
	beside := map[string]string{"cp1": "10.0.0.11", "cp2": "10.0.0.12", "cp3": "10.0.0.13"}
	apart := map[string]string{"e1": "10.0.0.31", "e2": "10.0.0.32", "e3": "10.0.0.33"}
	leaver := func(name, role string, k facts.Kubernetes) facts.Leaver {
		return facts.Leaver{InventoryHost: facts.InventoryHost{Name: name, Roles: []string{role}},
			Host: &facts.Host{Kubernetes: k}}
	}
	threeAndTwo := planesFile + workerFile + "- {name: w2, address: 10.0.0.22, roles: [worker]}\n"
	events := running(plane, beside)
	eventsOn(events, map[string]string{"cp1": "10.0.0.11"})
	alone := plane // a control plane without a Node object
	alone.Joined = false
	version := func(k facts.Kubernetes, v string) facts.Kubernetes {
		k.Manifests = maps.Clone(k.Manifests)
		k.Manifests["kube-apiserver.yaml"] = "registry.k8s.io/kube-apiserver:" + v
		return k
	}
	older, olderServes := version(plane, "v1.37.0"), version(serves, "v1.37.0")
	// minor returns a cluster in an upgrade from 1.36 to 1.37, given the binary version and the emulated version of its
	// API servers.
	minor := func(api, as string) map[string]facts.Kubernetes {
		is := running(version(plane, api), beside)
		for name, k := range is {
			if k.KubeletVersion = "v1.36.8"; strings.HasPrefix(name, "cp") {
				k.Manifests["etcd.yaml"] = "registry.k8s.io/etcd:3.6.17-0"
				k.Settings = map[string]string{facts.Emulated: as}
			}
			is[name] = k
		}
		return is
	}
	oldKubelets, oldMembers := running(serves, apart), running(plane, beside)
	for name, k := range oldKubelets {
		k.KubeletVersion, k.Kubelet = "v1.36.8", len(k.Manifests) > 0
		oldKubelets[name] = k
	}
	for name := range beside {
		oldMembers[name].Manifests["etcd.yaml"] = "registry.k8s.io/etcd:3.7.1-0"
	}
	onDocker := running(plane, beside)
	for name, k := range onDocker {
		k.Runtime, k.Kubelet, k.KubeletVersion = v1alpha1.Docker, true, "v1.37.1"
		onDocker[name] = k
	}
	halfChanged, changed := maps.Clone(onDocker), onDocker["cp1"]
	changed.Runtime = v1alpha1.Containerd
	halfChanged["cp1"] = changed
	unpinned := running(plane, beside)
	for name, k := range unpinned {
		k.Kubelet, k.Checkpoints = true, defaultCheckpoints()
		if name == "w1" { // an earlier apply stopped this kubelet and removed its CPU checkpoint
			k.Kubelet, k.Checkpoints.Down, k.Checkpoints.CPU = false, true, facts.Checkpoint{}
		}
		unpinned[name] = k
	}
	full := running(plane, beside)
	for name := range beside {
		k := full[name]
		k.Etcd.Alarms, k.Etcd.Leader = []string{"NOSPACE"}, "id-cp1"
		full[name] = k
	}
	fourth := "- {name: cp4, address: 10.0.0.14, roles: [control-plane]}\n"
	return map[string]recorded{
		"one host": {
			file: "- {name: cp1, address: 10.0.0.11, roles: [control-plane, worker]}\n"},
		"3 control planes, 2 workers": {file: threeAndTwo},
		"virtual IP on control planes": {file: threeAndTwo +
			"endpoint: {kind: keepalived, address: 10.0.0.100}\n"},
		"DNS cache": {file: threeAndTwo + "addons: {nodeLocalDNS: {enabled: true}}\n"},
		"virtual IP on load balancers": {file: threeAndTwo +
			"- {name: lb1, address: 10.0.0.41, roles: [loadbalancer]}\n" +
			"- {name: lb2, address: 10.0.0.42, roles: [loadbalancer]}\n" +
			"endpoint: {kind: keepalived, address: 10.0.0.100}\n"},
		"dedicated etcd hosts": {file: dedicatedEtcdFile},
		"etcd for events on dedicated hosts": {file: dedicatedEtcdFile +
			"etcd: {events: {hosts: [e1, e2, e3]}}\n"},
		"external etcd":                           {file: externalEtcdFile(t)},
		"standalone control planes":               {file: standaloneFile},
		"running, Docker gives way to containerd": {file: threeAndTwo, is: onDocker},
		"running, one host has left Docker":       {file: threeAndTwo, is: halfChanged},
		"running, nothing changes":                {file: threeAndTwo, is: running(plane, beside)},
		"running, CPU manager policy changes":     {file: threeAndTwo + staticPolicy, is: unpinned},
		"running, etcd is full":                   {file: threeAndTwo, is: full},
		"running, hosts are added": {file: threeAndTwo + fourth +
			"- {name: cp5, address: 10.0.0.15, roles: [control-plane]}\n" +
			"- {name: w3, address: 10.0.0.23, roles: [worker]}\n", is: running(plane, beside)},
		"running, hosts are replaced": {file: strings.ReplaceAll(strings.ReplaceAll(threeAndTwo,
			"cp3, address: 10.0.0.13", "cp4, address: 10.0.0.14"), "w2, address: 10.0.0.22", "w3, address: 10.0.0.23"),
			is: running(plane, beside),
			leaving: []facts.Leaver{leaver("cp3", "control-plane", running(plane, beside)["cp3"]),
				leaver("w2", "worker", worker)}},
		"running, a control plane becomes a worker": {file: strings.Replace(threeAndTwo,
			"10.0.0.13, roles: [control-plane]", "10.0.0.13, roles: [worker]", 1) + fourth, is: running(plane, beside)},
		"running, etcd moves to dedicated hosts": {file: dedicatedEtcdFile, is: running(plane, beside)},
		"running, etcd for events is added": {file: dedicatedEtcdFile + "etcd: {events: {hosts: [e1, e2, e3]}}\n",
			is: running(serves, apart)},
		"running, etcd for events moves": {file: threeAndTwo + "etcd: {events: {hosts: [cp2]}}\n",
			is: events},
		"running, control planes become nodes": {file: threeAndTwo, is: running(alone, beside)},
		"running, new keys are trusted": {file: dedicatedEtcdFile, is: running(serves, apart),
			stage: rotation.Trusting},
		"running, keys were rotated": {file: threeAndTwo, is: running(plane, beside),
			stage: rotation.Done},
		"running, upgrade of etcd alone":                   {file: threeAndTwo, is: oldMembers},
		"running, upgrade of kubelets with dedicated etcd": {file: dedicatedEtcdFile, is: oldKubelets},
		"running, upgrade to another patch": {file: threeAndTwo + "kubernetesVersion: v1.37.1\n",
			is: running(older, beside)},
		"running, upgrade to another minor 1": {file: threeAndTwo + "kubernetesVersion: v1.37.1\n",
			is: minor("v1.36.8", "")},
		"running, upgrade to another minor 2": {file: threeAndTwo + "kubernetesVersion: v1.37.1\n",
			is: minor("v1.37.1", "1.36")},
		"running, upgrade with dedicated etcd": {file: dedicatedEtcdFile + "kubernetesVersion: v1.37.1\n",
			is: running(olderServes, apart)},
	}
}

func TestOrder(t *testing.T) {
	for name, r := range topologies(t) {
		t.Run(name, func(t *testing.T) {
			w := r.input(t)
			steps, problems := Standard(everything())(w)
			if err := plan.Check(steps, groups(w.Cluster)); err != nil {
				t.Error(err)
			}
			if got := blocking(problems); len(got) > 0 {
				t.Errorf("unexpected blockers: %q", got)
			}
			file := filepath.Join("testdata", "order", strings.ReplaceAll(strings.ReplaceAll(name, ",", ""), " ", "-")+
				".txt")
			got := order(steps)
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if got != string(want) {
				t.Errorf("%s differs; go test -update rewrites it:\n%s", file,
					strings.Join(resource.DiffLines(string(want), got), "\n"))
			}
		})
	}
}

// A goal (a named prerequisite of steps) counts as met if no step provides it, so this test checks that every needed
// goal is provided by some step.
func TestGoalsAreProvided(t *testing.T) {
	needed, provided := map[string]bool{}, map[string]bool{}
	for _, r := range topologies(t) {
		w := r.input(t)
		steps, _ := w.build(everything(), w.contents())
		// some prerequisites are provided only by the placeholder step of an unreachable host
		delete(w.Hosts, "cp3")
		without, _ := w.build(everything(), w.contents())
		for _, s := range append(steps, without...) {
			for _, g := range s.Needs {
				needed[g.Name] = true
			}
			for _, g := range s.Provides {
				provided[g.Name] = true
			}
		}
	}
	for name := range needed {
		if !provided[name] {
			t.Errorf("no step of any recorded topology provides %q", name)
		}
	}
	for name := range provided {
		if !needed[name] {
			t.Errorf("no step of any recorded topology needs %q", name)
		}
	}
}

// rotating returns the keys with all of them at the given rotation stage.
func rotating(keys Keys, stage rotation.Stage) Keys {
	keys.Shared, keys.Certificates = maps.Clone(keys.Shared), maps.Clone(keys.Certificates)
	keys.Urgent = true
	keys.State = rotation.State{Serial: 1, Keys: map[rotation.Name]rotation.Key{}, Former: map[string][]string{}}
	for _, name := range rotation.Names() {
		keys.State.Former[name.Path()] = []string{"sha256:old"}
		keys.State.Keys[name] = rotation.Key{Generation: 2, From: 1, Stage: stage,
			Since: map[rotation.Stage]time.Time{}}
		if m, moves := keys.State.Next(name, rotation.WantedKey{}, false); moves {
			keys.Moves = append(keys.Moves, m)
		}
	}
	return keys
}

// A key rotation can wait for weeks, so it must work together with every other cluster change.
func TestOrderBesideRotations(t *testing.T) {
	for name, r := range topologies(t) {
		for _, r.stage = range []rotation.Stage{rotation.Trusting, rotation.Issued, rotation.Retiring, rotation.Done} {
			w := r.input(t)
			w.Cluster.Certificates.ServiceAccounts.Distrust = 1
			steps, _ := Standard(everything())(w)
			if err := plan.Check(steps, groups(w.Cluster)); err != nil {
				t.Errorf("%s, at %s: %v", name, r.stage, err)
			}
		}
	}
}

// Installing, keeping and removing Calico must work together with every other cluster change.
func TestOrderWithCalico(t *testing.T) {
	b := everything()
	for _, name := range []string{"node", "cni", "kube-controllers", "typha"} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: "docker.io/calico/" + name + ":v3"})
	}
	for name, r := range topologies(t) {
		for _, how := range []string{"vxlan", "none", "policy", "gone"} {
			w := r.input(t)
			if n := &w.Cluster.Network; how == "vxlan" || how == "none" {
				n.Plugin, n.Calico.Encapsulation = v1alpha1.Calico, how
			} else {
				n.Policy = how == "policy"
			}
			for host, f := range w.Hosts {
				f.Kubernetes.Calico = &facts.Calico{}
				w.Hosts[host] = f
			}
			w.Keys = rotating(w.Keys, rotation.Issued)
			w.Keys.Urgent = false
			steps, _ := Standard(b)(w)
			if err := plan.Check(steps, groups(w.Cluster)); err != nil {
				t.Errorf("%s, %s: %v", name, how, err)
			}
		}
	}
}

// Changing the container runtime must work together with every other cluster change, whichever kubelets are down. A
// host never counts as unhealthy merely because its runtime has yet to change.
func TestOrderWhileRuntimesChange(t *testing.T) {
	for name, r := range topologies(t) {
		for _, down := range []string{"", "cp1", "e1", "w1"} {
			for _, r.stage = range []rotation.Stage{"", rotation.Issued} {
				w := r.input(t)
				for host := range r.is {
					if f, there := w.Hosts[host]; there {
						f.Kubernetes.Runtime, f.Kubernetes.Kubelet = v1alpha1.Docker, host != down
						w.Hosts[host] = f
					}
				}
				steps, _ := Standard(everything())(w)
				if err := plan.Check(steps, groups(w.Cluster)); err != nil {
					t.Errorf("%s, %q down, keys %q: %v", name, down, r.stage, err)
				}
				for _, s := range steps {
					if _, runs := r.is[s.Host]; runs && s.Name == "container runtime" && len(s.Ensures) > 0 {
						t.Errorf("%s: %s ensures %v", name, s.StepID, s.Ensures)
					}
				}
			}
		}
	}
}
