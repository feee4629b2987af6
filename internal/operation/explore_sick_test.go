package operation

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

var largeSeeds = flag.Int("large-fleets", 1, "number of seeds for TestLargeFleetWithSickWorkers")

const olderVersion, newerVersion = "v1.36.8", "v1.37.1"

// Skip implements engine.Target.
func (w *clusterModel) Skip(_ context.Context, workers facts.Skipped) error {
	w.note("skips %s", workers)
	w.skipped = slices.Concat(w.skipped, workers)
	w.gather()
	return nil
}

// skewFindings returns the findings with which the real preview blocks an upgrade.
func (w *clusterModel) skewFindings(v engine.Snapshot, nodes []kubenode.NodeFound) []plan.Finding {
	p := upgrade.Preview{State: upgrade.State{Cluster: v.Cluster, Hosts: v.Hosts}, To: v.Cluster.KubernetesVersion,
		Skipped: v.Skipped}
	var found resource.Found
	found.Add(kubenode.NodesReport{}.ID(), nodes, nil)
	p.Found = map[string]resource.Found{"cp1": found}
	return lists.Filter(p.Findings(), plan.Finding.Blocks)
}

// largeScenario returns the hosts and etcd clusters of the example large.yaml, before a minor upgrade. The runtime and
// the network are the default ones, which the model knows.
func largeScenario(t *testing.T) *scenario {
	content, err := os.ReadFile("../../docs/examples/large.yaml")
	if err != nil {
		t.Fatal(err)
	}
	spec, err := v1alpha1.Parse("large.yaml", content)
	if err != nil || len(spec.Hosts) != 209 {
		t.Fatalf("the example does not have 209 hosts: %v", err)
	}

	usual := alltest.Topologies(t)["running, upgrade with dedicated etcd"].Is
	r := alltest.Recorded{Is: map[string]facts.Kubernetes{}}
	main := map[string]string{}
	events := map[string]string{}
	for _, h := range spec.Hosts {
		r.File += fmt.Sprintf("- {name: %s, address: %s, roles: %v}\n", h.Name, h.Address, h.Roles)
		switch {
		case h.Roles[0] == v1alpha1.ControlPlane:
			r.Is[h.Name] = usual["cp1"]
		case h.Roles[0] == v1alpha1.Worker:
			r.Is[h.Name] = usual["w1"]
		case strings.HasPrefix(h.Name, "events"):
			r.Is[h.Name] = facts.Kubernetes{}
			events[h.Name] = h.Address
		default:
			main[h.Name] = h.Address
		}
	}

	r.File += `etcd: {events: {hosts: ["events[1-3]"]}}` + "\nrollout: {maxSkipped: 2%}\nkubernetesVersion: " +
		newerVersion + "\n"
	alltest.WithEtcdMembers(r.Is, main)
	alltest.EventsOn(r.Is, events)
	older := strings.NewReplacer("v1.37.0", olderVersion, "3.7.3", "3.6.17")
	for name, k := range r.Is {
		for pod, image := range k.Manifests {
			k.Manifests[pod] = older.Replace(image)
		}
		k.KubeletVersion = olderVersion
		if k.API {
			k.Settings[facts.EtcdOverrides] = "/events#https://" +
				strings.Join(slices.Sorted(maps.Values(events)), ":2382;https://") + ":2382"
		}
		r.Is[name] = k
	}
	return newScenario(t, r)
}

// TestLargeFleetWithSickWorkers upgrades and reboots 209 hosts with applications, while four workers are off, cut off
// from the API, or have a kubelet that is stopped or crashes. Besides the rules of all explorations, these hold:
//
//   - Both commands succeed and reach every other host, and no replicated workload reaches zero.
//   - No upgrade begins that would leave a skipped kubelet beyond the supported skew.
//   - The next apply upgrades the workers that have returned, and reboots none.
func TestLargeFleetWithSickWorkers(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	for seed := range *largeSeeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			s := largeScenario(t)
			synctest.Test(t, func(t *testing.T) {
				o := &operator{clusterModel: newModel(t, s, trial{})}
				o.healed = true
				o.maintainLargeFleet(rand.New(rand.NewPCG(209, uint64(seed))))
			})
		})
	}
}

