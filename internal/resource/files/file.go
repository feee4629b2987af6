// Package files is what can be true of the paths of a machine: files, directories, links, blocks of lines in files of
// the user's, binaries. It knows nothing of what reads them.
package files

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kubewright/kubewright/internal/resource"
)

// File is a regular file with some content.
type File struct {
	Path string `json:"path"`
	// Mode is its permissions; 0644 if 0.
	Mode fs.FileMode `json:"mode,omitempty"`
	// Owner and Group by name; root if empty.
	Owner string `json:"owner,omitempty"`
	Group string `json:"group,omitempty"`
	// Digest of the content ("sha256:…"), by which it travels.
	Digest string `json:"digest"`
	// Secret keeps the content out of plans, and what was there before. What not everybody on the machine may read is
	// kept out of them in any case, but for ShowMasked.
	Secret bool `json:"secret,omitempty"`
	// ShowMasked says that Kubewright writes no secrets into it: plans show the content although not everybody on the
	// machine may read it, without what looks like a secret, since the user or somebody on the machine may have written
	// one into it. That is left out on the machine already.
	ShowMasked bool `json:"showMasked,omitempty"`
	// Disturbs says that what runs by it notices at once: a manifest, whose Pod is restarted when it changes.
	Disturbs bool `json:"disturbs,omitempty"`
	// EndsFirst is a static Pod that ends before other content comes, since it hangs without what runs by this file: an
	// API server beside its etcd member. While that answers, it ends what it was asked, and tells its clients to go
	// elsewhere. The kubelet starts it again at once.
	EndsFirst resource.StaticPod `json:"endsFirst,omitzero"`
	// Content is known where the file is asked for, to show what changes, and does not travel: the agent fetches it by
	// Digest. A resource that computes its content on the machine, or gets it as a secret, sets it there.
	Content []byte `json:"-"`
}

// NewFile is a file with 0644 root:root.
func NewFile(path, content string) File {
	return File{Path: path, Digest: resource.DigestOf([]byte(content)), Content: []byte(content)}
}

func (f File) ID() resource.ID { return resource.ID{Kind: "file", Name: f.Path} }

func (f File) mode() fs.FileMode { return cmp.Or(f.Mode, 0o644) }

// Keeps is what the file held before.
func (f File) Keeps() []string { return []string{f.Path} }

func (f File) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	i, err := env.Files.Stat(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present, Values: map[string]string{"type": TypeName(i.Type),
		"mode": ModeName(i.Mode), "owner": i.Owner + ":" + i.Group}}
	if i.Type != 0 {
		o.Values["target"] = i.Link
		return o, nil
	}
	r, err := env.Files.Open(f.Path)
	if err != nil {
		return resource.Observed{}, err
	}
	defer func() { _ = r.Close() }()
	hash := sha256.New()
	var text bytes.Buffer
	if _, err := io.Copy(io.MultiWriter(hash, &limited{&text, resource.MaxText}), r); err != nil {
		return resource.Observed{}, fmt.Errorf("reading %s: %w", f.Path, err)
	}
	o.Values["digest"] = "sha256:" + hex.EncodeToString(hash.Sum(nil))
	if o.Values["digest"] != f.Digest && i.Size <= resource.MaxText {
		o.Text, _ = f.shown(text.Bytes(), i.Mode)
	}
	return o, nil
}

// shown is a content that the file has or shall have with these permissions as users may see it, and whether they may.
func (f File) shown(content []byte, mode fs.FileMode) (string, bool) {
	switch {
	case f.Secret || len(content) > resource.MaxText || !isText(content):
		return "", false
	case f.ShowMasked:
		return resource.Mask(string(content)), true
	case !public(mode):
		return "", false
	}
	return string(content), true
}

// public says whether everybody on the machine may read a file with these permissions; what is in others may be a
// secret, whoever wrote it.
func public(mode fs.FileMode) bool { return mode&0o004 != 0 }

// limited keeps the first bytes of what is written to it.
type limited struct {
	b   *bytes.Buffer
	max int
}

func (l *limited) Write(p []byte) (int, error) {
	l.b.Write(p[:min(len(p), l.max-l.b.Len())])
	return len(p), nil
}

func isText(b []byte) bool { return utf8.Valid(b) && !bytes.ContainsRune(b, 0) }

func (f File) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		c := resource.Change{What: "present", Old: "absent", New: "present"}
		if text, ok := f.shown(f.Content, f.mode()); ok {
			c.Lines = resource.DiffLines("", text)
		}
		return []resource.Change{c}
	}
	var changes []resource.Change
	if t := o.Value("type"); t != "file" {
		return []resource.Change{{What: "type", Old: t, New: "file"}}
	}
	if o.Value("digest") != f.Digest {
		changes = append(changes, f.contentChange(o))
	}
	if want := ModeName(f.mode()); o.Value("mode") != want {
		// A restart helps a program that may read the file only now. It helps none when permissions are taken away.
		is, _ := strconv.ParseUint(o.Value("mode"), 8, 32)
		changes = append(changes, resource.Change{What: "mode", Old: o.Value("mode"), New: want,
			Inert: f.mode()&^fs.FileMode(is) == 0})
	}
	if want := cmp.Or(f.Owner, "root") + ":" + cmp.Or(f.Group, "root"); o.Value("owner") != want {
		changes = append(changes, resource.Change{What: "owner", Old: o.Value("owner"), New: want})
	}
	return changes
}

