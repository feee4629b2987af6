package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource/kube/objectrecovery"
)

// skipExplanations completes the sentence "Skipped, because", and tells how to recover the objects anyway.
var skipExplanations = map[objectrecovery.Reason]struct{ cause, advice string }{
	objectrecovery.Unreadable: {cause: "the backup's objects of these kinds cannot be read"},
	objectrecovery.KindMissing: {"the cluster does not serve their kind in the backup's API version",
		"Install or recover the CustomResourceDefinition, and run this command again."},
	objectrecovery.VolumeLost: {"they cannot get their volumes back",
		"To create them with new, empty volumes, pass --empty-volumes."},
	objectrecovery.NeedsVolume: {cause: "they would start without their data"},
	objectrecovery.Terminating: {"they are still being deleted", "Run this command again when they are gone."},
	objectrecovery.RoleBinding: {"they may have been deleted to end someone's access",
		"To create them, pass --role-bindings, or recover one by its name."},
	objectrecovery.Credential: {"they belong to kubeconfigs that may have been revoked",
		`Issue new ones with "kubewright kubeconfig".`},
	objectrecovery.RevokedToken: {"their revoked tokens would be valid again", byName},
	objectrecovery.Finished:     {"they had finished, and would run again", byName},
	objectrecovery.Deleted:      {"they were being deleted when the backup was taken", byName},
	objectrecovery.Superseded:   {cause: "their Helm release is installed, with other revisions"},
	objectrecovery.Exists:       {cause: "they exist"},
	objectrecovery.Controlled:   {cause: "their owners' controllers create them"},
	objectrecovery.Generated:    {cause: "the cluster generates them"},
}

const byName = "To create one, recover it by its name."

// ObjectRecoveryPreview prints what a recovery will create and skip. Unless full is set, it shortens long lists.
func ObjectRecoveryPreview(out io.Writer, r operation.ObjectRecovery, wanted objectrecovery.Request, now time.Time,
	full bool) error {
	l := objectList{full: full}
	fmt.Fprintf(&l, "Recovering %s from backup %s, taken %s ago (%s).\n", wanted, r.Backup, ago(now.Sub(r.BackupTime)),
		r.BackupTime.Local().Format(time.DateTime))
	l.section("To create", r.Recovered)

	for _, reason := range objectrecovery.Reasons() {
		skipped := lists.Filter(r.Skipped, func(o objectrecovery.Object) bool { return o.Reason == reason })
		explanation := skipExplanations[reason]
		l.section("Skipped, because "+explanation.cause, skipped)
		if len(skipped) > 0 && explanation.advice != "" {
			fmt.Fprintf(&l, "  %s\n", explanation.advice)
		}
	}

	fmt.Fprintf(&l, "\n%d to create, %d skipped.", len(r.Recovered), len(r.Skipped))
	if l.shortened {
		l.WriteString(" To list all names, pass --full.")
	}
	_, err := fmt.Fprintln(out, l.String())
	return err
}

// ObjectRecoveryOutcome prints the failures and the summary of a recovery whose preview was printed before.
func ObjectRecoveryOutcome(out io.Writer, r operation.ObjectRecovery, full bool) error {
	l := objectList{full: full}
	l.section("Failed", r.Failed)
	fmt.Fprintf(&l, "\nRecovered %s from backup %s; %d skipped, %d failed.\n", words.Count(len(r.Recovered), "object"),
		r.Backup, len(r.Skipped), len(r.Failed))
	if !r.Complete() {
		l.WriteString("The recovery is incomplete. Fix the causes above, and run the command again to create the rest.\n")
	}
	_, err := io.WriteString(out, l.String())
	return err
}

// objectList renders sections of objects. All objects of a recovery are in one namespace, so it omits that.
type objectList struct {
	strings.Builder
	full bool
	// shortened is set once a name has been omitted.
	shortened bool
}

// section writes a line for each kind and message, or nothing if there are no objects.
func (l *objectList) section(title string, objects []objectrecovery.Object) {
	if len(objects) == 0 {
		return
	}

	fmt.Fprintf(l, "\n%s (%d):\n", title, len(objects))
	width := slices.Max(lists.Map(objects, func(o objectrecovery.Object) int { return len(o.Kind) }))
	for _, group := range lists.Group(objects, func(o objectrecovery.Object) [3]string {
		return [3]string{o.APIVersion, o.Kind, o.Message}
	}) {
		names := lists.Map(group, func(o objectrecovery.Object) string { return cmp.Or(o.Name, "(all)") })
		line := l.join(names)
		if message := group[0].Message; message != "" {
			line += ": " + message
		}
		fmt.Fprintf(l, "  %-*s  %s\n", width, group[0].Kind, line)
	}
}

// join returns all names if l.full is set, and otherwise those that fit on a line.
func (l *objectList) join(names []string) string {
	const maxWidth = 70
	shown := len(names)
	if !l.full {
		shown = 1
		for shown < len(names) && len(strings.Join(names[:shown+1], ", ")) <= maxWidth {
			shown++
		}
	}
	l.shortened = l.shortened || shown < len(names)
	return words.Join(names, shown)
}
