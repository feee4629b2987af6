package server

import (
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc/mem"
)

// delivery passes a blob from the client to its reader. Chunks are read directly from gRPC's buffers, and a few can
// queue up. An io.Pipe would switch goroutines for each of the reader's many small reads.
type delivery struct {
	pieces  chan *mem.Reader
	current *mem.Reader // the chunk being read

	once  sync.Once
	ended chan struct{}
	why   error // set before ended is closed
}

// waitingPieces is the number of chunks that can queue up in addition to gRPC's own buffering.
const waitingPieces = 4

func newDelivery() *delivery {
	return &delivery{pieces: make(chan *mem.Reader, waitingPieces), ended: make(chan struct{})}
}

// put queues a chunk. If the delivery has ended, it returns the reason.
func (d *delivery) put(piece *mem.Reader) error {
	select {
	case d.pieces <- piece:
		return nil
	case <-d.ended:
		_ = piece.Close()
		return d.why
	}
}

// end marks the end of the blob, with io.EOF if it is complete. Only the first call has an effect.
func (d *delivery) end(why error) {
	d.once.Do(func() {
		d.why = why
		close(d.ended)
	})
}

// Read returns the queued data, and then the error passed to end.
func (d *delivery) Read(b []byte) (int, error) {
	for d.current == nil || d.current.Remaining() == 0 {
		// Queued chunks take precedence over the end, whereas a single select would choose at random.
		select {
		case d.current = <-d.pieces:
			continue
		default:
		}
		select {
		case d.current = <-d.pieces:
		case <-d.ended:
			if len(d.pieces) == 0 { // no chunk is queued after the end
				return 0, d.why
			}
		}
	}
	return d.current.Read(b)
}

var errUnwanted = errors.New("the blob's reader is closed")

// Close tells the sender that the reader needs no more data.
func (d *delivery) Close() error {
	d.end(errUnwanted)
	return nil
}

var _ io.ReadCloser = (*delivery)(nil)
