package operation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
)

// Protection describes what an apply has left behind to survive the loss of the control plane.
type Protection struct {
	// Backup is the backup that the apply has taken, or nil if it needed none.
	Backup *KeptBackup
	// Key is the path of the workstation's key file, if that file decrypts Backup.
	Key string
}

// ProtectCluster ends an apply. It takes a backup unless the newest one could restore the cluster as it is now, and
// makes sure that a copy exists outside the control plane. changed is true if the apply had something to do, and took
// is its duration. Failures are warnings, because the cluster itself is as the user wanted, and status reports them
// until they are fixed.
func ProtectCluster(ctx context.Context, s *engine.Session, changed bool, took time.Duration) Protection {
	c := s.Cluster()
	hosts, _ := s.FileHosts()
	isSetUp := func(h v1alpha1.Host) bool { return hosts[h.Name].Kubernetes.Backups }
	if !c.TakesBackups() || !slices.ContainsFunc(c.With(v1alpha1.ControlPlane), isSetUp) {
		return Protection{}
	}

	reports, _ := backupReports(ctx, s)
	key := recordTrust(s, reports)
	newest := newestOnControlPlanes(reports)
	run := endedApply{changed: changed, start: hosts[newest.Host].Clock.Add(-took),
		onlyWorkstation: c.CopiesBackups() && len(c.CopyHolders(hosts)) == 0}

	var protection Protection
	if run.needsBackup(newest, reports) {
		taken, err := takeAfterApply(ctx, s)
		if err != nil {
			warnAboutBackup(s, fmt.Sprintf("the backup after the apply failed: %v. Fix the cause, and run "+
				"\"kubewright backup now\"", err))
			return Protection{}
		}
		newest = taken
		protection.Backup = &newest
		if slices.ContainsFunc(newest.Recipients, key.Decrypts) {
			protection.Key = key.Path
		}
	} else if !changed {
		return Protection{}
	}

	newest.Workers = append(newest.Workers, holdersOf(newest.Name, hosts)...)
	newest, warnings, err := CopyBackup(ctx, s, newest)
	for _, warning := range warnings {
		warnAboutBackup(s, warning)
	}
	if err != nil {
		warnAboutBackup(s, err.Error())
	}
	return protection
}

// RecordTrust records on the workstation which cluster the cluster file describes, and that cluster's signers in the
// workstation's key file, if there is one.
func RecordTrust(ctx context.Context, s *engine.Session) {
	reports, _ := backupReports(ctx, s)
	recordTrust(s, reports)
}

// recordTrust is like RecordTrust, for the given reports of the control planes. It returns the key file.
func recordTrust(s *engine.Session, reports []backupReport) backup.SavedKey {
	trust := trustOf(reports)
	hosts, _ := s.FileHosts()
	id := knownClusterID(s.Cluster(), hosts)
	if len(trust.Signers) == 0 || id == "" { // no control plane knows the cluster
		return backup.SavedKey{}
	}

	key, err := s.Workstation().Key(id)
	if err == nil && key.Path != "" {
		err = key.RecordTrust(trust)
	}
	if err = errors.Join(err, s.Workstation().RecordOrigin(id)); err != nil {
		warnAboutBackup(s, "cannot record the origin of backups on this workstation: "+err.Error())
	}
	return key
}

// trustOf returns the signers that the control planes report.
func trustOf(reports []backupReport) (trust backup.Trust) {
	for _, r := range reports {
		trust = trust.Merge(r.Trust())
	}
	return trust
}

// newestOnControlPlanes returns the backup that "newest" selects among those on control planes, or the zero value.
func newestOnControlPlanes(reports []backupReport) KeptBackup {
	return lists.First(mergeBackups(copiesOnControlPlanes(reports), trustOf(reports)), KeptBackup.selectable)
}

// endedApply describes an apply that has succeeded.
type endedApply struct {
	changed bool
	// start is the start of the apply, by the clock of the host that has taken the newest backup.
	start time.Time
	// onlyWorkstation is true if nothing but the workstation keeps copies of backups.
	onlyWorkstation bool
}

// needsBackup reports whether the apply must end with a backup.
func (a endedApply) needsBackup(newest KeptBackup, reports []backupReport) bool {
	hasOldKeys := slices.ContainsFunc(reports, func(r backupReport) bool {
		return r.host == newest.Host && !r.Next.Matches(newest.Info)
	})
	// The backup that this run has taken before a removal or an upgrade must stay the newest, because it undoes them.
	precedesChange := newest.Manual && !newest.Time.Before(a.start.Truncate(time.Second))

	switch {
	case newest.Verdict != backup.Verified || hasOldKeys:
		return true
	case !a.changed:
		return false
	}
	return hasEmptyStore(reports) || (a.onlyWorkstation && !precedesChange)
}

// hasEmptyStore reports whether no control plane has ever copied a backup to one of the stores.
func hasEmptyStore(reports []backupReport) bool {
	filled := map[string]bool{}
	for _, r := range reports {
		for store, run := range r.Stores {
			filled[store] = filled[store] || !run.LastSuccess().IsZero()
		}
	}
	return slices.Contains(slices.Collect(maps.Values(filled)), false)
}

// takeAfterApply takes a backup, and warns about its partial failures.
func takeAfterApply(ctx context.Context, s *engine.Session) (KeptBackup, error) {
	taken, uncopied, err := takeBackup(ctx, s, backup.AfterApply, false /* showProgress */)
	if err != nil {
		return KeptBackup{}, err
	}
	warnAboutBackup(s, uncopied)
	warnAboutBackup(s, taken.Inconsistency)
	k := JustTaken(taken.Info)
	if uncopied == "" {
		k.Stores = lists.Map(s.Cluster().Stores, func(store cluster.Store) string { return store.Name })
	}
	return k, nil
}

// JustTaken returns a backup that is only on the control plane node that has taken it.
func JustTaken(info backup.Info) KeptBackup {
	return KeptBackup{Info: info, Verdict: backup.Verified, Hosts: []string{info.Host}}
}

// holdersOf returns the workers whose newest copy is the named backup.
func holdersOf(name string, hosts map[string]facts.Host) []string {
	return lists.Filter(connectedHolders(hosts),
		func(worker string) bool { return hosts[worker].Kubernetes.BackupCopies.Newest == name })
}