func (o *operator) maintainLargeFleet(random *rand.Rand) {
	workers := cluster.Names(o.input.Cluster.With(v1alpha1.Worker))
	random.Shuffle(len(workers), func(i, j int) { workers[i], workers[j] = workers[j], workers[i] })
	var down []string
	for i, name := range workers[:4] {
		switch m := o.machines[name]; random.IntN(min(2+i, 4)) {
		case 0:
			m.gone = true
		case 1:
			m.cutOff = true
		case 2:
			m.inactive[systemd.KubeletUnit] = true
			m.broken[systemd.KubeletUnit] = true
		default: // apply repairs it
			m.inactive[systemd.KubeletUnit] = true
			continue
		}

		down = append(down, name)
	}
	apps := []*modelApp{{name: "pair", replicas: 2, start: 30 * time.Second},
		{name: "web", replicas: 3 + random.IntN(20), start: 10 * time.Second}}
	o.deploy(random, workers[4:], apps...)
	expect := func(versionOfDown string, reboots int) {
		for name, m := range o.machines {
			version := newerVersion
			reboots := reboots
			if slices.Contains(down, name) {
				version = versionOfDown
				reboots = 0
			}
			if got := m.facts.Kubernetes.KubeletVersion; got != version || m.reboots != reboots || o.isDrained(name) {
				o.violation("%s has %s after %d reboots; drained: %t", name, got, m.reboots, o.isDrained(name))
			}
		}
	}

	oldest := &o.machines[down[0]].facts.Kubernetes
	oldest.KubeletVersion = "v1.33.0"
	o.excluded = down[:1]
	if o.failsWith(o.clusterModel.apply(), "unsupported version skew", down[0]); o.started > 0 {
		o.violation("a refused upgrade has started %d steps", o.started)
	}
	oldest.KubeletVersion = olderVersion

	o.succeeds(o.clusterModel.apply())
	expect(olderVersion, 0)
	_, err := rebootCommand{scope: facts.RebootAll}.runOnce(o.clusterModel)
	o.succeeds(err)
	expect(olderVersion, 1)

	o.heal()
	for _, name := range down {
		o.machines[name].gone, o.machines[name].cutOff = false, false
	}
	o.converge(o.clusterModel.apply())
	expect(newerVersion, 1)
	for _, a := range apps {
		if a.outage > 0 || a.evictions < 2*a.replicas {
			o.violation("%s had no ready replica for %s, after %d evictions", a.name, a.outage, a.evictions)
		}
	}
}

func TestSkipping(t *testing.T) {
	const one setting = "rollout: {maxSkipped: 1}\n"
	skips := func(o *operator, want string) {
		if o.skipped.String() != want {
			o.violation("skipped %q, want %q", o.skipped, want)
		}
	}

	for name, commands := range map[string]func(*operator){
		"above the budget, none is skipped, but exclusions do not count": func(o *operator) {
			o.edit(one+harmlessKubelet, wholeCluster)
			o.machines["w1"].cutOff, o.machines["w2"].cutOff = true, true
			o.failsWith(o.apply(), "w1")
			skips(o, "")
			o.excluded = []string{"w1"}
			o.succeeds(o.apply())
			skips(o, "w1 (excluded); w2 (NotReady)")
		},
		"a stopped kubelet is repaired and changed": func(o *operator) {
			o.edit(one+harmlessKubelet, wholeCluster)
			o.machines["w1"].inactive[systemd.KubeletUnit] = true
			o.converge(o.apply())
			skips(o, "")
		},
		"a repair does not spread an untested change": func(o *operator) {
			o.succeeds(o.apply())
			o.edit(breaksNewPods, restPool)
			o.input.Cluster.Rollout.MaxSkipped = "2"
			o.machines["w3"].inactive[systemd.KubeletUnit], o.machines["w4"].inactive[systemd.KubeletUnit] = true, true
			o.failsWith(o.apply(), "a new Pod does not start")
		},
		"a change that its pool has missed is tested when the workers return": func(o *operator) {
			o.succeeds(o.apply())
			o.edit(crashesKubelet, restPool)
			o.input.Cluster.Rollout.MaxSkipped = "2"
			o.excluded = []string{"w3", "w4"}
			o.succeeds(o.apply())
			o.machines["w3"].inactive[systemd.KubeletUnit], o.machines["w4"].inactive[systemd.KubeletUnit] = true, true
			a := o.applyOperation() // o.apply would object that the file is stored as healthy
			a.File = []byte(o.file)
			o.excluded = nil
			o.stopsAt(o.lockAndRun(a), "w3")
		},
		"a worker that is lost during the run is an error": func(o *operator) {
			o.edit(one+harmlessKubelet, wholeCluster)
			o.inject(injection{kind: hostIsLost, host: "w3", at: time.Second})
			o.failsWith(o.apply(), "w3")
		},
		"a worker that is lost during its repair is an error": func(o *operator) {
			o.edit(one, wholeCluster)
			o.machines["w3"].inactive[systemd.KubeletUnit] = true
			o.inject(injection{kind: hostIsLost, host: "w3", at: time.Second})
			o.failsWith(o.apply(), "w3")
		},
		"a control plane is never skipped": func(o *operator) {
			o.edit(one, wholeCluster)
			o.machines["cp3"].gone = true
			o.failsWith(o.apply(), "cp3")
		},
		"a worker that a change broke is not skipped, and excluding it lifts no hold": func(o *operator) {
			o.edit(crashesKubelet, restPool)
			o.input.Cluster.Rollout.MaxSkipped = "100%"
			for range 2 {
				o.failsWith(o.apply(), "kubelet")
			}
			o.excluded = o.harmed()
			o.failsWith(o.apply(), o.harmed()[0])
		},
		"a reboot resumes without a worker that it left unfinished only on request": func(o *operator) {
			o.edit(one, wholeCluster)
			o.faults = []injection{{kind: stepFails, host: "w2", subject: commandStep}}
			all := rebootCommand{scope: facts.RebootAll, run: "update"}
			_, err := all.runOnce(o.clusterModel)
			o.failsWith(err, "w2")
			o.faults = nil
			o.machines["w2"].gone = true
			_, err = all.runOnce(o.clusterModel)
			o.failsWith(err, "--exclude w2")

			o.excluded = []string{"w2"}
			_, err = all.runOnce(o.clusterModel)
			o.succeeds(err)
			o.machines["w2"].gone = false
			o.succeeds(o.reboot("w2"))
			all.checkFinished(o.clusterModel, nil, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			shape := fleetShape{3, 4, ""}
			shape.operate(t, shape.scenario(t), func(o *operator) {
				commands(o)
				o.machines["w1"].cutOff, o.machines["w2"].cutOff = false, false
			})
		})
	}
}

