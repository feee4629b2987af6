package e2e

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/component/authority"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// kills is the minimum number of agents, and of connections, that TestDisturbed kills.
const kills = 20

// TestUnlucky kills kubewright repeatedly while it builds a cluster on five hosts, one of which is a worker that is
// down. Its reports must be accurate, and the cluster must converge in the end.
func TestUnlucky(t *testing.T) {
	f, o := newHosts(t, "unlucky", 5)
	f.machines(t, "stop", "m5")

	// The first kill comes once a worker trusts the CA, whose key must have been stored by then.
	if ended := o.killedAt(t, func(v event.Event) bool {
		return v.Kind == event.ResourceDone && v.Host == "m4" && v.Step == authority.Step
	}); ended != nil {
		t.Fatalf("m4 never received the CA certificates; apply exited with %d:\n%s", ended.code, ended.stderr)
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
		regexp.MustCompile(`m4|m\[\d-[45]\]`).MatchString(left) {
		t.Errorf("with m5 down, apply exited with %d:\n%s", r.code, r.stderr)
	}
	if r := o.run(t, "plan"); r.code != 1 || !strings.Contains(r.stdout, "Problem: m5 (") ||
		!strings.Contains(r.stdout, "): unreachable: ") ||
		(strings.Contains(r.stdout, "to create") &&
			!strings.Contains(r.stdout, "Plan: 0 to create, 0 to change, 0 to remove")) {
		t.Errorf("with m5 down and all other hosts done, plan exited with %d:\n%s", r.code, r.stdout)
	}
	for _, command := range []string{"status", "doctor", "plan"} {
		text := strings.Join(strings.Fields(o.run(t, command).stdout), " ")
		if n := strings.Count(text, "Check that the host"); n != 1 {
			t.Errorf("with m5 down, %s gives the advice %d times; want once:\n%s", command, n, text)
		}
	}
	f.machines(t, "start", "m5")
	o.must(t, "apply", "--yes")
	o.nothing(t, "after killing kubewright")
	o.ready(t)
}

// TestDisturbed kills agents and connections 20 times each while a cluster is built, which the run must recover from. A
// control plane host also loses power while its etcd member is created, and the other two must form the cluster without
// it.
func TestDisturbed(t *testing.T) {
	f, o := newHosts(t, "disturbed", 5)
	o.disturbed(t, "m3", "etcd")
	o.eventually(t, "the API without m3", kubectl+"get --raw /readyz", "ok")
	f.machines(t, "start", "m3")
	o.must(t, "apply", "--yes")
	o.nothing(t, "after m3 failed during the installation")
	o.ready(t)
}

// killedAfter starts an apply and kills it after the given number of resources. It returns false if apply exits first.
func (o operator) killedAfter(t *testing.T, resources int) bool {
	t.Helper()
	return o.killedAt(t, func(v event.Event) bool {
		if v.Kind == event.ResourceDone {
			resources--
		}
		return resources <= 0
	}) == nil
}

// killedAt starts an apply and kills it at the first event that matches wanted. If apply exits first, it returns the
// result.
func (o operator) killedAt(t *testing.T, wanted func(event.Event) bool) (ended *output) {
	t.Helper()
	return o.killedWhen(t, wanted, "apply", "--yes", "--output", "json")
}

// killedWhen is like killedAt for any command that prints JSON events.
func (o operator) killedWhen(t *testing.T, wanted func(event.Event) bool, args ...string) (ended *output) {
	t.Helper()
	s := o.start(t, args...)
	v, more := s.until(wanted)
	if !more {
		code := s.end()
		testlog.Printf(t, "the run ended by itself with exit code %d", code)
		return &output{stderr: s.stderr.String(), code: code}
	}
	if err := s.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}

	_ = s.cmd.Wait() // it was killed
	testlog.Printf(t, "killed at %s: %s: %s: %s", v.Kind, v.Host, v.Step, v.Resource)
	return nil
}

// killAgent kills an agent, and killConnection kills the sshd that started it. The search for the sshd stops if a
// process exits in the meantime, because it then has no parent.
const (
	findAgent      = `p=$(pgrep -f '^/[^ ]* agent [0-9a-f]+$' | head -n 1); [ -n "$p" ] || exit 3; `
	killAgent      = findAgent + `kill -9 $p`
	killConnection = findAgent +
		`while [ -n "$p" ] && [ "$(cat /proc/$p/comm)" != sshd ]; do p=$(awk '{print $4}' /proc/$p/stat); done; [ -n "$p" ] && kill -9 $p`
)

// disturbed runs an apply to completion while it kills agents and connections in turn after finished resources, at
// least 20 of each. It kills at most three times per step, and at most three times in a row while any step on the host
// makes no progress, because the run would give up that host. The host dying loses power when the given step starts
// there, which apply must report.
func (o operator) disturbed(t *testing.T, dying, step string) {
	t.Helper()
	s := o.start(t, "apply", "--yes", "--output", "json")
	defer func() { _ = s.cmd.Process.Kill() }()

	start := time.Now()
	agents := 0
	connections := 0
	dead := false
	done := map[string]int{}
	tries := map[string]int{}
	stuck := map[string]map[string]int{} // by host and running step: kills since the step last made progress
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
			return v.Kind == event.ResourceDone || (v.Kind == event.StepStarted && v.Host == dying && v.Step == step)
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
		done[where]++
		if done[where]%2 != 0 ||
			tries[where] == 3 ||
			(v.Host == dying && dead) ||
			slices.Max(slices.Collect(maps.Values(stuck[v.Host]))) == 3 {
			continue
		}

		command := killAgent
		n := &agents
		if connections < agents {
			command = killConnection
			n = &connections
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
	testlog.Printf(t, "%d agents and %d connections were killed in a run of %.0f s", agents, connections,
		time.Since(start).Seconds())
	if agents < kills || connections < kills {
		t.Errorf("%d agents and %d connections were killed; want %d of each", agents, connections, kills)
	}
	if !dead {
		t.Fatalf("%s never reached the step %s:\n%s", dying, step, s.stderr.String())
	}

	left := output{stderr: s.stderr.String()}.lastError()
	if code != 1 || !strings.Contains(left, dying+" (") {
		t.Errorf("with agents and connections killed and %s down, apply exited with %d:\n%s", dying, code,
			s.stderr.String())
	}

	for _, m := range o.names(t) {
		if strings.Contains(left, ", for example "+m+" (") {
			t.Errorf("apply reports several hosts as unreachable, although only %s is down:\n%s", dying, left)
		}
		if m != dying && strings.Contains(left, "  "+m+" (") {
			t.Errorf("apply reports %s as unhealthy although it is running:\n%s", m, left)
		}
	}
}
