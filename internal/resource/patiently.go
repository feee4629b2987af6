package resource

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// Patiently tries something every so often until it is done, fails, or the time is up. What try returns as why says why
// it is not done yet; users are told, and it is what is returned if it was not done in time. Who interrupts the run
// does not want to wait for others: it ends with context.Canceled then.
func Patiently(ctx context.Context, env *Env, every, limit time.Duration, try func(context.Context) (why string,
	err error)) (why string, err error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for said := ""; ; {
		why, err := try(limited)
		switch {
		case err == nil && why == "":
			return "", nil
		case ctx.Err() != nil:
			return "", ctx.Err()
		case limited.Err() != nil: // what was interrupted says nothing, whether as an error or as a reason
			if err != nil {
				why = err.Error()
			}
			return cmp.Or(said, why), nil
		case err != nil:
			return "", err
		}
		if said != why {
			said = why
			env.Tell(said)
		}
		select {
		case <-tick.C:
		case <-env.Interrupted:
		case <-limited.Done():
			return said, ctx.Err()
		}
		select {
		case <-env.Interrupted: // also where each try takes longer than the pause, so that a tick is always there
			return "", fmt.Errorf("not waited for any longer: %s: %w", said, context.Canceled)
		default:
		}
	}
}

// AnswerTime is how long a program that asks may take; those that answer do in a fraction of it.
const AnswerTime = 5 * time.Second
