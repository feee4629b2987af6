package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// onlyClusterDecrypts is the warning about a backup that is useless without the cluster's control plane nodes.
const onlyClusterDecrypts = "only the control plane nodes can decrypt this backup, so it is useless without them. " +
	"Run \"kubewright apply\", which adds a key and takes a new backup"

func newBackupGet(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use: "get [NAME]", Short: "Download a backup, the newest by default", Args: cobra.MaximumNArgs(1),
		Long:    "Downloads a backup from any place that has it. The file stays encrypted.",
		Example: "  kubewright backup get\n  kubewright backup get prod-20261220T130000Z-m1 --out /mnt/prod.backup",
	}

	f, file := backupFlags(c, deps)
	outFlag := c.Flags().String("out", "", "file to write (default ./NAME.backup)")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := checkOverwrite(*outFlag, encryptedContent); err != nil {
			return err
		}

		f.checksClusterName = false // the command changes no host
		f.withCopyHolders = true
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

			key := operation.WorkstationKey(session.Session)
			session.Close() // end the progress display before printing
			if !info.Portable() {
				warningsOf(c).warn(onlyClusterDecrypts)
			}
			if storedBackup.Verdict != backup.Verified {
				warningsOf(c).warn(fmt.Sprintf("backup %s is %s", storedBackup.Name, storedBackup.Verdict))
			}
			return f.printSuccess(c, info, func(out io.Writer) error {
				_, err := fmt.Fprintf(out, "Wrote %s (backup %s, %s).\nIt can be decrypted by: %s.\n", path, info.Name,
					ui.Bytes(info.Size), strings.Join(report.Recipients(info, key), ", "))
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

// withDownloads calls use with a function that downloads a backup into a temporary file and returns its path. Each
// download replaces the previous one, and the last is deleted when use returns.
func withDownloads(ctx context.Context, session *clusterSession,
	use func(download func(operation.KeptBackup) (string, error)) error) error {
	dir, err := os.MkdirTemp("", "kubewright-backup-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	path := ""
	return use(func(k operation.KeptBackup) (string, error) {
		if err := os.RemoveAll(path); err != nil { // the empty path is no error
			return "", err
		}
		path = filepath.Join(dir, k.Name+".backup")
		return path, downloadBackup(ctx, session, k, path)
	})
}

// tryIdentity decrypts a whole backup on the workstation with the user's key file. It also checks that the key file
// alone can verify the backup's signature, which a restore needs when all control plane nodes are lost.
func tryIdentity(c *cobra.Command, session *clusterSession, name,
	keyFile string) (info backup.Info, warnings []string, err error) {
	ctx := c.Context()
	keys, err := readKeyFile(keyFile, session.passphrase(c))
	if err != nil {
		return info, nil, err
	}
	stored, err := operation.FindBackupWithKeys(ctx, session.Session, name, keys)
	if err != nil {
		return info, nil, err
	}

	err = withDownloads(ctx, session, func(download func(operation.KeptBackup) (string, error)) error {
		path, err := download(stored)
		if err != nil {
			return err
		}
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

		if keys.SSH { // an SSH key cannot record a signer
			return archive.WriteState(io.Discard)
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
