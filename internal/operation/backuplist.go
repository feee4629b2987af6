package operation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// Newest can be passed instead of a backup's name to select the newest backup.
const Newest = "newest"

// IsNewest reports whether name selects the newest backup: it is Newest, or its synonym "latest".
func IsNewest(name string) bool { return name == Newest || name == "latest" }

// KeptBackup describes a backup and the places that store it.
type KeptBackup struct {
	backup.Info
	// Verdict is the result of verifying the signature of the backup's metadata.
	Verdict backup.Verdict `json:"verification"`
	// Hosts names the control planes that have a local copy. Stores names the backup stores of the cluster file that
	// have a copy.
	Hosts  []string `json:"hosts,omitempty"`
	Stores []string `json:"stores,omitempty"`

	trust backup.Trust // the trust settings that produced Verdict
}

// Where returns a comma-separated list of the hosts and stores that have the backup.
func (k KeptBackup) Where() string { return strings.Join(slices.Concat(k.Hosts, k.Stores), ", ") }

// Check verifies that an opened archive is this backup and that it comes from this cluster.
func (k KeptBackup) Check(a *backup.Archive) (warning string, err error) {
	return k.trust.CheckListed(a, k.Info)
}

func (k KeptBackup) selectable() bool { return k.trust.Selectable(k.Verdict) }

// ListBackups lists the backups on control planes and in stores, and returns a reason for each place that could not be
// queried. The backups that "newest" may select come first, then all others; each group is sorted from new to old.
// Stores are queried from the workstation.
func ListBackups(ctx context.Context, s *engine.Session) (all []KeptBackup, unreachable []string) {
	return listBackupsWithKeys(ctx, s, backup.KeyFile{})
}

// listBackupsWithKeys is like ListBackups, but also trusts the signers in the user's key file.
func listBackupsWithKeys(ctx context.Context, s *engine.Session,
	keys backup.KeyFile) (all []KeptBackup, unreachable []string) {
	reports, unreachable := backupReports(ctx, s)
	trust := keys.Trust()
	var copies []KeptBackup
	for _, r := range reports {
		trust = trust.Merge(r.Trust())
		for _, info := range r.Backups {
			copies = append(copies, KeptBackup{Info: info, Hosts: []string{r.host}})
		}
	}

	for _, store := range s.Cluster().Stores {
		list, err := listStore(ctx, s, store)
		if err != nil {
			unreachable = append(unreachable, err.Error())
			continue
		}
		for _, info := range list {
			if info.Cluster == s.Cluster().Name { // clusters may share a store
				copies = append(copies, KeptBackup{Info: info, Stores: []string{store.Name}})
			}
		}
	}
	return mergeBackups(copies, trust), unreachable
}

// backupReport is a control plane's report of its backups.
type backupReport struct {
	host string
	etcdmember.BackupsFound
}

// backupReports returns the backups and the signer that each control plane reports, and a reason for each control plane
// that cannot be queried.
func backupReports(ctx context.Context, s *engine.Session) (reports []backupReport, unreachable []string) {
	report := backups.Report(s.Cluster())
	hosts, missing := s.FileHosts()
	for _, h := range s.Cluster().With(v1alpha1.ControlPlane) {
		if _, answered := hosts[h.Name]; !answered {
			unreachable = append(unreachable, missing[h.Name].String())
			continue
		}

		r := backupReport{host: h.Name}
		client, err := s.Fleet().Connected(ctx, h.Name)
		if err == nil {
			err = client.Query(ctx, report, &r.BackupsFound)
		}
		if err != nil {
			unreachable = append(unreachable, h.Name+": "+err.Error())
			continue
		}
		reports = append(reports, r)
	}
	return reports, unreachable
}

