// Package server implements the agent, the short-lived process that runs on a host. The process lasts for one session,
// communicates over its standard input and output, opens no listening socket and leaves nothing running. It observes
// and applies the resources that it receives, and records on the host what it installed. It does not know about other
// hosts or the order of steps.
package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/client/agent/protocol"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/gather"
	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// ServeOptions gives an agent access to its host.
type ServeOptions struct {
	// Env is the interface to the host. The agent sets its Kube, Blob, Kept, Interrupted and Progress fields.
	Env resource.Env
	// Facts collects the host's facts.
	Facts func(ctx context.Context, env *resource.Env) (facts.Host, error)
	// Lock is the host's lock.
	Lock lock.Locker
}

// readBuffer is the size of a read from the stream, in bytes. It equals the capacity of sshd's pipe.
const readBuffer = 64 << 10

// Serve runs the agent on a stream until the stream ends or the client sends nothing for BeatTimeout. It then finishes
// the work in progress and starts nothing new.
func Serve(ctx context.Context, stream io.ReadWriteCloser, o ServeOptions) error {
	// Work in progress outlives the connection, but not ctx.
	a := &server{options: o, needs: map[int]*delivery{}, asked: map[int]chan protocol.KeyReply{},
		beat: make(chan struct{}, 1), owned: owned.NewList(o.Env.Files)}
	a.quit, a.quitting = context.WithCancelCause(ctx)
	defer a.quitting(nil)
	a.begins, a.finish = context.WithCancel(a.quit)
	defer a.finish()
	work, cut := context.WithCancel(ctx)
	defer cut()
	a.work = work
	api := &kube.Pool{}
	defer api.Close()
	decompressors := &resource.Decompressors{}
	a.env = func() *resource.Env {
		env := a.options.Env
		env.Kube, env.Decompressors = api, decompressors
		env.Interrupted = a.begins.Done()
		env.Kept = a.owned.Kept
		env.Blob = a.blob
		env.Sign = func(ctx context.Context, of resource.ID, request []byte) ([]byte, error) {
			return a.requestKey(ctx, protocol.KeyRequest{Of: of, Request: request})
		}
		env.Secret = func(ctx context.Context, of resource.ID, name string) ([]byte, error) {
			return a.requestKey(ctx, protocol.KeyRequest{Of: of, Secret: name})
		}
		return &env
	}
	c := protocol.NewConn(stream)
	l := listen(c)
	s := grpc.NewServer(grpc.ForceServerCodecV2(protocol.Codec{}), grpc.MaxRecvMsgSize(protocol.MaxMessage),
		grpc.MaxSendMsgSize(protocol.MaxMessage),
		grpc.ReadBufferSize(readBuffer), grpc.WriteBufferSize(4<<10))
	s.RegisterService(protocol.Description(), protocol.Service(a))
	var all sync.WaitGroup
	all.Go(func() { _ = s.Serve(l) })
	all.Go(func() {
		select {
		case <-c.Closed:
			a.quitting(errors.New("the connection was closed"))
		case <-a.quit.Done():
		}
	})
	all.Go(a.listenForBeats)
	<-a.quit.Done()
	a.refuse()
	// Calls that are only waiting now return by themselves. Calls that are changing a resource may finish it.
	finished := make(chan struct{})
	all.Go(func() {
		defer close(finished)
		a.busy.Wait()
	})
	timer := time.NewTimer(protocol.Grace)
	defer timer.Stop()
	select {
	case <-finished:
	case <-timer.C:
		cut()
	case <-ctx.Done():
		cut()
	}
	<-finished
	s.Stop()
	_ = l.Close()
	_ = c.Close()
	all.Wait()
	if a.reset {
		// Remove the lock file last and while holding the lock, so that a waiting run notices its removal (see
		// lock.File).
		_ = o.Env.Files.RemoveAll(filepath.Dir(lock.DefaultPath)) // if this fails, the next reboot removes it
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
	// quitting cancels quit with a cause.
	quitting context.CancelCauseFunc
	work     context.Context // the context of work in progress
	busy     sync.WaitGroup  // calls that the agent must wait for before it exits
	beat     chan struct{}
	owned    *owned.List
	begins   context.Context // canceled when no further resource may start
	finish   context.CancelFunc

	mu      sync.Mutex
	down    chan protocol.SessionDown // messages to the client; nil until the session starts
	needs   map[int]*delivery
	asked   map[int]chan protocol.KeyReply
	number  int
	release func() // releases the lock; nil while it is not held
	closing bool   // no further call may start work
	reset   bool   // the host was reset
}

// refuse stops calls from starting new work. After it returns, the busy count can only fall.
func (a *server) refuse() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closing = true
}

