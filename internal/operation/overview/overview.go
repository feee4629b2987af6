// Package overview gathers the results of the read-only commands in one snapshot, and keeps it up to date. It has no
// checks of its own, takes no locks and renders nothing.
package overview

import (
	"time"

	"github.com/kubewright/kubewright/internal/inspect/status"
)

// Snapshot holds the latest reading from each source. Its values are shared, and must not be modified.
type Snapshot struct {
	Cluster string
	// FileProblem is the reason why the current cluster file cannot be used. The status then follows the last file that
	// could.
	FileProblem string
	Status      Reading[Status]
	// Silent names the hosts that do not respond at the moment. It is more recent than Status.
	Silent       []string
	Certificates Reading[status.CertificateList]
	Backups      Reading[Backups]
	History      Reading[History]
	Plan         Reading[Plan]
	Runs         Reading[Runs]
}

// WithSilentHosts returns a copy of the snapshot in which the results that came through the silent hosts have expired.
func (s Snapshot) WithSilentHosts() Snapshot {
	s.Status.Value.Status = s.Status.Value.WithSilentHosts(s.Silent)
	// A plan finds a match only if it has observed every host.
	if match := s.Plan.Value.Match; len(s.Silent) > 0 && (match == Matches || match == MatchesWithWarnings) {
		s.Plan.Expires = s.Plan.Time
	}
	return s
}

// Reading is the last value that was read from a source.
type Reading[T any] struct {
	Value T
	Freshness
}

// Freshness tells whether a reading still describes the cluster.
type Freshness struct {
	// Time is the start of the last successful attempt. It is zero if there was none.
	Time time.Time
	// Expires is the time from which the value is outdated. It is zero if the reading is never repeated.
	Expires time.Time
	// Failure is the reason why the latest attempt failed, or empty if it succeeded.
	Failure string
}

// Current reports whether there is a value, and it is neither outdated nor followed by a failure.
func (f Freshness) Current(now time.Time) bool {
	if f.Time.IsZero() || f.Failure != "" {
		return false
	}
	return f.Expires.IsZero() || now.Before(f.Expires)
}

// attempt is the period in which a source was read.
type attempt struct{ begin, end time.Time }

// grace is the time by which the next attempt may be late before a reading expires.
const grace = 20 * time.Second

// expiry returns the time at which the attempt's value expires, if the next attempt follows after a pause. That attempt
// may take twice as long.
func (a attempt) expiry(pause time.Duration) time.Time {
	return a.end.Add(pause + 2*a.end.Sub(a.begin) + grace)
}

// record stores the result of an attempt. A failure keeps the earlier value.
func (r *Reading[T]) record(value T, err error, begin, expires time.Time) {
	if err != nil {
		r.Failure = err.Error()
		return
	}
	*r = Reading[T]{Value: value, Freshness: Freshness{Time: begin, Expires: expires}}
}

// wallTime returns the current time without the monotonic clock, which stops while the workstation sleeps.
func wallTime() time.Time { return time.Now().Round(0) }