func TestRebootResumesWithoutAWorkerThatCannotBeDrained(t *testing.T) {
	shape := fleetShape{1, 4, ""}
	shape.operate(t, shape.scenario(t), func(o *operator) {
		o.machines["w3"].blocked = func() bool { return true }
		o.failsWith(o.reboot("w3", "w4"), "w3")
		o.excluded = []string{"w3"}
		o.succeeds(o.reboot("w3", "w4"))
		if o.machines["w3"].reboots != 0 || o.machines["w4"].reboots != 1 {
			o.violation("w3 has rebooted, or w4 has not")
		}
		o.excluded = nil
		o.machines["w3"].blocked = nil
		o.succeeds(o.reboot("w3"))
	})
}

func TestRebootGoesOnWithoutABrokenWorkerOnlyOnRequest(t *testing.T) {
	shape := fleetShape{1, 4, ""}
	shape.operate(t, shape.scenario(t), func(o *operator) {
		o.faults = []injection{{kind: changeBreaks, host: "w3", subject: rebootStep}}
		o.failsWith(o.reboot("w3", "w4"), "--allow Regression=NAME")
		o.excluded = []string{"w3"}
		o.failsWith(o.reboot("w3", "w4"), "--allow Regression=w3")
		if o.machines["w4"].reboots != 0 {
			o.violation("w4 has rebooted, although the canary w3 has failed")
		}

		o.excluded = []string{"w3"}
		o.allow.RegressionsOn = []string{"w3"}
		o.succeeds(o.reboot("w3", "w4"))
		if o.machines["w3"].reboots != 1 || o.machines["w4"].reboots != 1 {
			o.violation("w3 and w4 have not rebooted once each")
		}

		clear(o.machines["w3"].broken)
		o.succeeds(o.reboot("w3"))
	})
}

func TestBlockedDrainsAreTriedLast(t *testing.T) {
	hosts := []string{"w3", "w4", "w5", "w6", "w7", "w8"}
	for name, c := range map[string]struct {
		host           string
		foreseen, ends bool
	}{
		"the canary's budget is full until the others are done": {"w3", true, true},
		"its budget stays full":                                 {"w3", true, false},
		"a drain times out once":                                {"w4", false, true},
		"the canary's drain times out once":                     {"w3", false, true},
		"the canary's drain times out twice":                    {"w3", false, false},
		"a drain times out twice":                               {"w4", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			shape := fleetShape{1, 22, ""}
			shape.operate(t, shape.scenario(t), func(o *operator) {
				rebooted := func() int {
					return lists.Count(hosts, func(h string) bool { return o.machines[h].reboots == 1 })
				}
				m := o.machines[c.host]
				m.blockShows, m.blocked = c.foreseen, func() bool { return !c.ends || rebooted() < len(hosts)-1 }
				if err := o.reboot(hosts...); (err == nil) != c.ends || rebooted()-m.reboots != len(hosts)-1 {
					o.violation("%d hosts have rebooted: %v", rebooted(), err)
				}
			})
		})
	}
}
