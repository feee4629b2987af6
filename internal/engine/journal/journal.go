// Package journal stores the events of runs, and derives timelines and summaries from them. It must not depend on the
// step runner.
package journal

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/engine/event"
)

// Journal records the events of a run, one JSON object per line, in a file named after the run's ID. Journals are for
// users to review; no run depends on an earlier run's journal.
type Journal struct {
	mu   sync.Mutex
	file *os.File
	w    *bufio.Writer
	err  error
}

// Create creates the journal file for a run in dir.
func Create(dir, id string) (*Journal, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the directory for run journals: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, id+".jsonl"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, fmt.Errorf("creating the run journal: %w", err)
	}
	markInProgress(f)
	return &Journal{file: f, w: bufio.NewWriter(f)}, nil
}

// Record appends an event to the journal. ResourceProgress events are not recorded. Close returns any error that occurs
// here.
func (j *Journal) Record(v event.Event) {
	if v.Kind == event.ResourceProgress {
		return
	}
	b, err := json.Marshal(v)
	j.mu.Lock()
	defer j.mu.Unlock()
	if err == nil {
		_, err = j.w.Write(append(b, '\n'))
	}

	// Flush after almost every event, so that a killed run leaves a usable journal. There are only a few per second.
	j.err = cmp.Or(j.err, err)
	if j.err == nil && v.Kind != event.ResourceStarted {
		j.err = j.w.Flush()
	}
}

// Failed reports whether an event could not be written.
func (j *Journal) Failed() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err != nil
}

// Close closes the journal. It returns the first error if any event could not be written.
func (j *Journal) Close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return cmp.Or(j.err, j.w.Flush(), j.file.Close())
}

// Runs returns the IDs of the runs that have a journal in dir, newest first.
func Runs(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var ids []string
	for _, e := range entries {
		if id, ok := strings.CutSuffix(e.Name(), ".jsonl"); ok {
			ids = append(ids, id)
		}
	}

	slices.Sort(ids)
	slices.Reverse(ids)
	return ids, nil
}

// ReadRun returns the events in a run's journal. It ignores a truncated last line.
func ReadRun(dir, id string) ([]event.Event, error) {
	if id != filepath.Base(id) {
		return nil, fmt.Errorf("invalid run ID %q", id)
	}
	f, err := os.Open(filepath.Join(dir, id+".jsonl"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("run %s not found; \"kubewright runs\" lists the recorded runs", id)
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return readEvents(f)
}

// readEvents parses a journal, which has one JSON event per line. With an error, it also returns the preceding events.
func readEvents(r io.Reader) ([]event.Event, error) {
	var events []event.Event
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, int(maxEvent))
	lines.Split(completeLines)
	for lines.Scan() {
		var v event.Event
		if err := json.Unmarshal(lines.Bytes(), &v); err != nil {
			return events, fmt.Errorf("cannot parse line %d of the run journal: %w", len(events)+1, err)
		}
		events = append(events, v)
	}

	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return events, fmt.Errorf("line %d of the run journal is %w", len(events)+1,
			limited.TooLargeError{Limit: maxEvent})
	}
	return events, lines.Err()
}

// maxEvent limits one line of a journal. The longest is an error that lists every host.
const maxEvent = limited.Records

// completeLines is a bufio.SplitFunc that drops a last line without a newline, which a killed run leaves behind.
func completeLines(data []byte, _ bool) (advance int, line []byte, err error) {
	return bufio.ScanLines(data, false)
}
