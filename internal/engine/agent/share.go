package agent

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// SharedBlobs is a Blobs that can also deliver content through other hosts.
type SharedBlobs interface {
	Blobs
	// Deliver reports whether it has put a blob into the agent's cache. If not, the client sends the blob itself.
	Deliver(ctx context.Context, to *Client, digest string) bool
}

// Name returns the name of the host.
func (c *Client) Name() string { return c.host }

// Listen makes the agent serve its cached blobs to other agents. The caller must hold the host's lock.
func (c *Client) Listen(ctx context.Context, r protocol.ListenRequest) error {
	return c.call(ctx, "Listen", &r, &protocol.ListenReply{})
}

// Fetch makes the agent copy a blob from another agent into its cache. The request's minimum rate limits the time that
// this takes. The caller must hold the host's lock.
func (c *Client) Fetch(ctx context.Context, r protocol.FetchRequest) (protocol.CacheReply, error) {
	var reply protocol.CacheReply
	err := c.grpc.Invoke(ctx, methodPath("Fetch"), &r, &reply)
	return reply, c.explain(err)
}

// Upload sends a blob into the agent's cache. The caller must hold the host's lock.
func (c *Client) Upload(ctx context.Context, b protocol.Blob, content io.Reader) (protocol.CacheReply, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var reply protocol.CacheReply
	s, err := c.grpc.NewStream(ctx, &grpc.StreamDesc{StreamName: "Upload", ClientStreams: true}, methodPath("Upload"))
	if err != nil {
		return reply, c.explain(err)
	}
	if err := s.SendMsg(&b); err != nil && !errors.Is(err, io.EOF) {
		return reply, c.explain(err)
	}

	sendChunks(s, content)
	_ = s.CloseSend() // it never fails
	err = s.RecvMsg(&reply)
	return reply, c.explain(err)
}
