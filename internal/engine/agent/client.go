package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Blobs provides content by digest ("sha256:…").
type Blobs interface {
	Open(digest string) (io.ReadCloser, error)
}

// Keys signs certificates and provides the secrets that control plane nodes share.
type Keys interface {
	// Sign signs a certificate request for one of the host's resources.
	Sign(ctx context.Context, host string, of resource.ID, request []byte) ([]byte, error)
	// Secret returns a named secret that one of the host's resources uses.
	Secret(ctx context.Context, host string, of resource.ID, name string) ([]byte, error)
}

// IsLost reports whether err is or wraps a LostError.
func IsLost(err error) bool {
	_, lost := errors.AsType[*LostError](err)
	return lost
}

// LostError reports that the agent exited or the connection to it broke. The operation in progress may or may not have
// completed.
type LostError struct {
	Host string
	Err  error
}

func (e *LostError) Error() string {
	return fmt.Sprintf("%s: lost the connection to the agent: %v", e.Host, e.Err)
}

func (e *LostError) Unwrap() error { return e.Err }

// Client is a connection to an agent. It is safe for concurrent use.
type Client struct {
	// Operator is sent as protocol.HelloRequest.Operator. Set it before the first call.
	Operator string

	host  string
	grpc  *grpc.ClientConn
	conn  *protocol.Conn
	blobs Blobs
	keys  Keys

	ctx          context.Context // canceled when the session ends
	stop         context.CancelCauseFunc
	goroutines   sync.WaitGroup
	up           chan protocol.SessionUp
	answers      chan protocol.SessionDown // replies to lock and unlock requests
	requestSlot  chan struct{}             // semaphore: one lock request at a time
	requestCount int                       // number of lock requests so far
}

// writeBuffer is the size of a write to the stream, in bytes: two of the largest packets that golang.org/x/crypto/ssh
// sends.
const writeBuffer = 64 << 10

// Connect starts a session with the agent at the other end of stream, and takes ownership of the stream. Close ends
// both. The argument keys may be nil if no resource needs certificates or secrets.
func Connect(ctx context.Context, host string, stream io.ReadWriteCloser, blobs Blobs, keys Keys) (*Client, error) {
	c := &Client{host: host, blobs: blobs, keys: keys,
		up: make(chan protocol.SessionUp), answers: make(chan protocol.SessionDown, 1),
		requestSlot: make(chan struct{}, 1)}
	// The session outlives the caller's context; Close ends it.
	c.ctx, c.stop = context.WithCancelCause(context.WithoutCancel(ctx))
	c.conn = protocol.NewConn(stream, func() { c.stop(errConnClosed) })
	var dialed atomic.Bool
	var err error

	c.grpc, err = grpc.NewClient("passthrough:///"+host,
		grpc.WithTransportCredentials(insecure.NewCredentials()), // SSH already secures the stream
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			if dialed.Swap(true) { // there is only one stream, so gRPC cannot reconnect
				return nil, errConnClosed
			}
			return c.conn, nil
		}),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(protocol.Codec{}), grpc.MaxCallRecvMsgSize(protocol.MaxMessage),
			grpc.MaxCallSendMsgSize(protocol.MaxMessage)),
		// With thousands of hosts, buffers must be allocated only while in use. Each full write buffer becomes SSH
		// packets, and the number of packets determines the cost of sending.
		grpc.WithReadBufferSize(0), grpc.WithWriteBufferSize(writeBuffer),
		grpc.WithIdleTimeout(0), grpc.WithDisableServiceConfig(), grpc.WithDisableRetry(),
	)
	if err != nil {
		return nil, errors.Join(err, stream.Close())
	}

	session, err := c.grpc.NewStream(c.ctx, &grpc.StreamDesc{StreamName: "Session", ServerStreams: true,
		ClientStreams: true}, methodPath("Session"))
	if err != nil {
		c.Close()
		return nil, c.explain(err)
	}
	c.goroutines.Go(func() { c.sendLoop(session) })
	c.goroutines.Go(func() { c.receiveLoop(session) })
	return c, nil
}

