package operation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource/kube/drain"
)

// deploy starts applications on some nodes, and waits until they have settled.
func (o *operator) deploy(random *rand.Rand, nodes []string, apps ...*modelApp) {
	o.pods = &podModel{random: random, apps: apps, nodes: nodes, room: 100, now: time.Now().Add(-10 * time.Minute)}
	o.advancePods()
	for _, a := range apps {
		a.outage = 0
	}
}

// TestRebootsOfClustersInUse reboots the nodes of random applications, and kills some of the runs. These rules hold:
//
//   - The reboot succeeds despite scaling, deploys, starters that meet the deadline, workloads without a ready Pod,
//     local volumes and full nodes.
//   - No replicated workload reaches zero, if its replacements can start in time.
//   - A workload on another node is never read.
//   - No taint remains.
//   - If new Pods never start, no sequence of commands takes a replicated workload to zero, and after a success each
//     workload has a ready Pod.
func TestRebootsOfClustersInUse(t *testing.T) {
	for shape, nodes := range map[fleetShape][]string{
		{1, 0, ""}:           {"cp1"},
		{3, 2, ""}:           {"w1", "w2"},
		{3, 2, wholeCluster}: {"cp3", "w1", "w2"},
		{1, 42, ""}:          {"w3", "w4", "w5", "w6", "w7", "w8"},
	} {
		t.Run(fmt.Sprint("nodes=", len(nodes)), func(t *testing.T) {
			t.Parallel()
			s := shape.scenario(t)
			for seed := range *sequenceSeeds / 2 {
				t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
					defer clear(s.builds)
					random := rand.New(rand.NewPCG(uint64(len(nodes)), uint64(seed)))
					shape.operate(t, s, func(o *operator) { o.rebootInUse(random, nodes, seed%5 == 4) })
					if len(nodes) > 1 {
						shape.operate(t, s, func(o *operator) { o.rebootWithStuckPods(random, nodes) })
					}
				})
			}
		})
	}
}

func (o *operator) rebootInUse(random *rand.Rand, nodes []string, full bool) {
	start := func() time.Duration { return time.Duration(2+random.IntN(60)) * time.Second }
	untouched := &modelApp{name: "untouched", replicas: 1, volumes: []string{"cp1"}}
	replicated := []*modelApp{{name: "pair", replicas: 2, start: start()},
		{name: "web", replicas: 2 + random.IntN(4), start: start()},
		{name: "busy", replicas: 2, start: start(), busy: !full}}
	if !full { // in a full cluster, another Pod can take the room next to a volume, which is real harm
		replicated = append(replicated,
			&modelApp{name: "database", replicas: 2, start: start(), volumes: nodes[max(0, len(nodes)-2):]})
	}
	o.deploy(random, nodes, append([]*modelApp{untouched, {name: "single", replicas: 1, start: start()},
		{name: "broken", replicas: 2, imageOn: "none"}, {name: "glacial", replicas: 2, start: 110 * time.Second}},
		replicated...)...)
	if full {
		o.pods.room = 0
		for _, node := range nodes {
			o.pods.room = max(o.pods.room, len(o.pods.podsOn(node)))
		}
	}
	if random.IntN(2) == 0 {
		o.inject(injection{kind: oneOf(random, runIsKilled, runIsInterrupted),
			at: time.Duration(random.Int64N(int64(8 * time.Minute)))})
		_ = o.reboot(nodes...) // it may end before the fault
	}
	o.succeeds(o.reboot(nodes...))
	for _, a := range replicated {
		if a.outage > 0 && !full {
			o.violation("%s had no ready replica for %s", a.name, a.outage)
		}
	}

	needlessReads := untouched.reads > 0 && !slices.Contains(nodes, "cp1")
	nothingMoved := len(nodes) > 1 && o.pods.app("pair").evictions == 0
	if needlessReads || nothingMoved || len(o.pods.queued) > 0 {
		o.violation("%d reads of an untouched namespace, taints on %v, %d evictions", untouched.reads, o.pods.queued,
			o.pods.app("pair").evictions)
	}
}

