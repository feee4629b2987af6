package etcdmember

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

// DataOwner returns the member whose log is in a data directory. Without a log, the error is fs.ErrNotExist.
func DataOwner(env *resource.Env, dataDir string) (etcd.Owner, error) {
	_, segment, err := openNewestSegment(env, dataDir)
	if err != nil {
		return etcd.Owner{}, err
	}
	defer func() { _ = segment.Close() }()
	return etcd.ReadOwner(segment)
}

func openNewestSegment(env *resource.Env, dataDir string) (string, io.ReadCloser, error) {
	dir := path.Join(dataDir, "member/wal")
	names, err := env.Files.List(dir)
	if err != nil {
		return "", nil, err
	}
	name := etcd.NewestSegment(names)
	if name == "" {
		return "", nil, fmt.Errorf("%s has no log segment: %w", dir, fs.ErrNotExist)
	}
	segment, err := env.Files.Open(path.Join(dir, name))
	return name, segment, err
}

// panicLines limits the lines of a container's output that are searched for a panic. A stack trace follows it.
const panicLines = 500

// RolledBack reports whether the data in dataDir lacks entries that its member once acknowledged. It needs two pieces
// of evidence: the last exit of the named container was raft's panic over lost entries, and the log on disk still ends
// where the panic says. The second rules out a member that has since caught up or got other data. Evidence that cannot
// be read counts as absent.
func RolledBack(ctx context.Context, env *resource.Env, containerName, dataDir string) bool {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	output, err := container.LogReport{Name: containerName, Lines: panicLines, Previous: true}.Look(limited, env)
	if err != nil {
		return false
	}
	indexAtPanic, panicked := etcd.RollbackPanic(output.Lines)
	if !panicked {
		return false
	}

	file, segment, err := openNewestSegment(env, dataDir)
	if err != nil {
		return false
	}
	defer func() { _ = segment.Close() }()

	indexOnDisk, err := etcd.ReadLastIndex(file, segment)
	return err == nil && indexOnDisk == indexAtPanic
}
