package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/docker/go-units"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// need is a request for a blob.
type need struct {
	*delivery
	// answered receives the client's answer: true if the blob is in the cache, and false if a Put call delivers it.
	answered chan bool
}

// answer passes the client's answer to the request with the given number. It returns nil if there is no such request.
func (a *server) answer(number int, cached bool) *need {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := a.blobRequests[number]
	if n != nil {
		select {
		case n.answered <- cached:
		default: // an earlier answer is still waiting
		}
	}
	return n
}

// blob requests a blob from the client. The reader fails at the end if the content does not match the digest. Content
// that came from another host is verified before blob returns.
func (a *server) blob(ctx context.Context, digest string, progress func(string)) (io.ReadCloser, error) {
	request := &need{delivery: newDelivery(), answered: make(chan bool, 1)}
	a.mu.Lock()
	a.lastRequest++
	number := a.lastRequest
	a.blobRequests[number] = request
	a.mu.Unlock()

	stopWatchingCtx := context.AfterFunc(ctx, func() { request.end(ctx.Err()) })
	stopWatchingQuit := context.AfterFunc(a.quit, func() { request.end(context.Cause(a.quit)) })
	release := func() {
		stopWatchingCtx()
		stopWatchingQuit()
		a.mu.Lock()
		delete(a.blobRequests, number)
		a.mu.Unlock()
	}

	if !a.send(ctx, protocol.SessionDown{Need: digest, Number: number}) {
		release()
		return nil, fmt.Errorf("cannot fetch %s: the client disconnected", digest)
	}
	if cached := a.awaitAnswer(request, digest, progress); !cached {
		// A Put call streams the content. If the request has ended instead, the first read returns the reason.
		return resource.Verified(requestedBlob{delivery: request.delivery, done: release}, digest), nil
	}

	release()
	content, err := a.cache.Open(digest)
	if err != nil {
		return nil, err
	}
	return io.NopCloser(content), nil
}

// awaitAnswer waits until the client answers a request or the request ends, and reports whether the blob is cached.
func (a *server) awaitAnswer(n *need, digest string, progress func(string)) (cached bool) {
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()
	for last := ""; ; {
		select {
		case cached := <-n.answered:
			return cached
		case <-n.ended:
			return false
		case <-tick.C:
		}

		message := "waiting for another host to receive the bundle"
		if received, size := a.cache.Progress(digest); size > 0 {
			percent := 5 * (20 * received / size) // in steps of 5, which limits the number of messages
			message = fmt.Sprintf("receiving %s, %d %%", units.BytesSize(float64(size)), percent)
		}
		if message != last {
			last = message
			progress(message)
		}
	}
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

// Put receives a blob that the agent requested, and passes its chunks to the waiting reader. The call's metadata holds
// the number of the request.
func (a *server) Put(s grpc.ServerStream) error {
	header, _ := metadata.FromIncomingContext(s.Context())
	var number int
	if v := header.Get(protocol.NumberKey); len(v) == 1 {
		number, _ = strconv.Atoi(v[0]) // an invalid number becomes 0, which no request has
	}
	request := a.answer(number, false /* cached */)
	if request == nil {
		return status.Error(codes.NotFound, "the blob is no longer needed")
	}

	for {
		var chunk protocol.Chunk
		err := s.RecvMsg(&chunk)
		if errors.Is(err, io.EOF) {
			request.end(io.EOF)
			return s.SendMsg(&protocol.PutReply{})
		}
		if err != nil {
			request.end(fmt.Errorf("the connection was lost during the transfer: %w", err))
			return err
		}

		if chunk.Failed != "" { // the client could not read the blob
			request.end(errors.New(chunk.Failed))
			return s.SendMsg(&protocol.PutReply{})
		}
		if err := request.put(chunk.Received); err != nil {
			return status.Error(codes.Canceled, err.Error())
		}
	}
}
