package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/operation"
)

// showObjects prints the number of objects and the names of the first few.
func showObjects(out io.Writer, what string, o backup.Objects) {
	fmt.Fprintf(out, "%s: %d.\n", what, o.Count)
	for _, line := range words.Truncate(o.Named, 20) {
		fmt.Fprintf(out, "  %s\n", line)
	}
}

func hasVolumes(o backup.Objects) bool {
	return slices.ContainsFunc(o.Named, func(name string) bool { return strings.HasPrefix(name, "PersistentVolume") })
}

// RestorePreview prints what the restore will do and what will be lost.
func RestorePreview(out io.Writer, r operation.RestorePreview, now time.Time) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Cluster %s will be restored to %s, %s ago (%s). All later changes will be lost.\n",
		r.Backup.Cluster, r.Backup.Time.Local().Format(time.DateTime), ago(now.Sub(r.Backup.Time)), r.Backup.Name)
	if r.Matched > 0 {
		fmt.Fprintf(&b, "No key file records the cluster's signer, but the backup has the CA key that matches ca.crt on "+
			"all surviving nodes that answer (%d; %d unreachable). A worker could still have withheld a newer backup: "+
			"check the time above.\n", r.Matched, r.Unasked)
	}
	if r.Again {
		b.WriteString("Resuming an interrupted restore from this backup.\n")
	}
	if r.Instead != "" {
		fmt.Fprintf(&b, "An interrupted restore from %s will be abandoned.\n", r.Instead)
	}

	if d := r.Difference; d != nil {
		showObjects(&b, "Objects that will be lost (created after the backup)", d.Lost)
		showObjects(&b, "Objects that will reappear (deleted after the backup)", d.Back)
		fmt.Fprintf(&b, "Objects that will be reverted (changed after the backup): %d.\n", d.Changed)
		if hasVolumes(d.Lost) {
			b.WriteString(
				"The data of the lost volumes stays in your storage system, but the cluster will no longer track " +
					"it. Note their names.\n")
		}
		if hasVolumes(d.Back) {
			b.WriteString("Volumes that reappear may have lost their data when they were deleted.\n")
		}
	} else if r.Unknown != "" {
		fmt.Fprintf(&b, "Cannot list the affected objects: %s\n", r.Unknown)
	}

	if len(r.Ends) > 0 {
		fmt.Fprintf(&b, "On %s, the control plane will be stopped and etcd's data moved aside, not deleted.\n",
			strings.Join(r.Ends, ", "))
	}
	for _, h := range r.Old {
		fmt.Fprintf(&b,
			"%s (%s) was a control plane or etcd host when the backup was taken, but is not in the cluster file. "+
				"Shut it down or reset it.\n", h.Name, h.Address)
	}

	for _, p := range r.Warnings {
		fmt.Fprintf(&b, "After the restore: %s\n", p)
	}
	_, err := io.WriteString(out, b.String())
	return err
}
