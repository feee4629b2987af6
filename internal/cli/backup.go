package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newBackup(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use:   "backup",
		Short: "Take, list, test and download backups",
		Long: `Control plane nodes take a backup every hour, and test the newest one every week by restoring it into
a temporary etcd. To change the schedule, see "kubewright explain backup". Use these commands to take, test and
inspect backups on demand.

A backup contains an etcd snapshot and the cluster keys that are needed to use it. It is encrypted for the cluster
itself and for backup.recipients: by default, a key on the workstation that created the cluster, and its SSH key. Up
to three workers, or else the workstation, keep copies of the newest backups.`,
		Example: "  kubewright backup now\n  kubewright backup list\n  kubewright backup test\n" +
			"  kubewright backup get newest",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}

	c.AddCommand(newBackupNow(deps), newBackupList(deps), newBackupShow(deps),
		newBackupTest(deps), newBackupGet(deps), newBackupOpen(deps), newBackupRecover(deps),
		newBackupKey(deps))
	return c
}

// backupFlags adds the flags shared by the backup commands that connect to hosts. It also returns the value of --file.
func backupFlags(c *cobra.Command, deps dependencies) (*clusterFlags, *string) {
	f := &clusterFlags{deps: deps, checksClusterName: true, skipsForeign: true}
	f.inputs.Optional = cluster.StoreKeys
	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	return f, c.Flags().StringP("file", "f", clusterFile, "cluster file")
}

// withBackups connects to the control plane nodes of a cluster and passes the session to the callback.
func withBackups(c *cobra.Command, f *clusterFlags, file, doing string, do func(session *clusterSession) error) error {
	f.onlyControlPlanes = true
	session, err := f.openFile(c, []string{file}, doing)
	if err != nil {
		return err
	}
	defer session.Close()
	return do(session)
}

func newBackupList(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List backups and where they are stored", Args: cobra.NoArgs,
		Example: "  kubewright backup list\n  kubewright backup list --output json | jq -r '.[0].name'",
		Long: "Lists the backups on the control plane nodes, on workers, on this workstation and in the backup " +
			"stores of the cluster file, and the keys that can decrypt them. If a control plane node or a store is " +
			"unreachable, it lists the rest and exits with 1.",
	}

	f, file := backupFlags(c, deps)
	c.RunE = func(c *cobra.Command, _ []string) error {
		f.checksClusterName = false // the command changes no host
		f.withCopyHolders = true
		return withBackups(c, f, *file, "backup list", func(session *clusterSession) error {
			backups, unreachable := operation.ListBackups(c.Context(), session.Session)
			key := operation.WorkstationKey(session.Session)
			session.Close() // end the progress display before printing
			if backups == nil {
				backups = []operation.KeptBackup{} // prints as [] in JSON, not as null
			}
			for _, why := range unreachable {
				warningsOf(c).partialFailure("Could not list", why)
			}
			return f.printResult(c, backups, len(unreachable) == 0,
				func(out io.Writer) error { return report.Backups(out, backups, key, time.Now()) })
		})
	}
	return addWithWarnings(c)
}

func newBackupShow(deps dependencies) *cobra.Command {
	c := &cobra.Command{Use: "show [NAME]", Short: "Show the details of a backup, the newest by default",
		Args: cobra.MaximumNArgs(1), Example: "  kubewright backup show"}
	f, file := backupFlags(c, deps)
	c.RunE = func(c *cobra.Command, args []string) error {
		f.checksClusterName = false // the command changes no host
		f.withCopyHolders = true
		return withBackups(c, f, *file, "backup show", func(session *clusterSession) error {
			stored, err := operation.FindBackup(c.Context(), session.Session, orNewest(args))
			if err != nil {
				return err
			}
			key := operation.WorkstationKey(session.Session)
			session.Close() // end the progress display before printing
			return f.printSuccess(c, stored, func(out io.Writer) error { return report.Backup(out, stored, key) })
		})
	}
	return c
}

func orNewest(args []string) string {
	if len(args) == 0 {
		return operation.Newest
	}
	return args[0]
}

func newBackupTest(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use: "test [NAME]", Short: "Test that a backup can be restored",
		Args: cobra.MaximumNArgs(1),
		Long: `Fetches a backup onto a control plane node, restores it, and runs a temporary etcd and API server on
the loopback interface for a few seconds. The test counts the restored objects and reads a Secret that was written
just before the backup was taken. Without NAME, it tests the newest backup on that node and in each backup store.

With --identity, it tests your key instead: it downloads the backup, decrypts it on this workstation, and verifies
that it is intact.`,
		Example: "  kubewright backup test\n  kubewright backup test newest --identity backup.key",
	}

	f, file := backupFlags(c, deps)
	identity := c.Flags().StringP("identity", "i", "", "key `file` to test: a backup key or an SSH private key")
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 && *identity == "" {
			// Read no local secrets. A host finds the newest backups, with its own copy of the backup stores' keys.
			f.inputs = cluster.Selection{}
		}
		return withBackups(c, f, *file, "backup test", func(session *clusterSession) error {
			if *identity != "" {
				return f.runKeyTest(c, session, orNewest(args), *identity)
			}
			name := "" // an empty name selects the newest backups
			if len(args) > 0 {
				name = args[0]
			}
			return f.runRestoreTest(c, session, name)
		})
	}
	return c
}

// runKeyTest decrypts a backup on this workstation with the key in keyFile, and prints the result.
func (f *clusterFlags) runKeyTest(c *cobra.Command, session *clusterSession, name, keyFile string) error {
	tested, warnings, err := tryIdentity(c, session, name, keyFile)
	if err != nil {
		return err
	}
	session.Close() // end the progress display before printing

	for _, warning := range warnings {
		warningsOf(c).warn(warning)
	}
	return f.printSuccess(c, tested, func(out io.Writer) error {
		_, err := fmt.Fprintf(out, "The key in %s decrypts backup %s, and the backup is intact (etcd snapshot %s).\n",
			keyFile, tested.Name, ui.Bytes(tested.State))
		return err
	})
}

// runRestoreTest restores a backup on a control plane node, and prints the result. An empty name selects the newest
// backups.
func (f *clusterFlags) runRestoreTest(c *cobra.Command, session *clusterSession, name string) error {
	start := time.Now()
	if err := operation.TestBackup(c.Context(), session.Session, name); err != nil {
		return err
	}
	session.Close() // end the progress display before printing

	return f.printSuccess(c, struct{}{}, func(out io.Writer) error {
		_, err := fmt.Fprintf(out, "Restore test passed in %s.\n", ui.Seconds(time.Since(start)))
		return err
	})
}
