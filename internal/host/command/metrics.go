package command

import (
	"context"
	"net"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/host/exporter"
	"github.com/kubewright/kubewright/internal/resource"
)

// serveMetrics runs the exporter. The operands are its address, and its subjects separated by commas.
func serveMetrics(ctx context.Context, operands []string) error {
	names := strings.Split(operands[1], ",")
	subjects := lists.Map(names, func(s string) exporter.Subject { return exporter.Subject(s) })
	return withHost(func(env *resource.Env) error {
		listener, err := net.Listen("tcp", operands[0])
		if err != nil {
			return err
		}
		return exporter.Serve(ctx, env, listener, subjects)
	})
}
