package resource

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestPatientlyEnds(t *testing.T) {
	for name, end := range map[string]func(error) (string, error){
		"as an error": func(err error) (string, error) { return "", err },
		"as a reason": func(err error) (string, error) { return "no API server is ready: " + err.Error(), nil },
	} {
		t.Run(name, func(t *testing.T) { checkPollTimeout(t, end) })
	}
}

// checkPollTimeout checks the result when the timeout cancels the last attempt, which reports that through end.
func checkPollTimeout(t *testing.T, end func(error) (string, error)) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		env := &Env{Progress: func(message string) { said = append(said, message) }}
		start := time.Now()
		tries := 0
		why, err := Poll(t.Context(), env, time.Second, time.Minute, func(ctx context.Context) (string, error) {
			tries++
			if tries < 10 {
				return "one", nil
			} else if tries < 20 {
				return "two", nil
			}
			<-ctx.Done() // the canceled attempt must not become the reason
			return end(ctx.Err())
		})
		if err != nil || why != "two" || time.Since(start) != time.Minute || tries != 20 ||
			!slices.Equal(said, []string{"one", "two"}) {
			t.Errorf("after %d tries in %v: got %q, %v; progress %q", tries, time.Since(start), why, err, said)
		}
	})
}

func TestPatientlyIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		interrupted := make(chan struct{})
		time.AfterFunc(10*time.Second, func() { close(interrupted) })
		start := time.Now()
		why, err := Poll(t.Context(), &Env{Interrupted: interrupted}, time.Second, time.Minute,
			func(context.Context) (string, error) { return "one", nil })
		if !errors.Is(err, context.Canceled) || why != "" || time.Since(start) != 10*time.Second {
			t.Errorf("after %v: got %q, %v", time.Since(start), why, err)
		}
	})
}
