package status

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/host/copies"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// workstationPlace is the key of the workstation in BackupsStatus.Copies. No host can have this name.
const workstationPlace = "this workstation"

// maxCopyDelay is the time after which a backup must have reached a worker, and a worker must have tried to copy one.
const maxCopyDelay = copies.MaxTransferTime + 15*time.Minute

// newestWorkstationCopy returns the time of the cluster's newest backup on the workstation, or zero.
func newestWorkstationCopy(ctx context.Context, w backup.Workstation, v *statusData) time.Time {
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		id := v.hosts[h.Name].Identity.Cluster
		if id == "" {
			continue
		}
		if held, _ := w.CopiesOf(ctx, id); len(held) > 0 { // an unreadable copy is as good as none
			return held[0].Time
		}
	}
	return time.Time{}
}

// backupCopies returns BackupsStatus.Copies. The workstation is listed only if no worker has a copy.
func (v *statusData) backupCopies() map[string]time.Time {
	if !v.cluster.CopiesBackups() {
		return nil
	}
	newest := map[string]time.Time{}
	for _, h := range v.cluster.CopyHolders(v.hosts) {
		if state := v.hosts[h.Name].Kubernetes.BackupCopies; state != nil && !state.Taken.IsZero() {
			newest[h.Name] = state.Taken
		}
	}
	if len(newest) == 0 {
		newest[workstationPlace] = v.workstationCopy
	}
	return newest
}

// copiesText returns the end of Text, which states where the newest copy is, and its age.
func (s BackupsStatus) copiesText(now time.Time) string {
	if len(s.Copies) == 0 {
		return ""
	}
	newest := slices.MaxFunc(slices.Collect(maps.Values(s.Copies)), time.Time.Compare)
	if newest.IsZero() {
		return "; no worker has a copy, nor has this workstation"
	}
	places := lists.Filter(slices.Sorted(maps.Keys(s.Copies)), func(p string) bool { return s.Copies[p].Equal(newest) })
	return fmt.Sprintf("; the newest copy on %s is %s old", strings.Join(places, ", "),
		roughly(max(0, now.Sub(newest))))
}

// addBackupCopyFindings reports backups that would be lost, or could not be decrypted, without the control plane nodes.
func (c *checker) addBackupCopyFindings() {
	reports, _ := c.backupsFound()
	if len(reports) == 0 { // other findings report the control plane
		return
	}
	var all []backup.Info
	for _, report := range reports {
		all = append(all, report.Backups...)
	}
	if all = backup.Newest(all); len(all) > 0 && !all[0].Portable() {
		c.warn(condition.BackupCopyFailed, "", "only the control plane nodes can decrypt the newest backup",
			"Run \"kubewright apply\", which adds a key and takes a new backup")
	}

	holders := lists.Filter(c.cluster.CopyHolders(c.hosts), func(h v1alpha1.Host) bool {
		return c.unreachable(h.Name) == "" && c.hosts[h.Name].Kubernetes.Joined
	})
	var admitted []string
	for plane := range reports {
		admitted = append(admitted, c.hosts[plane].Signer.CopyHolders...)
	}
	isSetUp := func(h v1alpha1.Host) bool {
		return c.hosts[h.Name].Kubernetes.BackupCopies != nil && slices.Contains(admitted, h.Name)
	}
	if waiting := slices.DeleteFunc(slices.Clone(holders), isSetUp); len(waiting) > 0 {
		c.warn(condition.BackupCopyFailed, "", "copies of backups are not set up on "+
			strings.Join(cluster.Names(waiting), ", "), "Run \"kubewright apply\"")
	}
	c.addHolderFindings(lists.Filter(holders, isSetUp), all)
}

// addHolderFindings reports the workers that fail to copy backups. That is an error once no worker has copied any of
// the backups that it should have by now. all holds the backups on the control plane nodes, newest first.
func (c *checker) addHolderFindings(holders []v1alpha1.Host, all []backup.Info) {
	due := lists.First(all, func(i backup.Info) bool { return c.now.Sub(i.Time) > maxCopyDelay })
	isCovered := slices.ContainsFunc(holders, func(h v1alpha1.Host) bool {
		return !c.hosts[h.Name].Kubernetes.BackupCopies.Taken.Before(due.Time)
	})
	report := c.warn
	if !isCovered {
		report = c.fail
	}

	for _, h := range holders {
		f := c.hosts[h.Name]
		state := f.Kubernetes.BackupCopies
		switch idle := f.Clock.Sub(state.Time); {
		case state.Failed != "":
			report(condition.BackupCopyFailed, h.Name, "copying the newest backup failed: "+state.Failed,
				fmt.Sprintf("The worker needs free disk space, and access to TCP port %d on the control plane nodes. "+
					"It tries again twice a minute. To keep backups elsewhere, set backup.s3", v1alpha1.SignerPort))
		case !state.Time.IsZero() && idle > maxCopyDelay:
			report(condition.BackupCopyFailed, h.Name, "the worker has not tried to copy a backup for "+roughly(idle),
				"Run \"kubewright apply\", which starts "+etcdmember.CopyUnit+".timer")
		}
	}
}
