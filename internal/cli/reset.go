package cli

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// resetFlags holds the flags that only "kubewright reset" has.
type resetFlags struct {
	file                   string
	all, forget, skipDrain bool
}

func newReset(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, changes: true, bundle: requiredBundle}
	flags := &resetFlags{}
	c := &cobra.Command{
		Use:   "reset HOST... | --all | --forget HOST...",
		Short: "Uninstall from some hosts, or remove the whole cluster",
		Long: `Removes everything that Kubewright installed on the hosts, in reverse order, and restores their
previous files, systemd units, packages, kernel parameters and swap. It first lists what it deletes: containers,
images, etcd data, keys, and the backups in the default directory. The files in persistent volumes and the images in the
cluster's registry are kept.

A running node is drained first, unless the API is down. With --all, nothing is drained; you are asked to type the
cluster name, and can download the newest backup.

Only hosts that belong to the cluster named in the file are reset. A host that is no longer in the cluster file is
forgotten after it is reset.

If a host was removed from the cluster file and is permanently gone, use --forget to stop plans from mentioning it.
The host is not contacted, and nothing is removed from it.

Press Ctrl-C once to stop after the running steps, or twice to abort. Both are safe: run the command again to
resume.`,
		Example: "  kubewright reset worker07\n  kubewright reset --all --file prod.yaml\n" +
			"  kubewright reset --forget worker09",
		RunE: func(c *cobra.Command, args []string) error { return flags.run(c, f, args) },
	}

	f.addCommonFlags(c, outputShorthand)
	f.addLockTimeout(c)
	f.addClusterName(c)
	c.Flags().BoolVar(&flags.forget, "forget", false,
		"stop tracking hosts that were removed from the cluster file and are permanently gone, without contacting them")
	c.Flags().BoolVarP(&f.consent.yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().BoolVar(&flags.all, "all", false, "reset all hosts, including those removed from the cluster file")
	c.Flags().BoolVar(&flags.skipDrain, "skip-drain", false, "kill the Pods of running nodes instead of evicting them")
	c.Flags().StringVarP(&flags.file, "file", "f", clusterFile, "cluster file")
	return c
}

// run resets or forgets the hosts that args names, or resets all hosts.
func (flags *resetFlags) run(c *cobra.Command, f *clusterFlags, args []string) error {
	hasNames := len(args) > 0
	if flags.all == hasNames { // both or neither
		return cmdline.Usagef("specify either host names or --all")
	}
	if flags.all && flags.forget {
		return cmdline.Usagef("--forget requires host names and cannot be used with --all")
	}

	in, err := readInput(c, []string{flags.file}, clusterFileOnly)
	if err != nil {
		return err
	}
	if !f.consent.yes {
		if err := requireInteractive(c, f.output); err != nil {
			return err
		}
	}

	start := time.Now()
	// Only --forget is refused at once if a control plane or etcd host belongs to another cluster. A reset checks the
	// cluster name on each host instead, so that it can separate two clusters.
	f.checksClusterName = flags.forget
	if !f.consent.yes && !flags.forget { // the prompt may offer to download a backup
		f.inputs.Optional = cluster.StoreKeys
	}
	session, err := f.open(c, in, "reset")
	if err != nil {
		return err
	}
	defer session.Close()

	names := args
	if flags.all {
		names = operation.ResettableHosts(session.Session)
	}
	err = flags.resetOrForget(c, session, names, f.output)

	outcome := "reset"
	if flags.forget {
		outcome = "forgotten"
	}
	result := fmt.Sprintf("%s %s in %s.\n", words.Count(len(names), "host"), outcome,
		ui.Seconds(time.Since(start)))
	return f.finish(c, session, result, err)
}

