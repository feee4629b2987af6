package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/backup"
)

func newBackupGet(components Components) *cobra.Command {
	c := &cobra.Command{
		Use: "get [NAME]", Short: "Download a backup, the newest by default", Args: cobra.MaximumNArgs(1),
		Long:    "Writes the file of a backup, encrypted as it is, from a control plane or a store that has it.",
		Example: "  kubewright backup get\n  kubewright backup get prod-20261220T130000Z-m1 --to /mnt/usb/prod.backup",
	}
	f, file := backupFlags(c, components)
	to := c.Flags().String("to", "", "file to write; NAME.backup here by default")
	c.RunE = func(c *cobra.Command, args []string) error {
		return withBackups(c, f, *file, "backup get", func(w *work) error {
			path := *to
			i, err := fetch(c.Context(), w, orNewest(args), func(i backup.Info) string {
				if path == "" {
					path = i.Name + ".backup"
				}
				return path
			})
			if err != nil {
				return err
			}
			w.Close()
			return f.answer(c, i, true, func(out io.Writer) error {
				_, err := fmt.Fprintf(out, "%s has %s, %s.\n", path, i.Name, size(i.Size))
				return err
			})
		})
	}
	return c
}

// fetch writes a backup into a file, all of it or nothing.
func fetch(ctx context.Context, w *work, name string, to func(backup.Info) string) (backup.Info, error) {
	k, err := w.Backup(ctx, name)
	if err != nil {
		return k.Info, err
	}
	path := to(k.Info)
	file, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)),
		renameio.WithStaticPermissions(0o600))
	if err != nil {
		return k.Info, err
	}
	defer func() { _ = file.Cleanup() }()
	if err := w.GetBackup(ctx, k, func() (io.Writer, error) {
		_, err := file.Seek(0, io.SeekStart)
		return file, errors.Join(err, file.Truncate(0))
	}); err != nil {
		return k.Info, err
	}
	return k.Info, file.CloseAtomicallyReplace()
}

// fetched has a backup here, in a file that goes again.
func fetched(ctx context.Context, w *work, name string, use func(path string) error) error {
	dir, err := os.MkdirTemp("", "kubewright-backup-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, "backup")
	if _, err := fetch(ctx, w, name, func(backup.Info) string { return path }); err != nil {
		return err
	}
	return use(path)
}

// tryIdentity opens a backup by a key of the user's, here, and reads all of it.
func tryIdentity(ctx context.Context, w *work, name, identity string) (i backup.Info, err error) {
	keys, err := readIdentities(identity)
	if err != nil {
		return i, err
	}
	k, err := w.Backup(ctx, name)
	if err != nil {
		return i, err
	}
	return k.Info, fetched(ctx, w, k.Name, func(path string) error {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		a, err := backup.Open(f, keys...)
		if errors.As(err, &backup.KeyError{}) {
			return fmt.Errorf("the key in %s does not open %s; these do: %v", identity, k.Name, k.Recipients)
		}
		if err != nil {
			return err
		}
		defer a.Close()
		return a.WriteState(io.Discard)
	})
}
