package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
)

const (
	// answerTime is the timeout of each request. A healthy member responds in milliseconds. A member without quorum
	// returns an error after 7 s, or never responds.
	answerTime = 3 * time.Second
	// electionTime is how long a missing leader is tolerated. Members notice the loss of their leader within 1 to 2 s,
	// and need that long again if no candidate wins.
	electionTime = 5 * time.Second
	// electionPause is the time between retries while a member has no leader.
	electionPause = 100 * time.Millisecond
	// pingTime sets the gRPC keepalive interval and timeout. Keepalives detect a member that has lost power, which does
	// not close its connections. etcd rejects frequent pings, so the interval matches that of kube-apiserver.
	pingTime = 30 * time.Second
)

// withConnection calls do with a new connection to the member at a URL, and then closes it. Like API servers, it uses
// no proxy.
func withConnection(config *tls.Config, member string, do func(c *grpc.ClientConn) error) error {
	u, err := url.Parse(member)
	if err != nil {
		return err
	}
	c, err := grpc.NewClient("passthrough:///"+u.Host, grpc.WithTransportCredentials(credentials.NewTLS(config)),
		grpc.WithNoProxy(), grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingTime, Timeout: pingTime}))
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	return do(c)
}

// call makes a request with the default timeout. It translates etcd's errors with translateError.
func call[Asked, Answer any](ctx context.Context,
	method func(context.Context, Asked, ...grpc.CallOption) (Answer, error), request Asked) (Answer, error) {
	return callWithin(ctx, answerTime, method, request)
}

// callWithin makes a gRPC request that may take up to limit. It translates etcd's errors with translateError.
func callWithin[Asked, Answer any](ctx context.Context, limit time.Duration,
	method func(context.Context, Asked, ...grpc.CallOption) (Answer, error), request Asked) (Answer, error) {
	callCtx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	response, err := method(callCtx, request)
	switch {
	case err == nil:
		return response, nil
	case ctx.Err() != nil:
		return response, ctx.Err()
	case errors.Is(callCtx.Err(), context.DeadlineExceeded):
		return response, fmt.Errorf("no response within %v", limit)
	}
	return response, translateError(err)
}

// read is like call, for read-only requests that need a leader. During an election, even a healthy member rejects them,
// either immediately or when the leader changes, so read retries.
func read[Asked, Answer any](
	ctx context.Context, method func(context.Context, Asked, ...grpc.CallOption) (Answer, error), request Asked,
) (Answer, error) {
	deadline := time.NewTimer(electionTime)
	defer deadline.Stop()
	tick := time.NewTicker(electionPause)
	defer tick.Stop()

	for {
		response, err := call(ctx, method, request)
		if !errors.Is(err, errNoLeader) && !errors.Is(err, errLeaderChanged) {
			return response, err
		}
		select {
		case <-tick.C:
		case <-deadline.C:
			return response, err
		case <-ctx.Done():
			return response, ctx.Err()
		}
	}
}

// errorText returns the message of a gRPC error without transport details.
func errorText(err error) string {
	grpcStatus := status.Convert(err)
	if grpcStatus.Code() != codes.Unavailable {
		return strings.TrimPrefix(grpcStatus.Message(), "etcdserver: ")
	}

	// Keep only the innermost cause of a message such as:
	// connection error: desc = "transport: Error while dialing: dial tcp 10.0.0.1:2379: connect: connection refused"
	message := grpcStatus.Message()
	for _, wrapper := range []string{`desc = "`, "transport: ", "Error while dialing: ",
		"authentication handshake failed: ", "etcdserver: "} {
		if _, rest, found := strings.Cut(message, wrapper); found {
			message = rest
		}
	}
	return strings.TrimSuffix(message, `"`)
}
