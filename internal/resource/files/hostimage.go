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

	"github.com/kubewright/kubewright/internal/resource"
)

// HostImage is a bundle image that is unpacked into a directory, from which the host runs it without a container
// runtime. Each version has its own directory, so a running process keeps its files until it is restarted.
type HostImage struct {
	Name string `json:"name"` // "haproxy"
	// Content is the digest of the image configuration, which does not depend on how the layers are compressed.
	Content string `json:"content"`
	// Layers lists the digests of zstd-compressed tar archives, starting with the lowest layer.
	Layers []string `json:"layers"`
}

// hostImagesDir is below /opt, because SELinux lets systemd run binaries there and /opt is rarely mounted noexec.
const hostImagesDir = "/opt/kubewright/images"

// maxHostLayer is the size limit of a compressed layer in bytes. Bundle layers are at most 10 MB.
const maxHostLayer = 256 << 20

// Dir returns the root directory of the unpacked image.
func (h HostImage) Dir() string {
	hex := strings.TrimPrefix(h.Content, "sha256:")
	return path.Join(hostImagesDir, h.Name+"-"+hex[:min(len(hex), 12)])
}

// ID identifies the image by its directory.
func (h HostImage) ID() resource.ID { return resource.ID{Kind: "host-image", Name: h.Dir()} }

// Keeps returns the image's directory, so that parent directories created for it are removed with it.
func (h HostImage) Keeps() []string { return []string{h.Dir()} }

// UndoneLast marks the image to be removed last, because stopping units and removing rules needs its binaries.
func (HostImage) UndoneLast() {}

// unpacked returns the record of each file's fingerprint at the time it was unpacked, keyed by its name in the image.
// The record is written last.
func (h HostImage) unpacked() resource.Record[map[string]string] {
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

// Observe sets the value "changed" to the first file that has changed since it was unpacked.
func (h HostImage) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	was, err := h.unpacked().Read(env)
	if err != nil || len(was) == 0 {
		return resource.Observed{State: resource.Absent}, err
	}
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if is, err := h.fingerprint(env, name); err != nil || is != was[name] {
			return resource.Observed{State: resource.Present, Values: map[string]string{"changed": name}}, err
		}
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff reports whether the image has to be unpacked.
func (h HostImage) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return []resource.Change{{What: "present", Old: "absent", New: "present"}}
	}
	if name := o.Value("changed"); name != "" {
		return []resource.Change{{What: "content", Why: name + " has changed since Kubewright unpacked the image"}}
	}
	return nil
}

// Apply unpacks all layers.
func (h HostImage) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Files.Mkdir(h.Dir(), resource.Attributes{Mode: 0o755}); err != nil {
		return err
	}
	types := map[string]byte{".": tar.TypeDir}
	for _, layer := range h.Layers {
		if err := h.unpack(ctx, env, layer, types); err != nil {
			return fmt.Errorf("unpacking image %s: %w", h.Name, err)
		}
	}
	if err := relabel(ctx, env, h.Dir()); err != nil {
		return err
	}
	looks := map[string]string{}
	for name := range types {
		is, err := h.fingerprint(env, name)
		if err != nil {
			return err
		}
		looks[name] = is
	}
	return h.unpacked().Write(env, looks)
}

// unpack writes the files of a layer and adds their types to types, which also covers the lower layers.
func (h HostImage) unpack(ctx context.Context, env *resource.Env, layer string, types map[string]byte) error {
	blob, err := env.Blob(ctx, layer)
	if err != nil {
		return err
	}
	defer func() { _ = blob.Close() }()
	// Read the whole blob first: it is verified only at its end, and a unit may execute a file as soon as it is
	// written.
	verified, err := io.ReadAll(io.LimitReader(resource.Interruptible(ctx, blob), maxHostLayer+1))
	if err != nil {
		return err
	}
	if len(verified) > maxHostLayer {
		return fmt.Errorf("layer %s is larger than %d MiB", resource.ShortDigest(layer), maxHostLayer>>20)
	}
	z, err := env.Decompressors.Open(bytes.NewReader(verified))
	if err != nil {
		return err
	}
	defer func() { _ = z.Close() }()
	for t := tar.NewReader(resource.Interruptible(ctx, z)); ; {
		e, err := t.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name := path.Clean(e.Name)
		// a symlink could point outside the image
		if !fs.ValidPath(name) || types[path.Dir(name)] != tar.TypeDir {
			return fmt.Errorf("%q is not inside a directory of the image", e.Name)
		}
		if err := writeEntry(env, path.Join(h.Dir(), name), e, t); err != nil {
			return err
		}
		types[name] = e.Typeflag
	}
}

// writeEntry writes one archive entry, owned by root, without group or world write permission and without setuid or
// setgid bits.
func writeEntry(env *resource.Env, to string, e *tar.Header, content io.Reader) error {
	a := resource.Attributes{Mode: fs.FileMode(e.Mode & 0o755)}
	switch e.Typeflag {
	case tar.TypeDir:
		return env.Files.Mkdir(to, a)
	case tar.TypeSymlink:
		return env.Files.Link(e.Linkname, to)
	case tar.TypeReg:
		if err := resource.RequireDiskSpace(env, path.Dir(to), e.Size, e.Name); err != nil {
			return err
		}
		return env.Files.Write(to, a, content)
	}
	return fmt.Errorf("%q is not a regular file, directory or symlink", e.Name)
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
