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

// Look reads the backup record, the settings, and the metadata file of each backup.
func (r BackupsReport) Look(_ context.Context, env *resource.Env) (any, error) {
	var found BackupsFound
	content, err := resource.ReadFile(env, backup.RecordPath)
	if err == nil {
		err = json.Unmarshal(content, &found.Record)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading the results of the last backups: %w", err)
	}

	var told backup.Settings
	if content, err = resource.ReadFile(env, backup.SettingsPath); err == nil {
		err = json.Unmarshal(content, &told)
	}
	switch i, failed := env.Files.Stat(backup.SettingsPath); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil || failed != nil:
		return nil, errors.New("cannot read the host's backup settings") // the cause may quote a secret
	default:
		found.Told = i.ModTime
		found.Every = told.Every
		found.Signing = told.Signing
	}

	content, err = resource.ReadFile(env, backup.ClusterKeyPath)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if key, err := backup.DeriveSigningKey(content); err == nil {
		found.Signer = key.Signer()
	}

	r.Directory = cmp.Or(r.Directory, told.Directory)
	names, err := resource.ListIfExists(env, r.Directory)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		if !backup.IsInfo(name) {
			continue
		}

		content, err := resource.ReadFile(env, r.Directory+"/"+name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // it was deleted meanwhile
		}
		if err != nil {
			return nil, err
		}
		if i, ok := backup.ParseInfo(strings.TrimSuffix(name, backup.InfoSuffix), content); ok {
			found.Backups = append(found.Backups, i)
		}
	}
	found.Backups = backup.Newest(found.Backups)
	return found, nil
}
