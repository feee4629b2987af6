package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newRestore(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, changes: true, checksClusterName: true, bundle: requiredBundle,
		inputs:      cluster.Selection{Required: cluster.ExternalEtcdKey, Optional: cluster.AllInputs},
		checkInputs: component.CheckStaticPodFiles}
	var consent nameConfirmation
	var file, identity string
	c := &cobra.Command{
		Use:   "restore BACKUP",
		Short: "Restore the cluster from a backup",
		Long: `Restores the whole cluster from a backup. All changes made after the backup are lost. BACKUP is a
file, a name from "kubewright backup list", or "newest" (also "latest").

The cluster is restored onto the hosts in the cluster file, which can differ from the original hosts. All control
plane and etcd hosts must be reachable. Control plane nodes that have lost their keys get them from the backup.

The restore has these stages:
  1. The backup is verified on the hosts. If it is damaged or does not fit on
     the disk, nothing is stopped.
  2. The control plane is stopped on all hosts, and etcd's current data is
     moved aside, never deleted.
  3. etcd and the API servers start from the backup.
  4. Obsolete Node objects are deleted, and then the controllers start.
Pods on workers keep running throughout.

If no control plane node survives, the backup comes from a worker, this workstation or a backup store. The
workstation that created the cluster has the key. On any other, pass --identity with the SSH private key that created
the cluster, or with your own backup key. If the cluster file is also lost, the command writes the one from a backup
file and stops. Update its hosts, and run the command again.

A backup is refused unless it comes from this cluster. Its signature is verified with the key of a control plane
node, or with the signer that a key file records. Without either, its CA key must match ca.crt on all surviving nodes.

A restore applies the cluster file to all hosts without testing them, so it is refused after a change has stopped a
rollout. It does not undo a key rotation, unless the control plane nodes have lost their keys.

You must type the cluster name to confirm (in scripts, pass --yes and --cluster NAME). To resume an interrupted
restore, run the command again; "newest" then continues with the same backup.`,
		Example: "  kubewright restore newest\n  kubewright restore newest --identity ~/.ssh/id_ed25519\n" +
			"  kubewright restore prod-20261220T130000Z-m1.backup --identity backup.key",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			var session *clusterSession // nil until the hosts are connected
			keys, err := readKeyFile(identity, func(file string) ([]byte, error) { return session.passphrase(c)(file) })
			if err != nil {
				return err
			}
			// If the cluster file is lost, only extract it from the backup, so that the user can update its hosts.
			if _, err := os.Stat(file); errors.Is(err, os.ErrNotExist) && isFile(args[0]) {
				return writeClusterFile(c, args[0], keys, file, f.output)
			}

			start := time.Now()
			session, err = consent.open(c, f, file, "restore")
			if err != nil {
				return err
			}
			defer session.Close()

			err = restore(c, session, args[0], keys, f.allow, func(r operation.RestorePreview) error {
				// The steps before the preview have only copied the backup, so the action starts here.
				session.declareAction(c, history.Recovery, "restore "+r.Backup.Name)
				return session.confirmPreview(c, f.output, func(out io.Writer) error {
					return report.RestorePreview(out, r, time.Now())
				})
			})
			if err == nil { // the backup may be from before a rotation of the signer
				operation.RecordTrust(c.Context(), session.Session)
			}
			// Secrets are optional for a restore, so some may not have been read.
			if err == nil && !session.cluster.Has(cluster.PasswordInputs|cluster.UserFiles) {
				session.event(event.Event{Kind: event.Warning,
					Message: "files that contain the unavailable secrets were " +
						"not updated. When the secrets are available, run: kubewright apply" + fileArgument(file)})
			}

			result := fmt.Sprintf(
				"Restored %s in %s. Restart your operators and any other programs that cache cluster state.\n",
				session.cluster.Name, ui.Seconds(time.Since(start)))
			if len(session.cluster.Manifests)+len(session.cluster.Charts) > 0 {
				result += fmt.Sprintf("Manifests and charts are as they were in the backup. To bring them "+
					"up to date, run: kubewright apply%s\n", fileArgument(file))
			}
			return f.finish(c, session, result, err)
		},
	}

	f.addCommonFlags(c, outputShorthand)
	f.addLockTimeout(c)
	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	f.addAllow(c)
	c.Flags().StringVarP(&identity, "identity", "i", "", "key `file` that decrypts the backup: a backup key or an SSH private key")
	c.Flags().BoolVarP(&consent.yes, "yes", "y", false, "do not ask for confirmation; requires --cluster")
	c.Flags().StringVar(&consent.name, "cluster", "", "cluster name, to confirm together with --yes")
	return c
}

