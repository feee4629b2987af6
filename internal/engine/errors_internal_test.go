package engine

import (
	"errors"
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
			Skipped: []run.Failure{on("m4", "m3 is unreachable: no route")}}}
	want := "the run did not complete:\n  m3: no route\n  m1: a: " + cause + "\n  m2: a: the same error as m1 a\n" +
		"  not started because m3 is unreachable: m4 a"
	if got := e.Error(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
