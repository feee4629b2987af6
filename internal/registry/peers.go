package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/source"
)

// What peers serve each other besides their storage. Hosts of two versions talk during an upgrade.
const (
	listPath = "/peer/v1/list"
	takePath = "/peer/v1/take"
)

const (
	// askTime is how long a client waits for a peer that is connected and does not answer.
	askTime = 5 * time.Second
	// shareTime is how long a push waits for peers to copy it. containerd gives up after 30 s.
	shareTime = 20 * time.Second
)

// Size limits of messages between peers, in bytes. A tagged image takes about 400 bytes.
const (
	maxQuery   = 64 << 10
	maxTake    = 16 << 20  // one push, or one delete with all its tags
	maxListing = 128 << 20 // a whole ledger
)

// askPeers asks all at once. None is skipped for having been down: it may be back, with what no other has.
func (s *server) askPeers(ctx context.Context, within time.Duration, ask func(context.Context, backend)) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	var asking sync.WaitGroup
	for _, peer := range s.peers {
		asking.Go(func() { ask(ctx, peer) })
	}
	asking.Wait()
}

// known is what this host and all reachable peers know.
func (s *server) known(ctx context.Context, q query) state {
	var mu sync.Mutex
	all := state{}
	s.askPeers(ctx, askTime, func(ctx context.Context, peer backend) {
		if found, err := peer.call(ctx, listPath, q); err == nil {
			mu.Lock()
			defer mu.Unlock()
			all.merge(found.Entries...)
		}
	})
	all.merge(s.ledger.list(q).Entries...)
	return all
}

// holder is a backend that has a blob or manifest. It is the local one if that has it, or if none has.
func (s *server) holder(ctx context.Context, path string) backend {
	found := s.local
	if found.has(ctx, path) {
		return found
	}
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	var first sync.Once
	s.askPeers(ctx, askTime, func(ctx context.Context, peer backend) {
		if peer.has(ctx, path) {
			first.Do(func() { found = peer })
			enough()
		}
	})
	return found
}

// share has peers copy a write before it is acknowledged, so that it survives this host.
func (s *server) share(ctx context.Context, entries []entry) {
	s.askPeers(ctx, shareTime, func(ctx context.Context, peer backend) {
		if _, err := peer.call(ctx, takePath, listing{Entries: entries}); err != nil {
			s.log.Printf("%s is not replicated yet: %v", entries[len(entries)-1], err)
		}
	})
}

// servePeer answers from this host alone, so that no request goes in a circle. Copies go on until ctx ends, even if
// the peer stops waiting.
func (s *server) servePeer(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	// A removed host keeps a valid certificate. A new one has to copy before this host is told of it.
	host := r.TLS.PeerCertificates[0].Subject.CommonName
	writes := r.URL.Path == takePath || r.URL.Path != listPath && !reads(r)
	if _, listed := s.peers[host]; writes && !listed {
		return refusal(http.StatusForbidden, "DENIED", host+" is no peer of "+s.Host+", and may only read")
	}
	if writes && !s.Sources.Allows(host, r.RemoteAddr) {
		why := fmt.Sprintf("refusing a write by %s: it comes from %s, which is not an address of that host; "+
			"if its addresses have changed, run \"kubewright apply\"", host, source.IP(r.RemoteAddr))
		s.refusals.print(s.log, why)
		return refusal(http.StatusForbidden, "DENIED", why)
	}
	switch r.URL.Path {
	case listPath:
		var q query
		if err := readRequest(w, r, maxQuery, &q); err != nil {
			return err
		}
		reply(w, s.ledger.list(q))
	case takePath:
		var l listing
		if err := readRequest(w, r, maxTake, &l); err != nil {
			return err
		}
		if err := s.take(ctx, l.Entries...); err != nil {
			return err
		}
		reply(w, listing{})
	default:
		s.forward(w, r, s.local)
	}
	return nil
}

// readRequest decodes the JSON body of a request, which may have up to limit bytes.
func readRequest(w http.ResponseWriter, r *http.Request, limit int64, into any) error {
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, limit)).Decode(into)
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return refusal(http.StatusRequestEntityTooLarge, "SIZE_INVALID",
			fmt.Sprintf("the request is larger than %d bytes", limit))
	}
	return err
}
