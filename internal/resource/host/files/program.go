package files

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// Program is an installed binary from a bundle, together with the symlinks through which it is invoked.
type Program struct {
	Name string `json:"name"` // unique on a machine: "kubernetes"
	// Path is the binary's path: "/usr/local/bin/kubernetes". Its mode is 0755 and its owner root:root.
	Path string `json:"path"`
	// From is the binary's path in the blob, if it differs from Path.
	From string `json:"from,omitempty"`
	// Blob is the digest ("sha256:…") of a zstd-compressed tar archive that contains one regular file, at From or Path.
	Blob string `json:"blob"`
	// Content is the digest of the uncompressed archive. It is empty if the bundle does not provide it.
	Content string `json:"content,omitempty"`
	// Size is the blob's size in bytes, for progress reports, or 0 if it is unknown.
	Size int64 `json:"size,omitempty"`
	// Commands lists the names of symlinks to the binary, in the same directory.
	Commands []string `json:"commands,omitempty"`
	// Replaceable is true if other software may install binaries with these names; intact ones are left alone. The
	// commands are wrapper scripts instead of symlinks, because cp writes through a symlink and would replace all
	// commands at once.
	Replaceable bool `json:"replaceable,omitempty"`
	// ReplacesOlder limits Replaceable to commands that were installed after the binary. Those of an earlier cluster,
	// or from before an upgrade, may be too old for Kubewright's configuration.
	ReplacesOlder bool `json:"replacesOlder,omitempty"`
}

const programMode, ownerExecutes fs.FileMode = 0o755, 0o100

// IsExecutable reports whether the owner may execute an observed file.
func IsExecutable(o resource.Observed) bool {
	mode, err := strconv.ParseUint(o.Value("mode"), 8, 32)
	return err == nil && fs.FileMode(mode)&ownerExecutes != 0
}

// stampsDir holds a Stamp for each installed binary.
const stampsDir = resource.Dir + "/programs"

// ID identifies the binary by its name.
func (p Program) ID() resource.ID { return resource.ID{Kind: "program", Name: p.Name} }

func (p Program) stamp() resource.Record[Stamp] {
	return resource.Record[Stamp]{Path: path.Join(stampsDir, p.Name+".json")}
}

func (p Program) link(command string) string { return path.Join(path.Dir(p.Path), command) }

// Keeps returns the paths of the binary and its commands, so that the files they replace are backed up.
func (p Program) Keeps() []string {
	paths := []string{p.Path}
	for _, c := range p.Commands {
		paths = append(paths, p.link(c))
	}
	return paths
}

// Observe returns the file's type, mode, owner and digest, and "blob" if the file was installed from a blob. The files
// at the commands' paths are described by values prefixed with the command name: "kubelet target".
func (p Program) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	stamp, err := p.stamp().Read(env)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	file, err := observePath(ctx, env, p.Path, stamp)
	if err != nil {
		return resource.Observed{}, err
	}

	if file != nil {
		o.State = resource.Present
		o.Values = file
		if stamp.Path == p.Path && file["digest"] == stamp.Digest {
			o.Values["blob"] = stamp.Blob
			if stamp.Content != "" {
				o.Values["content"] = stamp.Content
			}
		}
	}

	for _, command := range p.Commands {
		link, err := observePath(ctx, env, p.link(command), Stamp{})
		if err != nil {
			return resource.Observed{}, err
		}
		for name, value := range link {
			o.Values[command+" "+name] = value
		}
		if p.Replaceable && p.isUsable(env, command, link) {
			o.Values[command+" usable"] = "yes"
		}
	}
	return o, nil
}

// observePath describes the file at a path with the values that PutBack needs to restore it. It returns nil if the path
// does not exist. stamp is the record of the file's installation, or the zero value. If the file's metadata still
// matches it, the digest comes from the stamp, and the file is not read.
func observePath(ctx context.Context, env *resource.Env, name string, stamp Stamp) (map[string]string, error) {
	info, err := env.Files.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	values := map[string]string{"type": TypeName(info.Type), "mode": ModeName(info.Mode),
		"owner": info.Owner + ":" + info.Group}
	switch {
	case info.Type&fs.ModeSymlink != 0:
		return map[string]string{"type": values["type"], "target": info.Link}, nil
	case info.Type != 0: // a directory or special file
		return values, nil
	case stamp.Path == name && stamp.matches(info):
		values["digest"] = stamp.Digest
		return values, nil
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
	values["digest"] = resource.HashDigest(sum)
	return values, nil
}

// installed reports whether the file was installed from this blob, or from one with the same content compressed
// differently.
func (p Program) installed(o resource.Observed) bool {
	return o.Value("blob") == p.Blob || (p.Content != "" && o.Value("content") == p.Content)
}

// Diff reports how the file differs from the blob, and lists the missing commands.
func (p Program) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	switch {
	case o.State == resource.Absent:
		changes = append(changes, resource.Creation())
	case o.Value("type") != "file":
		changes = append(changes, resource.Change{What: "type", Old: o.Value("type"), New: "file"})
	case o.Value("blob") == "": // the file's content matches no recorded installation
		digest := resource.ShortDigest(o.Value("digest"))
		changes = append(changes, resource.Change{What: resource.WhatContent, Old: digest, New: "from blob " +
			resource.ShortDigest(p.Blob), Why: "the file is not the one that Kubewright installed"})
	case !p.installed(o): // it was installed from another blob
		changes = append(changes, resource.Change{What: resource.WhatContent, Old: "from blob " +
			resource.ShortDigest(o.Value("blob")), New: "from blob " + resource.ShortDigest(p.Blob)})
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
		if !p.hasCommand(o, c) {
			changes = append(changes, resource.Change{What: "command " + c, Old: linkName(o, c), New: command})
		}
	}
	return changes
}

