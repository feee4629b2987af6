package credential

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/rotation"
)

// Files that control planes share.
const (
	ServiceAccountKey    = rotation.ServiceAccountKey
	ServiceAccountPublic = rotation.ServiceAccountPublic
	EncryptionConfig     = rotation.EncryptionConfig
	// BackupKey is the cluster's own key for its backups, of age. Clusters that were made before there were any get one
	// later.
	BackupKey = "/etc/kubernetes/backup.key"
)

// SharedFiles are all of them.
func SharedFiles() []string {
	return []string{ServiceAccountKey, ServiceAccountPublic, EncryptionConfig, BackupKey}
}

// SharedFile is a file that all control planes have alike, and whose content is a secret that travels through memory
// alone. One that is there with another content is replaced only in a rotation.
type SharedFile struct {
	Path string `json:"path"`
	// Mode is its permissions; 0600 if 0.
	Mode fs.FileMode `json:"mode,omitempty"`
	// Secret is the name of its content.
	Secret string `json:"secret"`
	// Digest of its content ("sha256:…").
	Digest string `json:"digest"`
	// Replaces are the digests that it had at earlier stages of rotations.
	Replaces []string `json:"replaces,omitempty"`
}

// rotated is why a key changes.
const rotated = "a stage of its rotation"

// ID is the path.
func (s SharedFile) ID() resource.ID { return resource.ID{Kind: "shared-file", Name: s.Path} }

// Secrets is its content.
func (s SharedFile) Secrets() []string { return []string{s.Secret} }

func (s SharedFile) file() part { return part{"file", s.Path, cmp.Or(s.Mode, 0o600)} }

// Keeps is the file, whose permissions it may change; its directories go with it.
func (s SharedFile) Keeps() []string { return []string{s.Path} }

// Observe compares its digest. Another content is for users to take away.
func (s SharedFile) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent}
	content, err := s.file().observe(ctx, env, &o)
	if err != nil {
		return resource.Observed{}, err
	}
	switch digest := resource.DigestOf(content); {
	case o.State != resource.Present || o.Blocked != "" || digest == s.Digest:
	case slices.Contains(s.Replaces, digest):
		o.Values["outdated"] = "yes"
	default:
		o.Blocked = fmt.Sprintf(
			"%s is not that of the cluster. If the machine belongs to another cluster, reset it there first; "+
				"otherwise move the file away", s.Path)
	}
	return o, nil
}

// Diff compares type, mode and owner.
func (s SharedFile) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return []resource.Change{{What: "present", Old: "absent", New: "present"}}
	}
	if o.Value("outdated") != "" {
		return []resource.Change{{What: "content", Why: rotated}}
	}
	return s.file().changes(o)
}

// Apply writes it if it is missing or outdated.
func (s SharedFile) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	content, err := resource.ReadIfThere(env, s.Path)
	if err == nil && (o.State == resource.Absent || o.Value("outdated") != "") {
		content, err = env.Secret(ctx, s.ID(), s.Secret)
	}
	if err != nil {
		return fmt.Errorf("getting the content of %s: %w", s.Path, err)
	}
	if got := resource.DigestOf(content); got != s.Digest {
		return fmt.Errorf("the content of %s came as %s, not as %s", s.Path, resource.ShortDigest(got),
			resource.ShortDigest(s.Digest))
	}
	return s.file().write(ctx, env, o, content)
}

// Undo takes it away if it was not there, or gives it its permissions back.
func (s SharedFile) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return s.file().undo(env, previous)
}
