package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource/kube/objectrecovery"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// backupRecoverFlags holds the flags of "backup recover".
type backupRecoverFlags struct {
	*clusterFlags
	wanted            objectrecovery.Request
	from              string
	yes, dryRun, full bool
}

func newBackupRecover(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use: "recover KIND/NAME", Short: "Restore one deleted object or namespace",
		Args: cobra.ExactArgs(1),
		Long: `Re-creates a deleted object from a backup (default: the newest). A namespace is recovered with its
contents, and another object with the objects that it owns. The command shows what it will create, lists what it skips
and why, and asks for confirmation. If the newest backup has ended an apply and lacks the object, the one before it is
used.

Existing objects are not changed, except that a blank "default" ServiceAccount gets its settings back. Objects of
manifests and charts stay managed. Role bindings, finished Jobs and revoked tokens are skipped, unless you name one as
KIND/NAME. Of the objects that have a controller, only claims, Secrets and ConfigMaps are recovered.

A PersistentVolumeClaim gets its volume back if that was retained. Backups hold no volume data, so otherwise the claim
and its StatefulSet are skipped, unless you pass --empty-volumes.

The command exits with 1 if an object is rejected, or lacks its volume or its kind. It is safe to run again.`,
		Example: "  kubewright backup recover namespace/shop --dry-run\n" +
			"  kubewright backup recover deployment/web --namespace shop\n" +
			"  kubewright backup recover namespace/shop --role-bindings --yes\n" +
			"  kubewright backup recover namespace/shop --from prod-20261220T130000Z-m1",
	}

	shared, file := backupFlags(c, deps)
	f := &backupRecoverFlags{clusterFlags: shared}
	c.Flags().StringVarP(&f.wanted.Namespace, "namespace", "n", "", "namespace of the object")
	c.Flags().StringVar(&f.from, "from", operation.Newest, "name of the backup")
	c.Flags().BoolVar(&f.wanted.RoleBindings, "role-bindings", false, "also recover role bindings")
	c.Flags().BoolVar(&f.wanted.EmptyVolumes, "empty-volumes", false,
		"give new, empty volumes to the claims whose volumes are gone")
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would be created, and change nothing")
	c.Flags().BoolVar(&f.full, "full", false, "list the names of all objects")
	c.RunE = func(c *cobra.Command, args []string) error {
		kind, name, ok := strings.Cut(args[0], "/")
		if !ok || kind == "" || name == "" {
			return cmdline.Usagef("expected KIND/NAME, such as deployment/web")
		}
		f.wanted.Kind = strings.ToLower(kind)
		f.wanted.Name = name
		if !f.yes && !f.dryRun {
			if err := requireInteractive(c, f.output); err != nil {
				return err
			}
		}
		return withBackups(c, shared, *file, "backup recover", func(s *clusterSession) error { return f.run(c, s) })
	}
	return c
}

// run previews and runs the recovery, and prints the result.
func (f *backupRecoverFlags) run(c *cobra.Command, session *clusterSession) error {
	var confirmErr error
	result, err := operation.RecoverObjects(c.Context(), session.Session, f.from, f.wanted,
		func(preview operation.ObjectRecovery) (confirmed bool) {
			confirmErr = session.paused(func() (err error) {
				confirmed, err = f.confirm(c, preview)
				return err
			})
			if confirmed {
				session.declareAction(c, history.Recovery, f.describe(preview.Backup))
				session.beginAction(c.Context())
			}
			return confirmed
		})
	err = cmp.Or(confirmErr, err)
	session.endAction(c.Context(), actionResult(c.Context(), result != nil && result.Complete(), err))
	if result == nil || (result.Preview && err != nil) {
		return err
	}
	session.Close() // end the progress display before printing

	succeeded := err == nil && (f.dryRun || result.Complete())
	printErr := f.printResult(c, result, succeeded, func(out io.Writer) error {
		if result.Preview { // already printed
			return nil
		}
		return report.ObjectRecoveryOutcome(out, *result, f.full)
	})
	return cmp.Or(err, printErr)
}

// describe returns the text of a recovery from the named backup in the history.
func (f *backupRecoverFlags) describe(backup string) string {
	text := "backup recover " + f.wanted.Kind + "/" + f.wanted.Name
	if f.wanted.Namespace != "" {
		text += " --namespace " + f.wanted.Namespace
	}
	if f.wanted.RoleBindings {
		text += " --role-bindings"
	}
	if f.wanted.EmptyVolumes {
		text += " --empty-volumes"
	}
	return text + " --from " + backup
}

// confirm prints the preview as text, and reports whether to create its objects.
func (f *backupRecoverFlags) confirm(c *cobra.Command, preview operation.ObjectRecovery) (confirmed bool, err error) {
	if f.output == "text" {
		if err := report.ObjectRecoveryPreview(c.OutOrStdout(), preview, f.wanted, time.Now(), f.full); err != nil {
			return false, err
		}
	}
	switch {
	case f.dryRun || len(preview.Recovered) == 0:
		return false, nil
	case f.yes:
		return true, nil
	}
	err = ask(c, fmt.Sprintf("Create %s?", words.Count(len(preview.Recovered), "object")), engine.ErrDeclined)
	return err == nil, err
}
