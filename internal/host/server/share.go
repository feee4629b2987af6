package server

import (
	"context"
	"errors"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/host/peer"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Listen serves the cached blobs to other agents of the run, until the session ends.
func (a *server) Listen(ctx context.Context, r *protocol.ListenRequest) (*protocol.ListenReply, error) {
	if ip := r.Address.Addr(); !ip.IsValid() || ip.Unmap().IsUnspecified() {
		return nil, status.Error(codes.InvalidArgument, "the host has no node address")
	}
	done, err := a.beginWithHostLock()
	if err != nil {
		return nil, err
	}

	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", r.Address.String())
	if err != nil {
		done()
		return nil, explainError(err)
	}

	go func() { // the agent does not exit until done is called
		defer done()
		_ = peer.Serve(a.quit, l, r.Key, a.cache.Open) // after a failure, other hosts use another source
	}()
	return &protocol.ListenReply{}, nil
}

// Fetch copies a blob from another agent into the cache.
func (a *server) Fetch(ctx context.Context, r *protocol.FetchRequest) (*protocol.CacheReply, error) {
	done, err := a.beginWithHostLock()
	if err != nil {
		return nil, err
	}
	defer done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(a.quit, cancel)()
	reply := a.cache.Fetch(ctx, *r)
	return &reply, nil
}

// Upload receives a blob from the client into the cache. The first message describes the blob, and chunks follow.
func (a *server) Upload(s grpc.ServerStream) error {
	done, err := a.beginWithHostLock()
	if err != nil {
		return err
	}
	// The agent does not wait for this call before it exits: only the end of the connection interrupts a read.
	done()
	var b protocol.Blob
	if err := s.RecvMsg(&b); err != nil {
		return err
	}
	reply := a.cache.Add(b, &chunkReader{stream: s})
	return s.SendMsg(&reply)
}

// chunkReader reads the content of the chunks in a stream.
type chunkReader struct {
	stream grpc.ServerStream
	chunk  protocol.Chunk
}

func (r *chunkReader) Read(b []byte) (int, error) {
	for r.chunk.Received == nil || r.chunk.Received.Remaining() == 0 {
		r.chunk = protocol.Chunk{}
		if err := r.stream.RecvMsg(&r.chunk); err != nil {
			return 0, err
		}
		if r.chunk.Failed != "" {
			return 0, errors.New(r.chunk.Failed)
		}
	}
	return r.chunk.Received.Read(b)
}