func (a *server) listenForBeats() {
	timer := time.NewTimer(protocol.BeatTimeout)
	defer timer.Stop()
	for {
		select {
		case <-a.quit.Done():
			return
		case <-a.beat:
			timer.Reset(protocol.BeatTimeout)
		case <-timer.C:
			a.quitting(fmt.Errorf("no heartbeat from the client for %s", protocol.BeatTimeout))
			return
		}
	}
}

func (a *server) unlock() {
	a.mu.Lock()
	release := a.release
	a.release = nil
	a.mu.Unlock()
	if release != nil {
		release()
	}
}

// diskFullFix is appended to errors that are caused by a full disk.
const diskFullFix = `. Free up disk space on the host (see "df -h" and "df -i") and run the command again; it resumes where it stopped`

// diskFull reports whether an error message indicates a full disk. The kernel uses the same error for exhausted inotify
// watches and for values that a cgroup rejects, so these are excluded.
func diskFull(text string) bool {
	text = strings.ToLower(text)
	return (strings.Contains(text, syscall.ENOSPC.Error()) || strings.Contains(text, syscall.EDQUOT.Error())) &&
		!strings.Contains(text, "inotify") && !strings.Contains(text, "cgroup")
}

// explainError converts an error to a gRPC status; Client.explain does the reverse. It adds the fix for a full disk
// here, because any write can hit one, including writes by external programs that report it only as text.
func explainError(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if diskFull(text) {
		text += diskFullFix
	}
	switch {
	case errors.As(err, &resource.BlockedError{}):
		return status.Error(codes.FailedPrecondition, text)
	case errors.As(err, &resource.TransientError{}):
		return status.Error(codes.Aborted, text)
	case errors.Is(err, context.Canceled):
		return status.Error(codes.Canceled, text)
	}
	return status.Error(codes.Unknown, text)
}

func (a *server) Hello(ctx context.Context, _ *protocol.HelloRequest) (*protocol.HelloReply, error) {
	f, err := a.options.Facts(ctx, a.env())
	return &protocol.HelloReply{Facts: f}, explainError(err)
}

