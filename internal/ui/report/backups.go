package report

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
)

// Backups prints a table of backups.
func Backups(out io.Writer, all []operation.KeptBackup, now time.Time) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(out, "There are no backups yet; \"kubewright backup now\" takes one.")
		return err
	}
	t := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "BACKUP\tAGE\tSIZE\tTESTED\tSIGNATURE\tAT")
	for _, k := range all {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", k.Name, ago(now.Sub(k.Time)), ui.Bytes(k.Size), tested(k.Test, now),
			k.Verdict, k.Where())
	}
	return t.Flush()
}

// ago formats an age in its largest unit, such as "3h".
func ago(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", max(0, int(d.Seconds())))
	case d < time.Hour:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	}
	return fmt.Sprintf("%dd", int(d.Hours()/24))
}

func tested(t *backup.Test, now time.Time) string {
	switch {
	case t == nil:
		return "no"
	case t.Failed != "":
		return "FAILED"
	}
	return ago(now.Sub(t.Time)) + " ago"
}

// Backup prints the details of a backup.
func Backup(out io.Writer, kept operation.KeptBackup) error {
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	line := func(name, format string, args ...any) { fmt.Fprintf(table, name+"\t"+format+"\n", args...) }
	line("Backup", "%s", kept.Name)
	line("Taken", "%s on %s, cluster %s", kept.Time.Local().Format(time.DateTime), kept.Host, kept.Cluster)
	line("Versions", "Kubernetes %s, etcd %s", kept.Kubernetes, kept.Etcd)
	line("State", "%s at revision %d", ui.Bytes(kept.State), kept.Revision)
	line("File", "%s, %s", ui.Bytes(kept.Size), kept.Digest)
	line("Signature", "%s", strings.TrimSpace(string(kept.Verdict)+" "+string(kept.Signer)))
	line("At", "%s", kept.Where())

	switch {
	case kept.Test == nil:
		line("Tested", "no; run \"kubewright backup test %s\"", kept.Name)
	case kept.Test.Failed != "":
		line("Tested", "FAILED at %s on %s: %s", kept.Test.Time.Local().Format(time.DateTime), kept.Test.Host,
			kept.Test.Failed)
	default:
		line("Tested", "%s on %s: %d objects", kept.Test.Time.Local().Format(time.DateTime), kept.Test.Host,
			kept.Test.Objects)
	}

	for i, r := range kept.Recipients {
		note := ""
		if i == 0 {
			note = " (the cluster itself)"
		}
		line("Recipient", "%s%s", r, note)
	}
	return table.Flush()
}
