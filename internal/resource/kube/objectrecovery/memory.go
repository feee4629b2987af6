package objectrecovery

import (
	"context"
	"sync"
	"time"
)

const (
	// memoryTimeout limits each wait for memory. After many writes, etcd and the API server hold about twice the memory
	// that they need. They collect their garbage at least every two minutes, and then return it gradually.
	memoryTimeout = 6 * time.Minute
	// memoryInterval is the time between two checks during a wait.
	memoryInterval = 2 * time.Second
	// memoryMessageInterval is the time between two messages about the wait.
	memoryMessageInterval = 30 * time.Second
)

// memoryWait holds up the writes of a recovery while the control plane is short of memory.
type memoryWait struct {
	host Host

	mu       sync.Mutex // held during a wait, so that the other writers queue behind it
	reported time.Time
}

// wait returns once the host has enough memory, or with the host's error after memoryTimeout.
func (w *memoryWait) wait(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	deadline := time.Now().Add(memoryTimeout)
	tick := time.Tick(memoryInterval)
	for ctx.Err() == nil {
		shortage := w.host.CheckMemory()
		if shortage == nil || time.Now().After(deadline) {
			return shortage
		}
		if time.Since(w.reported) >= memoryMessageInterval {
			w.host.Progress("waiting for the control plane to release memory")
			w.reported = time.Now()
		}

		select {
		case <-tick:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
