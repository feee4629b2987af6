package cli

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/host/renewal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/local"
)

// newHostRenewal returns the internal command that systemd runs on hosts to renew certificates.
func newHostRenewal() *cobra.Command {
	c := &cobra.Command{Use: "host-renewal", Hidden: true, Args: cobra.NoArgs}
	for name, do := range map[string]func(context.Context, *resource.Env) error{
		"run": func(ctx context.Context, env *resource.Env) error { return renewal.Run(ctx, env, lock.File{}) },
		"sign": func(_ context.Context, env *resource.Env) error {
			conn, err := net.FileConn(os.Stdin)
			if err != nil {
				return fmt.Errorf("expected a connection from systemd as standard input: %w", err)
			}
			return renewal.Serve(env, conn)
		},
	} {
		c.AddCommand(&cobra.Command{Use: name, Hidden: true, Args: cobra.NoArgs, RunE: func(c *cobra.Command,
			_ []string) error {
			machine, err := local.New("/")
			if err != nil {
				return err
			}
			defer func() { _ = machine.Close() }()
			env := machine.Env()
			env.Progress = func(text string) { fmt.Fprintln(os.Stderr, text) }
			return do(c.Context(), env)
		}})
	}
	return c
}
