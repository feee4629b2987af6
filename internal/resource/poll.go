package resource

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// Attempt checks once whether a wait is over. If it is not, why gives the reason. An error ends the wait.
type Attempt func(context.Context) (why string, err error)

// Poll calls try at the given interval until it succeeds, fails, or the limit expires. It reports the reason of try as
// progress, and returns it on timeout. If the run is interrupted, Poll stops waiting and returns context.Canceled. To
// wait for a systemd unit or a static Pod, pass try through UnlessCrashing.
func Poll(ctx context.Context, env *Env, every, limit time.Duration, try Attempt) (why string, err error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tick := time.NewTicker(every)
	defer tick.Stop()

	lastReason := ""
	for {
		why, err := try(limited)
		switch {
		case err == nil && why == "":
			return "", nil
		case ctx.Err() != nil:
			return "", ctx.Err()
		case limited.Err() != nil:
			// An attempt that the timeout cut short explains little, so prefer the previous reason.
			if err != nil {
				why = err.Error()
			}
			return cmp.Or(lastReason, why), nil
		case err != nil:
			return "", err
		}

		if lastReason != why {
			lastReason = why
			env.ReportProgress(lastReason)
		}
		select {
		case <-tick.C:
		case <-env.Interrupted: // handled below
		case <-limited.Done():
			return lastReason, ctx.Err() // the error is nil if only the limit expired
		}

		// The select above may choose a tick over an interrupt, and a tick is always ready after a slow attempt.
		select {
		case <-env.Interrupted:
			return "", fmt.Errorf("stopped waiting: %s: %w", lastReason, context.Canceled)
		default:
		}
	}
}

// Await polls the probes in order until all pass. Its results are those of Poll.
func Await(ctx context.Context, env *Env, every, limit time.Duration, probes ...Probe) (why string, err error) {
	return Poll(ctx, env, every, limit, AllPass(env, probes...))
}

// AllPass returns an Attempt that checks the probes in order, and succeeds if all pass.
func AllPass(env *Env, probes ...Probe) Attempt {
	return func(ctx context.Context) (string, error) {
		for _, p := range probes {
			if c, err := p.Check(ctx, env); c.Failed() || err != nil {
				return c.Message, err
			}
		}
		return "", nil
	}
}

// AnswerTime is the timeout for a single query. A healthy service responds in a fraction of it.
const AnswerTime = 5 * time.Second

// Sleep waits for d, or returns the error of ctx if it is done first.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
