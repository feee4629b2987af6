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

// maxList is far more than a list of packages takes, in bytes: Debian's own has 50 MB for 60,000.
const maxList = 64 << 20

// unpackRepository puts the bundle's repository in place, without its packages.
func (j *job) unpackRepository(ctx context.Context) error {
	blob, err := j.env.Blob(ctx, j.Repository)
	if err != nil {
		return fmt.Errorf("getting the package repository: %w", err)
	}
	packed, err := io.ReadAll(blob) // it is verified at its end, so nothing is written before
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
		name, a := path.Join("/", h.Name), resource.Attributes{Mode: fs.FileMode(h.Mode & 0o777)}
		switch below := strings.HasPrefix(name, path.Clean(j.Dir)+"/"); {
		case below && h.Typeflag == tar.TypeReg:
			err = j.env.Files.Write(name, a, t)
		case h.Typeflag != tar.TypeDir:
			err = fmt.Errorf("the package repository holds %s, which is no file below %s", name, j.Dir)
		case below:
			err = j.env.Files.Mkdir(name, a)
		}
		if err != nil {
			return err
		}
	}
}

// fetch gets the files of some packages that the repository lists, unless an interrupted run did.
func (j *job) fetch(ctx context.Context, names []string) error {
	list, err := resource.ReadUpTo(j.env, path.Join(j.Dir, "Packages"), maxList)
	if err != nil {
		return err
	}
	digests := map[string]string{} // by file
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
	if err := cmp.Or(resource.NeedRoom(j.env, "/usr", size+installed, "installing packages"),
		resource.NeedRoom(j.env, j.Dir, size, "fetching packages")); err != nil {
		return err
	}
	for i, file := range slices.Sorted(maps.Keys(digests)) {
		j.env.Tell(fmt.Sprintf("package %s: %d of %d", path.Base(file), i+1, len(digests)))
		r, err := j.env.Blob(ctx, digests[file])
		if err == nil {
			err = errors.Join(j.env.Files.Write(file, resource.Attributes{Mode: 0o644}, resource.Interruptible(ctx, r)),
				r.Close())
		}
		if err != nil {
			return fmt.Errorf("getting the package %s: %w", path.Base(file), err)
		}
	}
	return nil
}
