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
	z, err := zstd.NewReader(bytes.NewReader(packed), zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true))
	if err != nil {
		return err
	}
	defer z.Close()

	for t := tar.NewReader(io.LimitReader(z, maxList)); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading the package repository: %w", err)
		}

		name := path.Join("/", h.Name)
		a := resource.Attributes{Mode: fs.FileMode(h.Mode & 0o777)}
		switch below := strings.HasPrefix(name, path.Clean(j.Dir)+"/"); {
		case below && h.Typeflag == tar.TypeReg:
			err = j.env.Files.Write(name, a, t)
		case h.Typeflag != tar.TypeDir:
			err = fmt.Errorf("the package repository contains %s, which is not a regular file below %s", name, j.Dir)
		case below:
			err = j.env.Files.Mkdir(name, a)
		}
		if err != nil {
			return err
		}
	}
}

// fetch downloads the files of the named packages in the repository. It skips files that an interrupted run already
// downloaded.
func (j *job) fetch(ctx context.Context, names []string) error {
	list, err := resource.ReadUpTo(j.env, path.Join(j.Dir, "Packages"), maxList)
	if err != nil {
		return err
	}

	digests := map[string]string{} // keyed by file path
	var size, installed int64
	for stanza := range strings.SplitSeq(string(list), "\n\n") {
		if !slices.Contains(names, field(stanza, "Package")) {
			continue
		}
		packed, _ := strconv.ParseInt(field(stanza, "Size"), 10, 64)
		kib, _ := strconv.ParseInt(field(stanza, "Installed-Size"), 10, 64)
		installed += kib << 10
		file := path.Join(j.Dir, field(stanza, "Filename"))
		if i, err := j.env.Files.Stat(file); err != nil || i.Size != packed {
			digests[file] = "sha256:" + field(stanza, "SHA256")
			size += packed
		}
	}

	if err := cmp.Or(resource.RequireDiskSpace(j.env, "/usr", size+installed, "installing packages"),
		resource.RequireDiskSpace(j.env, j.Dir, size, "fetching packages")); err != nil {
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
