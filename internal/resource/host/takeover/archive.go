package takeover

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/resource"
)

// ArchiveFile is a tar archive of a host's configuration before the adoption. Its paths are relative to "/".
const ArchiveFile = Dir + "/host.tar"

const (
	// maxArchivedFile excludes files that are too large to be configuration, such as audit logs and etcd snapshots.
	maxArchivedFile = limited.MiB
	maxArchive      = 64 * limited.MiB
)

// Archive writes ArchiveFile once.
type Archive struct{}

func archivedPaths() []string {
	const units, kubelet = "/etc/systemd/system/", resource.DefaultKubeletRoot
	return []string{"/etc/kubernetes", "/etc/containerd", "/etc/crictl.yaml", "/etc/hosts",
		"/etc/default/kubelet", "/etc/sysconfig/kubelet",
		kubelet + "/config.yaml", kubelet + "/instance-config.yaml", resource.KubeletFlags, kubelet + "/pki",
		units + "kubelet.service", units + "kubelet.service.d",
		units + "containerd.service", units + "containerd.service.d", units + "cri-docker.service"}
}

// ID is named after the file.
func (Archive) ID() resource.ID { return resource.ID{Kind: "archive", Name: ArchiveFile} }

// Observe reports whether the archive exists.
func (Archive) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	return observeFile(env, ArchiveFile)
}

// Diff reports the creation.
func (Archive) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent, resource.Creation())
}

// Apply writes the archive atomically. It descends into directories, and skips the paths that the host does not have.
func (Archive) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	var content bytes.Buffer
	w := tar.NewWriter(&content)
	for queue := archivedPaths(); len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		children, err := addEntry(env, w, name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("archiving %s: %w", name, err)
		}
		if int64(content.Len()) > int64(maxArchive) {
			return fmt.Errorf("the configuration is larger than 64 MiB; move other data out of %s", path.Dir(name))
		}
		for _, child := range children {
			queue = append(queue, path.Join(name, child))
		}
	}

	if err := w.Close(); err != nil {
		return err
	}
	return save(env, ArchiveFile, content.Bytes())
}

// addEntry adds a file, link or directory to an archive, and returns the names in a directory.
func addEntry(env *resource.Env, w *tar.Writer, name string) (children []string, err error) {
	info, err := env.Files.Stat(name)
	if err != nil {
		return nil, err
	}

	header := &tar.Header{Name: name[1:], Mode: int64(info.Mode.Perm()), Uname: info.Owner, Gname: info.Group,
		ModTime: info.ModTime}
	var content []byte
	switch {
	case info.Type.IsDir():
		header.Typeflag = tar.TypeDir
		children, err = env.Files.List(name)
	case info.Type&fs.ModeSymlink != 0:
		header.Typeflag = tar.TypeSymlink
		header.Linkname = info.Link
	case info.Type.IsRegular() && info.Size <= int64(maxArchivedFile):
		content, err = resource.ReadUpTo(env, name, int64(maxArchivedFile))
		header.Typeflag = tar.TypeReg
		header.Size = int64(len(content))
	default:
		return nil, nil // special and large files are not configuration
	}
	if err == nil {
		err = w.WriteHeader(header)
	}
	if err == nil && len(content) > 0 {
		_, err = w.Write(content)
	}
	return children, err
}
