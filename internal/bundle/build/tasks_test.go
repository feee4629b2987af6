package build

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// timed returns a task that downloads, compiles and stores for the given numbers of seconds.
func timed(name string, download, compile, store time.Duration) task {
	return task{name, func(ctx context.Context, r *taskRun) (bool, error) {
		time.Sleep(download * time.Second)
		err := r.withCompiler(ctx, func() error {
			time.Sleep(compile * time.Second)
			return nil
		})
		r.reportStep("storing")
		time.Sleep(store * time.Second)
		return false, err
	}}
}

func TestTasksOverlapButCompileInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var said []string
		built, err := runTasks(t.Context(), []task{timed("a", 1, 10, 8), timed("b", 2, 3, 1), timed("c", 1, 5, 1)},
			func(p Progress) {
				said = append(said, fmt.Sprintf("%v %d/%d %s %s", time.Since(start), p.Number, p.Total, p.Component,
					p.Step))
			})
		if err != nil {
			t.Fatal(err)
		}

		// b finishes at 15 s, before a, and c compiles from 16 s.
		if want := []string{"1s 1/3 a waiting for the compiler", "1s 1/3 a compiling", "11s 1/3 a storing",
			"19s 1/3 a ", "19s 2/3 b ", "19s 3/3 c compiling", "21s 3/3 c storing", "22s 3/3 c ",
		}; !slices.Equal(said, want) {
			t.Errorf("progress is %q, want %q", said, want)
		}

		// The 9 s that b waited are not its own.
		if want := []Built{{"a", 19 * time.Second, false}, {"b", 6 * time.Second, false},
			{"c", 7 * time.Second, false}}; !slices.Equal(built, want) {
			t.Errorf("built %v, want %v", built, want)
		}
	})
}

func TestTasksStopAtFirstError(t *testing.T) {
	broken := errors.New("broken")
	_, err := runTasks(t.Context(), []task{
		{"slow", func(ctx context.Context, _ *taskRun) (bool, error) {
			<-ctx.Done()
			return false, ctx.Err()
		}},
		{"broken", func(context.Context, *taskRun) (bool, error) { return false, broken }},
		{"later", func(context.Context, *taskRun) (bool, error) {
			t.Error("a task started after the error")
			return false, nil
		}},
	}, func(Progress) {})
	if !errors.Is(err, broken) {
		t.Errorf("got %v, want %v", err, broken)
	}
}
