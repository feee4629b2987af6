// Package server implements the agent, the short-lived process that runs on a host. The process lasts for one session,
// communicates over its standard input and output, and leaves nothing running. It observes and applies the resources
// that it receives, and records on the host what it installed. It exchanges blobs with other agents only when its
// client tells it to, and does not know the order of steps.
package server

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/host/peer"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// ServeOptions gives an agent access to its host.
type ServeOptions struct {
	// Env is the interface to the host. The agent sets its Kube, Blob, Kept, Ownership, Interrupted and Progress.
	Env resource.Env
	// Facts collects the host's facts.
	Facts func(ctx context.Context, env *resource.Env) (facts.Host, error)
	// Lock is the host's lock.
	Lock lock.Locker
	// Cache holds the blobs that hosts share. If it is nil, nothing is cached.
	Cache *peer.Cache
}

// readBuffer is the size of a read from the stream, in bytes. It equals the capacity of sshd's pipe.
const readBuffer = 64 << 10

// Serve runs the agent on a stream until the stream ends or the client sends nothing for BeatTimeout. It then finishes
// the work in progress and starts nothing new.
func Serve(ctx context.Context, stream io.ReadWriteCloser, options ServeOptions) error {
	a := &server{options: options, blobRequests: map[int]*need{}, keyRequests: map[int]chan protocol.KeyReply{},
		beat: make(chan struct{}, 1), owned: owned.NewList(options.Env.Files), cache: options.Cache}
	if a.cache == nil { // use a cache that refuses every blob
		a.cache = peer.NewCache("", func(string) (peer.Space, error) { return peer.Space{}, errors.ErrUnsupported })
	}

	// quit is canceled when the agent starts to shut down. mayStart is canceled then too, or earlier if the client
	// interrupts the run. Work in progress outlives both, but not ctx.
	a.quit, a.shutDown = context.WithCancelCause(ctx)
	defer a.shutDown(nil)
	a.mayStart, a.stopStarting = context.WithCancel(a.quit)
	defer a.stopStarting()
	work, cancelWork := context.WithCancel(ctx)
	defer cancelWork()
	a.work = work

	api := &kube.Pool{}
	defer api.Close()

	decompressors := &resource.Decompressors{}
	a.env = func() *resource.Env { return a.newEnv(api, decompressors) }

	conn := protocol.NewConn(stream, func() { a.shutDown(errors.New("the connection was closed")) })
	connListener := listen(conn)
	grpcServer := grpc.NewServer(grpc.ForceServerCodecV2(protocol.Codec{}), grpc.MaxRecvMsgSize(protocol.MaxMessage),
		grpc.MaxSendMsgSize(protocol.MaxMessage),
		grpc.ReadBufferSize(readBuffer), grpc.WriteBufferSize(4<<10))
	grpcServer.RegisterService(protocol.Description(), protocol.Service(a))
	var goroutines sync.WaitGroup
	goroutines.Go(func() { _ = grpcServer.Serve(connListener) })
	goroutines.Go(a.listenForBeats)

	// Serve until the agent must shut down.
	<-a.quit.Done()
	a.refuseNewWork()

	// Calls that are only waiting now return by themselves. Calls that are changing a resource get
	// protocol.Grace to finish it, and are then canceled.
	finished := make(chan struct{})
	goroutines.Go(func() {
		defer close(finished)
		a.busy.Wait()
	})

	timer := time.NewTimer(protocol.Grace)
	defer timer.Stop()
	select {
	case <-finished:
	case <-timer.C:
		cancelWork()
	case <-ctx.Done():
		cancelWork()
	}

	<-finished
	grpcServer.Stop()
	_ = connListener.Close()
	_ = conn.Close()
	goroutines.Wait()

	if a.reset {
		// Remove the lock file last and while holding the lock, so that a waiting run notices its removal (see
		// lock.File).
		_ = options.Env.Files.RemoveAll(filepath.Dir(lock.DefaultPath)) // if this fails, the next reboot removes it
	}
	a.unlock()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return nil
}

type server struct {
	options ServeOptions
	env     func() *resource.Env
	quit    context.Context // canceled when the agent starts to shut down
	// shutDown cancels quit with a cause.
	shutDown     context.CancelCauseFunc
	work         context.Context // the context of work in progress
	busy         sync.WaitGroup  // calls that the agent must wait for before it exits
	beat         chan struct{}
	owned        *owned.List
	cache        *peer.Cache
	mayStart     context.Context          // canceled when no further resource may start
	stopStarting context.CancelFunc       // cancels mayStart
	skipped      atomic.Pointer[[]string] // from the latest HelloRequest

	mu           sync.Mutex
	down         chan protocol.SessionDown // messages to the client; nil until the session starts
	blobRequests map[int]*need
	keyRequests  map[int]chan protocol.KeyReply
	lastRequest  int    // the number of the latest blob or key request
	release      func() // releases the lock; nil while it is not held
	closing      bool   // no further call may start work
	reset        bool   // the host was reset
}

// newEnv returns the environment for one call. Each call needs its own, because calls set its callbacks.
func (a *server) newEnv(api *kube.Pool, decompressors *resource.Decompressors) *resource.Env {
	env := a.options.Env
	env.Kube = api
	env.Decompressors = decompressors
	if skipped := a.skipped.Load(); skipped != nil {
		env.Skipped = *skipped
	}

	env.Interrupted = a.mayStart.Done()
	env.Kept = a.owned.Kept
	env.Ownership = a.owned
	env.Records = hostRecords{a}
	env.Blob = func(ctx context.Context, digest string) (io.ReadCloser, error) {
		return a.blob(ctx, digest, env.ReportProgress)
	}
	env.Sign = func(ctx context.Context, of resource.ID, request []byte) ([]byte, error) {
		return a.requestKey(ctx, protocol.KeyRequest{Of: of, Request: request})
	}
	env.Secret = func(ctx context.Context, of resource.ID, name string) ([]byte, error) {
		return a.requestKey(ctx, protocol.KeyRequest{Of: of, Secret: name})
	}
	return &env
}

// refuseNewWork stops calls from starting new work. After it returns, the busy count can only fall.
func (a *server) refuseNewWork() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closing = true
}

func (a *server) Hello(ctx context.Context, r *protocol.HelloRequest) (*protocol.HelloReply, error) {
	a.skipped.Store(&r.Skipped)
	a.env().Kube.SetOperator(r.Operator)
	f, err := a.options.Facts(ctx, a.env())
	return &protocol.HelloReply{Facts: f, NodePassword: f.Registry.NodePassword}, explainError(err)
}

// beginWithHostLock must be called before any write. It fails if the lock is not held or the agent is shutting down.
func (a *server) beginWithHostLock() (done func(), err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.release == nil {
		return nil, status.Error(codes.PermissionDenied, "cannot change the host without holding its lock")
	}
	return a.beginWorkLocked()
}

// beginWork registers work that the agent must wait for before it exits.
func (a *server) beginWork() (done func(), err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.beginWorkLocked()
}

func (a *server) beginWorkLocked() (done func(), err error) {
	if a.closing || a.quit.Err() != nil {
		return nil, status.Error(codes.Unavailable, context.Cause(a.quit).Error())
	}
	a.busy.Add(1)
	return a.busy.Done, nil
}

// stopReason returns an error if no further resource may start.
func (a *server) stopReason(s grpc.ServerStream) error {
	if a.quit.Err() != nil {
		return status.Error(codes.Unavailable, context.Cause(a.quit).Error())
	}
	if err := s.Context().Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	if a.mayStart.Err() != nil {
		return status.Error(codes.Canceled, "the run was interrupted")
	}
	return nil
}
