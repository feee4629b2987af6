package e2e

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/component/authority"
	"github.com/kubewright/kubewright/internal/event"
)

// kills is the minimum number of agents, and of connections, that TestDisturbed kills.
const kills = 20

// TestUnlucky has the operator's program die over and over while a cluster is made on five hosts, of which a worker is
// dead. What is said is true, and in the end all is as it shall be.
func TestUnlucky(t *testing.T) {
	f := newFixture(t, "unlucky")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "")
	f.machines(t, "stop", "m5")

	// It dies first when a worker knows the CA: its key has to be somewhere by then.
	if ended := o.killedAt(t, func(v event.Event) bool {
		return v.Kind == event.ResourceDone && v.Host == "m4" && v.Step == authority.Step
	}); ended != nil {
		t.Fatalf("m4 never came to the CAs: apply exits with %d and says:\n%s", ended.code, ended.stderr)
	}

	random := seeded(t)
	for killed := range seededKills {
		// The four running hosts have more than 240 resources left.
		if !o.killedAfter(t, 1+random.IntN(240/seededKills)) {
			t.Fatalf("apply ended after only %d kills", killed)
		}
	}
	r := o.run(t, "apply", "--yes")
	left := r.lastError()
	if r.code != 1 || !strings.Contains(left, "m5 (") || !strings.Contains(left, "unreachable") ||
		strings.Contains(left, "m4") {
		t.Errorf("with m5 dead, apply exits with %d and says:\n%s", r.code, r.stderr)
	}
	if r := o.run(t, "plan"); r.code != 1 || !strings.Contains(r.stdout, "m5 is unreachable: ") ||
		strings.Contains(r.stdout, "to create") &&
			!strings.Contains(r.stdout, "Plan: 0 to create, 0 to change, 0 to remove") {
		t.Errorf("with m5 dead, and all others done, plan exits with %d and says:\n%s", r.code, r.stdout)
	}
	f.machines(t, "start", "m5")
	o.must(t, "apply", "--yes")
	o.nothing(t, "after kills of the operator's program")
	o.ready(t)
}

// TestDisturbed has agents and connections die at 20 points each while a cluster is made, which the run repairs by
// itself; and a control plane loses its power while its member of etcd is made: the other two make the cluster without
// it.
func TestDisturbed(t *testing.T) {
	f := newFixture(t, "disturbed")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "")
	o.disturbed(t, "m3", "etcd")
	o.eventually(t, "the API without m3", kubectl+"get --raw /readyz", "ok")
	f.machines(t, "start", "m3")
	o.must(t, "apply", "--yes")
	o.nothing(t, "after m3 died while the cluster was made")
	o.ready(t)
}

// killedAfter begins an apply and kills it when some resources are done; false if it ended before.
func (o operator) killedAfter(t *testing.T, resources int) bool {
	t.Helper()
	return o.killedAt(t, func(v event.Event) bool {
		if v.Kind == event.ResourceDone {
			resources--
		}
		return resources <= 0
	}) == nil
}

// killedAt begins an apply and kills it at the first event that is wanted. If it ended before, it says how.
func (o operator) killedAt(t *testing.T, wanted func(event.Event) bool) (ended *output) {
	t.Helper()
	return o.killedWhen(t, wanted, "apply", "--yes", "--output", "json")
}

// killedWhen is killedAt of any run that says events.
func (o operator) killedWhen(t *testing.T, wanted func(event.Event) bool, args ...string) (ended *output) {
	t.Helper()
	s := o.start(t, args...)
	v, more := s.until(wanted)
	if !more {
		code := s.end()
		t.Logf("the run ended by itself with exit code %d", code)
		return &output{stderr: s.stderr.String(), code: code}
	}
	if err := s.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = s.cmd.Wait() // it was killed
	t.Logf("killed at %s: %s: %s: %s", v.Kind, v.Host, v.Step, v.Resource)
	return nil
}

// killAgent and killConnection are commands that kill an agent, or the sshd that it was started by. What has ended in
// between has no parent, and is not looked for further.
const (
	findAgent      = `p=$(pgrep -f '^/[^ ]* agent [0-9a-f]+$' | head -n 1); [ -n "$p" ] || exit 3; `
	killAgent      = findAgent + `kill -9 $p`
	killConnection = findAgent +
		`while [ -n "$p" ] && [ "$(cat /proc/$p/comm)" != sshd ]; do p=$(awk '{print $4}' /proc/$p/stat); done; [ -n "$p" ] && kill -9 $p`
)

// disrupted runs an apply to its end while agents and connections are killed, by turns, after resources that are done,
// 20 of each: at most three times a step, and three times in a row for any that gets nowhere meanwhile, since that is
// given up. One host loses its power when a step begins there; apply says so.
func (o operator) disturbed(t *testing.T, dying, step string) {
	t.Helper()
	s := o.start(t, "apply", "--yes", "--output", "json")
	defer func() { _ = s.cmd.Process.Kill() }()
	start := time.Now()
	agents, connections, dead := 0, 0, false
	done, tries := map[string]int{}, map[string]int{}
	stuck := map[string]map[string]int{} // kills since they got anywhere, of the steps in progress of each host
	for _, m := range o.names(t) {
		stuck[m] = map[string]int{}
	}
	for {
		v, more := s.until(func(v event.Event) bool {
			switch v.Kind {
			case event.StepStarted, event.ResourceDone:
				stuck[v.Host][v.Step] = 0
			case event.StepDone, event.StepFailed:
				delete(stuck[v.Host], v.Step)
			}
			return v.Kind == event.ResourceDone || v.Kind == event.StepStarted && v.Host == dying && v.Step == step
		})
		if !more {
			break
		}
		if v.Kind == event.StepStarted {
			if !dead {
				o.machines(t, "kill", dying)
				dead = true
			}
			continue
		}
		where := v.Host + " " + v.Step
		if done[where]++; done[where]%2 != 0 || tries[where] == 3 || v.Host == dying && dead ||
			slices.Max(slices.Collect(maps.Values(stuck[v.Host]))) == 3 {
			continue
		}
		command, n := killAgent, &agents
		if connections < agents {
			command, n = killConnection, &connections
		}
		if r := o.try(t, v.Host, command); r.ExitCode == 0 {
			*n++
			tries[where]++
			for step := range stuck[v.Host] {
				stuck[v.Host][step]++
			}
		}
	}
	code := s.end()
	t.Logf("%d agents and %d connections were killed in a run of %.0f s", agents, connections,
		time.Since(start).Seconds())
	if agents < kills || connections < kills {
		t.Errorf("%d agents and %d connections were killed; want %d of each", agents, connections, kills)
	}
	if !dead {
		t.Fatalf("%s never came to %s:\n%s", dying, step, s.stderr.String())
	}
	left := output{stderr: s.stderr.String()}.lastError()
	if code != 1 || !strings.Contains(left, dying+" (") {
		t.Errorf("with agents and connections killed and %s dead, apply exits with %d and says:\n%s", dying, code,
			s.stderr.String())
	}
	for _, m := range o.names(t) {
		if m != dying && strings.Contains(left, "  "+m+" (") {
			t.Errorf("%s is said to be unhealthy, though it runs:\n%s", m, left)
		}
	}
}
