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

// Carry copies data in both directions until both have ended or one fails. It calls sent when c has no more data, and
// closes c.
func Carry(s messages, c net.Conn, sent func() error) {
	var up sync.WaitGroup
	up.Go(func() {
		pool := mem.DefaultBufferPool()
		for {
			piece := pool.Get(PieceSize)
			n, err := c.Read(*piece)
			*piece = (*piece)[:n]
			if n > 0 && s.SendMsg(&Chunk{Data: piece, Pool: pool}) != nil {
				return
			}
			if err != nil {
				_ = sent()
				return
			}
		}
	})

	for {
		var piece Chunk
		if s.RecvMsg(&piece) != nil || piece.Failed != "" {
			break
		}
		_, err := io.Copy(c, piece.Received)
		if errors.Join(err, piece.Received.Close()) != nil {
			break
		}
	}
	_ = c.Close()
	up.Wait()
}
