package engine

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

func TestIncompleteErrorStatesEachCauseOnce(t *testing.T) {
	cause := strings.Repeat("long ", 30) + "cause"
	on := func(host, text string) run.Failure {
		return run.Failure{Step: plan.StepID{Host: host, Name: "a"}, Err: errors.New(text)}
	}
	e := IncompleteError{Plan: &plan.Plan{Hosts: []string{"m3"}, Missing: map[string]string{"m3": "no route"}},
		Result: run.Result{Failed: []run.Failure{on("m1", "m1: "+cause), on("m2", "m2: "+cause)},
			Skipped: []run.Failure{on("m4", "m3 is unreachable")}}}
	e.Result.Failed = append(e.Result.Failed,
		run.Failure{Step: plan.StepID{Host: "m1", Name: "b"}, Err: errors.New(cause)})

	want := "the run did not complete:\n  m1, m2: a: " + cause + "\n  m1: b: the same error as \"m1: a\"\n" +
		"  m3: no route\n  not started because m3 is unreachable: a (m4)"
	if got := e.Error(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestFailuresPrecedeManyUnreachableHosts(t *testing.T) {
	drain := plan.NodeStep("m1", plan.DrainKey, "m3")
	p := &plan.Plan{Missing: map[string]string{}, Steps: []plan.StepChange{{Step: drain}}}
	for i := 61; i <= 99; i++ {
		host := fmt.Sprint("g", i)
		p.Hosts = append(p.Hosts, host)
		p.Missing[host] = fmt.Sprintf("%s (10.0.0.%d:22): unreachable", host, i)
	}

	p.Missing["g99"] = "g99 (10.0.0.99:22): login refused"
	cause := errors.New("m1: drain m3: evictions stopped")
	result := run.Result{Failed: []run.Failure{{Step: drain.StepID, Err: cause}}}
	const want = `the run did not complete:
  drain m3: evictions stopped
  g[61-98], for example g61 (10.0.0.61:22): unreachable
  g99 (10.0.0.99:22): login refused`
	if got := (&IncompleteError{Plan: p, Result: result}).Error(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if err := partialError(p, result, nil); !errors.Is(err, cause) || err.Error() != "drain m3: evictions stopped" {
		t.Errorf("a partial round fails with %v", err)
	}
}
