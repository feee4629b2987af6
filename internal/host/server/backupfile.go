package server

import (
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// BackupFile sends a backup file, which stays encrypted.
func (a *server) BackupFile(r *protocol.BackupFileRequest, s grpc.ServerStream) error {
	f, err := r.Directory.Open(s.Context(), r.Name)
	if err != nil {
		return explainError(err)
	}
	defer func() { _ = f.Close() }()

	pool := mem.DefaultBufferPool()
	for {
		piece := pool.Get(protocol.PieceSize)
		n, err := io.ReadFull(f, *piece)
		*piece = (*piece)[:n]
		if n > 0 {
			if err := s.SendMsg(&protocol.Chunk{Data: piece, Pool: pool}); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return explainError(err)
		}
	}
}
