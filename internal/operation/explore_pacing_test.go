package operation

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// pacedScenario returns a test cluster with its workers in two pools, all hosts in two zones, and all rollout settings.
func pacedScenario(t *testing.T, topology string, command exploredCommand) *scenario {
	r := alltest.Topologies(t)[topology]
	pools := map[string]string{"cp1": "a", "cp2": "b", "cp3": "a", "w1": "a", "w2": "b"}
	if _, reboots := command.(rebootCommand); reboots {
		pools["w2"] = "a" // checkOneAtATime would reject the reboot of a dead node beside that of another pool
	}
	for host, pool := range pools {
		r.File = strings.Replace(r.File, "{name: "+host+",", "{name: "+host+", pool: "+pool+",", 1)
	}

	r.File += "pools:\n- {name: a, labels: {topology.kubernetes.io/zone: a}}\n" +
		"- {name: b, labels: {topology.kubernetes.io/zone: b}}\n" +
		"rollout: {maxUnavailable: 100%, canaryPause: 1m, oneZoneAtATime: true, beforeDrain: [x], afterReady: [x]}\n"
	s := newScenario(t, r)
	s.command = pacedCommand{command}
	return s
}

type pacedCommand struct{ exploredCommand }

func (c pacedCommand) try(w *clusterModel) {
	if c.exploredCommand.try(w); len(w.storedProofs().Turns) > 0 {
		w.violation("afterReady never succeeded for %v", w.storedProofs().Turns)
	}
}

// modelTurns implements run.Turns. A hook fails like a step of the same name.
type modelTurns struct {
	*proof.Prover
	w *clusterModel
}

func (m modelTurns) RunHook(ctx context.Context, host string, h plan.Hook) error {
	w := m.w
	id := plan.StepID{Host: host, Name: h.Name}
	time.Sleep(time.Second + time.Duration(hash(id.String())%uint64(9*time.Second)))
	w.mu.Lock()
	defer w.mu.Unlock()

	w.notePlanned(id)
	w.hooksRun = append(w.hooksRun, id.String())
	w.worked[id] = true
	w.starts = append(w.starts, time.Since(w.start))
	if h.Name == "afterReady" && w.machines[host].drained && !w.healed && len(w.faults) == 0 {
		w.violation("%s runs while the node is drained", id)
	}
	if w.hasFault(stepFails, host, h.Name) {
		return errors.New("injected failure")
	}
	return ctx.Err()
}

// RecordTurn enforces that turns respect the limit of their pool, and that those of different zones do not overlap,
// even across failed and killed runs.
func (m modelTurns) RecordTurn(ctx context.Context, host string, t *facts.OpenTurn) error {
	if err := m.Prover.RecordTurn(ctx, host, t); err != nil || t == nil {
		return err
	}
	w := m.w
	c := m.w.input.Cluster
	w.mu.Lock()
	defer w.mu.Unlock()

	h := c.Host(host)
	open := slices.Sorted(maps.Keys(m.OpenTurns()))
	for _, other := range open {
		if c.Host(other).Labels[v1alpha1.ZoneLabel] != h.Labels[v1alpha1.ZoneLabel] {
			w.violation("%s takes its turn before afterReady has succeeded for %s", host, other)
		}
	}

	inPool := func(other string) bool { return c.Host(other).Pool == h.Pool }
	if limit := c.RolloutOf(*h).AtOnce(countHosts(cluster.Names(c.Hosts), inPool)); countHosts(open, inPool) > limit {
		w.violation("%v are in their turns, but the pool of %s allows %d", open, host, limit)
	}
	return nil
}

// checkTurn enforces that a healthy host is disrupted only between its hooks.
func (w *clusterModel) checkTurn(step plan.StepID, host string) {
	_, open := w.storedProofs().Turns[host]
	if p := w.round.Pacing[host]; open || !p.BeforeDrain.IsSet() || p.Down {
		return
	}
	if !slices.ContainsFunc(w.round.Steps, func(s plan.Step) bool {
		return s.TargetHost() == host && w.round.repairs[s.StepID]
	}) {
		w.violation("%s disrupts %s outside its turn", step, host)
	}
}

// limitedCommand applies to some hosts, and then to all.
type limitedCommand []string

