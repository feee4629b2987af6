package kube

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
)

const (
	// readyTime is the timeout of a readiness check.
	readyTime = 2 * time.Second
	// headStart is the delay before the next server is also tried. A healthy server responds within a few milliseconds.
	headStart = 250 * time.Millisecond
)

// pick returns the first server that is ready. An unreachable server does not delay the others.
func pick(ctx context.Context, h *http.Client, servers []string) (string, error) {
	type answer struct {
		server int
		err    error
	}
	answers := make(chan answer, len(servers))
	var asking sync.WaitGroup
	defer asking.Wait()

	ctxAll, cancel := context.WithCancel(ctx)
	defer cancel()

	asked := 0
	next := func() {
		if asked < len(servers) {
			i := asked
			asked++
			asking.Go(func() { answers <- answer{i, ready(ctxAll, h, servers[i])} })
		}
	}

	next()
	tick := time.NewTicker(headStart)
	defer tick.Stop()

	failed := &UnreachableError{Reasons: make([]string, len(servers))}
	for answered := 0; answered < len(servers); {
		select {
		case a := <-answers:
			if a.err == nil {
				return servers[a.server], nil
			}
			failed.Reasons[a.server] = servers[a.server] + ": " + a.err.Error()
			answered++
			next()
		case <-tick.C:
			next()
		}
	}

	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	return "", failed
}

// ready checks a server's /readyz, and returns the reason if it is not ready.
func ready(ctx context.Context, h *http.Client, server string) error {
	limited, cancel := context.WithTimeout(ctx, readyTime)
	defer cancel()

	r, err := http.NewRequestWithContext(limited, http.MethodGet, "https://"+server+"/readyz?"+cluster.WithoutEvents,
		nil)
	if err != nil {
		return err
	}
	answer, err := h.Do(r)
	if limited.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("no response within %s", readyTime)
	}
	if err != nil {
		return rootCause(err)
	}
	defer func() { _ = answer.Body.Close() }()

	if answer.StatusCode == http.StatusOK {
		return nil
	}

	// if reading fails, the status alone is reported
	body, _ := io.ReadAll(io.LimitReader(answer.Body, maxHealth))
	return errors.New("it is not ready: " + Unhealthy(answer.Status, body))
}

// maxHealth is the size limit of a health response in bytes. An API server sends about 3 KB.
const maxHealth = 64 << 10

// Unhealthy summarizes a failed health response. It returns the failing checks ("[-]etcd failed: reason withheld", as
// written by API servers, kubelets and etcd), or else the status ("500 Internal Server Error") and the first line of
// the body.
func Unhealthy(status string, body []byte) string {
	var failed []string
	for line := range strings.Lines(string(body)) {
		if check, ok := strings.CutPrefix(strings.TrimSpace(line), "[-]"); ok {
			failed = append(failed, strings.TrimSuffix(check, ": reason withheld"))
		}
	}

	first, _, _ := strings.Cut(strings.TrimSpace(string(body)), "\n")
	switch {
	case len(failed) > 0:
		return strings.Join(failed, ", ")
	case first == "" || strings.HasPrefix(first, "{"): // a JSON object from the API
		return status
	}
	return status + ": " + first
}

// rootCause strips the request's method and URL from an error.
func rootCause(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		if u.Timeout() {
			return errors.New("the request timed out")
		}
		err = u.Err
	}
	if o, ok := errors.AsType[*net.OpError](err); ok && o.Op == "dial" {
		return o.Err
	}
	return err
}
