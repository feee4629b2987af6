package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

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
	outFlag := c.Flags().String("out", "", "file to write (default ./NAME.backup)")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := checkOverwrite(*outFlag, encryptedContent); err != nil {
			return err
		}

		f.checksClusterName = false // the command changes no host
		return withBackups(c, f, *file, "backup get", func(session *clusterSession) error {
			storedBackup, err := operation.FindBackup(c.Context(), session.Session, orNewest(args))
			if err != nil {
				return err
			}
			info := storedBackup.Info
			path := cmp.Or(*outFlag, storedBackup.Name+".backup")
			if err := downloadBackup(c.Context(), session, storedBackup, path); err != nil {
				return err
			}

			session.Close() // end the progress display before printing
			if storedBackup.Verdict != backup.Verified {
				warningsOf(c).warn(fmt.Sprintf("backup %s is %s", storedBackup.Name, storedBackup.Verdict))
			}
			return f.printSuccess(c, info, func(out io.Writer) error {
				_, err := fmt.Fprintf(out, "Wrote %s (backup %s, %s).\n", path, info.Name, ui.Bytes(info.Size))
				return err
			})
		})
	}
	return c
}

// downloadBackup downloads a backup to path. The file appears only when it is complete.
func downloadBackup(ctx context.Context, session *clusterSession, stored operation.KeptBackup, path string) error {
	if err := checkOverwrite(path, encryptedContent); err != nil {
		return err
	}
	file, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)),
		renameio.WithStaticPermissions(0o600))
	if err != nil {
		return err
	}
	defer func() { _ = file.Cleanup() }()

	// GetBackup tries each copy of the backup in turn, and every attempt must start with an empty file.
	emptyFile := func() (io.Writer, error) {
		_, err := file.Seek(0, io.SeekStart)
		return file, errors.Join(err, file.Truncate(0))
	}
	if err := operation.GetBackup(ctx, session.Session, stored, emptyFile); err != nil {
		return err
	}
	return file.CloseAtomicallyReplace()
}

// withDownloadedBackup downloads a backup into a temporary file, calls the callback with its path, and then deletes the
// file.
func withDownloadedBackup(ctx context.Context, session *clusterSession, k operation.KeptBackup,
	use func(path string) error) error {
	dir, err := os.MkdirTemp("", "kubewright-backup-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, k.Name+".backup")
	if err := downloadBackup(ctx, session, k, path); err != nil {
		return err
	}
	return use(path)
}

// tryIdentity decrypts a whole backup on the workstation with the user's key file. It also checks that the key file
// alone can verify the backup's signature, which a restore needs when all control plane nodes are lost.
func tryIdentity(ctx context.Context, session *clusterSession, name,
	keyFile string) (info backup.Info, warnings []string, err error) {
	keys, err := readKeyFile(keyFile)
	if err != nil {
		return info, nil, err
	}
	stored, err := operation.FindBackupWithKeys(ctx, session.Session, name, keys)
	if err != nil {
		return info, nil, err
	}

	err = withDownloadedBackup(ctx, session, stored, func(path string) error {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()

		archive, err := backup.Open(f, keys.Identities...)
		if errors.As(err, &backup.KeyError{}) {
			return fmt.Errorf("the key in %s cannot decrypt backup %s, which is encrypted for these recipients: %v",
				keyFile, stored.Name, stored.Recipients)
		}
		if err != nil {
			return err
		}
		defer archive.Close()

		warning, err := stored.Check(archive)
		if err != nil {
			return err
		}
		if warning != "" {
			warnings = append(warnings, warning)
		}

		if len(keys.Signers) == 0 {
			warnings = append(warnings, fmt.Sprintf("%s records no signer, so it cannot detect a forged backup once "+
				"all control planes are lost; run %s", keyFile, recordCommand(keyFile)))
		} else if !keys.Trust().Knows(archive.Origin()) {
			return fmt.Errorf("%s records only outdated signers or those of other clusters, so a restore without control planes "+
				"would refuse %s; run %s", keyFile, stored.Name, recordCommand(keyFile))
		}
		return archive.WriteState(io.Discard) // reading to the end verifies that the snapshot is intact
	})
	return stored.Info, warnings, err
}
