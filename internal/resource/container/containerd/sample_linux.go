package containerd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	introspection "github.com/containerd/containerd/api/services/introspection/v1"
	snapshots "github.com/containerd/containerd/api/services/snapshots/v1"
	"github.com/containerd/containerd/v2/core/mount"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/resource"
)

// sampleLabel is the snapshot label that holds a layerSample as JSON. A layer without it is not checked.
const sampleLabel = "kubewright.dev/largest-file"

// layerSample describes the largest file of an unpacked layer, which is usually the image's program. containerd has no
// check for the files of a snapshot, and does not reveal its directory. Checking one file keeps a plan fast.
type layerSample struct {
	Dir  string `json:"dir"`  // relative to the snapshotter's root: "snapshots/7/fs"
	File string `json:"file"` // relative to Dir
	Size int64  `json:"size"`
}

// sampleLabels returns a snapshot label that records the largest file of a layer that was unpacked into mounts, so that
// damage can be detected later. It returns none if the layer has no files, or is not a directory below root.
func sampleLabels(root string, mounts []mount.Mount) map[string]string {
	if len(mounts) != 1 || root == "" {
		return nil
	}

	dir, _ := overlayDirs(mounts[0])
	if mounts[0].Type == "bind" {
		dir = mounts[0].Source
	}
	relative, below := strings.CutPrefix(dir, filepath.Clean(root)+"/")
	if !below {
		return nil
	}

	sample := layerSample{Dir: relative}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.Size() > sample.Size {
			sample.File = name
			sample.Size = info.Size()
		}
		return err
	})
	if err != nil || sample.File == "" {
		return nil
	}
	text, _ := json.Marshal(sample) // strings and numbers always encode
	return map[string]string{sampleLabel: string(text)}
}

// damagedDir returns the directory of a snapshot whose sampled file is missing or has another size. It returns "" for
// other snapshots, including those without a sample.
func damagedDir(root string, labels map[string]string) string {
	var s layerSample
	if root == "" || json.Unmarshal([]byte(labels[sampleLabel]), &s) != nil || !filepath.IsLocal(s.Dir) {
		return ""
	}
	info, err := os.Lstat(filepath.Join(root, s.Dir, s.File))
	if errors.Is(err, fs.ErrNotExist) || (err == nil && info.Size() != s.Size) {
		return filepath.Join(root, s.Dir)
	}
	return ""
}

// snapshotterRoot returns the directory of a snapshotter, or "" if it does not export one.
func snapshotterRoot(ctx context.Context, c *grpc.ClientConn, snapshotter string) (string, error) {
	list, err := introspection.NewIntrospectionClient(c).Plugins(ctx, &introspection.PluginsRequest{
		Filters: []string{fmt.Sprintf("type==%q,id==%q", "io.containerd.snapshotter.v1", snapshotter)}})
	if err != nil || len(list.GetPlugins()) == 0 {
		return "", err
	}
	return list.GetPlugins()[0].GetExports()["root"], nil
}

// Damaged reports for each chain ID whether the file recorded in its snapshot's label is missing or has another size.
// It omits the chains that are not unpacked, and fails with errLostSnapshot if containerd's two databases disagree.
func (l Local) Damaged(ctx context.Context, socket string, chains []string) (map[string]bool, error) {
	c, ctx, err := l.open(ctx, socket)
	if err != nil {
		return nil, err
	}
	snapshotter, err := resolveSnapshotter(ctx, c, socket)
	if err != nil {
		return nil, err
	}
	root, err := snapshotterRoot(ctx, c, snapshotter)
	if err != nil {
		return nil, containerdError(socket, err)
	}

	damaged := map[string]bool{}
	for _, chain := range chains {
		snapshot, err := snapshots.NewSnapshotsClient(c).Stat(ctx,
			&snapshots.StatSnapshotRequest{Snapshotter: snapshotter,
				Key: chain})
		switch message := status.Convert(err).Message(); {
		case err == nil:
			damaged[chain] = damagedDir(root, snapshot.GetInfo().GetLabels()) != ""
		case status.Code(err) != codes.NotFound:
			return nil, containerdError(socket, err)
		case strings.Contains(message, "does not exist") && !strings.Contains(message, chain):
			// If meta.db lacks the snapshot, the error names the chain ID (Stat in core/metadata). This error does not,
			// so meta.db has the snapshot and the snapshotter's database lost it (GetInfo in core/snapshots/storage).
			return nil, fmt.Errorf("%w: %s", errLostSnapshot, message)
		}
	}
	return damaged, nil
}

// repair unpacks a layer again if its snapshot is damaged. containerd cannot remove a snapshot that containers are
// based on, so its directory is replaced instead. Running containers keep the former directory, which is deleted
// together with the snapshot.
func (in *loader) repair(ctx context.Context, l resource.ImageLayer) error {
	info, err := in.snapshots.Stat(ctx, l.Chain)
	if err != nil {
		return fmt.Errorf("inspecting the snapshot: %w", err)
	}
	dir := damagedDir(in.root, info.Labels)
	if dir == "" {
		return nil
	}

	tarStream, err := in.layer(ctx, l)
	if err != nil {
		return err
	}
	defer func() { _ = tarStream.Close() }()

	fresh := dir + ".new"
	err = errors.Join(os.RemoveAll(fresh), os.MkdirAll(filepath.Dir(dir), 0o700), os.Mkdir(fresh, 0o755),
		os.Chmod(fresh, 0o755)) // regardless of the umask
	if err != nil {
		return err
	}

	// unpackTo never mounts this: it writes straight into the upper directory.
	overlay := []mount.Mount{{Type: "overlay", Options: []string{"upperdir=" + fresh}}}
	if err := errors.Join(in.unpackTo(ctx, overlay, tarStream), in.syncing.Wait(), syncFileSystem(fresh)); err != nil {
		return fmt.Errorf("unpacking: %w", err)
	}
	if err := os.Rename(dir, dir+".damaged-"+rand.Text()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	in.unpacked = dir // Load syncs this directory's file system at the end, which persists the renames
	return os.Rename(fresh, dir)
}
