package etcdmember

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
)

// BackupsReport lists the backups on a control plane node and the outcome of its latest attempts. Its result is a
// BackupsFound.
type BackupsReport struct {
	// Directory is the backup directory. The default is the one in the host's settings.
	Directory string `json:"directory"`
}

// BackupsFound is the backup state of a control plane node.
type BackupsFound struct {
	backup.Record
	// RecordProblem is the reason why the Record is unknown, or empty if it was read.
	RecordProblem string `json:"recordProblem,omitempty"`
	// Since is the time from which the host has been taking scheduled backups, and Every is their interval. Both are
	// zero if the host has no backup settings.
	Since time.Time     `json:"since,omitzero"`
	Every time.Duration `json:"every,omitempty"`
	// Signer verifies the cluster's backups; empty if the host has no usable cluster key. Signing is true once the host
	// is configured to sign.
	Signer  backup.Signer `json:"signer,omitempty"`
	Signing bool          `json:"signing,omitempty"`
	// Retired and Old are as in backup.Trust.
	Retired []backup.Signer    `json:"retired,omitempty"`
	Old     []backup.OldBackup `json:"old,omitempty"`
	// Next describes the backup that the host would take now.
	Next NextBackup `json:"next,omitzero"`
	// Backups lists the backups in the directory, newest first.
	Backups []backup.Info `json:"backups"`
}

// Trust returns the host's knowledge of which backups come from the cluster.
func (f BackupsFound) Trust() backup.Trust {
	trust := backup.Trust{Signing: f.Signing, Retired: f.Retired, Old: f.Old}
	if f.Signer != "" {
		trust.Signers = []backup.Signer{f.Signer}
	}
	return trust
}

// BackupTimes holds the progress of backups. Each time is zero if there is no such backup.
type BackupTimes struct {
	// Newest is the time of the newest backup.
	Newest time.Time
	// Tested is the time of the newest backup that passed a restore test, and LastTest the time of that test.
	Tested, LastTest time.Time
}

// TimesOfBackups returns the progress of the backups in the given reports. It counts only the backups that
// "restore newest" would accept.
func TimesOfBackups(reports ...BackupsFound) BackupTimes {
	var selectable []backup.Info
	for _, report := range reports {
		trust := report.Trust()
		for _, b := range report.Backups {
			if trust.Selectable(trust.Verify(b)) {
				selectable = append(selectable, b)
			}
		}
	}

	var times BackupTimes
	selectable = backup.Newest(selectable)
	if len(selectable) > 0 {
		times.Newest = selectable[0].Time
	}
	if i := slices.IndexFunc(selectable, backup.Info.Good); i >= 0 {
		times.Tested = selectable[i].Time
		times.LastTest = selectable[i].Test.Time
	}
	return times
}

// ID is the same on every host.
func (BackupsReport) ID() resource.ID { return resource.ID{Kind: "backups", Name: "machine"} }

// Look reads the results of the last backup attempts, the backup settings, the cluster key from which the signer of
// backups is derived, and the metadata file of each backup. Any of them may be missing. Unreadable results are
// reported in RecordProblem, because they must not keep a restore from finding the backups.
func (r BackupsReport) Look(_ context.Context, env *resource.Env) (BackupsFound, error) {
	settings, settingsWritten, err := readBackupSettings(env)
	if err != nil {
		return BackupsFound{}, err
	}

	var found BackupsFound
	record, err := readBackupRecord(env)
	if err != nil {
		found.RecordProblem = err.Error()
	}
	found.Record = record.Under(settings)
	found.Since = scheduledSince(env, settingsWritten)
	found.Every = settings.Every
	found.Signing = settings.Signing

	content, err := resource.ReadFile(env, backup.ClusterKeyPath)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return BackupsFound{}, err
	}
	keyRecord, _ := resource.ReadFile(env, rotation.RecordPath) // the facts report an unreadable record
	// Without a usable cluster key, Signer stays empty.
	if key, err := backup.ParseClusterKey(backup.ClusterKeyInUse(content, keyRecord)); err == nil {
		trust := key.Trust()
		found.Signer = trust.Signers[0]
		found.Retired = trust.Retired
		found.Old = trust.Old
	}
	found.Next = nextBackup(env, settings, backup.ClusterKeyInUse(content, keyRecord))

	found.Backups, err = listBackups(env, cmp.Or(r.Directory, settings.Directory))
	if err != nil {
		return BackupsFound{}, err
	}
	return found, nil
}

// readBackupRecord returns the results of the last backup attempts. They are empty if there has been none.
func readBackupRecord(env *resource.Env) (backup.Record, error) {
	var record backup.Record
	content, err := resource.ReadFile(env, backup.RecordPath)
	if err == nil {
		err = json.Unmarshal(content, &record)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return backup.Record{}, fmt.Errorf("cannot read %s: %w", backup.RecordPath, err)
	}
	return record, nil
}

// scheduledSince returns the time at which the timer was written, which happens only when backups are enabled or get
// another schedule. The settings, in contrast, are rewritten for every new session token. Their time counts only if it
// is earlier, or if there is no timer yet.
func scheduledSince(env *resource.Env, settingsWritten time.Time) time.Time {
	timer, err := env.Files.Stat(backup.TimerPath)
	if err != nil || settingsWritten.Before(timer.ModTime) {
		return settingsWritten
	}
	return timer.ModTime
}

// readBackupSettings returns the host's backup settings and the time at which they were written. It returns zero values
// if the host has no settings.
func readBackupSettings(env *resource.Env) (backup.Settings, time.Time, error) {
	var settings backup.Settings
	content, err := resource.ReadFile(env, backup.SettingsPath)
	if err == nil {
		err = json.Unmarshal(content, &settings)
	}

	info, statErr := env.Files.Stat(backup.SettingsPath)
	switch {
	case errors.Is(err, fs.ErrNotExist): // backups were never configured
		return backup.Settings{}, time.Time{}, nil
	case err != nil || statErr != nil:
		// The cause is left out, because it may quote a secret.
		return backup.Settings{}, time.Time{}, errors.New("cannot read " + backup.SettingsPath)
	}
	return settings, info.ModTime, nil
}

// listBackups reads the metadata files of the backups in dir. It skips files that cannot be parsed.
func listBackups(env *resource.Env, dir string) ([]backup.Info, error) {
	names, err := resource.ListIfExists(env, dir)
	if err != nil {
		return nil, err
	}

	var backups []backup.Info
	for _, name := range names {
		if !backup.IsInfo(name) {
			continue
		}

		content, err := resource.ReadFile(env, dir+"/"+name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // it was deleted meanwhile
		}
		if err != nil {
			return nil, err
		}
		if info, ok := backup.ParseInfo(strings.TrimSuffix(name, backup.InfoSuffix), content); ok {
			backups = append(backups, info)
		}
	}
	return backup.Newest(backups), nil
}
