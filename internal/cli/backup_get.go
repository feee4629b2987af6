package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
)

func newBackupGet(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use: "get [NAME]", Short: "Download a backup, the newest by default", Args: cobra.MaximumNArgs(1),
		Long:    "Downloads a backup from a control plane node or a backup store. The file stays encrypted.",
		Example: "  kubewright backup get\n  kubewright backup get prod-20261220T130000Z-m1 --out /mnt/prod.backup",
	}

	f, file := backupFlags(c, deps)
	to := c.Flags().String("out", "", "file to write (default ./NAME.backup)")
	addFormerOutFlag(c, "to", "")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := checkOverwrite(*to, encryptedContent); err != nil {
			return err
		}

		f.checksClusterName = false
		return withBackups(c, f, *file, "backup get", func(w *clusterSession) error {
			k, err := operation.FindBackup(c.Context(), w.Session, orNewest(args))
			if err != nil {
				return err
			}
			i := k.Info
			path := cmp.Or(*to, k.Name+".backup")
			if err := fetch(c.Context(), w, k, path); err != nil {
				return err
			}

			w.Close()
			if k.Verdict != backup.Verified {
				warningsOf(c).warn(fmt.Sprintf("backup %s is %s", k.Name, k.Verdict))
			}
			return f.printResult(c, i, true, func(out io.Writer) error {
				_, err := fmt.Fprintf(out, "Wrote %s (backup %s, %s).\n", path, i.Name, ui.Bytes(i.Size))
				return err
			})
		})
	}
	return c
}

// fetch downloads a backup to path. The file appears only when it is complete.
func fetch(ctx context.Context, w *clusterSession, k operation.KeptBackup, path string) error {
	if err := checkOverwrite(path, encryptedContent); err != nil {
		return err
	}
	file, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)),
		renameio.WithStaticPermissions(0o600))
	if err != nil {
		return err
	}
	defer func() { _ = file.Cleanup() }()

	if err := operation.GetBackup(ctx, w.Session, k, func() (io.Writer, error) {
		_, err := file.Seek(0, io.SeekStart)
		return file, errors.Join(err, file.Truncate(0))
	}); err != nil {
		return err
	}
	return file.CloseAtomicallyReplace()
}

// withDownloadedBackup downloads a backup into a temporary file, calls the callback with its path, and then deletes the
// file.
func withDownloadedBackup(ctx context.Context, w *clusterSession, k operation.KeptBackup,
	use func(path string) error) error {
	dir, err := os.MkdirTemp("", "kubewright-backup-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, k.Name+".backup")
	if err := fetch(ctx, w, k, path); err != nil {
		return err
	}
	return use(path)
}

// tryIdentity decrypts a whole backup on the workstation with the user's key file. It also checks that the key file
// alone can verify the backup's signature, which a restore needs when all control plane nodes are lost.
func tryIdentity(ctx context.Context, w *clusterSession, name,
	identity string) (i backup.Info, warnings []string, err error) {
	keys, err := readKeyFile(identity)
	if err != nil {
		return i, nil, err
	}
	k, err := operation.FindBackupWithKeys(ctx, w.Session, name, keys)
	if err != nil {
		return i, nil, err
	}

	err = withDownloadedBackup(ctx, w, k, func(path string) error {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()

		a, err := backup.Open(f, keys.Identities...)
		if errors.As(err, &backup.KeyError{}) {
			return fmt.Errorf("the key in %s cannot decrypt backup %s, which is encrypted for these recipients: %v",
				identity, k.Name, k.Recipients)
		}
		if err != nil {
			return err
		}
		defer a.Close()

		warning, err := k.Check(a)
		if err != nil {
			return err
		}
		if warning != "" {
			warnings = append(warnings, warning)
		}

		if len(keys.Signers) == 0 {
			warnings = append(warnings, fmt.Sprintf("%s records no signer, so it cannot detect a forged backup once "+
				"all control planes are lost; run %s", identity, recordCommand(identity)))
		} else if !slices.Contains(keys.Signers, a.Origin()) {
			return fmt.Errorf("%s records only the signers of other clusters, so a restore without control planes "+
				"would refuse %s; run %s", identity, k.Name, recordCommand(identity))
		}
		return a.WriteState(io.Discard)
	})
	return k.Info, warnings, err
}
