package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/operation"
)

func newBackupKey(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use: "key FILE", Short: "Create a key that decrypts backups", Args: cobra.MaximumNArgs(1),
		Long: `Writes a new secret key to FILE, and prints its public part for backup.recipients in the cluster
file. Store FILE outside the cluster: with it and a backup, you can restore the cluster
onto new machines when nothing else is left. Keys from age-keygen also work.

If the cluster is running, its signer is recorded in FILE too: the public key that lets a restore without control
planes refuse a forged backup. To add the signer to an existing file, for
example after the first apply or after a rotation of stolen keys, use --record-signer.`,
		Example: "  kubewright backup key backup.key\n  kubewright backup key backup.key --record-signer",
	}

	f := &clusterFlags{deps: deps, checksClusterName: true, skipsForeign: true}
	f.addHosts(c)
	file := c.Flags().StringP("file", "f", clusterFile, "cluster file")
	out := c.Flags().String("out", "", "key file to write, as an alternative to FILE")
	recordOnly := c.Flags().Bool("record-signer", false, "add the cluster's signer to an existing FILE; create no key")
	c.RunE = func(c *cobra.Command, args []string) error {
		hasArgument := len(args) > 0
		hasOut := *out != ""
		if hasArgument == hasOut {
			return cmdline.Usagef("specify one key file, either as FILE or with --out")
		}

		path := *out
		if hasArgument {
			path = args[0]
		}
		if *recordOnly {
			return recordSigner(c, f, *file, path)
		}
		publicKey, err := createBackupKey(path)
		if err != nil {
			return err
		}

		// A backup key is often created before the cluster exists, so failing to record the cluster's public signing
		// key in the key file is not an error.
		_, statErr := os.Stat(*file)
		noClusterFile := statErr != nil && *file != "-"
		if noClusterFile {
			fmt.Fprintf(c.ErrOrStderr(), "Once the cluster is running, run %s.\n", recordCommand(path))
		} else if err := recordSigner(c, f, *file, path); err != nil {
			fmt.Fprintf(c.ErrOrStderr(), "Warning: the cluster's signer is not recorded: %s\n"+
				"Once the cluster is running, run %s.\n", err.Error(), recordCommand(path))
		}

		fmt.Fprintf(c.ErrOrStderr(),
			"%s contains the secret key: store it outside the cluster. Add the public key to the cluster file:\n\n",
			path)
		_, err = fmt.Fprintf(c.OutOrStdout(), "backup:\n  recipients: [%s]\n", publicKey)
		return err
	}
	return c
}

// createBackupKey writes a new key file, and returns its public part.
func createBackupKey(path string) (string, error) {
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		return "", cmdline.Usagef(
			"%s already exists and is not overwritten, because backups may depend on the key in it; choose "+
				"another file name", path)
	}

	key, err := pki.NewBackupKey()
	if err != nil {
		return "", err
	}
	public, err := backup.Recipient(key)
	if err != nil {
		return "", err
	}
	return public, writePrivate(path, key)
}

// recordCommand returns the quoted command that adds the cluster's public signing key to a backup key file.
func recordCommand(path string) string { return `"kubewright backup key ` + path + ` --record-signer"` }

// recordSigner gets the public key that verifies the cluster's backups from the control plane nodes, and adds it to the
// key file at path. The argument file names the cluster file.
func recordSigner(c *cobra.Command, f *clusterFlags, file, path string) error {
	target, err := filepath.EvalSymlinks(path) // Replace the target of a symlink, not the link itself.
	if err != nil {
		return cmdline.Usage(err)
	}
	content, err := limited.ReadFile(target, limited.Key)
	if err != nil {
		return cmdline.Usage(err)
	}
	if _, err := backup.ParseKeyFile(content); err != nil {
		return cmdline.Usagef("%s: %w", path, err)
	}

	return withBackups(c, f, file, "backup key", func(session *clusterSession) error {
		trust, err := operation.BackupTrust(c.Context(), session.Session)
		if err != nil {
			return err
		}
		session.Close() // end the progress display before printing
		if err := writePrivate(target, backup.RecordSigners(content, trust)); err != nil {
			return err
		}
		fmt.Fprintf(c.ErrOrStderr(), "Recorded the signer of %s in %s: %s. Replace any other copies of the file.\n",
			session.cluster.Name, path, string(trust.Signers[0]))
		return nil
	})
}
