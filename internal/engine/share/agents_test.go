package share_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/share"
	"github.com/kubewright/kubewright/internal/host/peer"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// workstation offers one blob to real agents, which reach each other over loopback.
type workstation struct {
	*share.Distributor
	t       *testing.T
	content []byte
	blob    protocol.Blob
	hosts   []*machine
	opened  atomic.Int32 // copies that left the workstation

	mu    sync.Mutex
	notes []string
}

// machine is a host with a real agent.
type machine struct {
	*agent.Client
	env     *resource.Env
	address netip.AddrPort
	free    int64
	exited  chan struct{}
	// listen replaces the agent's listener, if it is not nil.
	listen func(protocol.ListenRequest) error
}

func (m *machine) Listen(ctx context.Context, r protocol.ListenRequest) error {
	if m.listen != nil {
		return m.listen(r)
	}
	return m.Client.Listen(ctx, r)
}

func (m *machine) stop() {
	m.Close()
	<-m.exited
}

type freeLock struct{}

func (freeLock) TryLock(agent.Holder) (func(), *agent.Holder, error) { return func() {}, nil, nil }

// newWorkstation starts the agents m0, m1 and so on, with their own ports on the given IP address.
func newWorkstation(t *testing.T, hosts int, ip string, window time.Duration) *workstation {
	t.Helper()
	w := &workstation{t: t, content: bytes.Repeat([]byte("layer "), 50_000)}
	w.blob = protocol.Blob{Digest: resource.DigestOf(w.content), Size: int64(len(w.content))}
	w.Distributor = share.New(share.Options{Open: w.Open, Window: window, Note: func(message string) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.notes = append(w.notes, message)
	}})

	addresses := map[string]netip.AddrPort{}
	for i := range hosts {
		l, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
		if err != nil {
			t.Skipf("this computer cannot listen on %s: %v", ip, err)
		}
		defer func() { _ = l.Close() }() // only after all hosts have their ports
		m := w.start(fmt.Sprint("m", i))
		m.address = netip.MustParseAddrPort(l.Addr().String())
		w.hosts = append(w.hosts, m)
		addresses[m.Name()] = m.address
	}
	w.SetAddresses(addresses)
	return w
}

func (w *workstation) start(name string) *machine {
	t := w.t
	m := &machine{env: hosttest.New(name, nil).Env(nil), free: 1 << 30, exited: make(chan struct{})}
	err := m.env.Files.Write("/proc/sys/kernel/random/boot_id", resource.Attributes{}, strings.NewReader("x\n"))
	if err != nil {
		t.Fatal(err)
	}

	cache := peer.NewCache(t.TempDir(), func(string) (peer.Space, error) { return peer.Space{Free: m.free}, nil })
	here, there := net.Pipe()
	go func() {
		defer close(m.exited)
		defer cache.Close()
		o := server.ServeOptions{Env: *m.env, Lock: freeLock{}, Cache: cache}
		if err := server.Serve(context.WithoutCancel(t.Context()), there, o); err != nil {
			t.Error(err)
		}
	}()
	if m.Client, err = agent.Connect(t.Context(), name, here, w, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.stop)

	if _, err := m.Lock(t.Context(), agent.Holder{}); err != nil {
		t.Fatal(err)
	}
	return m
}

func (w *workstation) Open(string) (io.ReadCloser, error) {
	w.opened.Add(1)
	return io.NopCloser(bytes.NewReader(w.content)), nil
}

func (w *workstation) Deliver(ctx context.Context, to *agent.Client, _ string) bool {
	for _, m := range w.hosts {
		if m.Client == to {
			return w.Distributor.Deliver(ctx, m, w.blob)
		}
	}
	return false
}

// write runs a step that writes the blob to a file.
func (w *workstation) write(m *machine, path string) error {
	step := plan.Step{Resources: []resource.Resource{files.File{Path: path, Digest: w.blob.Digest}}}
	return m.Apply(w.t.Context(), step, func(agent.Progress) {})
}

// install writes the blob to a file on the given hosts concurrently, and checks the files.
func (w *workstation) install(path string, hosts ...*machine) {
	var all sync.WaitGroup
	for _, m := range hosts {
		all.Go(func() {
			err := w.write(m, path)
			got, unreadable := resource.ReadUpTo(m.env, path, 1<<20)
			if err := errors.Join(err, unreadable); err != nil || !bytes.Equal(got, w.content) {
				w.t.Errorf("%s has %d of %d bytes: %v", m.Name(), len(got), len(w.content), err)
			}
		})
	}
	all.Wait()
}

// expect checks the number of copies that left the workstation, and the only note. An empty note stands for none.
func (w *workstation) expect(copies int, note string) {
	w.t.Helper()
	if got := int(w.opened.Load()); got != copies {
		w.t.Errorf("the workstation sent %d copies, want %d", got, copies)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.notes) != min(1, len(note)) || !strings.Contains(strings.Join(w.notes, ""), note) {
		w.t.Errorf("the notes are %q, want %q", w.notes, note)
	}
}

// serve returns a replacement for an agent's listener.
func (w *workstation) serve(key func(protocol.PeerKey) protocol.PeerKey,
	content func() io.Reader) func(protocol.ListenRequest) error {
	var serving sync.WaitGroup
	w.t.Cleanup(serving.Wait)
	return func(r protocol.ListenRequest) error {
		l, err := net.Listen("tcp", r.Address.String())
		if err == nil {
			serving.Go(func() {
				_ = peer.Serve(w.t.Context(), l, key(r.Key), func(string) (io.Reader, error) { return content(), nil })
			})
		}
		return err
	}
}

