package cli

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/host/backup"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// newHostBackup returns the internal command that systemd timers run on control plane nodes. Users run "backup"
// instead.
func newHostBackup() *cobra.Command {
	c := &cobra.Command{Use: "host-backup", Hidden: true, Args: cobra.NoArgs}
	for name, do := range map[string]func(context.Context, backup.Host) error{
		"take": func(ctx context.Context, h backup.Host) error { _, err := h.Take(ctx, false); return err },
		"test": func(ctx context.Context, h backup.Host) error { return h.Test(ctx, false) },
	} {
		c.AddCommand(&cobra.Command{Use: name, Hidden: true, Args: cobra.NoArgs, RunE: func(c *cobra.Command,
			_ []string) error {
			h, err := etcdmember.BackupHost(func(text string) { fmt.Fprintln(os.Stderr, text) })
			if err != nil {
				return err
			}
			return do(c.Context(), h)
		}})
	}
	return c
}
