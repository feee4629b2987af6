package testpod

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestOnlyAStartThatAdvancesGetsMoreTime(t *testing.T) {
	const perStage = 15 * time.Second
	for name, c := range map[string]struct {
		last           stage
		patience, want time.Duration
	}{
		"slow":                 {ended, 0, 4 * perStage},
		"stuck at the sandbox": {creatingSandbox, 0, 2*perStage + startTime},
		"never processed":      {awaitingControllers, 0, startTime},
		"stuck, with patience": {creatingSandbox, 90 * time.Second, 90 * time.Second},
		"slow, with patience":  {ended, 90 * time.Second, 4 * perStage},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			err := awaitStages(t.Context(), &resource.Env{}, c.patience, func(context.Context) (stage, string, error) {
				return min(stage(time.Since(start)/perStage), c.last), "waiting", nil
			})
			if got := time.Since(start); err != nil || got != c.want {
				t.Errorf("%s: awaitStages returned %v after %s; want it to wait %s", name, err, got, c.want)
			}
		})
	}
}
