package share_test

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/share"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// network simulates hosts with a fake clock. Every transfer takes a second, and a dropped connection takes two.
type network struct {
	*share.Distributor
	hosts []*fakeHost // the index is the port

	mu             sync.Mutex
	uploads, notes int
	widest         int // the most hosts that fetched from one source at a time
}

type fakeHost struct {
	*network
	name string
	// dropsIn and dropsOut are its firewall. A host that hangs never ends a transfer to itself.
	dropsIn, dropsOut, hangs bool
	sending                  int
}

func newNetwork(hosts int) *network {
	n := &network{}
	n.Distributor = share.New(share.Options{
		Open: func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("")), nil },
		Note: func(string) { n.count(&n.notes, 1) }})
	addresses := map[string]netip.AddrPort{}
	for i := range hosts {
		n.hosts = append(n.hosts, &fakeHost{network: n, name: fmt.Sprint(i)})
		addresses[fmt.Sprint(i)] = netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i))
	}
	n.SetAddresses(addresses)
	return n
}

func (n *network) count(counter *int, change int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	*counter += change
}

func (h *fakeHost) Name() string                                         { return h.name }
func (h *fakeHost) Alive() bool                                          { return true }
func (h *fakeHost) Listen(context.Context, protocol.ListenRequest) error { return nil }

func (h *fakeHost) receive(ctx context.Context) (protocol.CacheReply, error) {
	if h.hangs {
		<-ctx.Done()
	}
	time.Sleep(time.Second)
	return protocol.CacheReply{}, ctx.Err()
}

func (h *fakeHost) Upload(ctx context.Context, _ protocol.Blob, _ io.Reader) (protocol.CacheReply, error) {
	h.count(&h.uploads, 1)
	return h.receive(ctx)
}

func (h *fakeHost) Fetch(ctx context.Context, r protocol.FetchRequest) (protocol.CacheReply, error) {
	source := h.hosts[r.From.Port()]
	if source.dropsIn || h.dropsOut {
		time.Sleep(2 * time.Second)
		return protocol.CacheReply{Fault: protocol.Unreachable}, nil
	}
	h.mu.Lock()
	source.sending++
	h.widest = max(h.widest, source.sending)
	h.mu.Unlock()
	defer h.count(&source.sending, -1)
	return h.receive(ctx)
}

// install delivers a number of blobs in sequence to each of the hosts, with at most parallel hosts at a time. It
// returns the time that this took.
func (n *network) install(ctx context.Context, blobs, parallel int, hosts ...*fakeHost) time.Duration {
	start := time.Now()
	var all sync.WaitGroup
	slots := make(chan struct{}, parallel)
	for _, h := range hosts {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			for i := range blobs {
				if !n.Deliver(ctx, h, protocol.Blob{Digest: fmt.Sprint(i), Size: 1 << 20}) {
					n.count(&n.uploads, 1)
					time.Sleep(time.Second)
				}
			}
		})
		synctest.Wait() // hosts start in order
	}

	all.Wait()
	return time.Since(start)
}

func TestHostsFormATree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(5000)
		took := n.install(t.Context(), 1, 5000, n.hosts...)
		if n.uploads != 1 || n.widest != 4 || took != 7*time.Second {
			t.Errorf("%d uploads, up to %d receivers per source, %s; want 1, 4, 7s", n.uploads, n.widest, took)
		}
	})
}

// With a firewall on every host, a host waits for at most two uploads to others and three dropped connections,
// whatever the number of hosts and blobs.
func TestFirewalls(t *testing.T) {
	const blobs = 20
	all := func(_ int, h *fakeHost) { h.dropsIn = true }
	for name, c := range map[string]struct {
		hosts, parallel int
		firewall        func(int, *fakeHost)
		shares, notes   int           // the most that the workstation may send, in hosts' shares
		delay           time.Duration // the most that may be added to the time of the transfers
	}{
		"none, one at a time":     {10, 1, func(int, *fakeHost) {}, 1, 0, 0},
		"two hosts never connect": {2, 2, all, 2, 0, 0},
		"all of 3":                {3, 3, all, 3, 1, 8 * time.Second},
		"all of 5":                {5, 5, all, 5, 1, 8 * time.Second},
		"all of 128":              {128, 128, all, 128, 1, 8 * time.Second},
		"all, one at a time":      {50, 1, all, 50, 1, 10 * time.Second},
		"the first host":          {50, 50, func(i int, h *fakeHost) { h.dropsIn = i == 0 }, 2, 1, 9 * time.Second},
		"one cannot connect":      {50, 50, func(i int, h *fakeHost) { h.dropsOut = i == 1 }, 2, 1, 9 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(c.hosts)
				for i, h := range n.hosts {
					c.firewall(i, h)
				}
				took := n.install(t.Context(), blobs, c.parallel, n.hosts...)
				delay := took - time.Duration(blobs*c.hosts/c.parallel)*time.Second
				if n.uploads > c.shares*blobs ||
					n.notes > c.notes ||
					(c.shares > 2 && n.notes == 0) ||
					delay > c.delay {
					t.Errorf("%d uploads, %d notes, and a delay of %s", n.uploads, n.notes, delay)
				}
			})
		})
	}
}

func TestHungReceiversDelayOthersForALimitedTime(t *testing.T) {
	for name, c := range map[string]struct {
		healthy, hung int // the hosts that start first, in this order
		want          time.Duration
	}{
		"the upload hangs":              {0, 1, 11 * time.Second},
		"a source's receivers all hang": {1, 4, 31 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(6)
				n.install(t.Context(), 1, 1, n.hosts[:c.healthy]...)
				ctx, disconnect := context.WithCancel(t.Context())
				var hung sync.WaitGroup
				defer hung.Wait()
				defer disconnect()

				for _, h := range n.hosts[c.healthy:][:c.hung] {
					h.hangs = true
					hung.Go(func() { n.Deliver(ctx, h, protocol.Blob{Digest: "0", Size: 1 << 20}) })
				}

				synctest.Wait()
				if took := n.install(t.Context(), 1, 1, n.hosts[5]); took != c.want {
					t.Errorf("another host needs %s, want %s", took, c.want)
				}
			})
		})
	}
}
