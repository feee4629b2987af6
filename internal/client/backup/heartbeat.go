package backup

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// A lost heartbeat raises a false alarm, so it is retried. All attempts together delay a backup by 34 s at most.
const (
	heartbeatAttempts = 3
	heartbeatTimeout  = 10 * time.Second
	heartbeatPause    = 2 * time.Second
)

// sendHeartbeat requests the heartbeat URL, if there is one, and records the outcome. A failure is only a warning,
// because the backup exists.
func (h Host) sendHeartbeat(ctx context.Context, info Info) {
	if h.HeartbeatURL == "" {
		return
	}

	transport := http.DefaultTransport.(*http.Transport).Clone()
	defer transport.CloseIdleConnections()
	failure := heartbeat(ctx, transport, h.HeartbeatURL)
	if failure != nil {
		h.say("Warning: the request to backup.heartbeatURL failed: %v", failure)
	}

	run := Run{Time: time.Now(), Backup: info.Name}.failed(failure)
	if err := h.updateRecord(func(r *Record) { r.Heartbeat = run }); err != nil {
		h.say("Warning: cannot record the request to backup.heartbeatURL: %v", err)
	}
}

// heartbeat sends GET requests until one succeeds, and otherwise returns the last error. The error contains no part of
// the URL.
func heartbeat(ctx context.Context, transport http.RoundTripper, url string) error {
	// A redirect would pass the URL on as the referrer, and a login page at its end would look like a success.
	client := &http.Client{Transport: transport, Timeout: heartbeatTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

	failure := errors.New("the backup was interrupted") // remains if no attempt starts
	_ = wait.ExponentialBackoffWithContext(ctx, wait.Backoff{Steps: heartbeatAttempts, Duration: heartbeatPause},
		func(ctx context.Context) (done bool, _ error) {
			failure = requestOnce(ctx, client, url)
			return failure == nil, nil
		})
	return failure
}

func requestOnce(ctx context.Context, client *http.Client, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return errors.New("the URL is invalid")
	}
	response, err := client.Do(request)
	if err != nil {
		return errors.New(describeWithoutAddress(err))
	}

	defer func() { _ = response.Body.Close() }()
	if code := response.StatusCode; code < 200 || code > 299 {
		return fmt.Errorf("the server responded with %d %s", code, http.StatusText(code))
	}
	return checkPingAccepted(response.Body)
}

// checkPingAccepted returns an error if the body of a successful response says that Healthchecks has ignored the ping.
// It quotes no other body, which could repeat the URL.
func checkPingAccepted(body io.Reader) error {
	const maxBody = 64
	start, _ := io.ReadAll(io.LimitReader(body, maxBody)) // without a body, the status decides
	switch string(bytes.TrimSpace(start)) {
	case "OK (not found)":
		return errors.New("the server responded with 200 OK (not found): it has no check with this URL")
	case "OK (rate limited)":
		return errors.New("the server responded with 200 OK (rate limited): it ignored the request")
	}
	return nil
}

// describeWithoutAddress returns the cause of a failed request. The error's own text quotes the URL or its host name,
// which can also hold the token.
func describeWithoutAddress(err error) string {
	if _, is := errors.AsType[*net.DNSError](err); is {
		return "its host name cannot be resolved"
	}
	if _, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return "the server's certificate is not trusted, has expired, or is for another name"
	}
	if errno, is := errors.AsType[syscall.Errno](err); is {
		return errno.Error()
	}
	if network, is := errors.AsType[net.Error](err); is && network.Timeout() {
		return "no response within " + heartbeatTimeout.String()
	}
	return "the connection ended without an HTTP response"
}
