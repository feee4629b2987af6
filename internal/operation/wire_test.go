package operation_test

import (
	"errors"
	"io"
	"sync"
	"time"
)

// newWire returns the two ends of an in-memory connection. Writes never block and arrive in order, each after its own
// delay. A nil delay function means no delay.
func newWire(there, back func() time.Duration) (a, b *wireEnd) {
	up := newFlow(there)
	down := newFlow(back)
	return &wireEnd{in: up, out: down}, &wireEnd{in: down, out: up}
}

// wireEnd is one end of an in-memory connection.
type wireEnd struct{ in, out *flow }

func (e *wireEnd) Read(p []byte) (int, error) { return e.in.read(p) }

func (e *wireEnd) Write(p []byte) (int, error) { return e.out.write(p) }

// Close closes the connection. The other end can still read the data in transit.
func (e *wireEnd) Close() error {
	e.in.end(io.ErrClosedPipe, true)
	e.out.end(io.EOF, false)
	return nil
}

// cut breaks the connection at both ends immediately. Data in transit is lost.
func (e *wireEnd) cut() {
	e.in.end(errCut, true)
	e.out.end(errCut, true)
}

// silentFor is the time after which a stalled connection is abandoned. It matches internal/client/ssh, which closes a
// connection when a keepalive gets no response for three intervals.
const silentFor = 20 * time.Second

// silence drops everything that either end writes from now on. Neither end notices until silentFor has passed.
func (e *wireEnd) silence() {
	e.in.silence()
	e.out.silence()
	time.AfterFunc(silentFor, e.cut)
}

var errCut = errors.New("connection reset by peer")

// flow is one direction of a connection.
type flow struct {
	delay func() time.Duration

	mu     sync.Mutex
	pieces []piece
	last   time.Time // when the most recently written data arrives
	err    error     // returned to the reader once all data is read
	ended  chan struct{}
	silent bool
	wrote  chan struct{} // signals that new data was written
}

type piece struct {
	at   time.Time
	data []byte
}

func newFlow(delay func() time.Duration) *flow {
	return &flow{delay: delay, ended: make(chan struct{}), wrote: make(chan struct{}, 1)}
}

func (f *flow) write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.err != nil:
		return 0, io.ErrClosedPipe
	case f.silent:
		return len(p), nil
	}

	var at time.Time
	if f.delay != nil {
		at = time.Now().Add(f.delay())
		if at.Before(f.last) {
			at = f.last
		}
		f.last = at
	}

	f.pieces = append(f.pieces, piece{at, append([]byte(nil), p...)})
	select {
	case f.wrote <- struct{}{}:
	default:
	}
	return len(p), nil
}

func (f *flow) read(p []byte) (int, error) {
	for {
		f.mu.Lock()
		wait := time.Duration(-1)
		if len(f.pieces) > 0 {
			first := &f.pieces[0]
			if f.delay != nil {
				wait = time.Until(first.at)
			}
			if wait <= 0 {
				n := copy(p, first.data)
				first.data = first.data[n:]
				if len(first.data) == 0 {
					f.pieces[0] = piece{}
					f.pieces = f.pieces[1:]
				}
				f.mu.Unlock()
				return n, nil
			}
		}

		if f.err != nil && len(f.pieces) == 0 {
			defer f.mu.Unlock()
			return 0, f.err
		}

		ended := f.ended
		if f.err != nil {
			ended = nil // the flow is already closed; deliver the data in transit first
		}
		f.mu.Unlock()
		var arrived <-chan time.Time
		if wait > 0 {
			arrived = time.After(wait)
		}

		select {
		case <-arrived:
		case <-f.wrote:
		case <-ended:
		}
	}
}

// end closes one direction of the connection with the error that the reader will get. The reader first gets the data in
// transit, unless the caller asks to drop that data.
func (f *flow) end(err error, lose bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if lose {
		f.pieces = nil
	}

	if f.err == nil {
		f.err = err
		close(f.ended)
	} else if lose {
		select { // wake a reader that is waiting for the dropped data
		case f.wrote <- struct{}{}:
		default:
		}
	}
}

func (f *flow) silence() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.silent = true
	f.pieces = nil
}