// sendLoop sends session messages and heartbeats to the agent. An empty message is a heartbeat. It returns when the
// session ends, and ends the session if sending fails.
func (c *Client) sendLoop(session grpc.ClientStream) {
	tick := time.NewTicker(protocol.BeatEvery)
	defer tick.Stop()

	send := func(m protocol.SessionUp) bool {
		err := session.SendMsg(&m)
		if err != nil {
			c.stop(err)
		}
		return err == nil
	}

	for ok := send(protocol.SessionUp{}); ok; {
		select {
		case <-c.ctx.Done():
			return
		case m := <-c.up:
			ok = send(m)
		case <-tick.C:
			ok = send(protocol.SessionUp{})
		}
	}
}

// receiveLoop receives the agent's replies and its requests for blobs, certificates and secrets.
func (c *Client) receiveLoop(session grpc.ClientStream) {
	for {
		var m protocol.SessionDown
		if err := session.RecvMsg(&m); err != nil {
			c.stop(err)
			return
		}
		if m.Need != "" { // the digest of a blob
			c.goroutines.Go(func() { c.supply(m.Need, m.Number) })
			continue
		}
		if m.Ask != nil { // a certificate or secret
			c.goroutines.Go(func() { c.supplyKey(*m.Ask) })
			continue
		}

		// Discard a reply that no caller waited for. Blocking here would hold up the blob requests behind it.
		select {
		case <-c.answers:
		default:
		}
		c.answers <- m
	}
}

// supply sends a blob that the agent requested. An error reading the blob is sent to the agent, and comes back as the
// step's error. number identifies the agent's request.
func (c *Client) supply(digest string, number int) {
	if shared, ok := c.blobs.(SharedBlobs); ok && shared.Deliver(c.ctx, c, digest) {
		c.send(protocol.SessionUp{Cached: number})
		return
	}

	ctx := metadata.AppendToOutgoingContext(c.ctx, protocol.NumberKey, strconv.Itoa(number))
	put, sendErr := c.grpc.NewStream(ctx, &grpc.StreamDesc{StreamName: "Put", ClientStreams: true}, methodPath("Put"))
	if sendErr != nil {
		c.stop(sendErr) // otherwise the agent would wait for the blob forever
		return
	}

	if r, err := c.blobs.Open(digest); err != nil {
		_ = put.SendMsg(&protocol.Chunk{Failed: err.Error()}) // if this fails, the agent is no longer waiting
	} else {
		sendChunks(put, r)
		_ = r.Close()
	}

	// The agent detects a truncated blob by its digest.
	_ = put.CloseSend()
	_ = put.RecvMsg(&protocol.PutReply{})
}

// sendChunks sends the content of r, followed by the error if reading fails.
func sendChunks(s grpc.ClientStream, r io.Reader) {
	var err error
	for err == nil {
		// gRPC keeps the buffer until it is sent, and then returns it to the pool.
		pool := mem.DefaultBufferPool()
		piece := pool.Get(protocol.PieceSize)
		var n int
		n, err = io.ReadFull(r, *piece)
		*piece = (*piece)[:n]
		if n > 0 && s.SendMsg(&protocol.Chunk{Data: piece, Pool: pool}) != nil {
			return // the agent stopped reading; the call that needed the blob reports why
		}
	}
	if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		_ = s.SendMsg(&protocol.Chunk{Failed: err.Error()}) // if this fails, the agent is no longer waiting
	}
}

// supplyKey answers the agent's request for a certificate or secret. An error is sent to the agent too, which then
// fails the step that needed the key.
func (c *Client) supplyKey(request protocol.KeyRequest) {
	reply := protocol.KeyReply{Number: request.Number}
	var err error
	switch {
	case c.keys == nil:
		err = errors.New("internal error, please report it: this run has no keys")
	case request.Secret != "":
		reply.Content, err = c.keys.Secret(c.ctx, c.host, request.Of, request.Secret)
	default:
		reply.Content, err = c.keys.Sign(c.ctx, c.host, request.Of, request.Request)
	}
	if err != nil {
		reply = protocol.KeyReply{Number: request.Number, Failed: err.Error()}
	}
	c.send(protocol.SessionUp{Given: &reply})
}

