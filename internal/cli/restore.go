package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/ui"
)

func newRestore(components Components) *cobra.Command {
	f := &clusterFlags{components: components}
	var consent typedName
	var file, identity string
	c := &cobra.Command{
		Use:   "restore BACKUP",
		Short: "Restore the cluster from a backup",
		Long: `BACKUP is a file, or the name of a backup as "kubewright backup list" shows it; "newest" is the newest one. The cluster becomes what it was then: what was written since is lost.

Hosts are those of the cluster file. They may be the same as then, others, more or fewer; control planes that have lost all get their keys from the backup. All control-plane and etcd hosts have
to answer. First the backup is checked on them: nothing stops if it is damaged or does not fit on the disk. Then the control plane ends everywhere, and what etcd has is set aside, never deleted. API
servers start first, alone; controllers come when nodes are forgotten that are no more. Pods on workers run on meanwhile.

Without a cluster file, the one that is in the backup is written: say there which hosts it is to be now, and run the command again. With --identity your own key opens the backup, which is
needed when no control plane is left.

A backup is refused unless it comes from this cluster. Its signature is verified with the key of a control plane, or with the signer that "kubewright backup key" recorded in your key file.

It asks for the name of the cluster before. In scripts, --yes and --cluster NAME say the same. An interrupted restore goes on when it is run again.`,
		Example: "  kubewright restore newest\n  kubewright restore prod-20261220T130000Z-m1.backup --identity " +
			"backup.key",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			keys, err := readKeyFile(identity)
			if err != nil {
				return err
			}
			if _, err := os.Stat(file); errors.Is(err, os.ErrNotExist) && isFile(args[0]) {
				return writeClusterFile(c, args[0], keys, file)
			}
			start := time.Now()
			w, err := consent.open(c, f, file, "restore")
			if err != nil {
				return err
			}
			defer w.Close()
			err = restore(c, w, args[0], keys, func(r converge.Restoration) error {
				w.view.Pause()
				defer w.view.Resume()
				if f.output == "text" {
					if err := showRestoration(c.OutOrStdout(), r, time.Now()); err != nil {
						return err
					}
				}
				return consent.ask(c, w.cluster.Name)
			})
			w.end(err)
			w.Close()
			if err == nil && f.output == "text" {
				fmt.Fprintf(c.OutOrStdout(),
					"%s is what it was, after %s. Restart what keeps state of the cluster in memory and is none of "+
						"Kubewright's: operators, above all.\n", w.cluster.Name, ui.Seconds(time.Since(start)))
			}
			return err
		},
	}
	f.add(c, "o")
	f.addLockTimeout(c)
	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	c.Flags().BoolVar(&f.force, "force", false,
		"override what blocks it and says what would be lost, as with apply")
	c.Flags().StringVarP(&identity, "identity", "i", "", "file of your key that opens the backup")
	c.Flags().BoolVarP(&consent.yes, "yes", "y", false, "do not ask; wants --cluster")
	c.Flags().StringVar(&consent.name, "cluster", "", "name of the cluster, with --yes")
	return c
}

// isFile says whether a backup is meant by its file and not by its name.
func isFile(name string) bool {
	i, err := os.Stat(name)
	return err == nil && i.Mode().IsRegular()
}

// readKeyFile reads the user's key file. An empty path gives no keys.
func readKeyFile(path string) (backup.KeyFile, error) {
	if path == "" {
		return backup.KeyFile{}, nil
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return backup.KeyFile{}, usageError{err}
	}
	keys, err := backup.ParseKeyFile(content)
	if err != nil {
		return keys, usageError{fmt.Errorf("%s: %w", path, err)}
	}
	return keys, nil
}

// restore has the backup here for as long as it takes.
func restore(c *cobra.Command, w *work, name string, keys backup.KeyFile, ask func(converge.Restoration) error) error {
	if begun := w.Interrupted(); name == converge.Newest && begun != "" {
		name = begun // there may be newer ones of what the cluster is by now
	}
	from := func(path string) error { return w.Restore(c.Context(), w.bundle, path, keys, ask) }
	if isFile(name) {
		return from(name)
	}
	k, err := w.BackupWithKeys(c.Context(), name, keys)
	if err != nil {
		return err
	}
	return fetched(c.Context(), w, k, from)
}

