package renewal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/agent"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

const (
	// workTime is the longest that an apply waits for the machine's lock.
	workTime = 2 * time.Minute
	// healthTime is how long what was restarted may take to be healthy.
	healthTime = 3 * time.Minute
)

// Run renews what is due on a machine. It takes no lock if nothing is. It waits for its turn and for health without the
// machine's lock, so that an apply does not wait for either.
func Run(ctx context.Context, env *resource.Env, machine agent.Locker) error {
	w, err := look(ctx, env)
	if err != nil || w.none() {
		return err
	}
	if w.Lock != nil {
		held, err := w.Lock.hold(ctx, env, w.Host, func(ctx context.Context) error {
			env.Tell("holding the lock in etcd")
			restarted, err := unlessBusy(ctx, env, machine, w.Host)
			if restarted {
				err = errors.Join(err, awaitHealth(ctx, env, w.Probes))
			}
			return err
		})
		if held || !w.urgent {
			return err
		}
		env.Tell(fmt.Sprintf("%v; going on without it, since renewal cannot wait", err))
	}
	_, err = unlessBusy(ctx, env, machine, w.Host)
	return err
}

// unlessBusy does the work under the machine's lock, or leaves it to the next run.
func unlessBusy(ctx context.Context, env *resource.Env, machine agent.Locker, host string) (restarted bool, err error) {
	release, busy, err := machine.TryLock(agent.Holder{Run: "renewal", Who: "a timer", From: host,
		Since: env.Kernel.Now(), Doing: "renew certificates"})
	if err != nil {
		return false, err
	}
	if busy != nil {
		env.Tell("renewal is put off: the host is locked by " + busy.String())
		return false, nil
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, workTime)
	defer cancel()
	w, err := look(ctx, env) // again: an apply may have come and gone
	if err != nil {
		return false, err
	}
	return w.do(ctx, env)
}

func awaitHealth(ctx context.Context, env *resource.Env, encoded []resource.Encoded) error {
	probes, err := decodeAll(encoded, kinds.DecodeProbe)
	if err != nil {
		return err
	}
	why, err := resource.Patiently(ctx, env, time.Second, healthTime, func(ctx context.Context) (string, error) {
		for _, p := range probes {
			if why, err := p.Check(ctx, env); why != "" || err != nil {
				return why, err
			}
		}
		return "", nil
	})
	switch {
	case err != nil:
		return err
	case why != "":
		return fmt.Errorf("the control plane is unhealthy %s after renewal: %s", healthTime, why)
	}
	env.Tell("the control plane is healthy")
	return nil
}
