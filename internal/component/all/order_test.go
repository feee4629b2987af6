package all_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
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
						before[s.StepID][id] = true
						changed = true
					}
				}
			}
		}
	}
	return before
}

// implied returns the steps that must be done whenever a condition holds, whichever of the condition's steps satisfied
// it.
func implied(before map[plan.StepID]map[plan.StepID]bool, c plan.Prerequisite) map[plan.StepID]bool {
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
func reduced(before map[plan.StepID]map[plan.StepID]bool, s plan.Step) []plan.Prerequisite {
	var all []plan.Prerequisite
	for _, c := range s.Requires {
		if c.Needed() < len(c.Of) {
			all = append(all, c)
			continue
		}
		for _, id := range c.Of {
			all = append(all, plan.Prerequisite{Of: []plan.StepID{id}})
		}
	}

	// Of two equivalent conditions, keep the condition with fewer steps.
	slices.SortStableFunc(all, func(a, b plan.Prerequisite) int { return len(b.Of) - len(a.Of) })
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
			i = len(entries)
			entries = append(entries, &entry{name: s.Name, after: after})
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
func describe(host string, conditions []plan.Prerequisite) []string {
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

func TestOrder(t *testing.T) {
	for name, r := range alltest.Topologies(t) {
		t.Run(name, func(t *testing.T) {
			w := r.Input(t)
			steps, problems := all.Standard(clustertest.Everything())(w)
			if err := plan.Check(steps, all.Groups(w.Cluster)); err != nil {
				t.Error(err)
			}
			if got := clustertest.Blocking(problems); len(got) > 0 {
				t.Errorf("unexpected blockers: %q", got)
			}

			file := filepath.Join("testdata", "order", strings.ReplaceAll(strings.ReplaceAll(name, ",", ""), " ", "-")+
				".txt")
			got := order(steps)
			if plantest.Updating() {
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
					strings.Join(resource.UnmaskedDiff(string(want), got), "\n"))
			}
		})
	}
}

// A goal (a named prerequisite of steps) counts as met if no step provides it, so this test checks that every needed
// goal is provided by some step.
func TestGoalsAreProvided(t *testing.T) {
	needed := map[string]bool{}
	provided := map[string]bool{}
	for _, r := range alltest.Topologies(t) {
		w := r.Input(t)
		steps, _ := all.Build(w, clustertest.Everything(), all.Declared())
		// some prerequisites are provided only by the placeholder step of an unreachable host
		delete(w.Hosts, "cp3")
		without, _ := all.Build(w, clustertest.Everything(), all.Declared())
		for _, s := range append(steps, without...) {
			for _, g := range slices.Concat(s.Needs, s.NeedsToInstall) {
				needed[g.Name] = true
			}
			for _, g := range s.Provides {
				provided[g.Name] = true
			}
		}
	}

	if len(needed) == 0 {
		t.Fatal("no step needs a goal, so nothing would be checked")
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

// A key rotation can wait for weeks, so it must work together with every other cluster change.
func TestOrderBesideRotations(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	for name, r := range alltest.Topologies(t) {
		for _, r.Stage = range []rotation.Stage{rotation.Trusting, rotation.Issued, rotation.Retiring, rotation.Done} {
			w := r.Input(t)
			w.Cluster.Certificates.ServiceAccounts.Distrust = 1
			steps, _ := all.Standard(clustertest.Everything())(w)
			if err := plan.Check(steps, all.Groups(w.Cluster)); err != nil {
				t.Errorf("%s, at %s: %v", name, r.Stage, err)
			}
		}
	}
}

// Installing, keeping and removing Calico must work together with every other cluster change.
func TestOrderWithCalico(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	b := clustertest.Everything()
	for _, name := range []string{"node", "cni", "kube-controllers", "typha"} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: "docker.io/calico/" + name + ":v3"})
	}

	for name, r := range alltest.Topologies(t) {
		for _, how := range []string{"vxlan", "none", "policy", "gone"} {
			w := r.Input(t)
			if n := &w.Cluster.Network; how == "vxlan" || how == "none" {
				n.Plugin = v1alpha1.Calico
				n.Calico.Encapsulation = how
			} else {
				n.Policy = new(how == "policy")
			}

			for host, f := range w.Hosts {
				f.Kubernetes.Calico = &facts.Calico{}
				f.Kubernetes.PolicyRules = true // the built-in enforcer is removed in the same run
				w.Hosts[host] = f
			}

			w.Keys = alltest.Rotating(w.Keys, rotation.Issued)
			w.Keys.Urgent = false
			steps, _ := all.Standard(b)(w)
			if err := plan.Check(steps, all.Groups(w.Cluster)); err != nil {
				t.Errorf("plan.Check() of %s with Calico variant %s = %v; want nil", name, how, err)
			}
		}
	}
}

// Changing the container runtime must work together with every other cluster change, whichever kubelets are down. A
// host never counts as unhealthy merely because its runtime has yet to change.
func TestOrderWhileRuntimesChange(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	for name, r := range alltest.Topologies(t) {
		for _, down := range []string{"", "cp1", "e1", "w1"} {
			for _, r.Stage = range []rotation.Stage{"", rotation.Issued} {
				w := r.Input(t)
				for host := range r.Is {
					if f, there := w.Hosts[host]; there {
						f.Kubernetes.Runtime = v1alpha1.Docker
						f.Kubernetes.Kubelet = host != down
						w.Hosts[host] = f
					}
				}

				steps, _ := all.Standard(clustertest.Everything())(w)
				if err := plan.Check(steps, all.Groups(w.Cluster)); err != nil {
					t.Errorf("%s, %q down, keys %q: %v", name, down, r.Stage, err)
				}
				for _, s := range steps {
					if _, runs := r.Is[s.Host]; runs && s.Name == "container runtime" && len(s.Ensures) > 0 {
						t.Errorf("%s: %s ensures %v", name, s.StepID, s.Ensures)
					}
				}
			}
		}
	}
}
