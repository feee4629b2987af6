package ospackage

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/resource"
)

// maxList is a generous size limit for a package list, in bytes. Debian's list of 60,000 packages is 50 MB.
const maxList = 64 << 20

// unpackRepository unpacks the metadata of the bundle's repository, without the packages.
func (j *job) unpackRepository(ctx context.Context) error {
	blob, err := j.env.Blob(ctx, j.Repository)
	if err != nil {
		return fmt.Errorf("fetching the package repository: %w", err)
	}
	packed, err := io.ReadAll(blob) // verify the whole blob before writing anything
	if err := errors.Join(err, blob.Close()); err != nil {
		return fmt.Errorf("reading the package repository: %w", err)
	}
	decompressed, err := zstd.NewReader(bytes.NewReader(packed), zstd.WithDecoderConcurrency(1),
		zstd.WithDecoderLowmem(true))
	if err != nil {
		return err
	}
	defer decompressed.Close()

	for archive := tar.NewReader(io.LimitReader(decompressed, maxList)); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading the package repository: %w", err)
		}

		name := path.Join("/", header.Name)
		attributes := resource.Attributes{Mode: fs.FileMode(header.Mode & 0o777)}
		switch belowDir := strings.HasPrefix(name, path.Clean(j.Dir)+"/"); {
		case belowDir && header.Typeflag == tar.TypeReg:
			err = j.env.Files.Write(name, attributes, archive)
		case header.Typeflag != tar.TypeDir:
			err = fmt.Errorf("the package repository contains %s, which is not a regular file below %s", name, j.Dir)
		case belowDir: // other directories, such as the parents of j.Dir, are skipped
			err = j.env.Files.Mkdir(name, attributes)
		}
		if err != nil {
			return err
		}
	}
}

// fetch downloads the .deb files of the named packages into the local copy of the bundle's repository, after it has
// checked the free disk space. It skips files that an interrupted run already downloaded.
func (j *job) fetch(ctx context.Context, names []string) error {
	list, err := resource.ReadUpTo(j.env, path.Join(j.Dir, "Packages"), maxList)
	if err != nil {
		return err
	}

	digests := map[string]string{} // keyed by file path
	var downloadSize, installedSize int64
	for stanza := range strings.SplitSeq(string(list), "\n\n") {
		if !slices.Contains(names, field(stanza, "Package")) {
			continue
		}
		fileSize, _ := strconv.ParseInt(field(stanza, "Size"), 10, 64)
		installedKiB, _ := strconv.ParseInt(field(stanza, "Installed-Size"), 10, 64)
		installedSize += installedKiB << 10
		file := path.Join(j.Dir, field(stanza, "Filename"))
		if i, err := j.env.Files.Stat(file); err != nil || i.Size != fileSize {
			digests[file] = "sha256:" + field(stanza, "SHA256")
			downloadSize += fileSize
		}
	}

	if err := cmp.Or(resource.RequireDiskSpace(j.env, "/usr", downloadSize+installedSize, "installing packages"),
		resource.RequireDiskSpace(j.env, j.Dir, downloadSize, "fetching packages")); err != nil {
		return err
	}

	for i, file := range slices.Sorted(maps.Keys(digests)) {
		j.env.ReportProgress(fmt.Sprintf("package %s: %d of %d", path.Base(file), i+1, len(digests)))
		r, err := j.env.Blob(ctx, digests[file])
		if err == nil {
			err = errors.Join(j.env.Files.Write(file, resource.Attributes{Mode: 0o644}, resource.Interruptible(ctx, r)),
				r.Close())
		}
		if err != nil {
			return fmt.Errorf("fetching package %s: %w", path.Base(file), err)
		}
	}
	return nil
}
