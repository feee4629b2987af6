package report

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
)

// Backups prints a table of backups, and who can decrypt them. key is the workstation's key file.
func Backups(out io.Writer, all []operation.KeptBackup, key backup.SavedKey, now time.Time) error {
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
	if err := t.Flush(); err != nil {
		return err
	}
	return printRecipients(out, all, key)
}

// printRecipients prints each recipient with the number of backups that it can decrypt.
func printRecipients(out io.Writer, all []operation.KeptBackup, key backup.SavedKey) error {
	all = lists.Filter(all, func(k operation.KeptBackup) bool { return k.Verdict != backup.Invalid })
	var names []string
	counts := map[string]int{}
	for _, k := range all {
		for _, name := range Recipients(k.Info, key) {
			names = lists.AppendNew(names, name)
			counts[name]++
		}
	}

	t := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "\nBACKUPS\tDECRYPTED BY")
	for _, name := range names {
		fmt.Fprintf(t, "%d of %d\t%s\n", counts[name], len(all), name)
	}
	return t.Flush()
}

// Recipients describes each recipient of a backup, starting with the cluster. key is the workstation's key file.
func Recipients(i backup.Info, key backup.SavedKey) []string {
	var names []string
	for n, recipient := range i.Recipients {
		switch fingerprint := backup.SSHFingerprint(recipient); {
		case n == 0:
			names = append(names, "the control plane nodes")
		case key.Decrypts(recipient):
			names = append(names, "the key file "+key.Path)
		case fingerprint != "":
			names = append(names, "the SSH key "+fingerprint)
		default:
			names = append(names, recipient)
		}
	}
	return names
}

// Protection describes the backup that has ended an apply, and where its key is. It is empty if none was taken.
func Protection(p operation.Protection) string {
	if p.Backup == nil {
		return ""
	}
	text := fmt.Sprintf("Backup %s is on %s.", p.Backup.Name, p.Backup.Where())
	if p.Key == "" {
		return text
	}

	text += "\nIts key is " + p.Key + "."
	for _, recipient := range p.Backup.Recipients {
		if fingerprint := backup.SSHFingerprint(recipient); fingerprint != "" {
			return text + "\nYour SSH key " + fingerprint + " also decrypts it."
		}
	}
	return text + "\nNo other key outside the cluster decrypts it: store a copy of that file in a safe place."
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

// Backup prints the details of a backup. key is the workstation's key file.
func Backup(out io.Writer, kept operation.KeptBackup, key backup.SavedKey) error {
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

	for i, name := range Recipients(kept.Info, key) {
		if name != kept.Recipients[i] {
			name = kept.Recipients[i] + " (" + name + ")"
		}
		line("Recipient", "%s", name)
	}
	return table.Flush()
}
