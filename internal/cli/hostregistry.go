package cli

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/host/registry"
)

// newHostRegistry returns the internal command that systemd runs on hosts with the registry role.
func newHostRegistry() *cobra.Command {
	c := &cobra.Command{Use: "host-registry", Hidden: true, Args: cobra.NoArgs}
	for name, do := range map[string]func(context.Context, registry.Settings, io.Writer) error{
		"serve": registry.Run, "collect": registry.CollectGarbage,
	} {
		c.AddCommand(&cobra.Command{Use: name + " SETTINGS", Hidden: true, Args: cobra.ExactArgs(1),
			RunE: func(c *cobra.Command, args []string) error {
				settings, err := registry.ReadSettings(args[0])
				if err != nil {
					return err
				}
				return do(c.Context(), settings, c.ErrOrStderr())
			}})
	}
	return c
}