// send passes a message to sendLoop, unless the session has ended.
func (c *Client) send(m protocol.SessionUp) {
	select {
	case c.up <- m:
	case <-c.ctx.Done():
	}
}

// Alive reports whether the session is still open, as far as the client knows.
func (c *Client) Alive() bool { return c.ctx.Err() == nil }

// Close ends the session and closes the stream.
func (c *Client) Close() {
	c.stop(errConnClosed)
	_ = c.grpc.Close()
	_ = c.conn.Close()
	c.goroutines.Wait()
}

// explain converts a gRPC error into the error types that callers check for.
func (c *Client) explain(err error) error {
	if err == nil {
		return nil
	}
	s, ok := status.FromError(err)
	if !ok {
		return err
	}

	switch s.Code() {
	case codes.OK:
		return nil
	case codes.FailedPrecondition:
		return resource.BlockedError{Reason: s.Message()}
	case codes.Aborted:
		return resource.TransientError{Err: errors.New(s.Message())}
	case codes.Canceled:
		if c.ctx.Err() != nil {
			return &LostError{Host: c.host, Err: context.Cause(c.ctx)}
		}
		return context.Canceled
	case codes.DeadlineExceeded:
		return context.DeadlineExceeded
	case codes.Unavailable:
		// The only connection is gone. Stop now, because the next call could come before the session's goroutines
		// notice.
		lost := &LostError{Host: c.host, Err: errors.New(s.Message())}
		c.stop(lost.Err)
		return lost
	}
	return errors.New(s.Message())
}

// methodPath returns the full gRPC name of a call.
func methodPath(name string) string { return "/" + protocol.ServiceName + "/" + name }

// answerTime is the timeout for a call with a single reply. A lost connection is detected separately; this timeout
// catches operations that hang on the host.
const answerTime = 3 * time.Minute

func (c *Client) call(ctx context.Context, method string, request, reply any) error {
	within, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	err := c.explain(c.grpc.Invoke(within, methodPath(method), request, reply))
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf(
			"%s: the agent did not answer within %s. A disk, a network file system or systemd may be hanging: "+
				"check the host, or remove it from the cluster file", c.host, answerTime)
	}
	return err
}

// Hello returns the facts of the host, and tells its agent which nodes the run skips.
func (c *Client) Hello(ctx context.Context, skipped []string) (facts.Host, error) {
	var r protocol.HelloReply
	asked := time.Now()
	if err := c.call(ctx, "Hello", &protocol.HelloRequest{Skipped: skipped, Operator: c.Operator}, &r); err != nil {
		return facts.Host{}, err
	}
	answered := time.Now()
	r.Facts.ClockOffset, r.Facts.ClockError = clockOffset(r.Facts.Clock, answered, answered.Sub(asked),
		answered.Round(0).Sub(asked.Round(0)))
	r.Facts.Registry.NodePassword = r.NodePassword
	return r.Facts, nil
}

// clockOffset estimates how far the host's clock is ahead of the local one, to within half of uncertain. The host read
// its clock at some point during a call that returned at answered. The call lasted took on the monotonic clock and
// byClock on the wall clock. If these differ, because the clock was set or the workstation slept, the uncertainty
// grows.
func clockOffset(machine, answered time.Time, took, byClock time.Duration) (offset, uncertain time.Duration) {
	return machine.Sub(answered.Add(-byClock / 2)), max(took, byClock) + 2*(took-byClock).Abs()
}

// Lock acquires the host's lock. If another run holds it, Lock returns that holder.
func (c *Client) Lock(ctx context.Context, h Holder) (busy *Holder, err error) {
	m, err := c.request(ctx, protocol.SessionUp{Lock: &h})
	switch {
	case err != nil:
		return nil, err
	case m.Failed != "":
		return nil, fmt.Errorf("%s: acquiring the lock: %s", c.host, m.Failed)
	}
	return m.Busy, nil
}

