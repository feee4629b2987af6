package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/operation"
)

func newBackupRecover(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use: "recover KIND/NAME", Short: "Restore one deleted object or namespace",
		Args: cobra.ExactArgs(1),
		Long: `Reads an object from a backup (default: the newest) and re-creates it in the cluster. Existing
objects are never changed.

A namespace is restored with its contents, except for objects that controllers re-create. A PersistentVolumeClaim
requests its original volume; whether that volume still exists depends on your storage system.`,
		Example: "  kubewright backup recover deployment/web --namespace shop\n" +
			"  kubewright backup recover namespace/shop --from prod-20261220T130000Z-m1",
	}

	f, file := backupFlags(c, deps)
	namespace := c.Flags().StringP("namespace", "n", "", "namespace of the object")
	from := c.Flags().String("from", operation.Newest, "name of the backup")
	c.RunE = func(c *cobra.Command, args []string) error {
		kind, name, ok := strings.Cut(args[0], "/")
		if !ok || kind == "" || name == "" {
			return cmdline.Usagef("expected KIND/NAME, such as deployment/web")
		}

		return withBackups(c, f, *file, "backup recover", func(session *clusterSession) error {
			restored, err := operation.RecoverObject(c.Context(), session.Session, *from,
				backup.Wanted{Kind: strings.ToLower(kind), Name: name, Namespace: *namespace})
			if len(restored) == 0 && err != nil {
				return err
			}

			session.Close() // end the progress display before printing
			if err != nil {
				warningsOf(c).partialFailure("Some objects were not restored", err.Error())
			}
			return f.printResult(c, restored, err == nil, func(out io.Writer) error {
				_, err := fmt.Fprintf(out, "Restored %s.\n", strings.Join(restored, ", "))
				return err
			})
		})
	}
	return addWithWarnings(c)
}
