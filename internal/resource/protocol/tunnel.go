package protocol

import (
	"errors"
	"io"
	"net"
	"sync"

	"google.golang.org/grpc/mem"
)

// PieceSize is the size of a blob chunk in bytes. It matches a size class of gRPC's buffer pool.
const PieceSize = 32 << 10

// AddressKey is the metadata key that carries a tunnel's target address.
const AddressKey = "address"

// messages is the part of a gRPC stream that the client and server ends of a tunnel share.
type messages interface {
	SendMsg(m any) error
	RecvMsg(m any) error
}

// Carry copies data between a gRPC stream and a connection, in both directions, until both have ended or one fails. It
// calls closeSend when conn has no more data, and closes conn.
func Carry(stream messages, conn net.Conn, closeSend func() error) {
	// Copy from the connection to the stream.
	var sending sync.WaitGroup
	sending.Go(func() {
		pool := mem.DefaultBufferPool()
		for {
			piece := pool.Get(PieceSize)
			n, err := conn.Read(*piece)
			*piece = (*piece)[:n]
			if n > 0 && stream.SendMsg(&Chunk{Data: piece, Pool: pool}) != nil {
				return
			}
			if err != nil {
				_ = closeSend()
				return
			}
		}
	})

	// Copy from the stream to the connection.
	for {
		var piece Chunk
		if stream.RecvMsg(&piece) != nil || piece.Failed != "" {
			break
		}
		_, err := io.Copy(conn, piece.Received)
		if errors.Join(err, piece.Received.Close()) != nil {
			break
		}
	}
	_ = conn.Close() // this also ends the goroutine's Read
	sending.Wait()
}
