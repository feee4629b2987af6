package machines

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Wait calls the given check function until it returns nil or ctx ends. The interval grows from 5 ms to 100 ms. If ctx
// ends, the error states what was awaited, for how long, and the check's last error. An error wrapped with Fatal ends
// the wait immediately.
func Wait(ctx context.Context, what string, check func(context.Context) error) error {
	start := time.Now()
	pause := 5 * time.Millisecond
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		if fatal, ok := errors.AsType[fatalError](err); ok {
			return fmt.Errorf("waiting for %s: %w", what, fatal.error)
		}

		select {
		case <-ctx.Done():
			return fmt.Errorf("waited %s for %s: %w (%w)", time.Since(start).Round(100*time.Millisecond), what, err,
				context.Cause(ctx))
		case <-time.After(pause):
			pause = min(2*pause, 100*time.Millisecond)
		}
	}
}

// Fatal marks an error that further waiting will not fix.
func Fatal(err error) error { return fatalError{err} }

type fatalError struct{ error }

func (e fatalError) Unwrap() error { return e.error }