func (c limitedCommand) run(w *clusterModel) error {
	apply := w.applyOperation()
	apply.Limit = c
	apply.Kubernetes = "v1.37.1"
	err := w.lockAndRun(apply)
	for id := range w.worked {
		concerns := func(host string) bool { return id.Host == host || strings.HasSuffix(id.Name, " "+host) }
		if !slices.ContainsFunc(c, concerns) || id.Name == plan.CleanUp {
			w.violation("%s runs despite the limit", id)
		}
	}
	return err
}

func (c limitedCommand) try(w *clusterModel) {
	if err := c.run(w); len(w.faults) == 0 && (err != nil || w.started == 0) {
		w.violation("the limited apply ends after %d steps: %v", w.started, err)
	}
	w.heal()
	w.converge(w.apply())
}

func TestPacedRolloutsSurviveFaults(t *testing.T) {
	const steady = "running, nothing changes"
	for name, c := range map[string]struct {
		topology string
		command  exploredCommand
		rollout  bool
	}{
		"settings": {steady, applyCommand{}, true},
		"upgrade":  {"running, upgrade to another minor 2", applyCommand{}, false},
		"reboot":   {steady, rebootCommand{scope: facts.RebootAll, run: "update"}, false},
		"limit":    {steady, limitedCommand{"cp2", "cp3", "w1"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pacedScenario(t, c.topology, c.command).exploreFaults(t, name, c.rollout)
		})
	}
}

func TestFailedHookHoldsLaterRunsButNoRepair(t *testing.T) {
	s := pacedScenario(t, "running, nothing changes", applyCommand{})
	for _, hook := range []string{"beforeDrain", "afterReady"} {
		synctest.Test(t, func(t *testing.T) {
			w := newModel(t, s, trial{rollout: true, faults: []injection{{kind: stepFails, host: "w1", subject: hook}}})
			if first, second := w.apply(), w.apply(); first == nil || second == nil {
				w.violation("apply succeeds although %s fails", hook)
			}
			w.machines["w2"].inactive[systemd.KubeletUnit] = true
			if w.apply() == nil || !w.running("w2", systemd.KubeletUnit) {
				w.violation("with a failing %s, apply succeeds or does not repair w2", hook)
			}
			w.heal()
			s.command.try(w)
		})
	}
}

func TestLimitRefusesChangesThatNeedMoreHosts(t *testing.T) {
	for _, c := range []struct{ topology, want string }{
		{"one host", "cp1 has not joined"},
		{"running, hosts are added", "cp4 has not joined"},
		{"running, hosts are replaced", "cp3 is leaving"},
		{"running, etcd for events moves", "the members of etcd change"},
		{"running, upgrade to another patch", "it leaves out cp1"},
		{"running, upgrade to another minor 1", "version skew"},
		{"running, new keys are trusted", "key rotation"},
		{"running, nothing changes", "leaves out changes that \"w1 kubelet\" needs: cp1 control plane"},
	} {
		s := newScenario(t, alltest.Topologies(t)[c.topology])
		synctest.Test(t, func(t *testing.T) {
			w := newModel(t, s, trial{rollout: true})
			err := limitedCommand{"w1"}.run(w)
			if err == nil || !strings.Contains(err.Error(), c.want) || w.started > 0 {
				t.Errorf("%s: got %v after %d steps, want a refusal with %q", c.topology, err, w.started, c.want)
			}
		})
	}
}

func TestLimitAddsOnlyItsWorker(t *testing.T) {
	r := alltest.Topologies(t)["running, nothing changes"]
	r.File += "- {name: 'w[3-4]', address: '10.0.0.[23-24]', roles: [worker]}\n"
	s := newScenario(t, r)
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{})
		apply := w.applyOperation()
		apply.Limit = []string{"w3"}
		err := w.lockAndRun(apply)
		if _, listed := inventory.Merged(w.gathered)["w3"]; err != nil || !listed || !w.nodeReady("w3") ||
			len(w.machines["w4"].files) > 0 {
			w.violation("w3 is in the inventory: %t; the nodes are %v: %v", listed, w.nodes(), err)
		}
		w.converge(w.apply())
	})
}