// isFile reports whether the BACKUP argument is a local file rather than a backup name.
func isFile(name string) bool {
	i, err := os.Stat(name)
	return err == nil && i.Mode().IsRegular()
}

// restore restores the cluster from a backup. The argument name is the path of a local file, or else the name of a
// backup, which is first downloaded to a temporary file.
func restore(c *cobra.Command, session *clusterSession, name string, keys backup.KeyFile, allow condition.Allowed,
	confirm func(operation.RestorePreview) error) error {
	interrupted := operation.InterruptedRestore(session.Session) // the name of its backup, or empty
	if operation.IsNewest(name) && !isFile(name) && interrupted != "" {
		name = interrupted // Resume the interrupted restore with the same backup, even if a newer backup exists by now.
	}
	restoreFrom := func(path string) error {
		r := operation.Restore{Apply: session.apply, Bundle: session.bundle, File: path, Keys: keys, Allow: allow}
		return r.Run(c.Context(), session.Session, confirm)
	}

	if isFile(name) {
		return restoreFrom(name)
	}
	return withDownloads(c.Context(), session, func(download func(operation.KeptBackup) (string, error)) error {
		path, err := operation.FetchRestorable(c.Context(), session.Session, name, keys, download)
		if err != nil {
			return err
		}
		return restoreFrom(path)
	})
}

// writeClusterFile writes the cluster file that is in a backup. The backup is verified first, because a cluster file
// can name commands that run on the workstation.
func writeClusterFile(c *cobra.Command, backupPath string, keys backup.KeyFile, clusterPath, output string) error {
	if len(keys.Identities) == 0 {
		return cmdline.Usagef("%s not found; to extract the cluster file from the backup, pass your key with "+
			"--identity", clusterPath)
	}
	f, err := os.Open(backupPath)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()

	archive, warning, err := keys.Verify(f)
	if err != nil {
		return fmt.Errorf("%s: %w", backupPath, err)
	}
	content := archive.Files[files.ClusterFilePath].Content
	if len(content) == 0 {
		return fmt.Errorf(
			"%s not found, and %s contains no cluster file; write one that lists the hosts to restore onto",
			clusterPath, backupPath)
	}
	if err := writePrivate(clusterPath, content); err != nil {
		return err
	}

	if len(keys.Signers) == 0 { // without a signer, Verify cannot detect a forged backup
		warning += fmt.Sprintf(". Review %s first: every command in it runs on this workstation", clusterPath)
	}
	result := fmt.Sprintf("Wrote %s, the cluster file of %s as of %s. Update its hosts, and run the command again.",
		clusterPath, archive.Cluster, archive.Time.Local().Format(time.DateTime))
	if output == "json" { // there is no run-done event, because nothing was restored
		events := json.NewEncoder(c.OutOrStdout())
		if warning != "" {
			err = events.Encode(event.Event{Time: time.Now(), Kind: event.Warning, Message: warning})
		}
		return errors.Join(err, events.Encode(event.Event{Time: time.Now(), Kind: event.Note, Message: result}))
	}

	if warning != "" {
		warningsOf(c).warn(warning)
	}
	_, err = fmt.Fprintln(c.OutOrStdout(), result)
	return err
}
