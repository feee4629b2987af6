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

// HostImage is an image of a bundle, unpacked into a directory from which the host runs it without a container runtime.
// Each content has a directory of its own, so what runs keeps its files until it is restarted.
type HostImage struct {
	Name string `json:"name"` // "haproxy"
	// Content is the digest of the image's configuration: the same however its layers are compressed.
	Content string `json:"content"`
	// Layers are digests of tar archives compressed by zstd, the lowest first.
	Layers []string `json:"layers"`
}

// hostImagesDir is below /opt, where SELinux lets systemd run programs, and which is rarely mounted noexec.
const hostImagesDir = "/opt/kubewright/images"

// maxHostLayer is how many bytes a compressed layer may have; those of bundles have 10 MB at most.
const maxHostLayer = 256 << 20

// Dir is its root directory.
func (h HostImage) Dir() string {
	hex := strings.TrimPrefix(h.Content, "sha256:")
	return path.Join(hostImagesDir, h.Name+"-"+hex[:min(len(hex), 12)])
}

// ID is by the directory.
func (h HostImage) ID() resource.ID { return resource.ID{Kind: "host-image", Name: h.Dir()} }

// Keeps has the directories above it go with it.
func (h HostImage) Keeps() []string { return []string{h.Dir()} }

// UndoneLast is so because units stop, and rules are removed, by its programs.
func (HostImage) UndoneLast() {}

// unpacked says what each file was like when it was written, by its name in the image. It is written last.
func (h HostImage) unpacked() resource.Record[map[string]string] {
	return resource.Record[map[string]string]{Path: path.Join(h.Dir(), ".unpacked.json")}
}

// look says what a file of the image is like, without reading it; nothing if it is not there.
func (h HostImage) look(env *resource.Env, name string) (string, error) {
	i, err := env.Files.Stat(path.Join(h.Dir(), name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case i.Type == 0:
		return fmt.Sprint(i.Mode, i.Size, i.ModTime.UnixNano()), err
	}
	return fmt.Sprint(i.Type|i.Mode, i.Link), err
}

// Observe finds the first file that is not as it was unpacked: "changed".
func (h HostImage) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	was, err := h.unpacked().Read(env)
	if err != nil || len(was) == 0 {
		return resource.Observed{State: resource.Absent}, err
	}
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if is, err := h.look(env, name); err != nil || is != was[name] {
			return resource.Observed{State: resource.Present, Values: map[string]string{"changed": name}}, err
		}
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff says whether it has to be unpacked.
func (h HostImage) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return []resource.Change{{What: "present", Old: "absent", New: "present"}}
	}
	if name := o.Value("changed"); name != "" {
		return []resource.Change{{What: "content", Why: name + " in it is not what Kubewright unpacked"}}
	}
	return nil
}

// Apply unpacks all of it.
func (h HostImage) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Files.Mkdir(h.Dir(), resource.Attributes{Mode: 0o755}); err != nil {
		return err
	}
	types := map[string]byte{".": tar.TypeDir}
	for _, layer := range h.Layers {
		if err := h.unpack(ctx, env, layer, types); err != nil {
			return fmt.Errorf("unpacking the image %s: %w", h.Name, err)
		}
	}
	if err := relabel(ctx, env, h.Dir()); err != nil {
		return err
	}
	looks := map[string]string{}
	for name := range types {
		is, err := h.look(env, name)
		if err != nil {
			return err
		}
		looks[name] = is
	}
	return h.unpacked().Write(env, looks)
}

// unpack writes the files of a layer, and adds their types to those of the layers below.
func (h HostImage) unpack(ctx context.Context, env *resource.Env, layer string, types map[string]byte) error {
	blob, err := env.Blob(ctx, layer)
	if err != nil {
		return err
	}
	defer func() { _ = blob.Close() }()
	// A blob is verified at its end, and a unit may start a file as soon as it is written.
	verified, err := io.ReadAll(io.LimitReader(resource.Interruptible(ctx, blob), maxHostLayer+1))
	if err != nil {
		return err
	}
	if len(verified) > maxHostLayer {
		return fmt.Errorf("its layer %s has more than %d MiB", resource.ShortDigest(layer), maxHostLayer>>20)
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
		if !fs.ValidPath(name) || types[path.Dir(name)] != tar.TypeDir { // a link could lead out of it
			return fmt.Errorf("%q is in no directory of the image", e.Name)
		}
		if err := writeEntry(env, path.Join(h.Dir(), name), e, t); err != nil {
			return err
		}
		types[name] = e.Typeflag
	}
}

// writeEntry writes what belongs to root, and lets nobody else write or gain rights.
func writeEntry(env *resource.Env, to string, e *tar.Header, content io.Reader) error {
	a := resource.Attributes{Mode: fs.FileMode(e.Mode & 0o755)}
	switch e.Typeflag {
	case tar.TypeDir:
		return env.Files.Mkdir(to, a)
	case tar.TypeSymlink:
		return env.Files.Link(e.Linkname, to)
	case tar.TypeReg:
		if err := resource.NeedRoom(env, path.Dir(to), e.Size, e.Name); err != nil {
			return err
		}
		return env.Files.Write(to, a, content)
	}
	return fmt.Errorf("%q is neither a file, a directory nor a symbolic link", e.Name)
}

// relabel gives files the labels that SELinux has for their paths; new ones have that of their directory.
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

// Undo removes it.
func (h HostImage) Undo(_ context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Files.RemoveAll(h.Dir())
}
