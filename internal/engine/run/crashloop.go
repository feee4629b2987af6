package run

import (
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// A service is not going to start if it has crashed hopelessCrashes times with the same error, and the first and the
// last of these crashes are hopelessTime apart. Kubelets restart a container after 0, 10 and 20 seconds, and systemd
// restarts the kubelet every 10.
const (
	hopelessCrashes = 3
	hopelessTime    = 25 * time.Second
)

// crashLoop is a series of crashes with the same error that one wait has seen.
type crashLoop struct {
	first    condition.Crash
	since    time.Time
	attempts []int
}

// crashLoops holds the current series of each failing probe, by the probe's ID.
type crashLoops map[string]*crashLoop

// observe records the latest probe results. It returns the number of crashes of a service that is not going to start,
// or 0. Only a new crash can show that, because a service in a long back-off may have been corrected since its last.
func (loops crashLoops) observe(unhealthy condition.Set, now time.Time) (hopeless int) {
	for id := range loops {
		if !unhealthy[id].Failed() {
			delete(loops, id)
		}
	}

	for id, why := range unhealthy {
		if why.Crash == (condition.Crash{}) {
			continue
		}
		loop := loops[id]
		if loop == nil || !loop.first.Resembles(why.Crash) {
			loop = &crashLoop{first: why.Crash, since: now}
			loops[id] = loop
		}

		known := len(loop.attempts)
		loop.attempts = lists.AppendNew(loop.attempts, why.Crash.Attempt)
		crashedAgain := len(loop.attempts) > known
		if crashedAgain && len(loop.attempts) >= hopelessCrashes && now.Sub(loop.since) >= hopelessTime {
			hopeless = max(hopeless, len(loop.attempts))
		}
	}
	return hopeless
}
