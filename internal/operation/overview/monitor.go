package overview

import (
	"context"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// listPause is the pause between readings of the certificates, the backups and the history.
	listPause = 5 * time.Minute
	// listTime is the time limit for reading one of these lists.
	listTime = 3 * time.Minute
	// leastPause is the shortest pause between readings of a slow source, however often the cluster changes.
	leastPause = 10 * time.Second
	// pollPause is the pause between readings of local files, and between tests of whether a reading is due.
	pollPause = time.Second
)

// Intervals holds the pauses that users can choose.
type Intervals struct{ Status, Plan time.Duration }

// Monitor keeps a Snapshot up to date. It is safe for concurrent use.
type Monitor struct {
	sources   Sources
	intervals Intervals

	mu       sync.Mutex
	snapshot Snapshot
	// changed is the last time at which the cluster file or a file that it names changed, or a run began or ended.
	changed time.Time
}

// NewMonitor returns a Monitor that has read nothing yet.
func NewMonitor(sources Sources, intervals Intervals) *Monitor {
	return &Monitor{sources: sources, intervals: intervals, snapshot: Snapshot{Cluster: sources.Cluster}}
}

// Snapshot returns the latest readings. It never waits for a source.
func (m *Monitor) Snapshot() Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()

	s := m.snapshot
	for _, f := range []*Freshness{&s.History.Freshness, &s.Plan.Freshness} {
		if f.Time.Before(m.changed) {
			f.Expires = f.Time // the reading describes an earlier file, or the cluster before a run
		}
	}
	return s
}

func (m *Monitor) update(change func(*Snapshot)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.snapshot)
}

// Run reads the sources repeatedly, each at its own pace, until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var readers sync.WaitGroup
	readers.Go(func() { m.followFile(ctx) })
	readers.Go(func() { m.followRuns(ctx) })
	readers.Go(func() { repeat(ctx, m, &m.snapshot.Backups, listSchedule(), m.sources.Backups) })
	readers.Go(func() { repeat(ctx, m, &m.snapshot.History, listSchedule(), m.sources.History) })
	readers.Go(func() {
		repeat(ctx, m, &m.snapshot.Plan, schedule{pause: m.intervals.Plan, avoidsRuns: true}, m.sources.plan)
	})
	if m.sources.Plan != nil {
		readers.Go(func() { m.followNamedFiles(ctx) })
	}
	readers.Wait()
}

// followNamedFiles notes each change of the files that the cluster file refers to, until ctx is done.
func (m *Monitor) followNamedFiles(ctx context.Context) {
	previous := ""
	for {
		begin := time.Now()
		if current, err := m.sources.NamedFiles(); err == nil { // followFile reports a cluster file that cannot be used
			if previous != "" && current != previous {
				m.noteChange()
			}
			previous = current
		}
		if resource.Sleep(ctx, max(pollPause, 10*time.Since(begin))) != nil { // a directory can have many files
			return
		}
	}
}

// followRuns reads the journals until ctx is done, and notes when a run begins or ends.
func (m *Monitor) followRuns(ctx context.Context) {
	reader := newRunReader(m.sources.RunsDir)
	for {
		a := attempt{begin: wallTime()}
		runs, err := reader.read(m.Snapshot().Cluster)
		a.end = wallTime()
		pause := max(pollPause, 4*a.end.Sub(a.begin)) // a run on thousands of hosts has a large journal

		m.update(func(s *Snapshot) {
			if err == nil && progressOf(runs) != progressOf(s.Runs.Value) {
				m.changed = a.end
			}
			s.Runs.record(runs, err, a.begin, a.expiry(pause))
		})
		if resource.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// runProgress changes whenever a run begins or ends.
type runProgress struct{ newest, active string }

func progressOf(runs Runs) runProgress {
	if len(runs.List) == 0 {
		return runProgress{}
	}
	active, _ := runs.Active()
	return runProgress{newest: runs.List[0].ID, active: active.ID}
}

// schedule tells when a slow source is read.
type schedule struct {
	pause time.Duration
	// limit is the time limit of an attempt, or zero for none.
	limit time.Duration
	// avoidsRuns postpones attempts while a run is in progress, so that they do not compete with it.
	avoidsRuns bool
}

func listSchedule() schedule { return schedule{pause: listPause, limit: listTime} }

// circumstances holds the facts whose change makes every slow source due before its pause is over.
type circumstances struct {
	changed, newestBackup, lastBackupTest int64 // Unix times, in nanoseconds
	healthy                               bool
}

// circumstances returns the current circumstances, and reports whether they let a source be read. Slow sources wait for
// the first status, so that they do not delay it.
func (m *Monitor) circumstances(when schedule) (_ circumstances, readable bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	latest := m.snapshot.Status
	current := circumstances{changed: m.changed.UnixNano(), healthy: latest.Value.Healthy}
	if backups := latest.Value.Backups; backups != nil {
		current.newestBackup = backups.Newest.UnixNano()
		current.lastBackupTest = backups.LastTest.UnixNano()
	}
	if _, running := m.snapshot.Runs.Value.Active(); running && when.avoidsRuns {
		return current, false
	}
	return current, !latest.Time.IsZero()
}

// repeat reads a slow source whenever it is due, until ctx is done. The argument into points to a field of m.snapshot.
func repeat[T any](ctx context.Context, m *Monitor, into *Reading[T], when schedule,
	read func(context.Context) (T, error)) {
	var last attempt
	var lastCircumstances circumstances
	for resource.Sleep(ctx, pollPause) == nil {
		current, readable := m.circumstances(when)
		pause := when.pause
		if current != lastCircumstances {
			pause = min(pause, max(leastPause, last.end.Sub(last.begin)))
		}
		if !readable || wallTime().Before(last.end.Add(pause)) {
			continue
		}

		lastCircumstances = current
		last.begin = wallTime()
		value, err := readWithin(ctx, when.limit, read)
		last.end = wallTime()
		if ctx.Err() == nil {
			m.update(func(*Snapshot) { into.record(value, err, last.begin, last.expiry(when.pause)) })
		}
	}
}

func readWithin[T any](ctx context.Context, limit time.Duration, read func(context.Context) (T, error)) (T, error) {
	if limit == 0 {
		return read(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return read(ctx)
}
