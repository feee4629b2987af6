package server

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// listenForBeats shuts the agent down if the client sends no heartbeat for protocol.BeatTimeout.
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
			a.shutDown(fmt.Errorf("no heartbeat from the client for %s", protocol.BeatTimeout))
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
	var sender sync.WaitGroup
	sender.Go(func() { forwardToClient(ctx, down, s) })
	defer sender.Wait()
	defer cancel()

	for {
		var m protocol.SessionUp
		if err := s.RecvMsg(&m); err != nil {
			a.shutDown(errors.New("the session ended"))
			return nil
		}

		// Every message counts as a heartbeat.
		select {
		case a.beat <- struct{}{}:
		default:
		}
		if !a.handleMessage(ctx, m) {
			return nil
		}
	}
}

// forwardToClient sends messages on a stream until that fails or ctx ends.
func forwardToClient(ctx context.Context, messages <-chan protocol.SessionDown, s grpc.ServerStream) {
	for {
		select {
		case m := <-messages:
			if s.SendMsg(&m) != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// handleMessage acts on a message from the client. It returns false if a reply could not be sent.
func (a *server) handleMessage(ctx context.Context, m protocol.SessionUp) bool {
	switch {
	case m.Finish:
		a.stopStarting()
	case m.Lock != nil:
		reply := a.lock(*m.Lock)
		reply.Answer = m.Question
		return a.send(ctx, reply)
	case m.Given != nil: // the reply to a request for a certificate or a secret
		a.deliverKey(*m.Given)
	case m.Cached != 0: // the number of a blob request that the cache can now answer
		a.answer(m.Cached, true /* cached */)
	case m.Unlock:
		a.unlock()
		return a.send(ctx, protocol.SessionDown{Answer: m.Question})
	}
	return true
}

// deliverKey passes a reply to the call of requestKey that waits for it, if there is one.
func (a *server) deliverKey(reply protocol.KeyReply) {
	a.mu.Lock()
	waiting := a.keyRequests[reply.Number]
	delete(a.keyRequests, reply.Number)
	a.mu.Unlock()

	if waiting != nil {
		waiting <- reply // the channel is buffered
	}
}

// lock tries to acquire the host's lock, and returns the reply to the client. An empty reply means success.
func (a *server) lock(holder protocol.Holder) protocol.SessionDown {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.release != nil { // this session already holds the lock
		return protocol.SessionDown{}
	}

	release, busy, err := a.options.Lock.TryLock(holder)
	switch {
	case err != nil:
		return protocol.SessionDown{Failed: err.Error()}
	case busy != nil:
		return protocol.SessionDown{Busy: busy}
	}
	a.release = release
	return protocol.SessionDown{}
}

// send sends a message to the client, and reports whether it could.
func (a *server) send(ctx context.Context, m protocol.SessionDown) bool {
	a.mu.Lock()
	down := a.down
	a.mu.Unlock()
	if down == nil { // the session has not started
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

// requestKey requests a certificate or a secret from the client, and waits for the reply.
func (a *server) requestKey(ctx context.Context, request protocol.KeyRequest) ([]byte, error) {
	answer := make(chan protocol.KeyReply, 1)
	a.mu.Lock()
	a.lastRequest++
	request.Number = a.lastRequest
	a.keyRequests[request.Number] = answer
	a.mu.Unlock()
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.keyRequests, request.Number)
	}()

	what := "a certificate"
	if request.Secret != "" {
		what = "the secret " + request.Secret
	}
	if !a.send(ctx, protocol.SessionDown{Ask: &request}) {
		return nil, fmt.Errorf("cannot fetch %s: the client disconnected", what)
	}

	select {
	case reply := <-answer:
		if reply.Failed != "" {
			return nil, fmt.Errorf("requesting %s: %s", what, reply.Failed)
		}
		return reply.Content, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-a.quit.Done():
		return nil, fmt.Errorf("requesting %s: %w", what, context.Cause(a.quit))
	}
}