func (o *operator) rebootWithStuckPods(random *rand.Rand, nodes []string) {
	a := &modelApp{name: "stuck", replicas: 1 + random.IntN(4)}
	o.deploy(random, nodes, a, &modelApp{name: "web", replicas: 3, start: 5 * time.Second})
	a.stuck = true

	for range 3 {
		if random.IntN(3) == 0 {
			o.inject(injection{kind: oneOf(random, runIsKilled, runIsInterrupted),
				at: time.Duration(random.Int64N(int64(4 * time.Minute)))})
		}
		if err := o.reboot(nodes...); err == nil {
			o.violation("all nodes have rebooted, with %d of %d replicas ready", a.ready(), a.replicas)
		}
		if random.IntN(2) == 0 {
			o.succeeds(o.cancelReboot())
		}
	}
	if a.replicas > 1 && a.outage > 0 {
		o.violation("the %d replicas were all down for %s", a.replicas, a.outage)
	}

	a.stuck = false
	o.succeeds(o.reboot(nodes...))
}

// failsWith requires an error that has all of the texts.
func (o *operator) failsWith(err error, texts ...string) {
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			o.violation("want an error with %q, got %v", text, err)
		}
	}
}

func TestKnownWorkloads(t *testing.T) {
	// onW1 deploys an application whose image only w1 has.
	onW1 := func(o *operator, replicas int) *modelApp {
		a := &modelApp{name: "shop", replicas: replicas, imageOn: "w1"}
		o.deploy(rand.New(rand.NewPCG(1, 1)), []string{"w1"}, a)
		o.pods.nodes = []string{"w1", "w2"}
		return a
	}

	for name, commands := range map[string]func(*operator){
		"failing replacements stop the drain however often it runs": func(o *operator) {
			a := onW1(o, 2)
			for range 2 {
				o.failsWith(o.reboot("w1", "w2"), "Deployment shop/shop", "ImagePullBackOff")
			}
			if a.outage > 0 || len(o.pods.queued) > 0 {
				o.violation("an outage of %s, and taints on %v", a.outage, o.pods.queued)
			}
			o.allow.RegressionsOn = []string{"w1"}
			o.succeeds(o.reboot("w1", "w2"))
		},
		"a workload that does not come back holds the next drain and afterReady": func(o *operator) {
			a := onW1(o, 1)
			for range 2 {
				o.failsWith(o.reboot("w1", "w2"), "0 of 1 replicas ready", "ImagePullBackOff", "--allow Regression=w1")
			}
			o.failsWith(o.apply(), "ImagePullBackOff")
			if o.isDrained("w1") || o.isDrained("w2") || len(o.hooksRun) != 1 {
				o.violation("a node is drained, or the hooks were %v", o.hooksRun)
			}
			a.imageOn = ""
			o.succeeds(o.reboot("w1", "w2"))
		},
		"a rollback drains despite a lost workload, and then fails": func(o *operator) {
			a := onW1(o, 1)
			o.failsWith(o.reboot("w1"), "ImagePullBackOff")
			o.gather()
			back := o.newProver()
			back.ForRollback()
			if d := back.BeginDrain(o.t.Context(), drain.Drain{Node: "w2", Returns: true}); !d.Accepted {
				o.violation("the drain of a rollback would stop at a workload that cannot move")
			}
			o.failsWith(o.rollback(o.input.Cluster.Cluster), "ImagePullBackOff")
			a.imageOn = ""
			o.rollsBack = true
		},
		"only the Pods of the first node move twice": func(o *operator) {
			a := &modelApp{name: "web", replicas: 30, start: 5 * time.Second}
			o.deploy(rand.New(rand.NewPCG(1, 1)), []string{"cp3", "w1", "w2"}, a)
			want := a.replicas + len(a.podsOn("cp3"))
			if o.succeeds(o.reboot("cp3", "w1", "w2")); a.evictions != want {
				o.violation("%d evictions, want %d", a.evictions, want)
			}
		},
		"a slow probe fails a host that is no canary": func(o *operator) {
			o.slowProbe.node = "w2"
			o.edit(breaksApplication, wholeCluster)
			o.accepted = []string{"cp1", "cp2", "cp3", "w1"} // they do not run the application
			o.failsWith(o.apply(), "w2: ", "Pod app is no longer ready")
		},
	} {
		shape := fleetShape{3, 2, mixedPool}
		t.Run(name, func(t *testing.T) { shape.operate(t, shape.scenario(t), commands) })
	}
}