// contentChange is another content.
func (f File) contentChange(o resource.Observed) resource.Change {
	c := resource.Change{What: "content", Disturbs: f.Disturbs}
	text, ok := f.shown(f.Content, f.mode())
	switch {
	case f.Secret:
		c.Why = "it is secret and not shown"
	case f.Content == nil || !ok || o.Text == "" && o.Value("digest") != resource.DigestOf(nil):
		c.Old, c.New = resource.ShortDigest(o.Value("digest")), resource.ShortDigest(f.Digest)
	default:
		c.Lines, c.Why = f.lines(o.Text, text)
		if f.ShowMasked && strings.Contains(o.Text+text, resource.Hidden) {
			// Digests would let users try what is hidden.
			c.Why = "what looks like a secret is not shown, and may be another"
			if len(c.Lines) == 0 {
				c.Why = "only what looks like a secret is another, and is not shown"
			}
		}
	}
	if c.Why == "" && f.EndsFirst.Name != "" {
		c.Why = f.EndsFirst.Name + " restarts, too"
	}
	return c
}

// lines are resource.DiffLines, but for the digest in a manifest, which changes whenever anything else does. Only if
// nothing else does it is shown, and why says what it means.
func (f File) lines(old, updated string) (lines []string, why string) {
	if !f.ShowMasked {
		return resource.DiffLines(old, updated), ""
	}
	if lines = resource.DiffLines(resource.WithoutDigest(old), resource.WithoutDigest(updated)); len(lines) > 0 {
		return lines, ""
	}
	if lines = resource.DiffLines(old, updated); len(lines) > 0 {
		why = "as its digest says, what the Pod reads when it starts is another"
	}
	return lines, why
}

func (f File) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	attributes := resource.Attributes{Mode: f.mode(), Owner: f.Owner, Group: f.Group}
	switch {
	case o.Value("type") == "directory":
		return resource.BlockedError{Reason: fmt.Sprintf("%s is a directory; move it away if nobody needs it", f.Path)}
	case o.Value("digest") == f.Digest:
		return env.Files.SetAttributes(f.Path, attributes)
	}
	r, err := f.source(ctx, env)
	if err != nil {
		return fmt.Errorf("getting the content of %s: %w", f.Path, err)
	}
	defer func() { _ = r.Close() }()
	if f.EndsFirst.Name != "" && o.State == resource.Present {
		if err := resource.EndStaticPod(ctx, env, f.EndsFirst); err != nil {
			return err
		}
	}
	return env.Files.Write(f.Path, attributes, r)
}

// source opens the content.
func (f File) source(ctx context.Context, env *resource.Env) (io.ReadCloser, error) {
	if f.Content != nil {
		return io.NopCloser(bytes.NewReader(f.Content)), nil
	}
	return env.Blob(ctx, f.Digest)
}

func (f File) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return PutBack(env, f.Path, previous)
}

// PutBack restores what a path led to. Where its directory has gone, nothing is restored: a package that brought both
// was purged.
func PutBack(env *resource.Env, path string, previous resource.Observed) error {
	if _, err := env.Files.Stat(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	switch {
	case previous.State == resource.Absent:
		return env.Files.Remove(path)
	case previous.Value("type") == "link":
		return env.Files.Link(previous.Value("target"), path)
	case previous.Value("type") != "file":
		return nil // Apply refused to replace it
	}
	mode, err := strconv.ParseUint(previous.Value("mode"), 8, 32)
	if err != nil {
		return fmt.Errorf("what is remembered of %s has the mode %q", path, previous.Value("mode"))
	}
	owner, group, _ := strings.Cut(previous.Value("owner"), ":")
	r, err := env.Kept(previous.Value("digest"))
	if err != nil {
		return fmt.Errorf("looking for what %s held before: %w", path, err)
	}
	defer func() { _ = r.Close() }()
	return env.Files.Write(path, resource.Attributes{Mode: fs.FileMode(mode), Owner: owner, Group: group}, r)
}

// ModeName is how permissions are written and remembered: "0644".
func ModeName(m fs.FileMode) string { return fmt.Sprintf("%04o", m.Perm()) }

// TypeName is what users call what a path leads to.
func TypeName(m fs.FileMode) string {
	switch {
	case m == 0:
		return "file"
	case m&fs.ModeDir != 0:
		return "directory"
	case m&fs.ModeSymlink != 0:
		return "link"
	}
	return "special file"
}
