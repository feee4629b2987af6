package resource

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// crashCheckInterval is the time between two checks of the services that a wait depends on. A check reads logs, so it
// is too expensive for each attempt of a fast poll.
const crashCheckInterval = time.Second

// NewCrash returns the latest crash of a service on this host. For the arguments, see condition.NewCrash.
func NewCrash(ctx context.Context, env *Env, attempt, code int, log []string) condition.Crash {
	crash := condition.NewCrash(attempt, code, log)
	if crash != (condition.Crash{}) {
		crash.Booting, _ = env.Systemd.Booting(ctx) // if that is unknown, the usual limits apply
	}
	return crash
}

// UnlessCrashing returns an Attempt for Poll that is like try, but fails with a service's own error as soon as that
// service is not going to start. Use it in every wait for the work of a systemd unit or a static Pod. The services are
// the probes of those units and Pods; try alone decides when the wait has succeeded.
func UnlessCrashing(env *Env, try Attempt, services ...Probe) Attempt {
	loops := condition.CrashLoops{}
	lastCheck := time.Now()
	return func(ctx context.Context) (string, error) {
		why, err := try(ctx)
		if why == "" || err != nil || time.Since(lastCheck) < crashCheckInterval {
			return why, err
		}
		lastCheck = time.Now()

		unhealthy, err := checkServices(ctx, env, services)
		if err != nil {
			return "", err
		}
		if crashes := loops.Observe(unhealthy, time.Now()); crashes > 0 {
			messages := lists.Map(slices.Sorted(maps.Keys(unhealthy)),
				func(id string) string { return unhealthy[id].Message })
			return "", fmt.Errorf("gave up after %d crashes with the same error: %s", crashes,
				strings.Join(messages, "; "))
		}
		return why, nil
	}
}

// checkServices returns the conditions of the failing probes, or the error of one that has found a fault that waiting
// cannot fix. It ignores a probe that could not make its check, because the wait may succeed anyway.
func checkServices(ctx context.Context, env *Env, services []Probe) (condition.Set, error) {
	unhealthy := condition.Set{}
	for _, service := range services {
		fault, err := service.Check(ctx, env)
		if !fault.Failed() {
			continue
		}
		if err != nil {
			return nil, err
		}
		unhealthy[service.ID().String()] = fault
	}
	return unhealthy, nil
}