// Session receives heartbeats, answers lock requests and sends the agent's own requests, until either side ends the
// session.
func (a *server) Session(s grpc.ServerStream) error {
	down := make(chan protocol.SessionDown)
	a.mu.Lock()
	if a.down != nil {
		a.mu.Unlock()
		return status.Error(codes.AlreadyExists, "a session is already open")
	}
	a.down = down
	a.mu.Unlock()
	ctx, cancel := context.WithCancel(s.Context())
	var speaking sync.WaitGroup
	speaking.Go(func() {
		for {
			select {
			case m := <-down:
				if s.SendMsg(&m) != nil {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	})
	defer speaking.Wait()
	defer cancel()
	for {
		var m protocol.SessionUp
		if err := s.RecvMsg(&m); err != nil {
			a.quitting(errors.New("the session ended"))
			return nil
		}
		select {
		case a.beat <- struct{}{}:
		default:
		}
		switch {
		case m.Finish:
			a.finish()
		case m.Lock != nil:
			answer := a.lock(*m.Lock)
			answer.Answer = m.Question
			if !a.send(ctx, answer) {
				return nil
			}
		case m.Given != nil:
			a.mu.Lock()
			answer := a.asked[m.Given.Number]
			delete(a.asked, m.Given.Number)
			a.mu.Unlock()
			if answer != nil {
				answer <- *m.Given // the channel is buffered
			}
		case m.Unlock:
			a.unlock()
			if !a.send(ctx, protocol.SessionDown{Answer: m.Question, Unlocked: true}) {
				return nil
			}
		}
	}
}

func (a *server) lock(h protocol.Holder) protocol.SessionDown {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.release != nil {
		return protocol.SessionDown{Locked: true}
	}
	release, busy, err := a.options.Lock.TryLock(h)
	switch {
	case err != nil:
		return protocol.SessionDown{Failed: err.Error()}
	case busy != nil:
		return protocol.SessionDown{Busy: busy}
	}
	a.release = release
	return protocol.SessionDown{Locked: true}
}

// send sends a message to the client, and reports whether it could.
func (a *server) send(ctx context.Context, m protocol.SessionDown) bool {
	a.mu.Lock()
	down := a.down
	a.mu.Unlock()
	if down == nil {
		return false
	}
	select {
	case down <- m:
		return true
	case <-ctx.Done():
		return false
	case <-a.quit.Done():
		return false
	}
}

// blob requests a blob from the client. The reader fails at the end if the content does not match the digest.
func (a *server) blob(ctx context.Context, digest string) (io.ReadCloser, error) {
	d := newDelivery()
	a.mu.Lock()
	a.number++
	number := a.number
	a.needs[number] = d
	a.mu.Unlock()
	stop := context.AfterFunc(ctx, func() { d.end(ctx.Err()) })
	lost := context.AfterFunc(a.quit, func() { d.end(context.Cause(a.quit)) })
	done := func() {
		stop()
		lost()
		a.mu.Lock()
		delete(a.needs, number)
		a.mu.Unlock()
	}
	if !a.send(ctx, protocol.SessionDown{Need: digest, Number: number}) {
		done()
		return nil, fmt.Errorf("cannot fetch %s: the client disconnected", digest)
	}
	return resource.Verified(requestedBlob{d, done}, digest), nil
}

// requestKey requests a certificate or a secret from the client, and waits for the reply.
func (a *server) requestKey(ctx context.Context, q protocol.KeyRequest) ([]byte, error) {
	answer := make(chan protocol.KeyReply, 1)
	a.mu.Lock()
	a.number++
	q.Number = a.number
	a.asked[q.Number] = answer
	a.mu.Unlock()
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.asked, q.Number)
	}()
	what := "a certificate"
	if q.Secret != "" {
		what = "the secret " + q.Secret
	}
	if !a.send(ctx, protocol.SessionDown{Ask: &q}) {
		return nil, fmt.Errorf("cannot fetch %s: the client disconnected", what)
	}
	select {
	case g := <-answer:
		if g.Failed != "" {
			return nil, fmt.Errorf("requesting %s: %s", what, g.Failed)
		}
		return g.Content, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-a.quit.Done():
		return nil, fmt.Errorf("requesting %s: %w", what, context.Cause(a.quit))
	}
}

// Shared returns the files that control plane nodes share, if the client holds the lock. They reach other control plane
// nodes through the client's memory.
func (a *server) Shared(context.Context, *protocol.SharedRequest) (*protocol.SharedReply, error) {
	done, err := a.begin()
	if err != nil {
		return nil, err
	}
	defer done()
	paths := append(credential.SharedFiles(), rotation.RecordPath)
	for _, name := range pki.CAs() {
		paths = append(paths, credential.PKIDir+"/"+name+".key")
	}
	r := &protocol.SharedReply{Files: map[string][]byte{}}
	for _, path := range paths {
		content, err := gather.SharedContent(a.options.Env.Files, path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, explainError(err)
		default:
			r.Files[path] = content
		}
	}
	return r, nil
}

// requestedBlob is the reader of a blob that the agent requested.
type requestedBlob struct {
	*delivery
	done func()
}

func (a requestedBlob) Close() error {
	a.done()
	return a.delivery.Close()
}

// Put receives a blob that the agent requested.
func (a *server) Put(s grpc.ServerStream) error {
	m, _ := metadata.FromIncomingContext(s.Context())
	var number int
	if v := m.Get(protocol.NumberKey); len(v) == 1 {
		number, _ = strconv.Atoi(v[0])
	}
	a.mu.Lock()
	d := a.needs[number]
	a.mu.Unlock()
	if d == nil {
		return status.Error(codes.NotFound, "the blob is no longer needed")
	}
	for {
		var c protocol.Chunk
		err := s.RecvMsg(&c)
		if errors.Is(err, io.EOF) {
			d.end(io.EOF)
			return s.SendMsg(&protocol.PutReply{})
		}
		if err != nil {
			d.end(fmt.Errorf("the connection was lost during the transfer: %w", err))
			return err
		}
		if c.Failed != "" {
			d.end(errors.New(c.Failed))
			return s.SendMsg(&protocol.PutReply{})
		}
		if err := d.put(c.Received); err != nil {
			return status.Error(codes.Canceled, err.Error())
		}
	}
}

// observers is the number of steps that are observed concurrently. Observing mostly waits for disks and other services;
// a higher number would starve the workloads on a small host.
const observers = 4

// Observe observes all steps, several at a time.
func (a *server) Observe(ctx context.Context, r *protocol.ObserveRequest) (*protocol.ObserveReply, error) {
	env := a.env()
	boot, err := owned.BootID(env)
	if err != nil {
		return nil, explainError(err)
	}
	wanted := map[resource.ID]bool{}
	var steps []step
	for _, spec := range r.Steps {
		s, err := decodeStep(spec)
		if err != nil {
			return nil, explainError(err)
		}
		steps = append(steps, s)
		for _, each := range s.resources {
			wanted[each.ID()] = true
		}
	}
	o := plan.Observation{Resources: map[string]resource.Observed{}, Unhealthy: map[string]string{}}
	found := make([]plan.Observation, len(steps))
	looking, lookingCtx := errgroup.WithContext(ctx)
	looking.SetLimit(observers)
	for i, s := range steps {
		looking.Go(func() error {
			var err error
			found[i], err = a.observeStep(lookingCtx, env, s, boot)
			return err
		})
	}
	if err := looking.Wait(); ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		return nil, explainError(err)
	}
	for _, f := range found {
		maps.Copy(o.Resources, f.Resources)
		maps.Copy(o.Unhealthy, f.Unhealthy)
	}
	if o.Removals, err = a.owned.Unwanted(wanted); err == nil {
		o.Running, err = a.running(o.Removals)
	}
	return &protocol.ObserveReply{Observation: o}, explainError(err)
}

