package files

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// Program is a binary of a bundle, in its place and with the links by which it is called.
type Program struct {
	Name string `json:"name"` // unique on a machine: "kubernetes"
	// Path of the file: "/usr/local/bin/kubernetes". It is 0755 root:root.
	Path string `json:"path"`
	// Blob is the digest ("sha256:…") of a tar archive compressed by zstd that holds one regular file, at Path.
	Blob string `json:"blob"`
	// Content is the digest of that archive before it was compressed; empty in bundles that do not say it.
	Content string `json:"content,omitempty"`
	// Size of the blob in bytes, to say how far it is; 0 if unknown.
	Size int64 `json:"size,omitempty"`
	// Commands are names that are links to it, beside it.
	Commands []string `json:"commands,omitempty"`
	// Replaceable says that others may install commands of these names, which then stay. Commands are scripts instead
	// of links then: cp writes through a link, and would replace all commands with one.
	Replaceable bool `json:"replaceable,omitempty"`
}

const programMode fs.FileMode = 0o755

// stampsDir holds what is known of each binary that was installed.
const stampsDir = resource.Dir + "/programs"

// Stamp says which blob a file came from, and what the file was like then: while it is still like that, nobody has to
// read it.
type Stamp struct {
	Path    string    `json:"path"`
	Blob    string    `json:"blob"`
	Digest  string    `json:"digest"` // of the file's content
	Size    int64     `json:"size"`
	ModTime time.Time `json:"modTime"`
	Changed time.Time `json:"changed"`
	Inode   uint64    `json:"inode"`
	Content string    `json:"content,omitempty"` // of the blob, before it was compressed
}

func (s Stamp) fits(i resource.Info) bool {
	return s.Size == i.Size && s.Inode == i.Inode && s.ModTime.Equal(i.ModTime) && s.Changed.Equal(i.Changed)
}

// ID is by the name.
func (p Program) ID() resource.ID { return resource.ID{Kind: "program", Name: p.Name} }

func (p Program) stamp() resource.Record[Stamp] {
	return resource.Record[Stamp]{Path: path.Join(stampsDir, p.Name+".json")}
}

func (p Program) link(command string) string { return path.Join(path.Dir(p.Path), command) }

// Keeps are the file and those in whose place links come.
func (p Program) Keeps() []string {
	paths := []string{p.Path}
	for _, c := range p.Commands {
		paths = append(paths, p.link(c))
	}
	return paths
}

// Observe finds type, mode, owner and digest of the file, and "blob" if the file is what came of one. What stands where
// the links belong is in values that begin with the command's name: "kubelet target".
func (p Program) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	s, err := p.stamp().Read(env)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	file, err := observePath(ctx, env, p.Path, s)
	if err != nil {
		return resource.Observed{}, err
	}
	if file != nil {
		o.State = resource.Present
		o.Values = file
		if s.Path == p.Path && file["digest"] == s.Digest {
			o.Values["blob"] = s.Blob
			if s.Content != "" {
				o.Values["content"] = s.Content
			}
		}
	}
	for _, c := range p.Commands {
		link, err := observePath(ctx, env, p.link(c), Stamp{})
		if err != nil {
			return resource.Observed{}, err
		}
		for name, value := range link {
			o.Values[c+" "+name] = value
		}
	}
	return o, nil
}

// observePath says what a path leads to, in the values that PutBack reads; nothing if it is a broken link. It reads the
// file only if the stamp is not of it.
func observePath(ctx context.Context, env *resource.Env, name string, s Stamp) (map[string]string, error) {
	i, err := env.Files.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	v := map[string]string{"type": TypeName(i.Type), "mode": ModeName(i.Mode), "owner": i.Owner + ":" + i.Group}
	switch {
	case i.Type&fs.ModeSymlink != 0:
		return map[string]string{"type": v["type"], "target": i.Link}, nil
	case i.Type != 0:
		return v, nil
	case s.Path == name && s.fits(i):
		v["digest"] = s.Digest
		return v, nil
	}
	r, err := env.Files.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	sum := sha256.New()
	if _, err := io.Copy(sum, resource.Interruptible(ctx, r)); err != nil {
		return nil, fmt.Errorf("reading %s: %w", name, err)
	}
	v["digest"] = resource.HashDigest(sum)
	return v, nil
}

// installed says whether the file is what comes of the blob: the same binary may have been compressed in another way.
func (p Program) installed(o resource.Observed) bool {
	return o.Value("blob") == p.Blob || p.Content != "" && o.Value("content") == p.Content
}

