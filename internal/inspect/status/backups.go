package status

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// BackupsStatus summarizes the backups that the control planes report.
type BackupsStatus struct {
	// Newest is the time of the newest backup, and Tested the time of the newest backup that passed a restore test.
	// Each is zero if there is no such backup.
	Newest time.Time `json:"newest,omitzero"`
	Tested time.Time `json:"tested,omitzero"`
}

// maxTestAge is the age at which the last restore test is reported as overdue. Tests run weekly.
const maxTestAge = 8 * 24 * time.Hour

// maxBackupAge returns the age at which the newest backup is reported as overdue. It allows for one missed backup,
// which happens when a host reboots.
func maxBackupAge(every time.Duration) time.Duration { return 2*every + 15*time.Minute }

// backups returns the backup status, or nil if backups are disabled or no control plane reported any status.
func (v *statusData) backups() *BackupsStatus {
	reports := v.backupsFound()
	if len(reports) == 0 {
		return nil
	}

	var selectable []backup.Info
	for _, report := range reports {
		trust := backup.Trust{Signing: report.Signing}
		if report.Signer != "" {
			trust.Signers = []backup.Signer{report.Signer}
		}
		for _, b := range report.Backups { // count only backups that "restore newest" would accept
			if trust.Selectable(trust.Verify(b)) {
				selectable = append(selectable, b)
			}
		}
	}

	s := &BackupsStatus{}
	selectable = backup.Newest(selectable)
	if len(selectable) > 0 {
		s.Newest = selectable[0].Time
	}
	if i := slices.IndexFunc(selectable, backup.Info.Good); i >= 0 {
		s.Tested = selectable[i].Time
	}
	return s
}

// backupsFound returns the backup reports of the control planes, by host name.
func (v *statusData) backupsFound() map[string]etcdmember.BackupsFound {
	all := map[string]etcdmember.BackupsFound{}
	if !backups.Enabled(v.cluster) {
		return all
	}
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		var found etcdmember.BackupsFound
		why := v.found[h.Name].Get(backups.Report(v.cluster).ID(), &found)
		if v.unreachable(h.Name) == "" && why == "" && !found.Told.IsZero() {
			all[h.Name] = found
		}
	}
	return all
}

// addBackupFindings reports failed, overdue and untested backups.
func (c *checker) addBackupFindings() {
	summary := c.parts.Backups
	if summary == nil {
		return
	}

	reports := c.backupsFound()
	interval := time.Duration(0)
	configuredAt := time.Time{} // when the backup settings were last written on any host
	for _, host := range slices.Sorted(maps.Keys(reports)) {
		report := reports[host]
		interval = report.Every
		configuredAt = later(configuredAt, report.Told)
		if report.Taken.Failed != "" {
			c.warn(condition.BackupFailed, host, "the last backup failed: "+report.Taken.Failed,
				"Run \"kubewright backup now\" to try again")
		}

		if report.Taken.Warning != "" { // the backup has found that the data of the etcd members differs
			c.fail(condition.EtcdInconsistent, host, report.Taken.Warning,
				"Run \"kubewright node replace\" to make a host rejoin with an empty data directory")
		}
		if report.Tested.Failed != "" {
			c.fail(condition.BackupFailed, host, report.Tested.Failed,
				"Run \"kubewright backup now\" to take a new backup, then \"kubewright backup test\" to test it")
		}

		for _, store := range slices.Sorted(maps.Keys(report.Stores)) {
			if why := report.Stores[store].Failed; why != "" {
				c.warn(condition.BackupStoreFailed, host, "copying the last backup to a store failed: "+why,
					"Run \"kubewright backup now\" to try again")
			}
		}
	}

	// Count from the last change of the settings, so that nothing is overdue just after backups were enabled.
	timeWithoutBackup := c.now.Sub(later(summary.Newest, configuredAt))
	timeWithoutTest := c.now.Sub(later(summary.Tested, configuredAt))
	switch {
	case timeWithoutBackup <= maxBackupAge(interval): // not overdue
	case summary.Newest.IsZero():
		c.warn(condition.BackupOverdue, "", "the cluster has no backup",
			"Run \"kubewright backup now\" to take one; \"systemctl status kubewright-backup.timer\" on a control "+
				"plane shows why scheduled backups do not run")
	default:
		c.warn(condition.BackupOverdue, "",
			fmt.Sprintf("backups are overdue: the newest is %s old, but the interval is %s",
				roughly(c.now.Sub(summary.Newest)), roughly(interval)),
			"Run \"kubewright backup now\" to take one; \"systemctl status kubewright-backup.timer\" on a control "+
				"plane shows why scheduled backups do not run")
	}

	if timeWithoutTest > maxTestAge {
		c.warn(condition.BackupOverdue, "", "no backup has been tested for more than a week",
			"Run \"kubewright backup test\"")
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// roughly formats a duration in the largest unit of which it contains at least two.
func roughly(d time.Duration) string {
	for _, u := range []struct {
		length time.Duration
		name   string
	}{{24 * time.Hour, "days"}, {time.Hour, "hours"}, {time.Minute, "minutes"}} {
		if d >= 2*u.length {
			return fmt.Sprintf("%d %s", d/u.length, u.name)
		}
	}
	return d.Round(time.Second).String()
}

// Text returns a one-line summary of the backup status.
func (s BackupsStatus) Text(now time.Time) string {
	switch {
	case s.Newest.IsZero():
		return "none on control planes yet"
	case s.Tested.IsZero():
		return fmt.Sprintf("the newest is %s old; none has been tested yet", roughly(now.Sub(s.Newest)))
	}
	return fmt.Sprintf("the newest is %s old; the newest tested backup is %s old", roughly(now.Sub(s.Newest)),
		roughly(now.Sub(s.Tested)))
}
