package registry

import (
	"context"
	"net/netip"
	"sync"
)

// fairQueue runs one password check at a time, so that wrong passwords use at most one CPU. Each source address has one
// slot in the queue, so a flood delays other sources by only one check. No source is ever locked out, because all
// clients behind a load balancer share its address. The zero value is ready to use.
type fairQueue struct {
	running sync.Mutex

	mu      sync.Mutex
	sources map[netip.Addr]*sourceQueue
}

// sourceQueue holds the waiting requests from one source address.
type sourceQueue struct {
	place    chan struct{} // full while one of them is in the shared queue
	requests int
}

// do waits for the client's turn and calls check, unless ctx is done first. Only one check runs at a time, and only one
// request of each client competes for the next turn, so that a client with many requests cannot starve the others.
func (t *fairQueue) do(ctx context.Context, client netip.Addr, check func()) {
	if client.Is6() { // one machine can use a whole /64
		client = netip.PrefixFrom(client, 64).Masked().Addr()
	}
	q := t.enter(client)
	defer t.leave(client, q)

	select {
	case q.place <- struct{}{}:
		defer func() { <-q.place }()
	case <-ctx.Done():
		return
	}

	t.running.Lock()
	defer t.running.Unlock()
	if ctx.Err() == nil {
		check()
	}
}

func (t *fairQueue) enter(client netip.Addr) *sourceQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sources == nil {
		t.sources = map[netip.Addr]*sourceQueue{}
	}
	if t.sources[client] == nil {
		t.sources[client] = &sourceQueue{place: make(chan struct{}, 1)}
	}
	t.sources[client].requests++
	return t.sources[client]
}

func (t *fairQueue) leave(client netip.Addr, q *sourceQueue) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q.requests--
	if q.requests == 0 {
		delete(t.sources, client)
	}
}
