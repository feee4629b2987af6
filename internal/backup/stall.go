package backup

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

// movement ends a request of which nothing moves any more. TCP alone notices that after a quarter of an hour, and other
// control planes wait meanwhile.
type movement struct {
	ctx   context.Context
	stop  context.CancelCauseFunc
	timer *time.Timer
}

// watched is a request that ends if nothing of its body was taken for stallTime.
func watched(r *http.Request) (*http.Request, movement) {
	ctx, stop := context.WithCancelCause(r.Context())
	m := movement{ctx: ctx, stop: stop}
	m.timer = time.AfterFunc(stallTime, m.stalled)
	r = r.WithContext(ctx)
	if r.Body != nil {
		r.Body = sending{r.Body, m}
	}
	return r, m
}

func (m movement) stalled() { m.stop(fmt.Errorf("nothing moved for %v", stallTime)) }

// sent says that the answer began.
func (m movement) sent() { m.timer.Stop() }

// sending is the body of a request: each time that more is wanted, some was taken.
type sending struct {
	io.ReadCloser
	m movement
}

func (s sending) Read(b []byte) (int, error) {
	s.m.timer.Reset(stallTime)
	return s.ReadCloser.Read(b)
}

// receiving is the body of an answer. Who reads it may take their time.
type receiving struct {
	io.ReadCloser
	m movement
}

func (r receiving) Read(b []byte) (int, error) {
	watchdog := time.AfterFunc(stallTime, r.m.stalled)
	defer watchdog.Stop()
	n, err := r.ReadCloser.Read(b)
	if cause := context.Cause(r.m.ctx); err != nil && err != io.EOF && cause != nil {
		err = cause
	}
	return n, err
}

func (r receiving) Close() error {
	defer r.m.stop(nil)
	return r.ReadCloser.Close()
}
