package overview

import (
	"bytes"
	"context"
	"sync"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource"
)

// followFile watches the hosts of the cluster file until ctx is done, and starts again whenever the file changes. While
// the file cannot be used, the earlier watch continues.
func (m *Monitor) followFile(ctx context.Context) {
	var watched []byte
	stopWatch := func() {}
	defer func() { stopWatch() }()

	for {
		content, err := m.sources.File()
		if err == nil && !bytes.Equal(content, watched) {
			var session *engine.Session
			var disconnect func()
			m.noteChange()
			session, disconnect, err = m.sources.Connect(ctx)
			if err == nil {
				stopWatch()
				stopWatch = m.startWatch(ctx, session, disconnect)
				watched = content
			}
		}

		m.setFileProblem(err)
		if resource.Sleep(ctx, pollPause) != nil {
			return
		}
	}
}

// noteChange outdates the readings that depend on the cluster file. It does so only once for a file that cannot be
// used, because each change makes the slow sources run the file's password commands.
func (m *Monitor) noteChange() {
	m.update(func(s *Snapshot) {
		if s.FileProblem == "" {
			m.changed = wallTime()
		}
	})
}

// setFileProblem records why the cluster file cannot be used, or that it can if err is nil.
func (m *Monitor) setFileProblem(err error) {
	problem := ""
	if err != nil {
		problem = err.Error()
	}
	m.update(func(s *Snapshot) {
		if problem != s.FileProblem {
			m.changed = wallTime()
		}
		s.FileProblem = problem
	})
}

// startWatch starts to read everything that shares the connections to all hosts. The returned function stops that, and
// disconnects.
func (m *Monitor) startWatch(ctx context.Context, session *engine.Session, disconnect func()) (stop func()) {
	m.update(func(s *Snapshot) {
		s.Cluster = session.Cluster().Name
		s.Status.Expires = s.Status.Time // it describes the hosts of an earlier file
	})

	ctx, cancel := context.WithCancel(ctx)
	var readers sync.WaitGroup
	readers.Go(func() { m.followStatus(ctx, session) })
	readers.Go(func() { m.followSilence(ctx, session) })
	readers.Go(func() { repeat(ctx, m, &m.snapshot.Certificates, listSchedule(), certificatesOf(session)) })
	return func() {
		cancel()
		readers.Wait()
		disconnect()
	}
}

// followStatus collects the status until ctx is done.
func (m *Monitor) followStatus(ctx context.Context, session *engine.Session) {
	// An attempt includes the gathering of facts, which follows the pause and precedes the first callback of Watch.
	a := attempt{begin: wallTime()}
	record := func(collected status.Status) error {
		value := statusWithHosts(session, collected)
		a.end = wallTime()
		m.update(func(s *Snapshot) { s.Status.record(value, nil, a.begin, a.expiry(m.intervals.Status)) })
		a.begin = a.end.Add(m.intervals.Status)
		return nil
	}
	// Watch fails only if ctx is done. If it ever stops earlier, the last reading expires.
	_ = status.Watch(ctx, session, m.intervals.Status, func() {}, record)
}

// followSilence finds the hosts that stop responding, until ctx is done.
func (m *Monitor) followSilence(ctx context.Context, session *engine.Session) {
	_ = status.WatchSilence(ctx, session, func(silent []string) error { // it fails only if ctx is done
		m.update(func(s *Snapshot) { s.Silent = silent })
		return nil
	})
}