// Unlock releases the host's lock.
func (c *Client) Unlock(ctx context.Context) error {
	_, err := c.request(ctx, protocol.SessionUp{Unlock: true})
	return err
}

// Finish tells the agent to finish the current resource and start no other. Calls with work left return
// context.Canceled.
func (c *Client) Finish() {
	c.send(protocol.SessionUp{Finish: true})
}

// request sends a lock or unlock request on the session stream, and waits for the reply with the same number. Only one
// request is in progress at a time.
func (c *Client) request(ctx context.Context, message protocol.SessionUp) (protocol.SessionDown, error) {
	select {
	case c.requestSlot <- struct{}{}:
	case <-ctx.Done():
		return protocol.SessionDown{}, ctx.Err()
	}
	defer func() { <-c.requestSlot }()

	c.requestCount++ // guarded by c.requestSlot
	message.Question = c.requestCount
	select {
	case c.up <- message:
	case <-ctx.Done():
		return protocol.SessionDown{}, ctx.Err()
	case <-c.ctx.Done():
		return protocol.SessionDown{}, &LostError{Host: c.host, Err: context.Cause(c.ctx)}
	}

	for {
		select {
		case reply := <-c.answers:
			if reply.Answer == message.Question {
				return reply, nil
			} // otherwise it is a late reply to an abandoned request
		case <-ctx.Done():
			return protocol.SessionDown{}, ctx.Err()
		case <-c.ctx.Done():
			return protocol.SessionDown{}, &LostError{Host: c.host, Err: context.Cause(c.ctx)}
		}
	}
}

// Observe returns how the host differs from the desired state in steps. The steps must be complete, because every other
// resource that Kubewright installed is reported as orphaned.
func (c *Client) Observe(ctx context.Context, steps []plan.Step) (resource.Observation, error) {
	encoded, err := lists.TryMap(steps, encodeStep)
	if err != nil {
		return resource.Observation{}, err
	}
	var r protocol.ObserveReply
	err = c.call(ctx, "Observe", &protocol.ObserveRequest{Steps: encoded}, &r)
	return r.Observation, err
}

func encodeStep(s plan.Step) (protocol.StepSpec, error) {
	resources, err := lists.TryMap(s.Resources, resource.Encode)
	probes, probesErr := lists.TryMap(s.Ensures, resource.Encode)
	return protocol.StepSpec{Name: s.Name, Resources: resources, Ensures: probes}, cmp.Or(err, probesErr)
}

// Check runs probes, and returns the reason for each failing one by resource.ID.String. It also returns an error if a
// probe failed in a way that waiting cannot fix.
func (c *Client) Check(ctx context.Context, probes []resource.Probe) (condition.Set, error) {
	encoded, err := lists.TryMap(probes, resource.Encode)
	if err != nil {
		return nil, err
	}
	var r protocol.CheckReply
	if err := c.call(ctx, "Check", &protocol.CheckRequest{Probes: encoded}, &r); err != nil {
		return nil, err
	}
	if len(r.Hopeless) > 0 {
		id := r.Hopeless[0]
		return r.Unhealthy, errors.New(kinds.DescribeFailure(id, r.Unhealthy[id].Message))
	}
	return r.Unhealthy, nil
}

// Look collects the given reports. It changes nothing.
func (c *Client) Look(ctx context.Context, reports []resource.Report) (resource.Found, error) {
	encoded, err := lists.TryMap(reports, resource.Encode)
	if err != nil {
		return resource.Found{}, err
	}
	var r protocol.LookReply
	err = c.call(ctx, "Look", &protocol.LookRequest{Reports: encoded}, &r)
	return r.Found, err
}

// Query collects one report, and decodes its result into a pointer.
func (c *Client) Query[T any](ctx context.Context, r resource.ReportOf[T], result *T) error {
	return c.Exchange(ctx, r, result)
}

