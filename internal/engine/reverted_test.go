package engine_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// revertingTarget undoes all steps before an observation, a given number of times.
type revertingTarget struct {
	*loopTarget
	reverts int
}

func (r *revertingTarget) Observe(ctx context.Context, steps []plan.Step, hosts []string,
	report func(string, resource.Observation, error)) error {
	if len(r.done) > 0 && r.reverts > 0 {
		r.reverts--
		r.done = nil
	}
	return r.loopTarget.Observe(ctx, steps, hosts, report)
}

func TestRunStopsIfAChangeKeepsComingBack(t *testing.T) {
	const path = "/etc/containerd/certs.d/a/hosts.toml"
	writes := func(content string) engine.Round {
		steps := loopSteps("a")
		steps[0].Resources = []resource.Resource{files.NewFile(path, content)}
		return completeRound(steps)
	}
	for name, c := range map[string]struct {
		op            engine.Operation
		reverts, runs int
		wantErr       string
	}{
		"once": {op: scripted(writes("1")), reverts: 1, runs: 2},
		"always": {op: scripted(writes("1")), reverts: 100, runs: 2,
			wantErr: "m1: file " + path + ", probably by an image cache, such as Spegel"},
		"stages with new content": {reverts: 4, runs: 5,
			op: scripted(writes("1"), writes("1"), writes("2"), writes("1"), writes("3"))},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				target := &revertingTarget{loopTarget: &loopTarget{}, reverts: c.reverts}
				_, err := engine.Loop{Target: target, Events: func(event.Event) {}}.Run(t.Context(), c.op)
				if (err == nil) != (c.wantErr == "") || (err != nil && !strings.Contains(err.Error(), c.wantErr)) {
					t.Errorf("got the error %v, want %q", err, c.wantErr)
				}
				if len(target.log) != c.runs {
					t.Errorf("the step ran %d times, want %d", len(target.log), c.runs)
				}
			})
		})
	}
}