// mergeBackups verifies the copies of backups and returns one entry per name, in the order of ListBackups. Among
// copies with the same name, only those with the best verdict count, so a forged copy cannot hide a real one.
func mergeBackups(copies []KeptBackup, trust backup.Trust) []KeptBackup {
	for i := range copies {
		verdict := trust.Verify(copies[i].Info)
		copies[i].Verdict = verdict
		// A single signed backup shows that the cluster signs its backups.
		trust.Signing = trust.Signing || verdict == backup.Verified || verdict == backup.Unverified
	}

	// A lower rank is a better verdict.
	rank := func(k KeptBackup) int {
		return slices.Index([]backup.Verdict{backup.Verified, backup.Unverified, backup.Retired, backup.Unsigned,
			backup.Invalid}, k.Verdict)
	}

	slices.SortStableFunc(copies, func(a, b KeptBackup) int { return cmp.Compare(rank(a), rank(b)) })
	var merged []KeptBackup
	for _, c := range copies {
		at := slices.IndexFunc(merged, func(k KeptBackup) bool { return k.Name == c.Name })
		if at < 0 {
			c.trust = trust
			merged = append(merged, c)
			continue
		}

		k := &merged[at]
		if c.Verdict != k.Verdict {
			continue // the copies are sorted, so this one has a worse verdict
		}
		k.Hosts = append(k.Hosts, c.Hosts...)
		k.Stores = append(k.Stores, c.Stores...)
		if k.Test == nil || (c.Test != nil && c.Test.Time.After(k.Test.Time)) { // keep the latest restore test
			k.Test = c.Test
		}
	}

	// Once a signed backup exists, unsigned backups cannot be chosen as "newest", so this order puts the eligible
	// backups first.
	slices.SortStableFunc(merged, func(a, b KeptBackup) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), backup.Newer(a.Info, b.Info))
	})
	return merged
}

// FindBackup finds a backup by its name, or the newest one for Newest. It refuses a backup with an invalid signature.
func FindBackup(ctx context.Context, s *engine.Session, name string) (KeptBackup, error) {
	return FindBackupWithKeys(ctx, s, name, backup.KeyFile{})
}

// FindBackupWithKeys is like FindBackup, but also trusts the signers in the user's key file.
func FindBackupWithKeys(ctx context.Context, s *engine.Session, name string, keys backup.KeyFile) (KeptBackup, error) {
	all, unreachable := listBackupsWithKeys(ctx, s, keys)
	if IsNewest(name) && len(all) > 0 {
		k, warning, err := newestBackup(all)
		warnAboutBackup(s, warning)
		if len(unreachable) > 0 {
			warnAboutBackup(s, "these locations were skipped, and may have a newer backup: "+
				strings.Join(unreachable, "; "))
		}
		return k, err
	}

	switch i := slices.IndexFunc(all, func(k KeptBackup) bool { return k.Name == name }); {
	case i >= 0 && all[i].Verdict == backup.Invalid:
		return KeptBackup{}, backup.InvalidSignature(name)
	case i >= 0:
		return all[i], nil
	case len(unreachable) > 0:
		return KeptBackup{}, fmt.Errorf("backup %s not found; these locations could not be queried: %s", name,
			strings.Join(unreachable, "; "))
	}
	return KeptBackup{}, fmt.Errorf("backup %s not found; \"kubewright backup list\" shows the available backups", name)
}

// newestBackup selects the newest backup from a non-empty list sorted by mergeBackups. The warning names a backup that
// claims to be newer but was skipped because it has no valid signature.
func newestBackup(all []KeptBackup) (newest KeptBackup, warning string, err error) {
	newest = all[0]
	if !newest.selectable() {
		return KeptBackup{}, "", errors.New("cannot select the newest backup: no backup has a valid signature from " +
			"this cluster; name an unsigned backup from \"kubewright backup list\", or run \"kubewright backup " +
			"now\"")
	}

	for _, k := range all[1:] {
		// An Unverified backup is signed, but no trusted signer is known to compare its signer with.
		if k.Verdict == backup.Unverified && k.Signer != newest.Signer {
			return KeptBackup{}, "", fmt.Errorf("cannot select the newest backup: %s and %s are signed by "+
				"different keys, and the cluster's signer is unknown. One may be forged; name the backup to use",
				newest.Name, k.Name)
		}
		claimsToBeNewer := backup.Newer(k.Info, newest.Info) < 0 // Newer sorts the newer backup first
		if warning == "" && !k.selectable() && claimsToBeNewer {
			warning = fmt.Sprintf("skipping backup %s in %s, which has no valid signature from this cluster; using %s",
				k.Name, k.Where(), newest.Name)
		}
	}
	return newest, warning, nil
}

// warnAboutBackup emits the warning unless it is empty.
func warnAboutBackup(s *engine.Session, warning string) {
	if warning != "" {
		s.Fleet().Event(event.Event{Kind: event.Warning, Message: warning})
	}
}
