package condition

import (
	"slices"
	"time"
)

// A service is not going to start if it has crashed hopelessCrashes times with the same error, and the first and the
// last of these crashes are hopelessTime apart. Kubelets restart a container after 0, 10 and 20 seconds, and systemd
// restarts the kubelet every 10.
const (
	hopelessCrashes = 3
	hopelessTime    = 25 * time.Second
)

// hopelessBootTime replaces hopelessTime while the host boots, because a service may lack a disk or an address that
// comes late. There is still a limit, because one stuck job keeps a boot from ever ending.
const hopelessBootTime = 5 * time.Minute

// crashLoop is a series of crashes with the same error that one wait has seen.
type crashLoop struct {
	first    Crash
	since    time.Time
	attempts []int
}

// CrashLoops decides for every wait for a service whether to end early. It holds the current series of crashes of each
// failing probe, by the probe's ID.
type CrashLoops map[string]*crashLoop

// Observe records the latest probe results. It returns the number of crashes of a service that is not going to start,
// or 0. Only a new crash can show that, because a service in a long back-off may have been corrected since its last.
func (loops CrashLoops) Observe(unhealthy Set, now time.Time) (hopeless int) {
	for id := range loops {
		if !unhealthy[id].Failed() {
			delete(loops, id)
		}
	}

	for id, why := range unhealthy {
		if why.Crash == (Crash{}) {
			continue
		}
		// The crashes during a boot do not count after it.
		loop := loops[id]
		if loop == nil || !loop.first.Resembles(why.Crash) || loop.first.Booting != why.Crash.Booting {
			loop = &crashLoop{first: why.Crash, since: now}
			loops[id] = loop
		}

		if slices.Contains(loop.attempts, why.Crash.Attempt) {
			continue
		}
		loop.attempts = append(loop.attempts, why.Crash.Attempt)
		if loop.isHopeless(now) {
			hopeless = max(hopeless, len(loop.attempts))
		}
	}
	return hopeless
}

func (l *crashLoop) isHopeless(now time.Time) bool {
	patience := hopelessTime
	if l.first.Booting {
		patience = hopelessBootTime
	}
	return len(l.attempts) >= hopelessCrashes && now.Sub(l.since) >= patience
}
