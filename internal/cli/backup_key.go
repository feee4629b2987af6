package cli

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/pki"
)

func newBackupKey() *cobra.Command {
	return &cobra.Command{
		Use: "key FILE", Short: "Create a key that decrypts backups", Args: cobra.ExactArgs(1),
		Long: `Writes a new secret key into a file, and prints its public part for backup.recipients in the cluster file. Keep the file where the cluster is not: with it and a backup, the cluster can be
restored onto new machines when nothing else is left. Keys that age-keygen made do as well.`,
		Example: "  kubewright backup key backup.key",
		RunE: func(c *cobra.Command, args []string) error {
			if _, err := os.Lstat(args[0]); !errors.Is(err, os.ErrNotExist) {
				return usageError{fmt.Errorf(
					"%s is there already: a key that is lost makes backups useless, so none is replaced", args[0])}
			}
			key, err := pki.NewBackupKey()
			if err != nil {
				return err
			}
			public, err := backup.Recipient(key)
			if err != nil {
				return err
			}
			if err := writePrivate(args[0], key); err != nil {
				return err
			}
			fmt.Fprintf(c.ErrOrStderr(),
				"%s has the secret key: keep it where the cluster is not. Its public part, for the cluster file:\n\n",
				args[0])
			_, err = fmt.Fprintf(c.OutOrStdout(), "backup:\n  recipients: [%s]\n", public)
			return err
		},
	}
}