// hasCommand reports whether the file at a command's path is acceptable.
func (p Program) hasCommand(o resource.Observed, command string) bool {
	if p.Replaceable {
		return o.Value(command+" usable") != ""
	}
	return o.Value(command+" type") == "link" && o.Value(command+" target") == path.Base(p.Path)
}

// installCommand creates the symlink or script through which a command runs the binary.
func (p Program) installCommand(env *resource.Env, command string) error {
	if !p.Replaceable {
		return env.Files.Link(path.Base(p.Path), p.link(command))
	}
	script := p.script(command)
	return env.Files.Write(p.link(command), resource.Attributes{Mode: programMode}, strings.NewReader(script))
}

// linkName describes the file at a command's path.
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

// Apply installs whatever differs. A running process keeps using the file that it was started from.
func (p Program) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	// Check all paths before anything is written.
	if err := checkOverwritable(p.Path, o.Value("type")); err != nil {
		return err
	}
	for _, command := range p.Commands {
		if err := checkOverwritable(p.link(command), o.Value(command+" type")); err != nil {
			return err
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

	if p.ReplacesOlder { // a new binary outdates the commands of other software
		if o, err = p.Observe(ctx, env); err != nil {
			return err
		}
	}
	for _, c := range p.Commands {
		if p.hasCommand(o, c) {
			continue
		}
		if err := p.installCommand(env, c); err != nil {
			return fmt.Errorf("linking %s to %s: %w", p.link(c), path.Base(p.Path), err)
		}
	}
	return nil
}

// checkOverwritable returns a BlockedError if the observed type of a path is one that Apply must not replace.
func checkOverwritable(name, fileType string) error {
	if fileType == "directory" || fileType == "special file" {
		return resource.BlockedError{Reason: fmt.Sprintf("%s is a %s; move it away if it is not needed", name,
			fileType)}
	}
	return nil
}

// install fetches the blob, unpacks the binary to p.Path, and records its stamp.
func (p Program) install(ctx context.Context, env *resource.Env) error {
	blob, err := env.Blob(ctx, p.Blob)
	if err != nil {
		return fmt.Errorf("fetching program %s: %w", p.Name, err)
	}
	defer func() { _ = blob.Close() }()

	counted := &resource.Counted{From: resource.Interruptible(ctx, blob), What: "program " + p.Name, Total: p.Size,
		Env: env}
	nameInArchive := cmp.Or(p.From, p.Path)[1:] // without the leading slash
	r, err := openProgram(env.Decompressors, counted, nameInArchive)
	if err != nil {
		return fmt.Errorf("unpacking program %s: %w", p.Name, err)
	}
	defer r.close()

	if err := resource.RequireDiskSpace(env, path.Dir(p.Path), r.size, "program "+p.Name); err != nil {
		return err
	}
	if err := env.Files.Write(p.Path, resource.Attributes{Mode: programMode}, r); err != nil {
		return fmt.Errorf("installing program %s: %w", p.Name, err)
	}
	return p.writeStamp(env, resource.HashDigest(r.sum))
}

// fixAttributes resets the file's mode and owner, and updates its stamp.
func (p Program) fixAttributes(env *resource.Env, digest string) error {
	if err := env.Files.SetAttributes(p.Path, resource.Attributes{Mode: programMode}); err != nil {
		return err
	}
	return p.writeStamp(env, digest)
}

func (p Program) writeStamp(env *resource.Env, digest string) error {
	stamp, err := newStamp(env, p.Path, digest)
	if err != nil {
		return err
	}
	stamp.Blob = p.Blob
	stamp.Content = p.Content
	return p.stamp().Write(env, stamp)
}

// programReader reads the single file in an archive. It returns io.EOF only after it has read the blob to its end,
// which verifies the blob.
type programReader struct {
	blob io.Reader
	zstd io.ReadCloser
	tar  *tar.Reader
	name string
	size int64 // file size in bytes
	sum  hash.Hash
}

// openProgram returns a reader for the first regular file in blob, a zstd-compressed tar archive. It fails unless that
// file has the given name. The caller must close the reader.
func openProgram(d *resource.Decompressors, blob io.Reader, name string) (*programReader, error) {
	z, err := d.Open(blob)
	if err != nil {
		return nil, err
	}

	r := &programReader{blob: blob, zstd: z, tar: tar.NewReader(z), name: name, sum: sha256.New()}
	h, err := nextFile(r.tar)
	if err == nil && path.Clean(h.Name) != name {
		err = fmt.Errorf("the blob contains %s instead of %s", h.Name, name)
	}
	if errors.Is(err, io.EOF) {
		err = errors.New("the blob contains no file")
	}
	if err != nil {
		r.close()
		return nil, err
	}
	r.size = h.Size
	return r, nil
}

// nextFile advances to the next regular file in an archive. It returns io.EOF if there is none.
func nextFile(t *tar.Reader) (*tar.Header, error) {
	for {
		h, err := t.Next()
		if err != nil {
			return nil, err
		}
		switch h.Typeflag {
		case tar.TypeReg:
			return h, nil
		case tar.TypeDir: // skipped
		default:
			return nil, fmt.Errorf("%s in the archive is not a regular file or directory", h.Name)
		}
	}
}

// Read reads and hashes the file. At its end, Read checks that the archive has no other file and that the blob is
// intact.
func (r *programReader) Read(b []byte) (int, error) {
	n, err := r.tar.Read(b)
	r.sum.Write(b[:n])
	if !errors.Is(err, io.EOF) {
		return n, err
	}

	if h, err := nextFile(r.tar); err == nil {
		return n, fmt.Errorf("the blob contains %s in addition to %s", h.Name, r.name)
	} else if !errors.Is(err, io.EOF) {
		return n, err
	}

	// The blob is verified only once it has been read to the end.
	if _, err := io.Copy(io.Discard, r.zstd); err != nil {
		return n, err
	}
	if _, err := io.Copy(io.Discard, r.blob); err != nil {
		return n, err
	}
	return n, io.EOF
}

// programChunk is the write size for binaries, in bytes. Large writes cost the file system a third less (ext4, Linux
// 6.18).
const programChunk = 256 << 10

// WriteTo implements io.WriterTo, so that io.Copy writes large chunks.
func (r *programReader) WriteTo(w io.Writer) (int64, error) {
	return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{r}, make([]byte, programChunk))
}

