package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/ui"
)

func newBackupRecover(components Components) *cobra.Command {
	c := &cobra.Command{
		Use: "recover KIND/NAME", Short: "Restore one deleted object or namespace",
		Args: cobra.ExactArgs(1),
		Long: `Reads an object from a backup, the newest one by default, and makes it again in the cluster. Nothing that is there is changed. A namespace comes with all that was in it but what controllers
re-create. A PersistentVolumeClaim asks for the volume that it had: whether that is still there depends on its storage.`,
		Example: "  kubewright backup recover deployment/web --namespace shop\n" +
			"  kubewright backup recover namespace/shop --from prod-20261220T130000Z-m1",
	}
	f, file := backupFlags(c, components)
	namespace := c.Flags().StringP("namespace", "n", "", "namespace of the object")
	from := c.Flags().String("from", converge.Newest, "name of the backup")
	c.RunE = func(c *cobra.Command, args []string) error {
		kind, name, ok := strings.Cut(args[0], "/")
		if !ok || kind == "" || name == "" {
			return usageError{errors.New("say kind and name, as in deployment/web")}
		}
		return withBackups(c, f, *file, "backup recover", func(w *work) error {
			made, err := w.Recover(c.Context(), *from, backup.Wanted{Kind: strings.ToLower(kind), Name: name,
				Namespace: *namespace})
			if len(made) == 0 && err != nil {
				return err
			}
			w.Close()
			if err != nil {
				fmt.Fprintln(c.ErrOrStderr(), "Not all came back:", ui.Printable(err.Error()))
			}
			return f.answer(c, made, err == nil, func(out io.Writer) error {
				_, err := fmt.Fprintf(out, "There again: %s.\n", strings.Join(made, ", "))
				return err
			})
		})
	}
	return c
}
