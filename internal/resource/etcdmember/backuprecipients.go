package etcdmember

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// NewRecipientsSecret names the request for the default recipients of a cluster that has none. The answer is a JSON
// list of public keys.
const NewRecipientsSecret = "new-backup-recipients"

// BackupRecipients is a control plane node's record of the default recipients of backups.
//
// If Keys is empty, the host requests them when it applies the resource. The workstation therefore stores a new secret
// key just before it is needed, a plan leaves no key behind, and a saved plan works on another workstation.
type BackupRecipients struct {
	facts.BackupRecipients
	// ClusterID names the key file on the workstation.
	ClusterID string `json:"clusterID"`
}

// ID is named after the record's path.
func (BackupRecipients) ID() resource.ID {
	return resource.ID{Kind: "backup-recipients", Name: facts.BackupRecipientsFile}
}

// Secrets returns the name of the request for new recipients, if there are none.
func (r BackupRecipients) Secrets() []string {
	if len(r.Keys) > 0 {
		return nil
	}
	return []string{NewRecipientsSecret}
}

// Observe records whether the host has the recipients.
func (r BackupRecipients) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	content, err := resource.ReadIfExists(env, facts.BackupRecipientsFile)
	if err != nil || content == nil {
		return resource.Observed{State: resource.Absent}, err
	}

	o := resource.Observed{State: resource.Present}
	recorded := backup.RecordedRecipients(content, r.ClusterKey)
	if len(recorded) == 0 || (len(r.Keys) > 0 && !slices.Equal(recorded, r.Keys)) {
		o.Values = map[string]string{"outdated": "yes"}
	}
	return o, nil
}

// Diff reports a missing or outdated record.
func (r BackupRecipients) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return []resource.Change{resource.Creation()}
	}
	why := "a new key on this workstation, and its SSH key"
	if len(r.Keys) > 0 {
		why = "as on the other control plane nodes"
	}
	return resource.ChangeIf(o.Value("outdated") != "", resource.Change{What: resource.WhatContent, Why: why})
}

// Apply writes the record.
func (r BackupRecipients) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	record := r.BackupRecipients
	if len(record.Keys) == 0 {
		answer, err := env.Secret(ctx, r.ID(), NewRecipientsSecret)
		if err == nil {
			err = json.Unmarshal(answer, &record.Keys)
		}
		if err != nil {
			return fmt.Errorf("creating a backup key on the workstation: %w", err)
		}
	}

	content, err := json.MarshalIndent(record, "", "  ")
	if err != nil {
		return err
	}
	return env.Files.Write(facts.BackupRecipientsFile, resource.Attributes{Mode: 0o600},
		bytes.NewReader(append(content, '\n')))
}

// Undo removes the record.
func (BackupRecipients) Undo(_ context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Files.Remove(facts.BackupRecipientsFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
