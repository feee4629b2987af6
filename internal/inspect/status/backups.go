package status

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// BackupsStatus summarizes the backups that the control planes report.
type BackupsStatus struct {
	// Newest is the time of the newest backup, and Tested the time of the newest backup that passed a restore test.
	// Each is zero if there is no such backup.
	Newest time.Time `json:"newest,omitzero"`
	Tested time.Time `json:"tested,omitzero"`
	// LastTest is the time of the latest restore test of any backup, whatever its result.
	LastTest time.Time `json:"-"`
	// Copies maps each place outside the control plane, a worker or "this workstation", to the time of its newest
	// copy. The time is zero if the place has none.
	Copies map[string]time.Time `json:"copies,omitempty"`
	// Unknown maps the name of a reachable control plane node to the reason why its backups could not be listed.
	Unknown map[string]string `json:"unknown,omitempty"`
}

// maxTestAge is the age at which the last restore test is reported as overdue. Tests run weekly.
const maxTestAge = 8 * 24 * time.Hour

// Until etcd has run for catchUpTime, overdue backups are only a warning. A cluster that was powered off or
// restored needs it to take the backup that it has missed.
const catchUpTime = 15 * time.Minute

// maxBackupAge returns the age at which the newest backup is reported as overdue. It allows for one missed backup,
// which happens when a host reboots.
func maxBackupAge(every time.Duration) time.Duration { return 2*every + 15*time.Minute }

// backups returns the backup status, or nil if backups are disabled or no control plane is reachable.
func (v *statusData) backups() *BackupsStatus {
	reports, unknown := v.backupsFound()
	if len(reports) == 0 && len(unknown) == 0 {
		return nil
	}
	times := etcdmember.TimesOfBackups(slices.Collect(maps.Values(reports))...)
	return &BackupsStatus{Newest: times.Newest, Tested: times.Tested, LastTest: lastBackupTest(reports),
		Copies: v.backupCopies(), Unknown: unknown}
}

func lastBackupTest(reports map[string]etcdmember.BackupsFound) (last time.Time) {
	for _, report := range reports {
		for _, b := range report.Backups {
			if b.Test != nil && b.Test.Time.After(last) {
				last = b.Test.Time
			}
		}
	}
	return last
}

// backupsFound returns the backup report of each reachable control plane, or the reason why it has none, by host name.
// It skips hosts that have not joined a cluster.
func (v *statusData) backupsFound() (reports map[string]etcdmember.BackupsFound, unknown map[string]string) {
	if !v.cluster.TakesBackups() {
		return nil, nil
	}

	reports = map[string]etcdmember.BackupsFound{}
	unknown = map[string]string{}
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		if v.unreachable(h.Name) != "" || v.hosts[h.Name].Identity.Cluster == "" {
			continue
		}

		var found etcdmember.BackupsFound
		switch why := v.found[h.Name].Get(backups.Report(v.cluster), &found); {
		case why != "":
			unknown[h.Name] = why
		case found.Since.IsZero():
			unknown[h.Name] = backup.SettingsPath + " is missing"
		default:
			reports[h.Name] = found
		}
	}
	return reports, unknown
}

// addBackupFindings reports unreadable, failed, overdue and untested backups. Its check has no name, so its errors
// never fail a run.
func (c *checker) addBackupFindings() {
	reports, unknown := c.backupsFound()
	for _, host := range slices.Sorted(maps.Keys(unknown)) {
		c.warn(condition.BackupUnreadable, host, "the state of backups is unknown: "+unknown[host],
			"Run \"kubewright apply\" to rewrite the backup settings. If another file is named, check its disk")
	}

	etcdSince := c.etcdRunningSince()
	allFail := len(unknown) == 0 && allBackupsFail(reports, etcdSince)
	for _, host := range slices.Sorted(maps.Keys(reports)) {
		c.addBackupRunFindings(host, reports[host], allFail)
	}
	if len(reports) > 0 {
		c.addOverdueBackupFindings(slices.Collect(maps.Values(reports)), etcdSince)
	}
}

// etcdRunningSince returns the time since which a majority of the etcd members has been running, or the zero time if
// that is unknown. A power-on, a restore and a recovery of the quorum all reset it.
func (v *statusData) etcdRunningSince() time.Time {
	hosts := v.cluster.EtcdHosts()
	var starts []time.Time
	for _, h := range hosts {
		for _, pod := range v.staticPods(h.Name) {
			if pod.Name == facts.MainEtcd && !pod.Started.IsZero() {
				starts = append(starts, pod.Started)
			}
		}
	}
	if len(starts) == 0 {
		return time.Time{}
	}

	// After a recovery, etcd has fewer members than the cluster file.
	slices.SortFunc(starts, time.Time.Compare)
	return starts[min(quorum.Majority(len(hosts)), len(starts))-1]
}

