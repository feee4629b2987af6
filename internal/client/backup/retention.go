package backup

import (
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Retention is the number of hours, days and weeks for which the newest backup is kept. Only periods that have a backup
// count, so a wrong clock or a long cluster outage never causes good backups to expire.
type Retention struct {
	Hourly int `json:"hourly,omitempty"`
	Daily  int `json:"daily,omitempty"`
	Weekly int `json:"weekly,omitempty"`
}

// manualBackupsKept is the number of manual backups that are kept in addition, so that a backup taken before a change
// is still available afterwards.
const manualBackupsKept = 10

// appliesKept is the number of backups that are kept of those that end an apply.
const appliesKept = 3

// Expired returns the backups that no longer need to be kept. The newest backup and the newest one that passed a
// restore test never expire.
func (r Retention) Expired(all []Info) []Info {
	all = Newest(all)
	keep := map[string]bool{}
	// keepNewest keeps the newest wanted backup in each of the latest n periods that have one.
	keepNewest := func(n int, wanted func(Info) bool, period func(Info) string) {
		keptPeriods := map[string]bool{}
		for _, i := range all {
			if p := period(i); wanted(i) && !keptPeriods[p] && len(keptPeriods) < n {
				keptPeriods[p] = true
				keep[i.Name] = true
			}
		}
	}

	anyBackup := func(Info) bool { return true }
	byName := func(i Info) string { return i.Name } // every backup is a period of its own
	// A backup after an apply must not replace the one of the same hour, which can undo that apply.
	timed := func(i Info) bool { return !i.AfterApply }
	keepNewest(r.Hourly, timed, func(i Info) string { return i.Time.UTC().Format("2006-01-02T15") })
	keepNewest(r.Daily, timed, func(i Info) string { return i.Time.UTC().Format(time.DateOnly) })
	keepNewest(r.Weekly, timed, func(i Info) string {
		year, week := i.Time.UTC().ISOWeek()
		return fmt.Sprint(year, week)
	})
	keepNewest(manualBackupsKept, func(i Info) bool { return i.Manual && !i.BeforeRemoval && timed(i) }, byName)

	// Count the backups that apply took before a removal separately. Otherwise a script that retries a failing removal
	// would push out the backups that the user took.
	keepNewest(manualBackupsKept, func(i Info) bool { return i.BeforeRemoval }, byName)
	keepNewest(appliesKept, func(i Info) bool { return i.AfterApply }, byName)
	keepNewest(1, anyBackup, byName)
	keepNewest(1, Info.Good, byName)
	return lists.Filter(all, func(i Info) bool { return !keep[i.Name] })
}

// prunable returns the backups to delete from one store. Metadata that an attacker could have written must never cause
// another backup to be deleted. Therefore only verified backups count towards the retention of verified backups, and in
// a remote store an unproven backup, which is unsigned or has a retired signer, expires only when verified ones replace
// it. In the host's own directory (local), unproven backups also replace each other. A backup with an invalid signature
// is neither counted nor deleted.
func (r Retention) prunable(all []Info, trust Trust, local bool) []Info {
	var verified, unproven []Info
	for _, i := range all {
		switch trust.Verify(i) {
		case Verified:
			verified = append(verified, i)
		case Unsigned, Retired:
			unproven = append(unproven, i)
		}
	}

	expired := r.Expired(verified)

	// Apply the retention to the verified backups together with a group of unproven ones. In a remote store, each
	// unproven backup is a group of its own, so that it cannot displace another. Locally, they all form one group.
	groupSize := 1
	if local {
		groupSize = max(1, len(unproven))
	}

	isVerified := func(i Info) bool { return i.Signer != "" && !trust.isRetired(i.Signer) }
	for group := range slices.Chunk(unproven, groupSize) {
		expired = append(expired, slices.DeleteFunc(r.Expired(slices.Concat(verified, group)), isVerified)...)
	}
	return expired
}
