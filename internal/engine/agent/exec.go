package agent

import (
	"context"
	"errors"

	"google.golang.org/grpc"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Exec runs a user's command on the host. Canceling ctx kills it. A host of another cluster returns a BlockedError.
func (c *Client) Exec(ctx context.Context, request protocol.ExecRequest) (protocol.ExecReply, error) {
	ctx, cancel := context.WithTimeout(ctx, request.Timeout+protocol.BeatTimeout)
	defer cancel()
	var reply protocol.ExecReply
	limit := grpc.MaxCallRecvMsgSize(3*request.Keep + 1024) // two streams in base64, and the other fields
	err := c.explain(c.grpc.Invoke(ctx, methodPath("Exec"), &request, &reply, limit))
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("the command timed out and could not be killed; check the host for a hanging disk or mount")
	}
	return reply, err
}
