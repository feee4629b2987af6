// Package share decides where each host gets the blobs of a bundle from. The workstation uploads a blob to the first
// host that needs it, and sends later hosts to those that have it. If that fails, they use the workstation. The package
// knows nothing about steps, or about how hosts are connected.
package share

import (
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"net/netip"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

const (
	// minHosts is the size of the smallest cluster in which sharing is worth an open port.
	minHosts = 3
	// minSize is the size of the smallest blob that is worth a connection between hosts, in bytes.
	minSize = 32 << 10
	// minFetch is the number of bytes that a host must receive from another in each Options.Window.
	minFetch = 10 << 20
	// minUpload is the number of bytes that a host must accept from the workstation in each Options.Window. Otherwise
	// the upload continues, but other hosts no longer wait for it.
	minUpload = 1 << 20
)

// Host is a connection to a host's agent. It is implemented by agent.Client.
type Host interface {
	Name() string
	Alive() bool
	Listen(ctx context.Context, r protocol.ListenRequest) error
	Fetch(ctx context.Context, r protocol.FetchRequest) (protocol.CacheReply, error)
	Upload(ctx context.Context, b protocol.Blob, content io.Reader) (protocol.CacheReply, error)
}

// Options configures a Distributor.
type Options struct {
	// Open opens a blob on the workstation.
	Open func(digest string) (io.ReadCloser, error)
	// Note tells the user why the workstation is used. It is called at most once for each kind of cause.
	Note func(message string)
	// Window is the period over which the speed of a transfer is judged. The default is 10 seconds.
	Window time.Duration
}

// Distributor delivers blobs to the hosts of one run. It is safe for concurrent use.
type Distributor struct {
	o   Options
	key protocol.PeerKey

	mu        sync.Mutex // guards the fields below, and the state of members and blobs
	addresses map[string]netip.AddrPort
	swarm     swarm
	members   map[Host]*member
	blobs     map[string]*spread // by digest
	noted     map[protocol.Fault]bool
}

// New returns a Distributor with a new key. It delivers nothing until SetAddresses is called.
func New(o Options) *Distributor {
	o.Window = cmp.Or(o.Window, 10*time.Second)
	d := &Distributor{o: o, members: map[Host]*member{}, blobs: map[string]*spread{},
		noted: map[protocol.Fault]bool{}}
	_, _ = rand.Read(d.key[:]) // it never fails
	return d
}

// SetAddresses sets the hosts that take part, and the address on which each listens.
func (d *Distributor) SetAddresses(byHost map[string]netip.AddrPort) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.addresses = byHost
}

// Deliver puts a blob into a host's cache, and reports whether it has. If not, the caller must send the blob itself.
// The context must end when the connection to the host does.
func (d *Distributor) Deliver(ctx context.Context, to Host, blob protocol.Blob) bool {
	if blob.Size < minSize {
		return false
	}

	m := d.join(ctx, to) // nil if the host takes no part in sharing
	for m != nil && ctx.Err() == nil {
		switch next := d.next(m, blob.Digest); next.action {
		case useCache:
			return true
		case wait: // for a transfer in progress
			select {
			case <-next.changed:
			case <-ctx.Done():
			}
		case transfer:
			if next.source == nil { // the workstation is the source
				d.reportFallback(m)
			}
			if chooseAgain := d.transfer(ctx, next.lease, blob); chooseAgain {
				continue // the next decision finds the blob in the cache, or picks another source
			}
			d.reportFallback(m)
			return false
		case direct:
			d.reportFallback(m)
			return false
		}
	}
	return false
}

// join returns the member for a connection, or nil if its host does not take part. The first call tells the agent to
// listen. A host that cannot listen can still fetch.
func (d *Distributor) join(ctx context.Context, h Host) *member {
	d.mu.Lock()
	peer := d.members[h]
	if address, known := d.addresses[h.Name()]; peer == nil && known && len(d.addresses) >= minHosts {
		peer = &member{host: h, address: address}
		d.members[h] = peer
	}
	d.mu.Unlock()
	if peer == nil {
		return nil
	}

	peer.listen.Do(func() {
		err := h.Listen(ctx, protocol.ListenRequest{Address: peer.address, Key: d.key})
		d.mu.Lock()
		defer d.mu.Unlock()
		peer.listening = err == nil
		if err != nil {
			peer.problem = listenProblem(peer, err)
		}
	})
	return peer
}