// allBackupsFail reports whether no host's last backup succeeded, and one has failed since etcd started. An earlier
// failure may only show that the cluster was down. A host without an attempt does not count.
func allBackupsFail(reports map[string]etcdmember.BackupsFound, etcdSince time.Time) bool {
	failed := false
	for _, report := range reports {
		last := report.Taken
		switch {
		case report.RecordProblem != "": // its last backup may have succeeded
			return false
		case last.Failed != "":
			failed = failed || !last.Time.Before(etcdSince)
		case !last.Time.IsZero():
			return false
		}
	}
	return failed
}

// addBackupRunFindings reports the failures of a host's last backup, copies, test and heartbeat. A failed backup is
// an error only if allFail is true.
func (c *checker) addBackupRunFindings(host string, report etcdmember.BackupsFound, allFail bool) {
	// "kubewright backup now" would not do, because it may run on another host.
	takeOnHost := "Run \"systemctl start kubewright-backup\" on the host"
	if report.RecordProblem != "" {
		c.warn(condition.BackupUnreadable, host, "the results of the last backups are unknown: "+report.RecordProblem,
			takeOnHost+" to take a backup, which replaces the file")
	}
	switch why := report.Taken.Failed; {
	case why != "" && allFail:
		c.fail(condition.BackupFailed, host, "the last backup failed: "+why,
			"No host's last backup succeeded. Fix the cause, then run \"kubewright backup now\"")
	case why != "":
		c.warn(condition.BackupFailed, host, "the last backup failed: "+why, takeOnHost+" to try again")
	}

	if report.Taken.Warning != "" { // the backup has found that the data of the etcd members differs
		c.fail(condition.EtcdInconsistent, host, report.Taken.Warning,
			"Discard the data of the member that differs. "+takeOnHost+" to compare again. "+manual.SeeInconsistentEtcd)
	}
	if report.Tested.Failed != "" {
		c.fail(condition.BackupFailed, host, report.Tested.Failed,
			takeOnHost+" to take a new backup, then \"systemctl start kubewright-backup-test\" to test it")
	}

	for _, store := range slices.Sorted(maps.Keys(report.Stores)) {
		if why := report.Stores[store].Failed; why != "" {
			c.warn(condition.BackupStoreFailed, host, "copying the last backup to a store failed: "+why,
				takeOnHost+" to try again")
		}
	}
	if why := report.Heartbeat.Failed; why != "" {
		c.warn(condition.HeartbeatFailed, host, "the request to backup.heartbeatURL after the last backup failed: "+why,
			"Check the URL, and that the host can reach it. The next backup tries again")
	}
}

// addOverdueBackupFindings reports a cluster whose newest backup or last restore test is too old. reports must not be
// empty.
func (c *checker) addOverdueBackupFindings(reports []etcdmember.BackupsFound, etcdSince time.Time) {
	times := etcdmember.TimesOfBackups(reports...)
	interval := reports[0].Every
	since := reports[0].Since
	for _, report := range reports {
		interval = max(interval, report.Every)
		if report.Since.Before(since) { // a new control plane node must not restart the count
			since = report.Since
		}
	}

	// Until the first backup or test, count from the time at which backups were enabled.
	age := func(last time.Time) time.Duration {
		if last.IsZero() {
			return c.now.Sub(since)
		}
		return c.now.Sub(last)
	}

	const takeOne = "Run \"kubewright backup now\" to take one; \"systemctl status kubewright-backup.timer\" on a " +
		"control plane shows why scheduled backups do not run"
	reportOverdue := c.fail
	if c.now.Sub(etcdSince).Abs() < catchUpTime {
		reportOverdue = c.warn
	}
	switch {
	case age(times.Newest) <= maxBackupAge(interval): // not overdue
	case times.Newest.IsZero():
		reportOverdue(condition.BackupOverdue, "", "the cluster has no backup", takeOne)
	default:
		reportOverdue(condition.BackupOverdue, "",
			fmt.Sprintf("backups are overdue: the newest is %s old, but the interval is %s",
				roughly(age(times.Newest)), roughly(interval)), takeOne)
	}

	if age(times.LastTest) > maxTestAge {
		c.warn(condition.BackupOverdue, "", "no backup has been tested for more than a week",
			"Run \"kubewright backup test\"")
	}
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
func (s BackupsStatus) Text(now time.Time) string { return s.ageText(now) + s.copiesText(now) }

// ageText states the age of the newest backup, and of the newest tested one.
func (s BackupsStatus) ageText(now time.Time) string {
	switch {
	case s.Newest.IsZero() && len(s.Unknown) > 0:
		return "unknown, because their state cannot be read"
	case s.Newest.IsZero():
		return "none on control planes yet"
	case s.Tested.IsZero():
		return fmt.Sprintf("the newest is %s old; none has been tested yet", roughly(now.Sub(s.Newest)))
	}
	return fmt.Sprintf("the newest is %s old; the newest tested backup is %s old", roughly(now.Sub(s.Newest)),
		roughly(now.Sub(s.Tested)))
}
