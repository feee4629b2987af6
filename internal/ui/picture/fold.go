package picture

import (
	"cmp"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/ui"
)

// maxFull is the maximum number of hosts that get a detailed row in the timeline chart. Other hosts get a thin line.
const maxFull = 24

// fold splits the hosts into those drawn in full, sorted by name, and those drawn as a thin line. If there are too many
// hosts, it draws in full the ones that explain the run's duration: some with the most time on the critical path, some
// with failures, and those that finished last. The thin lines list hosts with failures first, then those that finished
// last.
func fold(t *journal.Timeline) (full, thin []*journal.HostTimeline) {
	hosts := slices.SortedStableFunc(slices.Values(t.Hosts), func(a, b *journal.HostTimeline) int {
		return ui.CompareNames(a.Name, b.Name)
	})
	if len(hosts) <= maxFull {
		return hosts, nil
	}

	critical := map[string]time.Duration{}
	for _, s := range t.Critical {
		critical[s.Row()] += s.Elapsed
	}

	criticalTime := func(h *journal.HostTimeline) int64 { return int64(critical[h.Name]) }
	failureCount := func(h *journal.HostTimeline) int64 { return int64(failed(h)) }
	endTime := func(h *journal.HostTimeline) int64 { return int64(ended(h)) }
	chosen := map[*journal.HostTimeline]bool{}
	// choose adds the hosts with the highest scores, from minScore up, until upTo hosts are chosen in total.
	choose := func(upTo int, score func(*journal.HostTimeline) int64, minScore int64) {
		for _, h := range sortDescending(hosts, score) {
			if len(chosen) < upTo && score(h) >= minScore {
				chosen[h] = true
			}
		}
	}

	const (
		anyScore      = 0
		positiveScore = 1
	)
	choose(maxFull/3, criticalTime, positiveScore)
	choose(2*maxFull/3, failureCount, positiveScore)
	choose(maxFull, endTime, anyScore)
	for _, h := range hosts {
		if chosen[h] {
			full = append(full, h)
		} else {
			thin = append(thin, h)
		}
	}
	return full, sortDescending(sortDescending(thin, endTime), failureCount)
}

// sortDescending returns the hosts sorted by a key, highest first.
func sortDescending(hosts []*journal.HostTimeline, of func(*journal.HostTimeline) int64) []*journal.HostTimeline {
	return slices.SortedStableFunc(slices.Values(hosts), func(a, b *journal.HostTimeline) int {
		return cmp.Compare(of(b), of(a))
	})
}

// ended returns the time at which a host's last step or connection attempt ended.
func ended(h *journal.HostTimeline) time.Duration {
	var last time.Duration
	for _, s := range slices.Concat(h.Connecting, h.Steps) {
		last = max(last, s.End())
	}
	return last
}

// failed returns the number of a host's failed steps and connection attempts.
func failed(h *journal.HostTimeline) int {
	return lists.Count(slices.Concat(h.Connecting, h.Steps), func(s *journal.Span) bool {
		return s.State == journal.Failed
	})
}