// Diff names what is not as the blob has it, and links that are not there.
func (p Program) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	switch {
	case o.State == resource.Absent:
		changes = append(changes, resource.Change{What: "present", Old: "absent", New: "present"})
	case o.Value("type") != "file":
		changes = append(changes, resource.Change{What: "type", Old: o.Value("type"), New: "file"})
	case o.Value("blob") == "":
		now := resource.ShortDigest(o.Value("digest"))
		changes = append(changes, resource.Change{What: "content", Old: now, New: "of blob " +
			resource.ShortDigest(p.Blob), Why: "it is not what Kubewright installed"})
	case !p.installed(o):
		changes = append(changes, resource.Change{What: "content", Old: "of blob " +
			resource.ShortDigest(o.Value("blob")), New: "of blob " + resource.ShortDigest(p.Blob)})
	default:
		if want := ModeName(programMode); o.Value("mode") != want {
			changes = append(changes, resource.Change{What: "mode", Old: o.Value("mode"), New: want})
		}
		if want := "root:root"; o.Value("owner") != want {
			changes = append(changes, resource.Change{What: "owner", Old: o.Value("owner"), New: want})
		}
	}
	command := "link to " + path.Base(p.Path)
	if p.Replaceable {
		command = "script that runs " + path.Base(p.Path)
	}
	for _, c := range p.Commands {
		if !p.has(o, c) {
			changes = append(changes, resource.Change{What: "command " + c, Old: linkName(o, c), New: command})
		}
	}
	return changes
}

// has says whether a command may stay as it is.
func (p Program) has(o resource.Observed, command string) bool {
	linked := linkName(o, command) == "link to "+path.Base(p.Path)
	if t := o.Value(command + " type"); p.Replaceable {
		return t == "file" || t == "link" && !linked
	}
	return linked
}

// put makes a command lead to the binary.
func (p Program) put(env *resource.Env, command string) error {
	if !p.Replaceable {
		return env.Files.Link(path.Base(p.Path), p.link(command))
	}
	script := fmt.Sprintf("#!/bin/sh\nexec \"${0%%/*}/%s\" %s \"$@\"\n", path.Base(p.Path), command)
	return env.Files.Write(p.link(command), resource.Attributes{Mode: programMode}, strings.NewReader(script))
}

// linkName says in words what stands in the place of a link.
func linkName(o resource.Observed, command string) string {
	switch t := o.Value(command + " type"); t {
	case "":
		return "absent"
	case "link":
		return "link to " + o.Value(command+" target")
	default:
		return t
	}
}

// Apply installs what differs. A binary that runs goes on with the file it was started from.
func (p Program) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	for _, place := range append([]string{""}, p.Commands...) {
		name, t := p.Path, o.Value("type")
		if place != "" {
			name, t = p.link(place), o.Value(place+" type")
		}
		if t == "directory" || t == "special file" {
			return resource.BlockedError{Reason: fmt.Sprintf("%s is a %s; move it away if nobody needs it", name, t)}
		}
	}
	var err error
	if !p.installed(o) {
		err = p.install(ctx, env)
	} else if o.Value("mode") != ModeName(programMode) || o.Value("owner") != "root:root" {
		err = p.fixAttributes(env, o.Value("digest"))
	}
	if err != nil {
		return err
	}
	for _, c := range p.Commands {
		if p.has(o, c) {
			continue
		}
		if err := p.put(env, c); err != nil {
			return fmt.Errorf("linking %s to %s: %w", p.link(c), path.Base(p.Path), err)
		}
	}
	return nil
}

func (p Program) install(ctx context.Context, env *resource.Env) error {
	blob, err := env.Blob(ctx, p.Blob)
	if err != nil {
		return fmt.Errorf("getting program %s: %w", p.Name, err)
	}
	defer func() { _ = blob.Close() }()
	r, err := openProgram(env.Decompressors, &resource.Counted{From: resource.Interruptible(ctx, blob),
		What: "program " + p.Name, Total: p.Size, Env: env}, p.Path[1:])
	if err != nil {
		return fmt.Errorf("unpacking program %s: %w", p.Name, err)
	}
	defer r.close()
	if err := resource.NeedRoom(env, path.Dir(p.Path), r.size, "program "+p.Name); err != nil {
		return err
	}
	if err := env.Files.Write(p.Path, resource.Attributes{Mode: programMode}, r); err != nil {
		return fmt.Errorf("installing program %s: %w", p.Name, err)
	}
	return p.writeStamp(env, resource.HashDigest(r.sum))
}

// repair gives the file its attributes, and a stamp that fits it again.
func (p Program) fixAttributes(env *resource.Env, digest string) error {
	if err := env.Files.SetAttributes(p.Path, resource.Attributes{Mode: programMode}); err != nil {
		return err
	}
	return p.writeStamp(env, digest)
}

func (p Program) writeStamp(env *resource.Env, digest string) error {
	i, err := env.Files.Stat(p.Path)
	if err != nil {
		return err
	}
	return p.stamp().Write(env, Stamp{p.Path, p.Blob, digest, i.Size, i.ModTime, i.Changed, i.Inode, p.Content})
}