// observeStep observes the resources of a step in order, and then runs its probes.
func (a *server) observeStep(ctx context.Context, env *resource.Env, s step, boot string) (plan.Observation, error) {
	o := plan.Observation{Resources: map[string]resource.Observed{}, Unhealthy: map[string]string{}}
	for _, each := range s.resources {
		if ctx.Err() != nil {
			return o, ctx.Err()
		}
		id := each.ID()
		seen, err := each.Observe(ctx, env)
		if err != nil {
			o.Resources[id.String()] = resource.Observed{State: resource.Unknown, Reason: err.Error()}
			continue
		}
		pending, err := a.owned.Pending(each, boot)
		if err != nil {
			return o, err
		}
		seen.Pending = pending
		// always reported, because the plan decides whether it is triggered
		_, triggered := each.(resource.Triggered)
		if triggered || len(pending) > 0 || seen.Note+seen.Warning+seen.Blocked != "" || len(each.Diff(seen)) > 0 {
			o.Resources[id.String()] = seen
		}
	}
	for id, why := range check(ctx, env, s.ensures) {
		o.Unhealthy[id] = why.why
	}
	return o, nil
}

type step struct {
	resources []resource.Resource
	ensures   []resource.Probe
}

func decodeStep(spec protocol.StepSpec) (step, error) {
	var s step
	for _, e := range spec.Resources {
		r, err := kinds.Decode(e)
		if err != nil {
			return s, err
		}
		s.resources = append(s.resources, r)
	}
	var err error
	s.ensures, err = decodeProbes(spec.Ensures)
	return s, err
}

