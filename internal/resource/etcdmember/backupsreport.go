package etcdmember

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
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
	// Told is the time at which the backup settings were last written, and Every is the backup interval. Both are zero
	// if backups were never configured.
	Told  time.Time     `json:"told,omitzero"`
	Every time.Duration `json:"every,omitempty"`
	// Signer verifies the cluster's backups; empty if the host has no usable cluster key. Signing is true once the host
	// is configured to sign.
	Signer  backup.Signer `json:"signer,omitempty"`
	Signing bool          `json:"signing,omitempty"`
	// Backups lists the backups in the directory, newest first.
	Backups []backup.Info `json:"backups"`
}

// ID is the same on every host.
func (BackupsReport) ID() resource.ID { return resource.ID{Kind: "backups", Name: "machine"} }

// Look reads the results of the last backup attempts, the backup settings, the cluster key from which the signer of
// backups is derived, and the metadata file of each backup. Any of them may be missing.
func (r BackupsReport) Look(_ context.Context, env *resource.Env) (any, error) {
	var found BackupsFound
	content, err := resource.ReadFile(env, backup.RecordPath)
	if err == nil {
		err = json.Unmarshal(content, &found.Record)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading the results of the last backups: %w", err)
	}

	settings, settingsWritten, err := readBackupSettings(env)
	if err != nil {
		return nil, err
	}
	found.Told = settingsWritten
	found.Every = settings.Every
	found.Signing = settings.Signing

	content, err = resource.ReadFile(env, backup.ClusterKeyPath)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	// Without a usable cluster key, Signer stays empty.
	if key, err := backup.DeriveSigningKey(content); err == nil {
		found.Signer = key.Signer()
	}

	found.Backups, err = listBackups(env, cmp.Or(r.Directory, settings.Directory))
	if err != nil {
		return nil, err
	}
	return found, nil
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
		return backup.Settings{}, time.Time{}, errors.New("cannot read the host's backup settings")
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
