package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/client/agent/protocol"
	"github.com/kubewright/kubewright/internal/resource"
)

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
