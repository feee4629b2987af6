package overview

import (
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/journal"
)

// maxRuns is the number of runs in a snapshot.
const maxRuns = 10

// Runs is the result of "kubewright runs", for one cluster.
type Runs struct {
	// List is sorted newest first.
	List []Run
	// Unreadable holds a reason for each journal that cannot be read, and that may belong to the cluster.
	Unreadable []string
}

// Run summarizes a run from this workstation.
type Run struct {
	ID string
	journal.Report
	InProgress bool
	// Running names the steps that a run in progress has started and not finished.
	Running []string
}

// Active returns the newest run that is in progress.
func (r Runs) Active() (Run, bool) {
	return lists.Find(r.List, func(run Run) bool { return run.InProgress })
}

// runReader reads the journals in a directory. It is not safe for concurrent use.
type runReader struct {
	dir string
	// ended holds the runs that have ended, by ID. Their journals no longer change.
	ended map[string]Run
}

func newRunReader(dir string) runReader { return runReader{dir: dir, ended: map[string]Run{}} }

// read returns the newest runs on a cluster.
func (r runReader) read(cluster string) (Runs, error) {
	ids, err := journal.Runs(r.dir)
	if err != nil {
		return Runs{}, err
	}

	var runs Runs
	for _, id := range ids {
		if len(runs.List) == maxRuns {
			break
		}
		run, err := r.readRun(id)
		clusterUnknown := run.What == ""
		switch {
		case err != nil && (clusterUnknown || run.IsOn(cluster)):
			runs.Unreadable = append(runs.Unreadable, id+": "+err.Error())
		case run.IsOn(cluster):
			runs.List = append(runs.List, run)
		}
	}
	return runs, nil
}

// readRun summarizes a journal. With an error, it returns the summary of the readable part.
func (r runReader) readRun(id string) (Run, error) {
	if run, ended := r.ended[id]; ended {
		return run, nil
	}

	// Test before and after reading, because the run may write its first or its last event in between.
	wasInProgress := journal.InProgress(r.dir, id)
	events, err := journal.ReadRun(r.dir, id)
	timeline := journal.MakeTimeline(events)
	run := Run{ID: id, Report: timeline.Report(), InProgress: wasInProgress || journal.InProgress(r.dir, id)}
	switch {
	case run.InProgress:
		run.Running = runningSteps(timeline)
	case err == nil && len(events) > 0:
		r.ended[id] = run
	}
	return run, err
}

func runningSteps(t *journal.Timeline) (steps []string) {
	for _, h := range t.Hosts {
		for _, s := range h.Steps {
			if s.State == journal.Unfinished {
				steps = append(steps, s.About.Phrase(s.Host, s.Step))
			}
		}
	}
	return steps
}
