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

// API paths that peers serve to each other, in addition to their storage. They must stay compatible, because hosts run
// different versions during an upgrade.
const (
	listPath = "/peer/v1/list"
	takePath = "/peer/v1/take"
)

const (
	// peerTimeout is how long a client request waits for a peer that is connected but unresponsive.
	peerTimeout = 5 * time.Second
	// shareTime is how long a push waits for the peers to replicate it. containerd times out after 30 s.
	shareTime = 20 * time.Second
)

// Size limits of messages between peers, in bytes. A tagged image takes about 400 bytes.
const (
	maxQuery   = 64 << 10
	maxTake    = 16 << 20  // one push, or one delete with all its tags
	maxListing = 128 << 20 // a whole ledger
)

// forEachPeer calls ask for all peers concurrently. It does not skip peers that were down, because they may be back and
// hold data that no other host has.
func (s *server) forEachPeer(ctx context.Context, within time.Duration, ask func(context.Context, backend)) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	var asking sync.WaitGroup
	for _, peer := range s.peers {
		asking.Go(func() { ask(ctx, peer) })
	}
	asking.Wait()
}

// mergedState returns the newest entries that match q, from this host and all reachable peers.
func (s *server) mergedState(ctx context.Context, q query) state {
	var mu sync.Mutex
	all := state{}
	s.forEachPeer(ctx, peerTimeout, func(ctx context.Context, peer backend) {
		if found, err := peer.call(ctx, listPath, q); err == nil {
			mu.Lock()
			defer mu.Unlock()
			all.merge(found.Entries...)
		}
	})
	all.merge(s.ledger.list(q).Entries...)
	return all
}

// holder returns a backend that has the blob or manifest at path. It returns the local backend if that has it, or if no
// backend does.
func (s *server) holder(ctx context.Context, path string) backend {
	chosen := s.local
	if chosen.has(ctx, path) {
		return chosen
	}
	ctx, stopAsking := context.WithCancel(ctx)
	defer stopAsking()

	var first sync.Once
	s.forEachPeer(ctx, peerTimeout, func(ctx context.Context, peer backend) {
		if peer.has(ctx, path) {
			first.Do(func() { chosen = peer })
			stopAsking()
		}
	})
	return chosen
}

// replicate sends a write to the peers before it is acknowledged, so that it survives the loss of this host.
func (s *server) replicate(ctx context.Context, entries []entry) {
	s.forEachPeer(ctx, shareTime, func(ctx context.Context, peer backend) {
		if _, err := peer.call(ctx, takePath, listing{Entries: entries}); err != nil {
			s.log.Printf("%s is not replicated yet: %v", entries[len(entries)-1], err)
		}
	})
}

// servePeer serves a peer's request from this host's data alone, so that requests cannot loop. Copies continue until
// ctx is done, even if the peer stops waiting.
func (s *server) servePeer(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	// Only listed peers may write, because a removed host keeps its valid certificate. Unlisted hosts may read, because
	// a new host must replicate before this host learns about it.
	host := r.TLS.PeerCertificates[0].Subject.CommonName
	// A request for listPath only reads although it is a POST, and one for takePath always writes.
	writes := r.URL.Path == takePath || (r.URL.Path != listPath && !isRead(r))
	if _, listed := s.peers[host]; writes && !listed {
		return apiError(http.StatusForbidden, "DENIED", host+" is not a peer of "+s.Host+" and may only read")
	}
	if writes && !s.Sources.Allows(host, r.RemoteAddr) {
		why := fmt.Sprintf("refusing a write by %s: it comes from %s, which is not an address of that host; "+
			"if its addresses have changed, run \"kubewright apply\"", host, source.IP(r.RemoteAddr))
		s.refusals.print(s.log, why)
		return apiError(http.StatusForbidden, "DENIED", why)
	}

	switch r.URL.Path {
	case listPath:
		var q query
		if err := readRequest(w, r, maxQuery, &q); err != nil {
			return err
		}
		reply(w, s.ledger.list(q))
	case takePath: // the peer sends new entries for this host to replicate
		var l listing
		if err := readRequest(w, r, maxTake, &l); err != nil {
			return err
		}
		if err := s.applyEntries(ctx, l.Entries...); err != nil {
			return err
		}
		reply(w, listing{})
	default:
		s.forward(w, r, s.local)
	}
	return nil
}

// readRequest decodes the JSON body of a request, which must not exceed limit bytes.
func readRequest(w http.ResponseWriter, r *http.Request, limit int64, into any) error {
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, limit)).Decode(into)
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return apiError(http.StatusRequestEntityTooLarge, "SIZE_INVALID",
			fmt.Sprintf("the request is larger than %d bytes", limit))
	}
	return err
}
