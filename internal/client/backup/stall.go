package backup

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

// stallWatch cancels a request whose transfer makes no progress. TCP alone would take 15 minutes to notice, and other
// control plane nodes would wait for the backup lock all that time.
type stallWatch struct {
	ctx   context.Context
	stop  context.CancelCauseFunc
	timer *time.Timer
}

// watchForStall returns a copy of r that is cancelled if none of its body is sent for stallTime.
func watchForStall(r *http.Request) (*http.Request, stallWatch) {
	ctx, stop := context.WithCancelCause(r.Context())
	m := stallWatch{ctx: ctx, stop: stop}
	m.timer = time.AfterFunc(stallTime, m.stalled)
	r = r.WithContext(ctx)
	if r.Body != nil {
		r.Body = requestBody{r.Body, m}
	}
	return r, m
}

func (m stallWatch) stalled() { m.stop(fmt.Errorf("transfer stalled for %v", stallTime)) }

// sent stops the upload timer once the response has started.
func (m stallWatch) sent() { m.timer.Stop() }

// requestBody resets the stall timer on each read, because a read means that the previous data was sent.
type requestBody struct {
	io.ReadCloser
	m stallWatch
}

func (s requestBody) Read(b []byte) (int, error) {
	s.m.timer.Reset(stallTime)
	return s.ReadCloser.Read(b)
}

// responseBody cancels the request if a single read blocks for stallTime. Time between reads does not count.
type responseBody struct {
	io.ReadCloser
	m stallWatch
}

func (r responseBody) Read(b []byte) (int, error) {
	watchdog := time.AfterFunc(stallTime, r.m.stalled)
	defer watchdog.Stop()
	n, err := r.ReadCloser.Read(b)
	if cause := context.Cause(r.m.ctx); err != nil && err != io.EOF && cause != nil {
		err = cause
	}
	return n, err
}

func (r responseBody) Close() error {
	defer r.m.stop(nil)
	return r.ReadCloser.Close()
}
