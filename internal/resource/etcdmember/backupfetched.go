package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"filippo.io/age"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// RestoreDir holds a host's working files during a restore.
const RestoreDir = resource.Dir + "/restore"

// BackupKeySecret names the secret that decrypts only the backup being restored: its file key (age-encryption.org/v1).
// All etcd hosts may request it.
const BackupKeySecret = "backup-file-key"

// walSpace is the disk space that a new etcd member allocates for its write-ahead log: two segments of 64 MB.
const walSpace = 2 * 64_000_000

// BackupFetched ensures that a host has a complete backup that it can decrypt, and the disk space to restore it. All of
// this is checked before anything is stopped.
type BackupFetched struct {
	// Name is the name of the backup. Digest and Size describe its file, which is fetched by digest.
	Name   string `json:"name"`
	Digest string `json:"digest"`
	Size   int64  `json:"size"`
	// State is the size of the etcd snapshot in bytes. DataDir is the directory into which it will be restored.
	State   int64  `json:"state"`
	DataDir string `json:"dataDir"`
	// Kept is the path of a copy that the host may already have. It may be empty.
	Kept string `json:"kept,omitempty"`
}

// Path returns the location of the fetched backup on the host.
func (b BackupFetched) Path() string { return path.Join(RestoreDir, b.Name+".backup") }

func (b BackupFetched) file() files.File {
	return files.File{Path: b.Path(), Mode: 0o600, Digest: b.Digest, Secret: true}
}

// ID is named after the backup.
func (b BackupFetched) ID() resource.ID { return resource.ID{Kind: "backup-fetched", Name: b.Name} }

// Secrets returns the name of the backup's decryption key.
func (b BackupFetched) Secrets() []string { return []string{BackupKeySecret} }

// Observe checks whether the backup has been fetched.
func (b BackupFetched) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return b.file().Observe(ctx, env)
}

// Diff reports that the backup must be fetched.
func (b BackupFetched) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Present && o.Value("digest") == b.Digest {
		return nil
	}
	return []resource.Change{resource.Creation()}
}

// Apply checks that the disk has space for the restore, fetches the backup, and verifies it by decrypting its etcd
// snapshot.
func (b BackupFetched) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	dir, err := nearestExisting(env, b.DataDir)
	if err != nil {
		return err
	}
	// For a while, the snapshot and the database restored from it both take up space.
	snapshotSize := b.State
	if err := resource.RequireDiskSpace(env, dir, 2*snapshotSize+walSpace, "restoring the etcd snapshot"); err != nil {
		return err
	}

	source, err := b.open(ctx, env)
	if err != nil {
		return fmt.Errorf("fetching the backup: %w", err)
	}
	err = env.Files.Write(b.Path(), resource.Attributes{Mode: 0o600},
		&resource.Counted{From: resource.Interruptible(ctx, source), What: "backup " + b.Name, Total: b.Size, Env: env})
	if err := errors.Join(err, source.Close()); err != nil {
		return fmt.Errorf("fetching the backup: %w", err)
	}
	return b.read(ctx, env, b.ID(), io.Discard)
}

// open reads the host's own copy of the backup if it has one, and otherwise fetches it from the client.
func (b BackupFetched) open(ctx context.Context, env *resource.Env) (io.ReadCloser, error) {
	if b.Kept != "" {
		if o, err := (files.File{Path: b.Kept, Digest: b.Digest, Secret: true}).Observe(ctx, env); err == nil &&
			o.Value("digest") == b.Digest {
			return env.Files.Open(b.Kept)
		}
	}
	return env.Blob(ctx, b.Digest)
}

// read decrypts the fetched backup and writes its etcd snapshot to w. requester is the resource that requests the key.
func (b BackupFetched) read(ctx context.Context, env *resource.Env, requester resource.ID, w io.Writer) error {
	key, err := env.Secret(ctx, requester, BackupKeySecret)
	if err != nil {
		return err
	}
	f, err := env.Files.Open(b.Path())
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()

	archive, err := backup.Open(resource.Interruptible(ctx, f), age.NewInjectedFileKeyIdentity(key))
	if err != nil {
		return err
	}
	defer archive.Close()
	return archive.WriteState(w)
}

// nearestExisting returns dir if it exists, and otherwise its nearest existing ancestor.
func nearestExisting(env *resource.Env, dir string) (string, error) {
	for {
		_, err := env.Files.Stat(dir)
		if !errors.Is(err, fs.ErrNotExist) || dir == "/" {
			return dir, err
		}
		dir = path.Dir(dir)
	}
}

// Undo removes the fetched backup.
func (b BackupFetched) Undo(_ context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Files.Remove(b.Path())
}
