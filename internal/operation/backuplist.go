package operation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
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
	// Workers names the workers that have a copy, and Workstation is true if this workstation has one.
	Workers     []string `json:"workers,omitempty"`
	Workstation bool     `json:"workstation,omitempty"`

	trust backup.Trust // the trust settings that produced Verdict
}

// thisWorkstation names the workstation among the places of a backup.
const thisWorkstation = "this workstation"

// Places returns the names of the hosts and stores that have the backup.
func (k KeptBackup) Places() []string { return slices.Concat(k.Hosts, k.Stores, k.CopyPlaces()) }

// CopyPlaces returns those of Places that are workers or the workstation.
func (k KeptBackup) CopyPlaces() []string {
	if k.Workstation {
		return append(slices.Clone(k.Workers), thisWorkstation)
	}
	return k.Workers
}

// Where returns Places as a comma-separated list.
func (k KeptBackup) Where() string { return strings.Join(k.Places(), ", ") }

// Check verifies that an opened archive is this backup and that it comes from this cluster.
func (k KeptBackup) Check(a *backup.Archive) (warning string, err error) {
	return k.trust.CheckListed(a, k.Info)
}

// readable reports whether a control plane can read the backup, from its own directory or from a store.
func (k KeptBackup) readable() bool { return len(k.Hosts)+len(k.Stores) > 0 }

func (k KeptBackup) selectable() bool { return k.trust.Selectable(k.Verdict) }

// ListBackups lists the backups on control planes, in stores, on the connected workers and on the workstation. It
// returns a reason for each place that could not be queried. The backups that "newest" may select come first, then all
// others; each group is sorted from new to old. Stores are queried from the workstation.
func ListBackups(ctx context.Context, s *engine.Session) (all []KeptBackup, unreachable []string) {
	return listBackupsWithKeys(ctx, s, backup.KeyFile{})
}

// listBackupsWithKeys is like ListBackups, but also trusts the signers in the user's key file.
func listBackupsWithKeys(ctx context.Context, s *engine.Session,
	keys backup.KeyFile) (all []KeptBackup, unreachable []string) {
	reports, unreachable := backupReports(ctx, s)
	saved, err := workstationKey(s, keys)
	if err != nil {
		unreachable = append(unreachable, err.Error())
	}
	trust := keys.Trust().Merge(saved.Trust()).Merge(trustOf(reports))

	copies := copiesOnControlPlanes(reports)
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

	outside, failures := listCopies(ctx, s, keys)
	if len(trustOf(reports).Signers) == 0 { // otherwise the control plane has all that the workers have
		failures = append(failures, unreachableWorkers(s)...)
	}
	return mergeBackups(append(copies, outside...), trust), append(unreachable, failures...)
}

// copiesOnControlPlanes returns the backups in the reports.
func copiesOnControlPlanes(reports []backupReport) (copies []KeptBackup) {
	for _, r := range reports {
		for _, info := range r.Backups {
			copies = append(copies, KeptBackup{Info: info, Hosts: []string{r.host}})
		}
	}
	return copies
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

// mergeBackups verifies the copies of backups and returns one entry per backup, in the order of ListBackups. Among
// copies with the same name, only those with the best verdict count, so a forged copy cannot hide a real one. If no
// signer is known, copies that differ stay separate entries for the same reason.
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
		at := slices.IndexFunc(merged, func(k KeptBackup) bool {
			isRival := k.Verdict == backup.Unverified && c.Verdict == backup.Unverified && k.Signer != c.Signer
			return k.Name == c.Name && !isRival
		})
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
		k.Workers = append(k.Workers, c.Workers...)
		k.Workstation = k.Workstation || c.Workstation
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
	candidates, err := findCandidates(ctx, s, name, keys)
	if err != nil {
		return KeptBackup{}, err
	}
	if len(candidates) > 1 {
		return KeptBackup{}, rivalsError(candidates)
	}
	return candidates[0], nil
}

// rivalsError returns the error for two or more candidates between which nothing decides.
func rivalsError(candidates []KeptBackup) error {
	return fmt.Errorf("cannot select a backup: %s in %s and %s in %s are signed by different keys, and the cluster's "+
		"signer is unknown. One may be forged; name the backup to use", candidates[0].Name, candidates[0].Where(),
		candidates[1].Name, candidates[1].Where())
}

// findCandidates returns the backup that name selects. If the cluster's signer is unknown, it returns one backup for
// each signer, of which at most one is the cluster's.
func findCandidates(ctx context.Context, s *engine.Session, name string, keys backup.KeyFile) ([]KeptBackup, error) {
	all, unreachable := listBackupsWithKeys(ctx, s, keys)
	if IsNewest(name) && len(all) > 0 {
		newest, warning, err := newestBackups(all)
		warnAboutBackup(s, warning)
		if len(unreachable) > 0 {
			warnAboutBackup(s, "these locations were skipped, and may have a newer backup: "+
				strings.Join(unreachable, "; "))
		}
		return newest, err
	}

	missing := "backup " + name + " not found"
	advice := `"kubewright backup list" shows the available backups`
	if IsNewest(name) {
		missing = "no backup was found"
		advice = `if you have downloaded one, pass its file to "kubewright restore"`
	}
	switch named := lists.Filter(all, func(k KeptBackup) bool { return k.Name == name }); {
	case len(named) > 0 && named[0].Verdict == backup.Invalid:
		return nil, backup.InvalidSignature(name)
	case len(named) > 0:
		return named, nil
	case len(unreachable) > 0:
		return nil, fmt.Errorf("%s; these locations could not be queried: %s", missing, strings.Join(unreachable, "; "))
	}
	return nil, fmt.Errorf("%s; %s", missing, advice)
}

// staleSignerAdvice is for a key file that has missed the replacement of the cluster's signer.
const staleSignerAdvice = "If the keys were rotated from another workstation, pass --identity with its key"

// newestBackups selects the newest backup from a non-empty list sorted by mergeBackups. If no signer is trusted, it
// selects the newest of each signer. The warning names a backup that claims to be newer but was skipped because it has
// no valid signature.
func newestBackups(all []KeptBackup) (newest []KeptBackup, warning string, err error) {
	first := all[0]
	if !first.selectable() {
		return nil, "", errors.New("cannot select the newest backup: no backup has a valid signature from " +
			"this cluster; name an unsigned backup from \"kubewright backup list\", or run \"kubewright backup " +
			"now\". " + staleSignerAdvice)
	}

	newest = []KeptBackup{first}
	for _, k := range all[1:] {
		isNewSigner := !slices.ContainsFunc(newest, func(n KeptBackup) bool { return n.Signer == k.Signer })
		if k.Verdict == backup.Unverified && isNewSigner {
			newest = append(newest, k)
		}
		claimsToBeNewer := backup.Newer(k.Info, first.Info) < 0 // Newer sorts the newer backup first
		if warning == "" && !k.selectable() && claimsToBeNewer {
			warning = fmt.Sprintf("skipping backup %s in %s, which has no valid signature from this cluster; using "+
				"%s. %s", k.Name, k.Where(), first.Name, staleSignerAdvice)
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