func (r *programReader) close() { _ = r.zstd.Close() }

// Undo restores the original files at the paths of the binary and its commands.
func (p Program) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	var errs []error
	for _, command := range p.Commands {
		// Extract the original state of the command, whose values are prefixed with its name.
		before := resource.Observed{State: resource.Absent, Values: map[string]string{}}
		for _, name := range []string{"type", "target", "mode", "owner", "digest"} {
			if v, ok := previous.Values[command+" "+name]; ok {
				before.State = resource.Present
				before.Values[name] = v
			}
		}
		errs = append(errs, PutBack(env, p.link(command), before))
	}

	errs = append(errs, PutBack(env, p.Path, previous))
	// The stamp records which blob the binary came from. Keep it only if the original binary came from a blob too.
	if previous.Value("blob") == "" {
		errs = append(errs, p.removeStamp(env))
	}
	return errors.Join(errs...)
}

// removeStamp also removes the directory of the last stamp.
func (p Program) removeStamp(env *resource.Env) error {
	if err := env.Files.Remove(p.stamp().Path); err != nil {
		return err
	}
	if stamps, err := env.Files.List(stampsDir); err == nil && len(stamps) == 0 {
		return env.Files.Remove(stampsDir)
	}
	return nil
}

// InstalledPrograms returns the stamps of the binaries that are unchanged since their installation, keyed by blob
// digest. These blobs need not be transferred to the host again. It omits a binary whose state cannot be read, which
// only costs a transfer.
func InstalledPrograms(env *resource.Env) map[string]Stamp {
	all := map[string]Stamp{}
	names, err := env.Files.List(stampsDir)
	if err != nil {
		return all
	}

	for _, name := range names {
		stamp, err := Program{Name: strings.TrimSuffix(name, ".json")}.stamp().Read(env)
		if err != nil || stamp.Blob == "" { // an OwnProgram comes from no blob
			continue
		}
		if info, err := env.Files.Stat(stamp.Path); err == nil && stamp.matches(info) {
			all[stamp.Blob] = stamp
		}
	}
	return all
}

// Archive reconstructs the tar archive that a binary was installed from. As in a bundle, the archive contains only this
// file.
func (s Stamp) Archive(ctx context.Context, env *resource.Env) (io.ReadCloser, error) {
	var head bytes.Buffer
	nameInArchive := s.Path[1:] // without the leading slash
	h := &tar.Header{Typeflag: tar.TypeReg, Name: nameInArchive, Mode: int64(programMode), Size: s.Size,
		ModTime: time.Unix(0, 0)}
	if err := tar.NewWriter(&head).WriteHeader(h); err != nil {
		return nil, err
	}

	file, err := env.Files.Open(s.Path)
	if err != nil {
		return nil, err
	}

	// A tar archive pads each file to a whole block, and ends with two blocks of zeros.
	const blockSize = 512
	padding := (blockSize - s.Size%blockSize) % blockSize
	trailer := bytes.NewReader(make([]byte, padding+2*blockSize))
	return struct {
		io.Reader
		io.Closer
	}{Reader: io.MultiReader(&head, resource.Interruptible(ctx, file), trailer), Closer: file}, nil
}
