package credential

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
)

// Paths of the files that control plane nodes share.
const (
	ServiceAccountKey    = rotation.ServiceAccountKey
	ServiceAccountPublic = rotation.ServiceAccountPublic
	EncryptionConfig     = rotation.EncryptionConfig
	// BackupKey is the cluster's age key for its backups. Clusters created before backups existed get one later.
	BackupKey = rotation.BackupKey
)

// SharedFiles returns the paths of all shared files.
func SharedFiles() []string {
	return []string{ServiceAccountKey, ServiceAccountPublic, EncryptionConfig, BackupKey}
}

// SharedFile is a file that is identical on all control plane nodes. Its content is a secret that is transferred only
// through memory. An existing file with different content is replaced only during a rotation.
type SharedFile struct {
	Path string `json:"path"`
	// Mode holds the permissions. The default is 0600.
	Mode fs.FileMode `json:"mode,omitempty"`
	// Secret is the name of the secret that holds the content.
	Secret string `json:"secret"`
	// Digest is the digest of the content ("sha256:…").
	Digest string `json:"digest"`
	// Replaces lists the file's digests at earlier stages of rotations.
	Replaces []string `json:"replaces,omitempty"`
}

// rotated is the reason shown when a rotation changes a file.
const rotated = "next stage of its rotation"

// ID is named after the path.
func (s SharedFile) ID() resource.ID { return resource.ID{Kind: "shared-file", Name: s.Path} }

// Secrets returns the name of the content's secret.
func (s SharedFile) Secrets() []string { return []string{s.Secret} }

func (s SharedFile) file() part { return part{"file", s.Path, cmp.Or(s.Mode, 0o600)} }

// Keeps returns the file, whose permissions Apply may change. Its directories are included implicitly.
func (s SharedFile) Keeps() []string { return []string{s.Path} }

// Observe compares the file's digest. Unknown content blocks the resource until the user removes the file.
func (s SharedFile) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent}
	content, err := s.file().observe(ctx, env, &o)
	if err != nil {
		return resource.Observed{}, err
	}

	switch digest := resource.DigestOf(content); {
	case o.State != resource.Present || o.Blocked != "": // there is no content to compare
	case digest == s.Digest: // up to date
	case slices.Contains(s.Replaces, digest):
		o.Values["outdated"] = "yes"
	default:
		o.Blocked = fmt.Sprintf(
			"%s does not belong to this cluster. If the host belongs to another cluster, reset it from that "+
				"cluster first; otherwise move the file away", s.Path)
	}
	return o, nil
}

// Diff reports a missing or outdated file, or differences in its type, mode and owner.
func (s SharedFile) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return []resource.Change{resource.Creation()}
	}
	if o.Value("outdated") != "" {
		return []resource.Change{{What: resource.WhatContent, Why: rotated}}
	}
	return s.file().changes(o)
}

// Apply writes the file if it is missing or outdated.
func (s SharedFile) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	content, err := resource.ReadIfExists(env, s.Path)
	if err == nil && (o.State == resource.Absent || o.Value("outdated") != "") {
		content, err = env.Secret(ctx, s.ID(), s.Secret)
	}
	if err != nil {
		return fmt.Errorf("fetching the content of %s: %w", s.Path, err)
	}
	if got := resource.DigestOf(content); got != s.Digest {
		return fmt.Errorf("digest mismatch for %s: got %s, expected %s", s.Path, resource.ShortDigest(got),
			resource.ShortDigest(s.Digest))
	}
	return s.file().write(ctx, env, o, content)
}

// Undo removes the file if it did not exist before, and otherwise restores its permissions.
func (s SharedFile) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return s.file().undo(env, previous)
}
