package files

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"

	"github.com/kubewright/kubewright/internal/resource"
)

// HostImage is a bundle image that is unpacked into a directory, from which the host runs it without a container
// runtime. Each version has its own directory, so a running process keeps its files until it is restarted.
type HostImage struct {
	Name string `json:"name"` // "haproxy"
	// Content is the digest of the image configuration, which does not depend on how the layers are compressed.
	Content string `json:"content"`
	// Layers lists the digests of the image's layers, starting with the lowest.
	Layers []string `json:"layers"`
}

// hostImagesDir is below /opt, because SELinux lets systemd run binaries there and /opt is rarely mounted noexec.
const hostImagesDir = "/opt/kubewright/images"

// maxHostImage is the size limit of an image's compressed layers in bytes, which are held in memory.
const maxHostImage = 256 << 20

// Dir returns the root directory of the unpacked image.
func (h HostImage) Dir() string {
	hex := strings.TrimPrefix(h.Content, "sha256:")
	return path.Join(hostImagesDir, h.Name+"-"+hex[:min(len(hex), 12)])
}

// ID identifies the image by its directory.
func (h HostImage) ID() resource.ID { return resource.ID{Kind: "host-image", Name: h.Dir()} }

// Keeps returns the image's directory, so that parent directories created for it are removed with it.
func (h HostImage) Keeps() []string { return []string{h.Dir()} }

// fingerprintRecord returns the record of each file's fingerprint at the time it was unpacked, keyed by its name in the
// image. The record is written last.
func (h HostImage) fingerprintRecord() resource.Record[map[string]string] {
	return resource.Record[map[string]string]{Path: path.Join(h.Dir(), ".unpacked.json")}
}

// fingerprint summarizes the metadata of a file in the image without reading the file. It returns "" if the file does
// not exist.
func (h HostImage) fingerprint(env *resource.Env, name string) (string, error) {
	i, err := env.Files.Stat(path.Join(h.Dir(), name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case i.Type == 0:
		return fmt.Sprint(i.Mode, i.Size, i.ModTime.UnixNano()), err
	}
	return fmt.Sprint(i.Type|i.Mode, i.Link), err
}

// stampRecord returns the record of the stamps of the image's regular files, by name. A fingerprint misses a write that
// keeps the size and restores the modification time. Earlier releases wrote no such record.
func (h HostImage) stampRecord() resource.Record[map[string]Stamp] {
	return resource.Record[map[string]Stamp]{Path: path.Join(h.Dir(), ".stamps.json")}
}

// Observe sets the value "changed" to the first file that has changed since it was unpacked.
func (h HostImage) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	recorded, err := h.fingerprintRecord().Read(env)
	if err != nil || len(recorded) == 0 {
		return resource.Observed{State: resource.Absent}, err
	}
	stamps, err := h.stampRecord().Read(env)
	if err != nil {
		return resource.Observed{}, err
	}

	for _, name := range slices.Sorted(maps.Keys(recorded)) {
		current, err := h.fingerprint(env, name)
		intact := err == nil && current == recorded[name]
		if stamp, stamped := stamps[name]; intact && stamped {
			intact, err = stamp.hasContent(ctx, env)
		}
		if !intact {
			return resource.Observed{State: resource.Present, Values: map[string]string{"changed": name}}, err
		}
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff reports whether the image has to be unpacked.
func (h HostImage) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return []resource.Change{resource.Creation()}
	}
	if name := o.Value("changed"); name != "" {
		return []resource.Change{{What: resource.WhatContent,
			Why: name + " has changed since Kubewright unpacked the image"}}
	}
	return nil
}

// Apply merges the layers and writes the resulting files. It writes nothing unless all layers are intact and valid.
// Last, it records a fingerprint of each file, by which Observe detects later changes.
func (h HostImage) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	names, err := h.unpack(ctx, env)
	if err != nil {
		return fmt.Errorf("unpacking image %s: %w", h.Name, err)
	}
	if err := relabel(ctx, env, h.Dir()); err != nil {
		return err
	}

	fingerprints := map[string]string{}
	stamps := map[string]Stamp{}
	for _, name := range names {
		if fingerprints[name], err = h.fingerprint(env, name); err != nil {
			return err
		}
		file, err := observePath(ctx, env, path.Join(h.Dir(), name), Stamp{})
		if digest := file["digest"]; err == nil && digest != "" { // only regular files have one
			stamps[name], err = newStamp(env, path.Join(h.Dir(), name), digest)
		}
		if err != nil {
			return err
		}
	}

	if err := h.stampRecord().Write(env, stamps); err != nil {
		return err
	}
	return h.fingerprintRecord().Write(env, fingerprints)
}

