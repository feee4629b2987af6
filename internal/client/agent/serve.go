package agent

import (
	"context"
	"io"

	"github.com/kubewright/kubewright/internal/host/server"
)

// ServeOptions gives an agent access to its host.
type ServeOptions = server.ServeOptions

// Serve runs an agent on a stream.
func Serve(ctx context.Context, stream io.ReadWriteCloser, o ServeOptions) error {
	return server.Serve(ctx, stream, o)
}