// programReader reads the one file of an archive. It ends without an error only after the blob did, which is verified
// by then.
type programReader struct {
	blob io.Reader
	zstd io.ReadCloser
	tar  *tar.Reader
	name string
	size int64 // bytes of the file
	sum  hash.Hash
}

func openProgram(d *resource.Decompressors, blob io.Reader, name string) (*programReader, error) {
	z, err := d.Open(blob)
	if err != nil {
		return nil, err
	}
	r := &programReader{blob: blob, zstd: z, tar: tar.NewReader(z), name: name, sum: sha256.New()}
	h, err := nextFile(r.tar)
	if err == nil && path.Clean(h.Name) != name {
		err = fmt.Errorf("the blob holds %s, not %s", h.Name, name)
	}
	if errors.Is(err, io.EOF) {
		err = errors.New("the blob holds no file")
	}
	if err != nil {
		r.close()
		return nil, err
	}
	r.size = h.Size
	return r, nil
}

// nextFile goes to the next regular file of an archive; io.EOF if there is none.
func nextFile(t *tar.Reader) (*tar.Header, error) {
	for {
		h, err := t.Next()
		if err != nil {
			return nil, err
		}
		switch h.Typeflag {
		case tar.TypeReg:
			return h, nil
		case tar.TypeDir:
		default:
			return nil, fmt.Errorf("%s in the archive is neither file nor directory", h.Name)
		}
	}
}

func (r *programReader) Read(b []byte) (int, error) {
	n, err := r.tar.Read(b)
	r.sum.Write(b[:n])
	if !errors.Is(err, io.EOF) {
		return n, err
	}
	if h, err := nextFile(r.tar); err == nil {
		return n, fmt.Errorf("the blob holds %s besides %s", h.Name, r.name)
	} else if !errors.Is(err, io.EOF) {
		return n, err
	}
	// Whether it is the right blob is known at its very end.
	if _, err := io.Copy(io.Discard, r.zstd); err != nil {
		return n, err
	}
	if _, err := io.Copy(io.Discard, r.blob); err != nil {
		return n, err
	}
	return n, io.EOF
}

// programPiece is how many bytes of a binary are written at once: a file system that gets much at once takes a third
// less for it (ext4, Linux 6.18).
const programPiece = 256 << 10

// WriteTo is how io.Copy reads it.
func (r *programReader) WriteTo(w io.Writer) (int64, error) {
	return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{r}, make([]byte, programPiece))
}

func (r *programReader) close() { _ = r.zstd.Close() }

// Undo restores what was at each of its places before.
func (p Program) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	var errs []error
	for _, c := range p.Commands {
		before := resource.Observed{State: resource.Absent, Values: map[string]string{}}
		for _, name := range []string{"type", "target", "mode", "owner", "digest"} {
			if v, ok := previous.Values[c+" "+name]; ok {
				before.State, before.Values[name] = resource.Present, v
			}
		}
		errs = append(errs, PutBack(env, p.link(c), before))
	}
	errs = append(errs, PutBack(env, p.Path, previous))
	if previous.Value("blob") == "" {
		errs = append(errs, env.Files.Remove(p.stamp().Path))
	}
	if left, err := env.Files.List(stampsDir); err == nil && len(left) == 0 {
		errs = append(errs, env.Files.Remove(stampsDir))
	}
	return errors.Join(errs...)
}

// InstalledPrograms are the stamps of binaries that are as they were installed, by digest of their blob. One of which
// nothing can be learned travels.
func InstalledPrograms(env *resource.Env) map[string]Stamp {
	all := map[string]Stamp{}
	names, err := env.Files.List(stampsDir)
	if err != nil {
		return all
	}
	for _, name := range names {
		s, err := Program{Name: strings.TrimSuffix(name, ".json")}.stamp().Read(env)
		if err != nil {
			continue
		}
		if i, err := env.Files.Stat(s.Path); err == nil && s.fits(i) {
			all[s.Blob] = s
		}
	}
	return all
}

// Archive is the archive that a binary was installed of: it held this one file, as bundles have it.
func (s Stamp) Archive(ctx context.Context, env *resource.Env) (io.ReadCloser, error) {
	var head bytes.Buffer
	h := &tar.Header{Typeflag: tar.TypeReg, Name: s.Path[1:], Mode: int64(programMode), Size: s.Size,
		ModTime: time.Unix(0, 0)}
	if err := tar.NewWriter(&head).WriteHeader(h); err != nil {
		return nil, err
	}
	file, err := env.Files.Open(s.Path)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(&head, resource.Interruptible(ctx, file),
		bytes.NewReader(make([]byte, (512-s.Size%512)%512+1024))), file}, nil
}
