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
	n := a.needs[number]
	if n != nil {
		select {
		case n.answered <- cached:
		default:
		}
	}
	return n
}

// blob requests a blob from the client. The reader fails at the end if the content does not match the digest. Content
// that came from another host is verified before blob returns.
func (a *server) blob(ctx context.Context, digest string, progress func(string)) (io.ReadCloser, error) {
	n := &need{newDelivery(), make(chan bool, 1)}
	a.mu.Lock()
	a.number++
	number := a.number
	a.needs[number] = n
	a.mu.Unlock()

	stop := context.AfterFunc(ctx, func() { n.end(ctx.Err()) })
	lost := context.AfterFunc(a.quit, func() { n.end(context.Cause(a.quit)) })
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
	if !a.awaitAnswer(n, digest, progress) {
		return resource.Verified(requestedBlob{n.delivery, done}, digest), nil
	}

	done()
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
			message = fmt.Sprintf("receiving %s, %d %%", units.BytesSize(float64(size)), 5*(20*received/size))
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

// Put receives a blob that the agent requested.
func (a *server) Put(s grpc.ServerStream) error {
	m, _ := metadata.FromIncomingContext(s.Context())
	var number int
	if v := m.Get(protocol.NumberKey); len(v) == 1 {
		number, _ = strconv.Atoi(v[0])
	}
	d := a.answer(number, false)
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
