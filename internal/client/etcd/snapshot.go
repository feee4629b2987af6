package etcd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// snapshotIdleTimeout is how long a member may send no snapshot data. It first flushes its memory to disk, which took
// over 30 s after 2 GB had been written on a slow disk.
const snapshotIdleTimeout = 5 * time.Minute

// Snapshot streams a consistent snapshot of a member: its database file followed by a checksum, as "etcdutl snapshot
// restore" expects. The function take receives the stream and its size in bytes.
func Snapshot(ctx context.Context, config *tls.Config, member string,
	take func(size int64, state io.Reader) error) error {
	return withConnection(config, member, func(c *grpc.ClientConn) error {
		ctx, stop := context.WithCancelCause(ctx)
		defer stop(nil)
		stream, err := pb.NewMaintenanceClient(c).Snapshot(ctx, &pb.SnapshotRequest{})
		if err != nil {
			return translateError(err)
		}

		reader := &snapshot{receive: func() (*pb.SnapshotResponse, error) {
			watchdog := time.AfterFunc(snapshotIdleTimeout,
				func() { stop(fmt.Errorf("the member sent no snapshot data for %v", snapshotIdleTimeout)) })
			defer watchdog.Stop()
			chunk, err := stream.Recv()
			switch {
			case err == nil || errors.Is(err, io.EOF):
				return chunk, err
			case ctx.Err() != nil:
				return nil, context.Cause(ctx)
			}
			return nil, translateError(err)
		}}

		// The first message reveals the size of the database. That size excludes the checksum.
		first, err := reader.receive()
		if errors.Is(err, io.EOF) {
			err = errors.New("the member sent an empty snapshot")
		}
		if err != nil {
			return err
		}
		reader.unread = first.Blob
		databaseSize := int64(len(first.Blob)) + int64(first.RemainingBytes)
		return take(databaseSize+sha256.Size, reader)
	})
}

// snapshot reads a snapshot stream.
type snapshot struct {
	receive func() (*pb.SnapshotResponse, error)
	unread  []byte
}

func (s *snapshot) Read(b []byte) (int, error) {
	for len(s.unread) == 0 {
		m, err := s.receive()
		if err != nil {
			return 0, err
		}
		s.unread = m.Blob
	}
	n := copy(b, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

// SnapshotCheck verifies the data written to it against the checksum at the end of a snapshot.
type SnapshotCheck struct {
	hash hash.Hash
	tail []byte // the last bytes so far, which may be the checksum
	size int64
}

// Write hashes all data so far except the last sha256.Size bytes, which it holds back in c.tail because they may be the
// checksum. It never fails.
func (c *SnapshotCheck) Write(b []byte) (int, error) {
	if c.hash == nil {
		c.hash = sha256.New()
	}

	c.size += int64(len(b))
	if excess := len(c.tail) + len(b) - sha256.Size; excess > 0 {
		// Hash the excess, oldest bytes first: those that were held back, then the start of b.
		fromTail := min(excess, len(c.tail))
		c.hash.Write(c.tail[:fromTail])
		c.tail = append(c.tail[:0], c.tail[fromTail:]...)
		c.hash.Write(b[:excess-fromTail])
		c.tail = append(c.tail, b[excess-fromTail:]...)
		return len(b), nil
	}
	c.tail = append(c.tail, b...)
	return len(b), nil
}

// Err reports a truncated or damaged snapshot. Call it after all data was written.
func (c *SnapshotCheck) Err() error {
	switch {
	case c.size <= sha256.Size || c.size%databasePage != sha256.Size:
		return fmt.Errorf("the etcd snapshot is truncated: it has %d bytes", c.size)
	case !bytes.Equal(c.hash.Sum(nil), c.tail):
		return errors.New("the etcd snapshot is damaged: checksum mismatch")
	}
	return nil
}

// The size of a database file is a multiple of databasePage bytes (hasChecksum in etcdutl/snapshot/v3_snapshot.go,
// v3.7).
const databasePage = 512