// writeClusterFile writes the cluster file that is in a backup. The backup is verified first, because a cluster file
// can name commands that run on the workstation.
func writeClusterFile(c *cobra.Command, from string, keys backup.KeyFile, to string) error {
	if len(keys.Identities) == 0 {
		return usageError{fmt.Errorf("there is no %s; the one in the backup can be had with your key (--identity)", to)}
	}
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	a, warning, err := keys.Verify(f)
	if err != nil {
		return fmt.Errorf("%s: %w", from, err)
	}
	content := a.Files[files.ClusterFilePath].Content
	if len(content) == 0 {
		return fmt.Errorf(
			"there is no %s, and %s has none either: write one with the hosts that the cluster is to have", to, from)
	}
	if err := writePrivate(to, content); err != nil {
		return err
	}
	if len(keys.Signers) == 0 {
		warning += fmt.Sprintf(". Review %s first: every passwordCommand in it runs on this workstation", to)
	}
	if warning != "" {
		fmt.Fprintln(c.ErrOrStderr(), "Warning:", warning)
	}
	_, err = fmt.Fprintf(c.OutOrStdout(),
		"%s is the cluster file of %s, as it was on %s. Say in it which hosts the cluster is to have now, and run "+
			"the command again.\n", to, ui.Printable(a.Cluster), a.Time.Local().Format(time.DateTime))
	return err
}

// showObjects names the first of some objects.
func showObjects(out io.Writer, what string, o backup.Objects) {
	fmt.Fprintf(out, "%s: %d.\n", what, o.Count)
	const most = 20
	for _, name := range o.Named[:min(most, len(o.Named))] {
		fmt.Fprintf(out, "  %s\n", name)
	}
	if more := len(o.Named) - most; more > 0 {
		fmt.Fprintf(out, "  and %d more\n", more)
	}
}

func hasVolumes(o backup.Objects) bool {
	return slices.ContainsFunc(o.Named, func(name string) bool { return strings.HasPrefix(name, "PersistentVolume") })
}

// showRestoration says what is done, and what is lost by it.
func showRestoration(out io.Writer, r converge.Restoration, now time.Time) error {
	var b strings.Builder
	fmt.Fprintf(&b, "The cluster %s goes back to %s, %s ago (%s). What was written since is lost.\n", r.Backup.Cluster,
		r.Backup.Time.Local().Format(time.DateTime), ago(now.Sub(r.Backup.Time)), r.Backup.Name)
	if r.Again {
		b.WriteString("A restore from this backup was interrupted; it goes on.\n")
	}
	if r.Instead != "" {
		fmt.Fprintf(&b, "A restore from %s was interrupted, and is given up for this one.\n", r.Instead)
	}
	if d := r.Difference; d != nil {
		showObjects(&b, "Lost, because they were made since", d.Lost)
		showObjects(&b, "Back, although they were deleted since", d.Back)
		fmt.Fprintf(&b, "As they were: %d that were changed since.\n", d.Changed)
		if hasVolumes(d.Lost) {
			b.WriteString(
				"Data of volumes that are lost here stays where it is, and nobody knows of it any more. Note their " +
					"names.\n")
		}
		if hasVolumes(d.Back) {
			b.WriteString("Volumes that come back may have lost their data when they were deleted.\n")
		}
	} else if r.Unknown != "" {
		fmt.Fprintf(&b, "Which objects that are cannot be said: %s\n", r.Unknown)
	}
	if len(r.Ends) > 0 {
		fmt.Fprintf(&b, "On %s the control plane ends, and what etcd has is set aside, not deleted.\n",
			strings.Join(r.Ends, ", "))
	}
	for _, h := range r.Old {
		fmt.Fprintf(&b,
			"%s (%s) was a control-plane or etcd host then, and is not in the cluster file: it must not run any "+
				"more, or has to be reset.\n", h.Name, h.Address)
	}
	for _, p := range r.Careful {
		fmt.Fprintf(&b, "In the end: %s\n", p)
	}
	_, err := io.WriteString(out, ui.Printable(b.String()))
	return err
}