func decodeProbes(all []resource.Encoded) ([]resource.Probe, error) {
	var probes []resource.Probe
	for _, e := range all {
		p, err := kinds.DecodeProbe(e)
		if err != nil {
			return nil, err
		}
		probes = append(probes, p)
	}
	return probes, nil
}

type unhealthy struct {
	why      string
	hopeless bool
}

// check runs all probes concurrently, because each mostly waits for a response.
func check(ctx context.Context, env *resource.Env, probes []resource.Probe) map[string]unhealthy {
	answers := make([]unhealthy, len(probes))
	var asking sync.WaitGroup
	for i, p := range probes {
		asking.Go(func() {
			why, err := p.Check(ctx, env)
			if err != nil {
				answers[i] = unhealthy{err.Error(), true}
				return
			}
			answers[i] = unhealthy{why, false}
		})
	}
	asking.Wait()
	found := map[string]unhealthy{}
	for i, p := range probes {
		if answers[i] != (unhealthy{}) {
			found[p.ID().String()] = answers[i]
		}
	}
	return found
}

func (a *server) Check(ctx context.Context, r *protocol.CheckRequest) (*protocol.CheckReply, error) {
	probes, err := decodeProbes(r.Probes)
	if err != nil {
		return nil, explainError(err)
	}
	reply := &protocol.CheckReply{Unhealthy: map[string]string{}}
	for id, u := range check(ctx, a.env(), probes) {
		reply.Unhealthy[id] = u.why
		if u.hopeless {
			reply.Hopeless = append(reply.Hopeless, id)
		}
	}
	return reply, nil
}

// Look collects all reports concurrently, so that one unresponsive service does not delay the others.
func (a *server) Look(ctx context.Context, r *protocol.LookRequest) (*protocol.LookReply, error) {
	var reply protocol.LookReply
	var mu sync.Mutex
	var looking sync.WaitGroup
	for _, e := range r.Reports {
		report, err := kinds.DecodeReport(e)
		if err != nil {
			looking.Wait()
			return nil, explainError(err)
		}
		looking.Go(func() {
			value, err := report.Look(ctx, a.env())
			mu.Lock()
			defer mu.Unlock()
			reply.Found.Add(report.ID(), value, err)
		})
	}
	looking.Wait()
	return &reply, ctx.Err()
}

// Certify asks the Kubernetes API to sign a user certificate. It does not change the host, so it needs no lock.
func (a *server) Certify(ctx context.Context, r *protocol.CertifyRequest) (*protocol.CertifyReply, error) {
	certificate, err := r.Certificate.Issue(ctx, a.env())
	return &protocol.CertifyReply{Certificate: certificate}, explainError(err)
}

// Join creates a bootstrap token in the Kubernetes API. It does not change the host, so it needs no lock.
func (a *server) Join(ctx context.Context, r *protocol.JoinRequest) (*protocol.JoinReply, error) {
	made, err := r.Token.Make(ctx, a.env())
	return &protocol.JoinReply{Made: made}, explainError(err)
}

// begin must be called before any write. It fails if the lock is not held or the agent is shutting down.
func (a *server) begin() (done func(), err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.release == nil {
		return nil, status.Error(codes.PermissionDenied, "cannot change the host without holding its lock")
	}
	return a.engageLocked()
}

// engage registers work that the agent must wait for before it exits.
func (a *server) engage() (done func(), err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.engageLocked()
}

func (a *server) engageLocked() (done func(), err error) {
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
	if a.begins.Err() != nil {
		return status.Error(codes.Canceled, "the run was interrupted")
	}
	return nil
}

