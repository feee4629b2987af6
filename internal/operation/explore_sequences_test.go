package operation

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
)

var sequenceSeeds = flag.Int("sequences", 20, "number of seeds that TestCommandSequences tries on each small cluster")

// TestCommandSequences adds a setting to the cluster file, and runs random commands, some of which are killed. Besides
// the rules of TestFailures, these hold:
//
//   - Every run ends.
//   - A bad setting reaches one host, apart from those whose regression was accepted.
//   - That host stays on record, also in a record of an earlier release, and the file is not stored as healthy.
//   - Hooks come in pairs, and the hosts between them respect the limit of their pool.
//   - The original file repairs the cluster, or names the host that it is locked out of. So does a rollback,
//     which loses no host, key, data or quorum.
func TestCommandSequences(t *testing.T) {
	for _, shape := range []fleetShape{{1, 0, ""}, {1, 0, wholeCluster}, {3, 2, ""}, {3, 2, mixedPool},
		{3, 2, wholeCluster}, {3, 42, ""}, {3, 42, wholeCluster}} {
		name := fmt.Sprintf("hosts=%d,hooks=%s", shape.planes+shape.workers, shape.hooks)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := shape.scenario(t)
			seeds := *sequenceSeeds
			if shape.workers > 2 {
				seeds /= 5
			}
			if testing.Short() {
				seeds /= 8
			}

			for seed := range seeds {
				t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
					defer clear(s.builds) // few rounds recur, and they are large
					random := rand.New(rand.NewPCG(hash(name), uint64(seed)))
					shape.operate(t, s, func(o *operator) {
						o.rollsBack = seed%2 == 0
						o.improvise(random)
					})
				})
			}
		})
	}
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (o *operator) improvise(random *rand.Rand) {
	scopes := []scope{wholeCluster, mixedPool}
	if o.shape.workers > 2 {
		scopes = append(scopes, restPool, restPool)
	}
	if random.IntN(3) == 0 {
		o.edit(oneOf(random, harmlessSysctl, harmlessKubelet), oneOf(random, scopes...))
		o.randomCommand(random)
	}
	o.edit(oneOf(random, append(badSettings(), harmlessSysctl, harmlessKubelet)...), oneOf(random, scopes...))
	for range 2 + random.IntN(4) {
		o.randomCommand(random)
	}
}

// randomCommand ignores the command's error, because the rules concern its effects.
func (o *operator) randomCommand(random *rand.Rand) {
	hosts := cluster.Names(o.input.Cluster.Hosts)
	hosts = hosts[:min(len(hosts), 7)]
	host := oneOf(random, hosts...)
	other := oneOf(random, hosts...)
	switch random.IntN(10) {
	case 0, 1, 2:
		within := oneOf(random, 15*time.Second, time.Minute, 4*time.Minute)
		o.inject(injection{kind: oneOf(random, runIsKilled, runIsInterrupted),
			at: time.Duration(random.Int64N(int64(within)))})
	case 3:
		o.inject(injection{kind: stepFails, host: host, subject: oneOf(random, commandStep, "afterReady")})
	case 4:
		oneOf(random, o.deletePods, o.ageRecords)()
	case 5:
		o.accept()
	}

	switch random.IntN(8) {
	case 0, 1:
		_ = o.apply(host, other)
	case 2:
		_ = o.reboot(host)
	case 3:
		_ = o.reboot(host)
		_ = o.cancelReboot()
	default:
		_ = o.apply()
	}
}

func (o *operator) succeeds(err error) {
	if err != nil {
		o.violation("the command fails: %v", err)
	}
}

// stopsAt requires that a command failed, and that exactly the given hosts have the bad setting.
func (o *operator) stopsAt(err error, hosts ...string) {
	if err == nil || !slices.Equal(o.harmed(), hosts) {
		o.violation("the setting is on %v, want a failure with %v: %v", o.harmed(), hosts, err)
	}
}

