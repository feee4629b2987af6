package fleet

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
)

// Silent returns the sorted names of the hosts that have been connected, and that do not answer an empty request within
// the limit. It notices a power failure long before the SSH keepalive does, and does not wait for other requests or for
// connection attempts. The result is meaningless if ctx is done.
func (f *Fleet) Silent(ctx context.Context, limit time.Duration) []string {
	clients := map[string]*agent.Client{}
	f.mu.Lock()
	for m, client := range f.clients {
		clients[m.host.Name] = client
	}
	f.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var silent []string
	var mu sync.Mutex
	var requests sync.WaitGroup
	for name, client := range clients {
		requests.Go(func() {
			if _, err := client.Look(ctx, nil); err != nil {
				mu.Lock()
				defer mu.Unlock()
				silent = append(silent, name)
			}
		})
	}

	requests.Wait()
	slices.Sort(silent)
	return silent
}
