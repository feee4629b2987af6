package registry

import (
	"log"
	"sync"
	"time"
)

// refusalsPerMinute limits logging, so that a flood of refused requests cannot displace the log of pushes from the
// journal.
const refusalsPerMinute = 60

// refusalLog logs refused requests at a limited rate. The zero value is ready to use.
type refusalLog struct {
	mu    sync.Mutex
	since time.Time
	count int
}

// print logs a message, unless refusalsPerMinute have been logged in the current minute.
func (l *refusalLog) print(to *log.Logger, message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) >= time.Minute {
		l.since = time.Now()
		l.count = 0
	}

	l.count++
	switch {
	case l.count <= refusalsPerMinute:
		to.Print(message)
	case l.count == refusalsPerMinute+1:
		to.Print("too many refused requests: omitting them from the log for the rest of this minute")
	}
}
