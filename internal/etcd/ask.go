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
	"google.golang.org/grpc/status"
)

const (
	// answerTime is how long a member may take for each question. A healthy one answers in milliseconds; without a
	// quorum it says so after 7 s, or never.
	answerTime = 3 * time.Second
	// electionTime is how long members may be without a leader before that counts. They notice within 1 to 2 s that
	// theirs is gone, and need as long again if no candidate wins.
	electionTime = 5 * time.Second
	// electionPause is between asking a member that has no leader and asking it again.
	electionPause = 100 * time.Millisecond
)

// connected does something with a connection to the member at a URL, which is for that alone. No proxy is on the way,
// as API servers ask none.
func connected(config *tls.Config, member string, do func(c *grpc.ClientConn) error) error {
	u, err := url.Parse(member)
	if err != nil {
		return err
	}
	c, err := grpc.NewClient("passthrough:///"+u.Host, grpc.WithTransportCredentials(credentials.NewTLS(config)),
		grpc.WithNoProxy())
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	return do(c)
}

// ask has a member answer in time. What etcd refuses is an error of refusal.
func ask[Asked, Answer any](ctx context.Context, by func(context.Context, Asked, ...grpc.CallOption) (Answer, error),
	asked Asked) (Answer, error) {
	return askWithin(ctx, answerTime, by, asked)
}

// askWithin is ask for what takes another time.
func askWithin[Asked, Answer any](ctx context.Context, limit time.Duration,
	by func(context.Context, Asked, ...grpc.CallOption) (Answer, error), asked Asked) (Answer, error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answer, err := by(limited, asked)
	switch {
	case err == nil:
		return answer, nil
	case ctx.Err() != nil:
		return answer, ctx.Err()
	case errors.Is(limited.Err(), context.DeadlineExceeded):
		return answer, fmt.Errorf("it does not answer within %v", limit)
	}
	return answer, refusal(err)
}

// read is ask for questions that need a leader and change nothing. During an election a member refuses them, at once or
// as soon as another one leads, although it is healthy: it is asked again.
func read[Asked, Answer any](
	ctx context.Context, by func(context.Context, Asked, ...grpc.CallOption) (Answer, error), asked Asked,
) (Answer, error) {
	over := time.NewTimer(electionTime)
	defer over.Stop()
	tick := time.NewTicker(electionPause)
	defer tick.Stop()
	for {
		answer, err := ask(ctx, by, asked)
		if !errors.Is(err, errNoLeader) && !errors.Is(err, errLeaderChanged) {
			return answer, err
		}
		select {
		case <-tick.C:
		case <-over.C:
			return answer, err
		case <-ctx.Done():
			return answer, ctx.Err()
		}
	}
}

// plainly is what an error of gRPC means, for error messages.
func plainly(err error) string {
	said := status.Convert(err)
	if said.Code() != codes.Unavailable {
		return strings.TrimPrefix(said.Message(), "etcdserver: ")
	}
	// "connection error: desc = \"transport: Error while dialing: dial tcp 10.0.0.1:2379: connect: connection
	// refused\""
	why := said.Message()
	for _, before := range []string{`desc = "`, "transport: ", "Error while dialing: ",
		"authentication handshake failed: ", "etcdserver: "} {
		if _, rest, found := strings.Cut(why, before); found {
			why = rest
		}
	}
	return strings.TrimSuffix(why, `"`)
}