func sameKey(k protocol.PeerKey) protocol.PeerKey { return k }

// stalled is a reader that calls a function and then ends.
type stalled func()

func (s stalled) Read([]byte) (int, error) {
	s()
	return 0, io.EOF
}

func TestAgentsShareABlob(t *testing.T) {
	for _, ip := range []string{"127.0.0.1", "::1"} {
		t.Run(ip, func(t *testing.T) {
			w := newWorkstation(t, 8, ip, time.Minute)
			var steps sync.WaitGroup
			steps.Go(func() { w.install("/one", w.hosts...) })
			steps.Go(func() { w.install("/two", w.hosts...) })
			steps.Wait()
			w.expect(1, "")
			m := w.hosts[0]
			m.stop()
			if c, err := net.Dial("tcp", m.address.String()); err == nil {
				_ = c.Close()
				t.Error("the port is open after the session")
			}
		})
	}
}

func TestBadSource(t *testing.T) {
	type listener = func(protocol.ListenRequest) error
	for name, c := range map[string]struct {
		listen func(*workstation) listener
		note   string
	}{
		"corrupt": {func(w *workstation) listener {
			return w.serve(sameKey, func() io.Reader { return bytes.NewReader(bytes.ToUpper(w.content)) })
		}, "the transfer from m0 to m1 failed: digest mismatch"},
		"truncated": {func(w *workstation) listener {
			return w.serve(sameKey, func() io.Reader { return bytes.NewReader(w.content[:100]) })
		}, "after 100 of 300000 bytes"},
		"wrong key": {func(w *workstation) listener {
			return w.serve(func(protocol.PeerKey) protocol.PeerKey { return protocol.PeerKey{} },
				func() io.Reader { return bytes.NewReader(w.content) })
		}, "does not have this run's key"},
		"closed port": {func(*workstation) listener {
			return func(protocol.ListenRequest) error { return nil }
		}, "m1 cannot connect to m0"},
		"cannot listen": {func(*workstation) listener {
			return func(protocol.ListenRequest) error { return errors.New("address already in use") }
		}, "m0 cannot serve other hosts: address already in use"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorkstation(t, 6, "127.0.0.1", time.Minute)
			w.hosts[0].listen = c.listen(w)
			w.install("/file", w.hosts[0])
			w.install("/file", w.hosts[1])
			w.install("/file", w.hosts[2:]...)
			w.expect(2, c.note)
		})
	}
}

func TestStalledSource(t *testing.T) {
	w := newWorkstation(t, 3, "127.0.0.1", 2*time.Second)
	w.hosts[0].listen = w.serve(sameKey, func() io.Reader {
		return io.MultiReader(bytes.NewReader(w.content[:100]), stalled(func() { <-t.Context().Done() }))
	})
	w.install("/file", w.hosts[0])
	w.install("/file", w.hosts[1])
	w.expect(2, "less than 10MiB arrived in 2s")
}

func TestSourceDiesDuringATransfer(t *testing.T) {
	w := newWorkstation(t, 6, "127.0.0.1", time.Minute)
	source := w.hosts[0]
	source.listen = w.serve(sameKey, func() io.Reader {
		return io.MultiReader(bytes.NewReader(w.content[:100]), stalled(source.stop))
	})
	w.install("/file", source)
	w.install("/file", w.hosts[1:]...)
	w.expect(2, "")
}

func TestSourceServesAfterItsStepFailed(t *testing.T) {
	w := newWorkstation(t, 3, "127.0.0.1", time.Minute)
	step := plan.Step{Resources: []resource.Resource{files.Program{Name: "x", Path: "/x", Blob: w.blob.Digest}}}
	if err := w.hosts[0].Apply(t.Context(), step, func(agent.Progress) {}); err == nil || w.opened.Load() != 1 {
		t.Fatalf("installing a blob that is no archive returns %v, after %d uploads", err, w.opened.Load())
	}
	w.install("/file", w.hosts[1:]...)
	w.expect(1, "")
}

func TestFullDisk(t *testing.T) {
	w := newWorkstation(t, 3, "127.0.0.1", time.Minute)
	w.hosts[1].free = 0
	for _, m := range w.hosts {
		w.install("/file", m)
	}
	w.expect(2, "m1 cannot keep a copy: only 0B")
}

func TestDamagedBlobOnTheWorkstation(t *testing.T) {
	w := newWorkstation(t, 3, "127.0.0.1", time.Minute)
	w.content[0]++
	if err := w.write(w.hosts[0], "/file"); err == nil || !strings.Contains(err.Error(), "digest mismatch") {
		t.Errorf("the step returns %v", err)
	}
}

func TestAgentListensOnlyOnOneAddress(t *testing.T) {
	m := newWorkstation(t, 1, "127.0.0.1", time.Minute).hosts[0]
	for _, ip := range []netip.Addr{{}, netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		if m.Listen(t.Context(), protocol.ListenRequest{Address: netip.AddrPortFrom(ip, 0)}) == nil {
			t.Errorf("the agent listens on %v", ip)
		}
	}
}
