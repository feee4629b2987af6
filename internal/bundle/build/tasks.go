package build

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

// tasksAtOnce lets one task download, link and compress, which leaves CPUs idle, while another compiles.
const tasksAtOnce = 2

// task builds one component or collects one distribution.
type task struct {
	name string
	// do reports whether the result was already in the store.
	do func(context.Context, *taskRun) (unchanged bool, err error)
}

// taskRun reports the progress of a running task, and gives it access to the compiler.
type taskRun struct {
	progress Progress
	start    time.Time // moved forward by the time spent waiting for the compiler
	report   func(Progress)
	compiler *semaphore.Weighted
}

// runTasks starts the tasks in order, tasksAtOnce at a time, and stops them all at the first error. report receives
// their progress as if they ran one after another.
func runTasks(ctx context.Context, tasks []task, report func(Progress)) ([]Built, error) {
	ordered := &inOrder{report: report, current: 1, held: map[int]Progress{}}
	compiler := semaphore.NewWeighted(1) // only one task compiles at a time
	built := make([]Built, len(tasks))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(tasksAtOnce)
	for i, t := range tasks {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			r := &taskRun{
				progress: Progress{Component: t.name, Number: i + 1, Total: len(tasks)},
				start:    time.Now(),
				report:   ordered.update,
				compiler: compiler,
			}
			unchanged, err := t.do(ctx, r)
			if err != nil {
				return err
			}

			r.progress.Done = true
			r.progress.Unchanged = unchanged
			r.reportStep("") // reports that the task is done
			built[i] = Built{Name: t.name, Elapsed: r.progress.Elapsed, Unchanged: unchanged}
			return nil
		})
	}
	return built, group.Wait()
}

// reportStep reports the task's current step.
func (r *taskRun) reportStep(step string) {
	r.progress.Step = step
	r.progress.Elapsed = time.Since(r.start)
	r.report(r.progress)
}

// withCompiler calls compile while no other task compiles. Two go commands at once would need twice the memory, and
// would both compile the packages that they share.
func (r *taskRun) withCompiler(ctx context.Context, compile func() error) error {
	r.reportStep("waiting for the compiler")
	since := time.Now()
	if err := r.compiler.Acquire(ctx, 1); err != nil {
		return err
	}
	defer r.compiler.Release(1)
	r.start = r.start.Add(time.Since(since))
	r.reportStep("compiling")
	return compile()
}

// inOrder passes on the progress of the first unfinished task, and holds back the latest progress of later tasks.
type inOrder struct {
	mu      sync.Mutex
	report  func(Progress)
	current int              // number of the first unfinished task
	held    map[int]Progress // by number
}

// update reports the progress of concurrent tasks in task order. It holds back the latest progress of a task until all
// earlier tasks have finished. o.current is the number of the first unfinished task.
func (o *inOrder) update(p Progress) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.held[p.Number] = p
	for {
		next, ok := o.held[o.current]
		if !ok {
			return
		}
		delete(o.held, o.current)
		o.report(next)
		if next.Done {
			o.current++
		}
	}
}
