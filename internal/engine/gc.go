package engine

import (
	"os"
	"runtime/debug"
)

const (
	// largeFleet is the number of hosts from which the workstation's memory matters more than its CPU time.
	largeFleet = 1000
	// largeFleetGOGC is the garbage collector's target percentage for a large fleet. Connections and steps stay in use
	// for a whole run, and Go's default of 100 would double their memory.
	largeFleetGOGC = 50
)

// limitGarbage makes the whole process collect garbage sooner if the fleet is large, unless the user has set GOGC.
func limitGarbage(hosts int) {
	if hosts >= largeFleet && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(largeFleetGOGC)
	}
}