// Exchange is Query without types, for use behind interfaces, which cannot have generic methods.
func (c *Client) Exchange(ctx context.Context, r resource.Report, result any) error {
	found, err := c.Look(ctx, []resource.Report{r})
	if err != nil {
		return err
	}
	if why := found.Decode(r.ID(), result); why != "" {
		return errors.New(why)
	}
	return nil
}

// Certify asks the Kubernetes API to sign a user certificate, using the credentials on the host. It returns PEM.
func (c *Client) Certify(ctx context.Context, u kubeapi.UserCertificate) ([]byte, error) {
	var r protocol.CertifyReply
	err := c.call(ctx, "Certify", &protocol.CertifyRequest{Certificate: u}, &r)
	return r.Certificate, err
}

// Join creates a bootstrap token in the Kubernetes API, using the credentials on the host.
func (c *Client) Join(ctx context.Context, t kubeapi.JoinToken) (kubeapi.MadeToken, error) {
	var r protocol.JoinReply
	err := c.call(ctx, "Join", &protocol.JoinRequest{Token: t}, &r)
	return r.Made, err
}

// DeleteToken deletes a bootstrap token in the Kubernetes API. Unlike Apply, it still works after Finish.
func (c *Client) DeleteToken(ctx context.Context, d kubeapi.TokenDeletion) error {
	return c.call(ctx, "DeleteToken", &protocol.DeleteTokenRequest{Token: d}, &protocol.DeleteTokenReply{})
}

// Shared returns the files that control plane nodes share, including keys, by path. The caller must hold the host's
// lock.
func (c *Client) Shared(ctx context.Context) (map[string][]byte, error) {
	var r protocol.SharedReply
	err := c.call(ctx, "Shared", &protocol.SharedRequest{}, &r)
	return r.Files, err
}

// Apply applies the resources of a step in order. It stops at the first failure.
func (c *Client) Apply(ctx context.Context, s plan.Step, progress func(Progress)) error {
	spec, err := encodeStep(s)
	if err != nil {
		return err
	}
	return stream(ctx, c, "Apply", &protocol.ApplyRequest{Step: spec}, progress)
}

// Remove undoes resources that Kubewright installed, in the given order.
func (c *Client) Remove(ctx context.Context, ids []resource.ID, progress func(Progress)) error {
	return stream(ctx, c, "Remove", &protocol.RemoveRequest{Resources: ids}, progress)
}

// ResetWithData is like Reset, but also deletes etcd data that was not released. It serves "kubewright reset", which
// checks membership itself and must be able to destroy a cluster.
func (c *Client) ResetWithData(ctx context.Context, progress func(Progress)) error {
	return stream(ctx, c, "Remove", &protocol.RemoveRequest{All: true, EtcdData: true}, progress)
}

// Reset removes everything that Kubewright installed or recorded on the host, except etcd data that
// etcdmember.Retired has not released.
func (c *Client) Reset(ctx context.Context, progress func(Progress)) error {
	return stream(ctx, c, "Remove", &protocol.RemoveRequest{All: true}, progress)
}

// stream makes a server-streaming call, and passes each reply to handle.
func stream[Reply any](ctx context.Context, c *Client, method string, request any, handle func(Reply)) error {
	return receive(ctx, c, method, request, func(s grpc.ClientStream) error {
		var reply Reply
		err := s.RecvMsg(&reply)
		if err == nil {
			handle(reply)
		}
		return err
	})
}

// receive makes a server-streaming call. It calls next to receive each reply until the stream ends.
func receive(ctx context.Context, c *Client, method string, request any, next func(grpc.ClientStream) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	s, err := c.grpc.NewStream(ctx, &grpc.StreamDesc{StreamName: method, ServerStreams: true}, methodPath(method))
	if err != nil {
		return c.explain(err)
	}
	if err := errors.Join(s.SendMsg(request), s.CloseSend()); err != nil && !errors.Is(err, io.EOF) {
		return c.explain(err)
	}

	for {
		err := next(s)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return c.explain(err)
		}
	}
}

// errConnClosed reports that the connection has ended. A client has only one, so it cannot reconnect.
var errConnClosed = errors.New("the connection to the agent is closed")