// resetOrForget resets the named hosts, or only stops tracking them with --forget.
func (flags *resetFlags) resetOrForget(c *cobra.Command, session *clusterSession, names []string, output string) error {
	if err := checkResettable(session, names); err != nil {
		return err
	}
	if flags.forget {
		session.declareAction(c, history.Maintenance, "reset --forget "+words.Join(names, maxNames))
		return forgetHosts(c, session, names)
	}
	session.declareAction(c, history.Maintenance, "reset "+words.Join(names, maxNames))
	return reset(c, session, operation.Reset{Hosts: names, SkipDrain: flags.skipDrain}, output)
}

func checkResettable(session *clusterSession, names []string) error {
	known := operation.ResettableHosts(session.Session)
	for _, name := range names {
		if !slices.Contains(known, name) {
			return cmdline.Usagef(
				"unknown host %s: it is neither in the cluster file nor a former host of this cluster", name)
		}
	}
	return nil
}

// forgetHosts stops tracking former hosts.
func forgetHosts(c *cobra.Command, session *clusterSession, names []string) error {
	if !session.consent.yes {
		question := fmt.Sprintf("Forget %s? Everything that Kubewright installed on %s will remain, and resetting "+
			"this cluster will no longer remove it. Plans will stop mentioning forgotten hosts.",
			strings.Join(names, ", "), words.Count(len(names), "host"))
		if err := session.paused(func() error { return ask(c, question, engine.ErrDeclined) }); err != nil {
			return err
		}
	}
	return operation.Forget{Hosts: names}.Run(c.Context(), session.Session)
}

// reset shows what a reset deletes, asks for confirmation unless --yes is set, and runs it.
func reset(c *cobra.Command, session *clusterSession, op operation.Reset, output string) error {
	preview, err := op.Preview(c.Context(), session.Session)
	if err != nil {
		return err
	}

	err = session.showPreview(c, output, report.ResetPreview(preview))
	if err != nil {
		return err
	}

	switch {
	case session.consent.yes: // already confirmed
	case preview.All:
		err = confirmClusterDeletion(c, session)
	default:
		question := "Reset " + strings.Join(preview.Hosts, ", ") + "?"
		err = session.paused(func() error { return ask(c, question, engine.ErrDeclined) })
	}
	if err != nil {
		return err
	}
	return op.Run(c.Context(), session.Session)
}

// confirmClusterDeletion asks for the cluster name, and offers to download the newest backup.
func confirmClusterDeletion(c *cobra.Command, session *clusterSession) error {
	// A missing backup does not prevent the reset, so the error is only shown.
	newest, findErr := operation.FindBackup(c.Context(), session.Session, operation.Newest)
	note := "The newest backup is " + newest.Name + "."
	if findErr != nil {
		note = "There is no backup to download: " + findErr.Error()
	} else if !newest.Portable() {
		note += "\nWarning: " + onlyClusterDecrypts + "."
	} else {
		recipients := report.Recipients(newest.Info, operation.WorkstationKey(session.Session))
		note += " After the reset, it can be decrypted by: " + strings.Join(recipients[1:], ", ") + "."
	}
	if err := session.printLine(c, note); err != nil {
		return err
	}

	if err := session.confirmName(c); err != nil {
		return err
	}
	if findErr == nil {
		return offerDownload(c, session, newest)
	}
	return nil
}

// offerDownload downloads a backup into the current directory, unless the user declines.
func offerDownload(c *cobra.Command, session *clusterSession, stored operation.KeptBackup) error {
	path := filepath.Base(stored.Name) + ".backup"
	question := fmt.Sprintf("Download the newest backup (%s) first? [Y/n] ", ui.Bytes(stored.Size))
	agrees := func(answer string) bool { return !strings.HasPrefix(strings.ToLower(answer), "n") }
	err := session.paused(func() error { return consoleOf(c).Ask(c.Context(), question, engine.ErrDeclined, agrees) })
	if errors.Is(err, engine.ErrDeclined) {
		return nil
	}
	if err == nil {
		err = downloadBackup(c.Context(), session, stored, path)
	}
	if err != nil {
		return fmt.Errorf("nothing was reset, because the backup was not downloaded: %w", err)
	}
	return session.printLine(c, "Wrote "+path+".")
}
