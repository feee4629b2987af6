package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"filippo.io/age"

	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// RestoreDir is where a machine has what it needs while a cluster is restored.
const RestoreDir = resource.Dir + "/restore"

// BackupKeySecret is the name of what opens the one backup that is restored, and no other: its file key
// (age-encryption.org/v1). All etcd members may ask for it.
const BackupKeySecret = "backup-file-key"

// BackupFetched is that a machine has a backup, which is whole and which it can open, and disk space to restore it. All
// of that is found out before anything stops.
type BackupFetched struct {
	// Name of the backup, and Digest and Size of its file, by which it travels.
	Name   string `json:"name"`
	Digest string `json:"digest"`
	Size   int64  `json:"size"`
	// State is the size of etcd's state in it, in bytes, and DataDir where that is to be restored.
	State   int64  `json:"state"`
	DataDir string `json:"dataDir"`
	// Kept is where the machine may have it already; may be empty.
	Kept string `json:"kept,omitempty"`
}

// Path is where the machine has it.
func (b BackupFetched) Path() string { return path.Join(RestoreDir, b.Name+".backup") }

func (b BackupFetched) file() files.File {
	return files.File{Path: b.Path(), Mode: 0o600, Digest: b.Digest, Secret: true}
}

// ID is the name.
func (b BackupFetched) ID() resource.ID { return resource.ID{Kind: "backup-fetched", Name: b.Name} }

// Secrets is what opens it.
func (b BackupFetched) Secrets() []string { return []string{BackupKeySecret} }

// Observe looks whether it is there.
func (b BackupFetched) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return b.file().Observe(ctx, env)
}

// Diff says that it has to come.
func (b BackupFetched) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Present && o.Value("digest") == b.Digest {
		return nil
	}
	return []resource.Change{{What: "present", Old: "absent", New: "present"}}
}

// Apply fetches it, and reads all of it.
func (b BackupFetched) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	// The snapshot and the database that is made of it lie there for a while at once.
	dir, err := firstThere(env, b.DataDir)
	if err != nil {
		return err
	}
	if err := resource.NeedRoom(env, dir, 2*b.State, "restoring etcd's state"); err != nil {
		return err
	}
	from, err := b.open(ctx, env)
	if err != nil {
		return fmt.Errorf("getting the backup: %w", err)
	}
	err = env.Files.Write(b.Path(), resource.Attributes{Mode: 0o600},
		&resource.Counted{From: resource.Interruptible(ctx, from), What: "backup " + b.Name, Total: b.Size, Env: env})
	if err := errors.Join(err, from.Close()); err != nil {
		return fmt.Errorf("getting the backup: %w", err)
	}
	return b.read(ctx, env, b.ID(), io.Discard)
}

// open has it from the machine's own backups, if it is there, or from whoever restores.
func (b BackupFetched) open(ctx context.Context, env *resource.Env) (io.ReadCloser, error) {
	if b.Kept != "" {
		if o, err := (files.File{Path: b.Kept, Digest: b.Digest, Secret: true}).Observe(ctx, env); err == nil &&
			o.Value("digest") == b.Digest {
			return env.Files.Open(b.Kept)
		}
	}
	return env.Blob(ctx, b.Digest)
}

// read opens it, and writes etcd's state somewhere.
func (b BackupFetched) read(ctx context.Context, env *resource.Env, of resource.ID, to io.Writer) error {
	key, err := env.Secret(ctx, of, BackupKeySecret)
	if err != nil {
		return err
	}
	f, err := env.Files.Open(b.Path())
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	a, err := backup.Open(resource.Interruptible(ctx, f), age.NewInjectedFileKeyIdentity(key))
	if err != nil {
		return err
	}
	defer a.Close()
	return a.WriteState(to)
}

// firstThere is a directory, or the first one above it that is there.
func firstThere(env *resource.Env, dir string) (string, error) {
	for {
		_, err := env.Files.Stat(dir)
		if !errors.Is(err, fs.ErrNotExist) || dir == "/" {
			return dir, err
		}
		dir = path.Dir(dir)
	}
}

// Undo removes it.
func (b BackupFetched) Undo(_ context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Files.Remove(b.Path())
}