// TestKnownSequences holds sequences that must be tried whatever the seeds are. Their traces in testdata/sequences show
// the order in which a rollout works.
func TestKnownSequences(t *testing.T) {
	small := fleetShape{3, 2, ""}
	hooked := fleetShape{3, 2, mixedPool}
	large := fleetShape{3, 42, ""}
	for name, c := range map[string]struct {
		shape    fleetShape
		commands func(*operator)
	}{
		"a crashed canary stops a large pool": {large, func(o *operator) {
			o.edit(crashesKubelet, restPool)
			for range 3 {
				o.stopsAt(o.apply(), "w3")
			}
		}},
		"the former file repairs the first control plane": {small, func(o *operator) {
			o.edit(breaksNetwork, wholeCluster)
			o.stopsAt(o.apply(), "cp1")
		}},
		"a rollback does not spread a bad secret, which it keeps": {small, func(o *operator) {
			o.edit(breaksNewPods, wholeCluster)
			o.stopsAt(o.apply(), "cp1")
			for range 2 {
				o.stopsAt(o.rollback(o.input.Cluster.Cluster), "cp1")
			}
		}},
		"all roles share the limit of a pool with hooks": {hooked, func(o *operator) {
			o.edit(harmlessSysctl, mixedPool)
			o.succeeds(o.apply())
			o.succeeds(o.reboot("cp3", "w1"))
		}},
		"a canceled reboot ends its turn": {hooked, func(o *operator) {
			for range 2 {
				o.inject(injection{kind: stepFails, host: "w1", subject: commandStep})
				o.stopsAt(o.reboot("w1"))
				o.succeeds(o.cancelReboot())
			}
			if !slices.Equal(o.hooksRun, slices.Repeat([]string{"w1 beforeDrain", "w1 afterReady"}, 2)) {
				o.violation("the hooks were %v", o.hooksRun)
			}
		}},
		"neither an interrupt nor a new Pod erases a regression": {small, func(o *operator) {
			o.edit(breaksApplication, wholeCluster)
			o.inject(injection{kind: runIsInterrupted, at: time.Minute})
			o.stopsAt(o.apply(), "cp1")
			o.machines["cp1"].deletedPods++
			o.stopsAt(o.apply(), "cp1")
		}},
		"an open turn outside a limit holds only its pool": {hooked, func(o *operator) {
			o.edit(harmlessSysctl, wholeCluster)
			o.inject(injection{kind: stepFails, host: "w1", subject: "afterReady"})
			o.stopsAt(o.apply("w1"))
			o.succeeds(o.apply("cp1", "cp2"))
			o.stopsAt(o.apply("cp3", "w2"))
			if _, open := o.storedProofs().Turns["w1"]; !open || len(o.hooksRun) != 2 {
				o.violation("the turn of w1 is open: %t, after the hooks %v", open, o.hooksRun)
			}
		}},
		"a setting that changed back holds other hosts": {small, func(o *operator) {
			o.edit(changesBack, mixedPool)
			o.stopsAt(o.apply("w1"), "w1")
			o.succeeds(o.reboot("w2"))
			o.stopsAt(o.apply("w2"), "w1")
		}},
		"accepting a setting that changes back ends the run": {small, func(o *operator) {
			o.edit(changesBack, mixedPool)
			o.stopsAt(o.apply("w1"), "w1")
			o.accept()
			o.failsWith(o.apply("w1"), "Remove the setting")
		}},
		"an old record keeps a setting that changed back": {small, func(o *operator) {
			o.edit(harmlessSysctl, wholeCluster)
			o.succeeds(o.apply())
			o.edit(changesBack, mixedPool)
			o.stopsAt(o.apply(), "w1")
			o.ageRecords()
			o.stopsAt(o.apply(), "w1")
		}},
		"an untested host passes no new change on": {fleetShape{3, 2, wholeCluster}, func(o *operator) {
			o.edit(harmlessKubelet, wholeCluster)
			o.inject(injection{kind: runIsInterrupted, at: 26 * time.Second})
			o.stopsAt(o.apply("w1"))
			o.edit(changesBack, wholeCluster)
			for range 2 {
				o.stopsAt(o.apply(), "w1")
			}
		}},
		"accepting one regression accepts no other": {large, func(o *operator) {
			o.edit(breaksApplication, restPool)
			o.stopsAt(o.apply(), "w3")
			o.accept()
			o.stopsAt(o.apply(), "w3", "w4")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			trace := c.shape.operate(t, c.shape.scenario(t), c.commands)
			plantest.GoldenText(t, "sequences/"+strings.NewReplacer(" ", "-", ",", "").Replace(name), trace.String())
		})
	}
}

func TestLimitKeepsDeletionProtection(t *testing.T) {
	s := newScenario(t, alltest.Topologies(t)["running, nothing changes"])
	api := newModelAPI(t)
	synctest.Test(t, func(t *testing.T) {
		w := newSharedCluster(newModel(t, s, trial{}), api)
		for i, c := range []struct {
			limit        []string
			inFile, want bool
		}{{nil, false, false}, {[]string{"w1"}, true, true}, {[]string{"w1"}, false, true}, {nil, false, false}} {
			file := fmt.Sprintf("%sdeletionProtection: %t\nhostPreparation: {sysctls: {%s: '70%d'}}\n",
				clustertest.RingFile, c.inFile, keepalive, i)
			w.input.Cluster = clustertest.LoadCluster(t, file)
			w.limit = c.limit
			if _, err := w.applyAs("user", file, 0); err != nil || w.store.Log().DeletionProtection != c.want {
				t.Errorf("%+v: the protection is %t: %v", c, w.store.Log().DeletionProtection, err)
			}
		}
	})
}
