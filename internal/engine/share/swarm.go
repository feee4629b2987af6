package share

import (
	"net/netip"
	"slices"
	"sync"
)

const (
	// fanOut is the number of hosts to which a host sends one blob at a time. Each receiver then becomes a source, so
	// 5,000 hosts are six transfers away from the first.
	fanOut = 4
	// maxFailures is the number of different sources that may fail for a host in a row. It then uses the workstation
	// for the rest of the run.
	maxFailures = 2
	// maxComplaints is the number of hosts that must report a source before no host uses it. A single host's report
	// affects only that host.
	maxComplaints = 2
	// maxRejected is the number of sources that are rejected before sharing ends, if no transfer has ever succeeded.
	// One is not enough, because the first source may be the only host with a firewall.
	maxRejected = 2
)

// member is the state of one connection to a host. A host that reconnects has a new agent with an empty cache, and is
// a new member.
type member struct {
	host    Host
	address netip.AddrPort
	listen  sync.Once

	listening  bool
	sending    int       // transfers of any blob from this host
	complaints int       // hosts for which this host failed as a source
	avoids     []*member // sources that failed for this host
	failures   int       // sources that failed for this host since its last successful transfer
	problem    problem   // why the host may need the workstation
}

// serves reports whether other hosts may be sent to this host.
func (m *member) serves() bool { return m.listening && m.complaints < maxComplaints && m.host.Alive() }

// spread is the state of one blob.
type spread struct {
	holders   []*member // in the order in which they received the blob
	cached    map[*member]bool
	receiving map[*member]bool
	// sending counts, by source, the transfers that other hosts may wait for. The workstation's key is nil.
	sending map[*member]int
	// changed is closed and replaced when such a transfer ends.
	changed chan struct{}
}

func newSpread() *spread {
	return &spread{cached: map[*member]bool{}, receiving: map[*member]bool{}, sending: map[*member]int{},
		changed: make(chan struct{})}
}

// wake makes the waiting hosts choose again.
func (b *spread) wake() {
	close(b.changed)
	b.changed = make(chan struct{})
}

// action is the next thing to do for a host that needs a blob.
type action int

const (
	useCache action = iota // the host has the blob
	wait                   // a transfer that is in progress must end first
	transfer               // copy the blob into the host's cache, from another host or the workstation
	direct                 // stream the blob from the workstation, without the cache
)

// swarm is the state of all transfers of a run.
type swarm struct {
	succeeded bool // a transfer between hosts has succeeded
	rejected  int  // sources with maxComplaints
}

// choose returns the next action for a host that needs a blob. The source of a transfer is nil for the workstation.
//
// A host waits only for transfers that are in progress. A transfer needs no step to start or to continue, and never
// waits for another, so waiting cannot deadlock with the limits on running steps.
func (s *swarm) choose(blob *spread, receiver *member) (action, *member) {
	switch {
	case blob.cached[receiver]:
		return useCache, nil
	case blob.receiving[receiver]: // for another step
		return wait, nil
	case receiver.failures >= maxFailures, !s.succeeded && s.rejected >= maxRejected:
		return direct, nil // sharing fails for this host, or for all
	}

	// Prefer the holder that sends the fewest blobs, and among those the one that received this blob last.
	var best *member
	sourceBusy := blob.sending[nil] > 0 // the workstation is uploading the blob
	for _, holder := range slices.Backward(blob.holders) {
		switch {
		case !holder.serves() || slices.Contains(receiver.avoids, holder): // not a usable source
		case blob.sending[holder] >= fanOut:
			sourceBusy = true
		case holder.sending == 0:
			return transfer, holder
		case best == nil || holder.sending < best.sending:
			best = holder
		}
	}

	switch {
	case best != nil:
		return transfer, best
	case sourceBusy: // a source is about to become available
		return wait, nil
	case receiver.serves(): // upload to the cache, so that this host becomes a source
		return transfer, nil
	}
	return direct, nil
}

// recordSuccess notes that a host has cached a blob.
func (s *swarm) recordSuccess(b *spread, m, source *member) {
	b.holders = append(b.holders, m)
	b.cached[m] = true
	if source != nil {
		s.succeeded = true
		m.failures = 0
		if m.listening {
			m.problem = problem{}
		}
	}
}

// recordFailure notes that a host could not fetch from a source.
func (s *swarm) recordFailure(m, source *member) {
	if slices.Contains(m.avoids, source) { // a concurrent transfer of another blob failed too
		return
	}
	m.avoids = append(m.avoids, source)
	m.failures++
	source.complaints++
	if source.complaints == maxComplaints {
		s.rejected++
	}
}
