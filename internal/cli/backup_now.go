package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
)

func newBackupNow(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use: "now", Short: "Take a backup now", Args: cobra.NoArgs, Example: "  kubewright backup now",
		Long: "Takes a backup on a control plane node and copies it to all backup stores in the cluster file, or " +
			"to workers, or to this workstation. Exits with 1 if a store fails, if no other copy can be made," +
			" or if etcd members have different data. The backup is kept in both " +
			"cases.\n\nThe last 10 manual backups are kept in addition to the scheduled ones.",
	}

	f, file := backupFlags(c, deps)
	c.RunE = func(c *cobra.Command, _ []string) error {
		f.inputs = cluster.Selection{} // read no local secrets: hosts have their own copy of the backup stores' keys
		f.withCopyHolders = true
		return withBackups(c, f, *file, "backup", func(session *clusterSession) error {
			start := time.Now()
			taken, copyFailure, err := operation.TakeBackup(c.Context(), session.Session)
			if err != nil {
				return err
			}

			operation.RecordTrust(c.Context(), session.Session)
			kept := operation.JustTaken(taken.Info)
			kept, warnings, copyErr := operation.CopyBackup(c.Context(), session.Session, kept)
			session.Close() // end the progress display before printing
			for _, warning := range warnings {
				warningsOf(c).warn(warning)
			}
			if copyErr != nil {
				warningsOf(c).partialFailure("Copy failed", copyErr.Error())
			}
			if copyFailure != "" {
				warningsOf(c).partialFailure("Copy failed", copyFailure)
			}
			if taken.Inconsistency != "" {
				warningsOf(c).partialFailure("Consistency check failed",
					taken.Inconsistency+". "+manual.SeeInconsistentEtcd)
			}

			info := taken.Info
			succeeded := copyFailure == "" && copyErr == nil && taken.Inconsistency == ""
			return f.printResult(c, info, succeeded, func(out io.Writer) error {
				_, err := fmt.Fprintf(out, "Created backup %s (etcd snapshot %s, file %s) in %s.\n", info.Name,
					ui.Bytes(info.State), ui.Bytes(info.Size), ui.Seconds(time.Since(start)))
				if places := kept.CopyPlaces(); err == nil && len(places) > 0 {
					_, err = fmt.Fprintf(out, "Copied it to %s.\n", strings.Join(places, ", "))
				}
				return err
			})
		})
	}
	return c
}
