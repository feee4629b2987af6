package engine_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// unreadyCluster also reports the probe of the step that hangs as failing before that step runs.
type unreadyCluster struct{ *stagedCluster }

func (c unreadyCluster) Observe(ctx context.Context, steps []plan.Step, hosts []string,
	report func(string, resource.Observation, error)) error {
	return c.stagedCluster.Observe(ctx, steps, hosts, func(host string, o resource.Observation, err error) {
		o.Unhealthy = condition.Set{neverReady{}.ID().String(): {Message: "crash-looping"}}
		report(host, o, err)
	})
}

func TestOnlyUnchangedApplicationsMayBeUnreadyInAHealthyRevision(t *testing.T) {
	const a, b, c = "manifest a", "manifest b", "manifest c"
	unreadable := []plan.Finding{{Application: "d", Severity: plan.Error, Message: "bad"}}
	for name, test := range map[string]struct {
		cluster *stagedCluster
		healthy bool
	}{
		"unchanged":                   {&stagedCluster{hangs: a, done: []string{a, b, c}}, true},
		"another entry is changed":    {&stagedCluster{hangs: a, done: []string{a, b}}, true},
		"changed":                     {&stagedCluster{hangs: a, done: []string{b, c}}, false},
		"it holds back a change":      {&stagedCluster{hangs: a, done: []string{a, c}}, false},
		"another entry is rejected":   {&stagedCluster{hangs: a, done: []string{a, b}, fails: c}, false},
		"another entry is unreadable": {&stagedCluster{hangs: a, done: []string{a, b, c}, findings: unreadable}, false},
		"the cluster fails":           {&stagedCluster{hangs: a, done: []string{a, b, c}, fails: "two"}, false},
		"the cluster depends on it": {
			&stagedCluster{hangs: b, done: []string{a, b, c, "pods"}, provider: true}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			target := unreadyCluster{test.cluster}
			_, err := engine.Loop{Target: target, Events: func(event.Event) {}}.Run(t.Context(), target)

			recorded := slices.Contains(target.log, "last")
			if err == nil || recorded != test.healthy || engine.LeftHealthy(err) != test.healthy {
				t.Errorf("%s: ran %q, and LeftHealthy(%v) = %t; want an error, and success recorded: %t", name,
					target.log, err, engine.LeftHealthy(err), test.healthy)
			}
		})
	}
}