// unpack writes the files of the image and returns their names. It reads the layers twice: first to compute the merged
// tree, whose directories and symlinks it then creates, and again to write the regular files that are in that tree.
func (h HostImage) unpack(ctx context.Context, env *resource.Env) (names []string, err error) {
	layers, err := h.fetch(ctx, env)
	if err != nil {
		return nil, err
	}

	tree := newImageTree()
	if err := eachEntry(ctx, env, layers, func(at entryID, e *tar.Header, _ io.Reader) error {
		return tree.add(at, e)
	}); err != nil {
		return nil, err
	}

	paths := map[entryID][]string{} // the paths of each regular file; more than one if it has hard links
	err = tree.root.walk(".", func(name string, n *imageNode) error {
		names = append(names, name)
		to := path.Join(h.Dir(), name)
		switch n.header.Typeflag {
		case tar.TypeDir:
			return env.Files.Mkdir(to, attributesOf(n.header))
		case tar.TypeSymlink:
			return env.Files.Link(n.header.Linkname, to)
		}
		paths[n.content] = append(paths[n.content], to)
		return nil
	})
	if err != nil {
		return nil, err
	}

	return names, eachEntry(ctx, env, layers, func(at entryID, e *tar.Header, content io.Reader) error {
		return writeCopies(env, paths[at], e, content)
	})
}

// fetch reads the compressed layers into memory. They cannot be unpacked as they arrive: a blob's digest is verified
// only at its end, and a systemd unit may execute a file as soon as it is written.
func (h HostImage) fetch(ctx context.Context, env *resource.Env) (layers [][]byte, err error) {
	bytesLeft := maxHostImage
	for _, digest := range h.Layers {
		blob, err := env.Blob(ctx, digest)
		if err != nil {
			return nil, err
		}
		// Read one byte more than the limit allows, to detect an excess.
		layer, err := io.ReadAll(io.LimitReader(resource.Interruptible(ctx, blob), int64(bytesLeft)+1))
		_ = blob.Close()
		if err != nil {
			return nil, err
		}

		bytesLeft -= len(layer)
		if bytesLeft < 0 {
			return nil, fmt.Errorf("the layers are larger than %d MiB", maxHostImage>>20)
		}
		layers = append(layers, layer)
	}
	return layers, nil
}

// entryFunc handles one entry of a layer.
type entryFunc func(at entryID, e *tar.Header, content io.Reader) error

// eachEntry calls do for the entries of all layers, in order.
func eachEntry(ctx context.Context, env *resource.Env, layers [][]byte, do entryFunc) error {
	for i, layer := range layers {
		archive, err := decompressLayer(env, layer)
		if err == nil {
			err = readEntries(tar.NewReader(resource.Interruptible(ctx, archive)), i, do)
			_ = archive.Close()
		}
		if err != nil {
			return fmt.Errorf("layer %d: %w", i+1, err)
		}
	}
	return nil
}

func readEntries(t *tar.Reader, layer int, do entryFunc) error {
	for at := (entryID{layer: layer}); ; at.index++ {
		e, err := t.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := do(at, e, t); err != nil {
			return err
		}
	}
}

// decompressLayer returns the tar archive of a layer. It recognizes the compression by its magic number: built images
// use zstd, and upstream's images gzip.
func decompressLayer(env *resource.Env, layer []byte) (io.ReadCloser, error) {
	switch r := bytes.NewReader(layer); {
	case bytes.HasPrefix(layer, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		return env.Decompressors.Open(r)
	case bytes.HasPrefix(layer, []byte{0x1f, 0x8b}):
		return gzip.NewReader(r)
	default:
		return io.NopCloser(r), nil
	}
}

// attributesOf returns the attributes of an unpacked entry: owned by root, without group or world write permission and
// without setuid or setgid bits.
func attributesOf(e *tar.Header) resource.Attributes {
	return resource.Attributes{Mode: fs.FileMode(e.Mode & 0o755)}
}

// writeCopies writes the content of a regular file to each of the paths.
func writeCopies(env *resource.Env, paths []string, e *tar.Header, content io.Reader) error {
	if len(paths) == 0 {
		return nil
	}
	if err := resource.RequireDiskSpace(env, path.Dir(paths[0]), e.Size*int64(len(paths)), e.Name); err != nil {
		return err
	}
	if err := env.Files.Write(paths[0], attributesOf(e), content); err != nil {
		return err
	}

	// content can be read only once, so the other files are copied from the first.
	for _, to := range paths[1:] {
		first, err := env.Files.Open(paths[0])
		if err != nil {
			return err
		}
		if err := errors.Join(env.Files.Write(to, attributesOf(e), first), first.Close()); err != nil {
			return err
		}
	}
	return nil
}

// relabel applies the SELinux labels that the policy defines for the paths below dir. New files would otherwise inherit
// their directory's label.
func relabel(ctx context.Context, env *resource.Env, dir string) error {
	_, err := env.Files.Stat("/sys/fs/selinux/enforce")
	if err == nil {
		_, err = env.Output(ctx, "restorecon", "-R", dir)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Undo removes the image's directory.
func (h HostImage) Undo(_ context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Files.RemoveAll(h.Dir())
}
