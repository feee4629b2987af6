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
	// HealthTime limits a health check. An API server's readiness check waits up to 2 s for etcd
	// (--etcd-readycheck-timeout), so the limit must be well above that, or a busy server would count as down.
	HealthTime = 5 * time.Second
	// headStart is the delay before the next server is also tried. A healthy server responds within a few milliseconds.
	headStart = 250 * time.Millisecond
)

// pick returns the first server that reports ready. It checks the servers in order, and starts the next check when one
// fails or at every headStart interval, so that an unreachable server hardly delays the others.
func pick(ctx context.Context, client *http.Client, servers []string) (string, error) {
	type answer struct {
		server int
		err    error
	}
	answers := make(chan answer, len(servers))
	var checks sync.WaitGroup
	defer checks.Wait()

	checkCtx, cancel := context.WithCancel(ctx)
	defer cancel()

	started := 0
	checkNext := func() {
		if started < len(servers) {
			i := started
			started++
			checks.Go(func() { answers <- answer{server: i, err: ready(checkCtx, client, servers[i])} })
		}
	}

	checkNext()
	tick := time.NewTicker(headStart)
	defer tick.Stop()

	unreachable := &UnreachableError{Reasons: make([]string, len(servers))}
	for answered := 0; answered < len(servers); {
		select {
		case a := <-answers:
			if a.err == nil {
				return servers[a.server], nil
			}
			unreachable.Reasons[a.server] = servers[a.server] + ": " + a.err.Error()
			answered++
			checkNext()
		case <-tick.C:
			checkNext()
		}
	}

	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	return "", unreachable
}

// ready checks a server's /readyz, and returns the reason if it is not ready.
func ready(ctx context.Context, client *http.Client, server string) error {
	checkCtx, cancel := context.WithTimeout(ctx, HealthTime)
	defer cancel()

	request, err := http.NewRequestWithContext(checkCtx, http.MethodGet,
		"https://"+server+"/readyz?"+cluster.WithoutEvents, nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if checkCtx.Err() != nil && ctx.Err() == nil { // this check's own timeout, not the caller's
		return fmt.Errorf("no response within %s", HealthTime)
	}
	if err != nil {
		return rootCause(err)
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode == http.StatusOK {
		return nil
	}

	// If reading the body fails, the status alone is reported.
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxHealth))
	return errors.New("it is not ready: " + Unhealthy(response.Status, body))
}

// maxHealth is the size limit of a health response in bytes. An API server sends about 3 KB.
const maxHealth = 64 << 10

// Unhealthy summarizes a failed health response. It returns the failing checks ("[-]etcd failed: reason withheld", as
// written by API servers, kubelets and etcd), or else the status ("500 Internal Server Error") and the first line of
// the body.
func Unhealthy(status string, body []byte) string {
	var failedChecks []string
	for line := range strings.Lines(string(body)) {
		if check, ok := strings.CutPrefix(strings.TrimSpace(line), "[-]"); ok {
			failedChecks = append(failedChecks, strings.TrimSuffix(check, ": reason withheld"))
		}
	}

	firstLine, _, _ := strings.Cut(strings.TrimSpace(string(body)), "\n")
	switch {
	case len(failedChecks) > 0:
		return strings.Join(failedChecks, ", ")
	case firstLine == "" || strings.HasPrefix(firstLine, "{"): // a JSON object from the API
		return status
	}
	return status + ": " + firstLine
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
