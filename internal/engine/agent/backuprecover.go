package agent

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	"github.com/kubewright/kubewright/internal/resource/kube/objectrecovery"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// RecoverObjects creates objects again from a backup, if confirm accepts the preview. The outcome is nil if the host
// has reported none, and may accompany an error.
func (c *Client) RecoverObjects(ctx context.Context, place, name string, wanted objectrecovery.Request, by Holder,
	said func(string), confirm func(preview objectrecovery.Report) bool) (outcome *objectrecovery.Report, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	s, err := c.grpc.NewStream(ctx, &grpc.StreamDesc{StreamName: "Recover", ServerStreams: true, ClientStreams: true},
		methodPath("Recover"))
	if err != nil {
		return nil, c.explain(err)
	}

	err = s.SendMsg(&protocol.RecoverRequest{Name: name, Place: place, Wanted: wanted, By: by})
	// If sending ends with io.EOF, the call is over, and receiving returns its status.
	for err == nil || errors.Is(err, io.EOF) {
		var reply protocol.RecoverReply
		switch err = s.RecvMsg(&reply); {
		case errors.Is(err, io.EOF):
			return outcome, nil
		case err != nil:
		case reply.Missing != nil:
			return nil, *reply.Missing
		case reply.Outcome != nil:
			outcome = reply.Outcome
		case reply.Preview == nil:
			said(reply.Said)
		case confirm(*reply.Preview):
			err = s.SendMsg(&protocol.RecoverConfirmation{})
		default:
			err = s.CloseSend()
		}
	}
	return outcome, c.explain(err)
}