// Apply applies a step's resources in order. The current resource is finished even if the client disconnects.
func (a *server) Apply(r *protocol.ApplyRequest, s grpc.ServerStream) (err error) {
	done, err := a.begin()
	if err != nil {
		return err
	}
	defer done()
	st, err := decodeStep(r.Step)
	if err != nil {
		return explainError(err)
	}
	env := a.env()
	// Also interrupt waiting resources when the client cancels this call.
	begins, end := context.WithCancel(a.begins)
	defer end()
	defer context.AfterFunc(s.Context(), end)()
	env.Interrupted = begins.Done()
	boot, err := owned.BootID(env)
	if err != nil {
		return explainError(err)
	}
	var found []owned.Found
	// Record adopted resources even if a later one fails, because their original state is known only now.
	defer func() {
		if failed := a.owned.Adopt(found); err == nil {
			err = explainError(failed)
		}
	}()
	for _, each := range st.resources {
		if err := a.stopReason(s); err != nil {
			return err
		}
		id := each.ID()
		ended := announce(env, s, id)
		before, changed, err := a.applyResource(env, each, st.resources, boot)
		ended()
		if errors.Is(err, context.Canceled) && a.quit.Err() != nil {
			return a.stopReason(s) // the agent is shutting down; the client did not cancel
		}
		if err != nil {
			return explainError(fmt.Errorf("%s: %w", id, err))
		}
		if !changed && resource.Remembered(each) {
			found = append(found, owned.Found{Resource: each, Observed: before})
		}
		_ = s.SendMsg(&protocol.Progress{Resource: id, Phase: protocol.End, Changed: changed})
	}
	return nil
}

// applyResource applies a resource if it differs from the desired state, and verifies the result. It writes the host's
// records before making the change.
func (a *server) applyResource(env *resource.Env, r resource.Resource, step []resource.Resource,
	boot string) (before resource.Observed, changed bool, err error) {
	before, err = r.Observe(a.work, env)
	if err != nil {
		return before, false, err
	}
	if before.Blocked != "" {
		return before, false, resource.BlockedError{Reason: before.Blocked}
	}
	pending, err := a.owned.Pending(r, boot)
	if err != nil {
		return before, false, err
	}
	changes := r.Diff(before)
	if len(changes) == 0 && len(pending) == 0 {
		return before, false, nil
	}
	if resource.Remembered(r) {
		if err := a.owned.Add(r, before); err != nil {
			return before, false, fmt.Errorf("recording the previous state: %w", err)
		}
	}
	if resource.Triggers(changes) || len(pending) > 0 {
		if err := a.owned.Mark(r.ID(), step, boot); err != nil {
			return before, false, fmt.Errorf("recording pending restarts: %w", err)
		}
	}
	if t, ok := r.(resource.Triggered); ok && len(pending) > 0 {
		err = t.Fire(a.work, env, pending)
	} else {
		err = r.Apply(a.work, env, before)
	}
	if err != nil {
		return before, false, err
	}
	if err := a.owned.Unmark(r.ID()); err != nil {
		return before, false, err
	}
	now, err := r.Observe(a.work, env)
	if err != nil {
		return before, true, fmt.Errorf("verifying the result: %w", err)
	}
	if now.Blocked != "" {
		return before, true, resource.BlockedError{Reason: now.Blocked}
	}
	if left := r.Diff(now); len(left) > 0 {
		if e, ok := r.(resource.Explained); ok {
			if why := e.WhyNot(a.work, env); why != "" {
				return before, true, fmt.Errorf("applied, but the change does not persist: %s: %s", left[0], why)
			}
		}
		return before, true,
			fmt.Errorf("applied, but it still differs: %s. Check whether something else on the host reverts it",
				left[0])
	}
	return before, true, nil
}

// announce reports to the client that work on a resource starts, and forwards its progress messages until ended is
// called.
func announce(env *resource.Env, s grpc.ServerStream, id resource.ID) (ended func()) {
	forwarded := make(chan struct{})
	// Progress messages are dropped if necessary, so that a resource never waits for the client.
	messages := make(chan string, 1)
	go func() {
		defer close(forwarded)
		for m := range messages {
			_ = s.SendMsg(&protocol.Progress{Resource: id, Phase: protocol.At, Message: m})
		}
	}()
	env.Progress = func(message string) {
		select {
		case messages <- message:
		default:
		}
	}
	_ = s.SendMsg(&protocol.Progress{Resource: id, Phase: protocol.Begin})
	return func() {
		env.Progress = nil
		close(messages)
		<-forwarded
	}
}