// decision is an action with the means to carry it out.
type decision struct {
	action  action
	changed <-chan struct{} // for wait
	*lease                  // for transfer
}

// next chooses the next action for a host, and registers the transfer if it is one.
func (d *Distributor) next(m *member, digest string) decision {
	d.mu.Lock()
	defer d.mu.Unlock()
	b := d.blobs[digest]
	if b == nil {
		b = newSpread()
		d.blobs[digest] = b
	}
	a, source := d.swarm.choose(b, m)
	if a != transfer {
		return decision{action: a, changed: b.changed}
	}
	return decision{action: a, lease: newLease(b, m, source)}
}

// transfer copies a blob into a host's cache and records the result. It returns true if the caller should choose again,
// after a success or the failure of a peer, and false if the caller must send the blob directly.
func (d *Distributor) transfer(ctx context.Context, l *lease, blob protocol.Blob) (chooseAgain bool) {
	overdue := func() { // stops other hosts from waiting for a slow transfer
		d.mu.Lock()
		defer d.mu.Unlock()
		l.release()
	}

	var reply protocol.CacheReply
	var err error
	if l.source == nil { // the workstation
		reply, err = d.upload(ctx, l.to.host, blob, overdue)
	} else {
		reply, err = d.fetch(ctx, l, blob, overdue)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	defer l.end()

	switch {
	case err != nil: // the direct transfer reports it
		return false
	case reply.Fault == "":
		d.swarm.recordSuccess(l.blob, l.to, l.source)
		return true
	case reply.Fault == protocol.NotStored:
		l.to.problem = storeProblem(l.to, reply)
		return false
	case l.source == nil: // the workstation's copy is unreadable or damaged, which the direct transfer reports
		return false
	case l.source.host.Alive(): // a lost host is reported as such, and is no longer chosen
		d.swarm.recordFailure(l.to, l.source)
		l.to.problem = fetchProblem(l.to, l.source, reply)
	}
	return true
}

// fetch tells a host to copy a blob from another. It calls overdue if the host has not replied when even the slowest
// permitted transfer would have ended.
func (d *Distributor) fetch(ctx context.Context, l *lease, b protocol.Blob, overdue func()) (protocol.CacheReply,
	error) {
	defer time.AfterFunc(d.o.Window*time.Duration(3+b.Size/minFetch), overdue).Stop()
	return l.to.host.Fetch(ctx, protocol.FetchRequest{Blob: b, From: l.source.address, Key: d.key, MinBytes: minFetch,
		Window: d.o.Window})
}

// upload sends a blob from the workstation. It calls overdue if the host accepts the content too slowly, or does not
// confirm its end.
func (d *Distributor) upload(ctx context.Context, to Host, b protocol.Blob, overdue func()) (protocol.CacheReply,
	error) {
	content, err := d.o.Open(b.Digest)
	if err != nil {
		return protocol.CacheReply{}, err
	}
	defer func() { _ = content.Close() }()
	timer := time.AfterFunc(d.o.Window, overdue)
	defer timer.Stop()
	return to.Upload(ctx, b, &watchedReader{from: content, progressed: func() { timer.Reset(d.o.Window) }})
}

// watchedReader calls a function after every minUpload bytes.
type watchedReader struct {
	from       io.Reader
	progressed func()
	read       int
}

func (w *watchedReader) Read(b []byte) (int, error) {
	n, err := w.from.Read(b)
	w.read += n
	if w.read >= minUpload {
		w.read = 0
		w.progressed()
	}
	return n, err
}

// reportFallback tells the user why a host uses the workstation, if a problem is the reason.
func (d *Distributor) reportFallback(m *member) {
	d.mu.Lock()
	p := m.problem
	first := p.text != "" && !d.noted[p.fault] && m.host.Alive()
	if first {
		d.noted[p.fault] = true
	}
	d.mu.Unlock()
	if first {
		d.o.Note("sending the bundle from the workstation, which can be slower, because " + p.text)
	}
}
