package kube

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"
	"sync"
	"time"
)

// failureCacheTime is how long the Pool remembers that no server was ready, because many objects are requested in quick
// succession.
const failureCacheTime = time.Second

// Pool caches clients, so that many requests share one connection. It replaces a client whose server has failed. It is
// safe for concurrent use. A nil Pool caches nothing.
type Pool struct {
	mu       sync.Mutex
	apis     map[[sha256.Size]byte]*pooled
	operator string
}

// pooled is the cache entry for one kubeconfig and server list. Concurrent callers wait for a connection attempt in
// progress.
type pooled struct {
	mu              sync.Mutex
	client          *Client
	connectedBefore bool // a connection succeeded earlier
	failed          *UnreachableError
	failedAt        time.Time
}

// Open returns the cached client for a kubeconfig and a list of servers. If there is none, or its server has failed, it
// connects to the first ready server. After no server was ready, it returns the same error for failureCacheTime.
func (p *Pool) Open(ctx context.Context, kubeconfig []byte, servers []string) (*Client, error) {
	if p == nil {
		return Open(ctx, kubeconfig, servers)
	}
	entry := p.entryFor(kubeconfig, servers)
	entry.mu.Lock()
	defer entry.mu.Unlock()
	if entry.client != nil && !entry.client.lost.Load() {
		return entry.client, nil
	}

	if entry.client != nil {
		entry.client.Close()
		entry.client = nil
	}
	if entry.failed != nil && time.Since(entry.failedAt) < failureCacheTime {
		return nil, entry.failed
	}

	client, err := OpenFor(ctx, p.currentOperator(), kubeconfig, servers)
	entry.failed = nil
	if unreachable, ok := errors.AsType[*UnreachableError](err); ok {
		unreachable.Before = entry.connectedBefore
		entry.failed = unreachable
		entry.failedAt = time.Now()
	}
	if err != nil {
		return nil, err
	}

	entry.client = client
	entry.connectedBefore = true
	return client, nil
}

// entryFor returns the cache entry for a kubeconfig and a list of servers, and creates it on first use.
func (p *Pool) entryFor(kubeconfig []byte, servers []string) *pooled {
	h := sha256.New()
	h.Write(kubeconfig)
	h.Write([]byte("\x00" + strings.Join(servers, "\x00")))
	key := [sha256.Size]byte(h.Sum(nil))
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.apis == nil {
		p.apis = map[[sha256.Size]byte]*pooled{}
	}
	if p.apis[key] == nil {
		p.apis[key] = &pooled{}
	}
	return p.apis[key]
}

// Close closes the connections of all clients.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range p.apis {
		a.mu.Lock()
		if a.client != nil {
			a.client.Close()
		}
		a.mu.Unlock()
	}
}
