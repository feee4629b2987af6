// Package files provides resources for a machine's file system: files, directories, symlinks, managed blocks in the
// user's files, and binaries. It knows nothing about the programs that read them.
package files

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
)

// File is a regular file with a given content.
type File struct {
	Path string `json:"path"`
	// Mode holds the permission bits. The default is 0644.
	Mode fs.FileMode `json:"mode,omitempty"`
	// Owner and Group are names. The default is root.
	Owner string `json:"owner,omitempty"`
	Group string `json:"group,omitempty"`
	// Digest is the digest of the content ("sha256:…"). The agent fetches the content by this digest.
	Digest string `json:"digest"`
	// Secret keeps both the old and the new content out of plans. The content of a file that is not world-readable is
	// kept out of plans anyway, unless ShowMasked is set.
	Secret bool `json:"secret,omitempty"`
	// KeepsExposedMode is true if Mode is only the default for a private key. A file that already exposes a key
	// then keeps its mode, with a warning, because an application that does not run as root may read it.
	KeepsExposedMode bool `json:"keepsExposedMode,omitempty"`
	// Withheld is true if the content is unknown, because a secret was not available. An existing file is then neither
	// compared nor changed, and a missing one blocks its step.
	Withheld bool `json:"withheld,omitempty"`
	// Random is true if the content has a value that this run has generated, so that two plans never agree on it.
	Random bool `json:"-"`
	// ShowMasked declares that Kubewright writes no secrets to the file, so plans show its content even if it is not
	// world-readable. Anything that looks like a secret is masked, because the user or an administrator of the host may
	// have added one. The masking happens on the host.
	ShowMasked bool `json:"showMasked,omitempty"`
	// Own is set by KeepingAdditions. Without it, the whole file is compared.
	Own OwnSettings `json:"own,omitzero"`
	// Disturbs is true if a content change is disruptive immediately, as with a static Pod manifest, whose Pod
	// restarts.
	Disturbs bool `json:"disturbs,omitempty"`
	// EndsFirst is a static Pod to stop before the content changes, because it would hang without the service that this
	// file defines. An example is an API server next to its etcd member: while etcd still responds, the API server can
	// finish its requests and send its clients elsewhere. The kubelet restarts the Pod immediately.
	EndsFirst resource.StaticPod `json:"endsFirst,omitzero"`
	// Shared is set if other programs write to the file too. Only Kubewright's own settings are then compared and
	// written.
	Shared *settings.Shared `json:"shared,omitempty"`
	// KeepEdits completes the sentence "To keep it, " in the warning about a manual edit of a static Pod manifest.
	KeepEdits string `json:"-"`
	// Content is set where the resource is declared, so that plans can show a diff. It is not serialized; the agent
	// fetches it by Digest. A resource that computes the content on the host, or receives it as a secret, sets it
	// there.
	Content []byte `json:"-"`
}

// NewFile returns a File with mode 0644 and owner root:root.
func NewFile(path, content string) File {
	return File{Path: path, Digest: resource.DigestOf([]byte(content)), Content: []byte(content)}
}

// AsSecret returns the file as one that only root can read. If the secrets in it were not available, its content is
// wrong, and is withheld.
func (f File) AsSecret(available bool) File {
	f.Mode = 0o600
	f.Secret = true
	if !available {
		f.Withheld = true
		f.Digest = ""
		f.Content = nil
	}
	return f
}

func (f File) ID() resource.ID { return resource.ID{Kind: "file", Name: f.Path} }

func (f File) mode() fs.FileMode { return cmp.Or(f.Mode, 0o644) }

// modeFor returns the mode that an observed file must have.
func (f File) modeFor(o resource.Observed) fs.FileMode {
	mayKeep := f.KeepsExposedMode || f.Shared != nil
	if kept, err := strconv.ParseUint(o.Value("keptMode"), 8, 32); err == nil && mayKeep {
		return fs.FileMode(kept)
	}
	return f.mode()
}

// Keeps returns the file's path, so that its original content is backed up.
func (f File) Keeps() []string { return []string{f.Path} }

// Observe records the file's "type", "mode" and "owner", and its "digest" or, for a symlink, its "target". If the
// content differs, it also records the text that a plan may show. If KeepsExposedMode applies, it records "keptMode".
func (f File) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := f.observeWhole(env)
	if err != nil || f.Shared == nil {
		return o, err
	}
	return f.observeSettings(env, o)
}

func (f File) observeWhole(env *resource.Env) (resource.Observed, error) {
	info, err := env.Files.Stat(f.Path)
	if errors.Is(err, fs.ErrNotExist) && f.Withheld {
		return resource.Observed{State: resource.Absent, Blocked: "the file is missing, and needs a secret that is " +
			"not available; provide the secret, or remove its entry from the cluster file"}, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{"type": TypeName(info.Type),
		"mode": ModeName(info.Mode), "owner": info.Owner + ":" + info.Group}}
	if info.Type != 0 { // not a regular file
		o.Values["target"] = info.Link
		return o, nil
	}

	if f.KeepsExposedMode {
		exposed, err := isExposedKey(env, f.Path)
		if err != nil {
			return resource.Observed{}, err
		}
		if exposed {
			o.Values["keptMode"] = o.Values["mode"]
			o.Warning = ExposedKeyMessage(f.Path)
			o.Remedy = ExposedKeyRemedy
		}
	}

	r, err := env.Files.Open(f.Path)
	if err != nil {
		return resource.Observed{}, err
	}
	defer func() { _ = r.Close() }()

	hash := sha256.New()
	var text bytes.Buffer
	if _, err := io.Copy(io.MultiWriter(hash, &prefixWriter{b: &text, max: resource.MaxText}), r); err != nil {
		return resource.Observed{}, fmt.Errorf("reading %s: %w", f.Path, err)
	}

	o.Values["digest"] = resource.HashDigest(hash)
	if o.Values["digest"] != f.Digest && info.Size <= resource.MaxText {
		o.Text, _ = f.displayText(text.Bytes(), info.Mode)
		// A static Pod manifest's digest annotation lets Diff recognize a manual edit.
		if version := resource.ManifestDigest(text.String()); f.Disturbs && version != "" {
			o.Values["manifest"] = version
		}
		if f.Own.Format != "" {
			f.observeOwnSettings(&o, text.Bytes(), info.Mode)
		}
	}
	return o, nil
}

// displayText returns content in the form that users may see, given the file's permissions. It returns false if the
// content must not be shown.
func (f File) displayText(content []byte, mode fs.FileMode) (string, bool) {
	switch {
	case f.Secret || len(content) > resource.MaxText || !isText(content):
		return "", false
	case f.ShowMasked:
		return resource.Mask(string(content)), true
	case !worldReadable(mode):
		return "", false
	}
	return string(content), true
}

// worldReadable reports whether mode lets all users read a file. Any other file may contain a secret, regardless of who
// wrote it.
func worldReadable(mode fs.FileMode) bool { return mode&0o004 != 0 }

// prefixWriter keeps the first max bytes written to it and discards the rest.
type prefixWriter struct {
	b   *bytes.Buffer
	max int
}

func (l *prefixWriter) Write(p []byte) (int, error) {
	l.b.Write(p[:min(len(p), l.max-l.b.Len())])
	return len(p), nil
}

func isText(b []byte) bool { return utf8.Valid(b) && !bytes.ContainsRune(b, 0) }

// Diff compares type, content, mode and owner. It reports nothing if the desired content is unknown, because a secret
// was not available (Withheld).
func (f File) Diff(o resource.Observed) []resource.Change {
	if f.Withheld {
		return nil
	}
	o = f.ignoringAdditions(o)
	if o.State == resource.Absent {
		c := resource.Creation()
		if text, ok := f.displayText(f.Content, f.mode()); ok {
			c.Lines = resource.DiffLines("", text)
		}
		return []resource.Change{c}
	}

	if t := o.Value("type"); t != "file" {
		return []resource.Change{{What: "type", Old: t, New: "file"}}
	}
	changes := f.contentChanges(o)

	if want := ModeName(f.modeFor(o)); o.Value("mode") != want {
		// A program that has just gained access to the file needs a restart. If permissions are only removed, the
		// change is inert: it restarts nothing.
		oldMode, _ := strconv.ParseUint(o.Value("mode"), 8, 32)
		gained := f.mode() &^ fs.FileMode(oldMode)
		changes = append(changes, resource.Change{What: "mode", Old: o.Value("mode"), New: want, Inert: gained == 0})
	}

	if want := cmp.Or(f.Owner, "root") + ":" + cmp.Or(f.Group, "root"); o.Value("owner") != want {
		changes = append(changes, resource.Change{What: "owner", Old: o.Value("owner"), New: want})
	}
	return changes
}

// contentChange describes a change of the file's content: by its lines if both versions may be shown, and otherwise by
// their digests. It shows neither for a secret file.
func (f File) contentChange(o resource.Observed) resource.Change {
	c := resource.Change{What: resource.WhatContent, Disturbs: f.Disturbs, Edited: f.edited(o)}
	newText, showable := f.displayText(f.comparableContent(o), f.mode())
	oldHidden := o.Text == "" && o.Value("digest") != resource.DigestOf(nil) // no text, but the file is not empty
	switch {
	case f.Secret:
		c.Why = "secret content is not shown"
	case f.Content == nil || !showable || oldHidden:
		c.Old = resource.ShortDigest(o.Value("digest"))
		c.New = resource.ShortDigest(f.Digest)
	default:
		c.Lines, c.Why = f.lines(o.Text, newText)
		if f.ShowMasked && strings.Contains(o.Text+newText, resource.Hidden) {
			// Show no digests, since they would allow guessing the masked values.
			c.Why = "values that look like secrets are hidden and may also differ"
			if len(c.Lines) == 0 {
				c.Why = "only values that look like secrets differ; they are hidden"
			}
		}
	}

	// EndsFirst is a static Pod that Apply stops before it replaces the file.
	if c.Why == "" && f.EndsFirst.Name != "" {
		c.Why = f.EndsFirst.Name + " also restarts"
	}
	return c
}

// edited reports whether a static Pod manifest with other content was edited on the host: its annotation shows that
// Kubewright has already written the desired version.
func (f File) edited(o resource.Observed) bool {
	version := o.Value("manifest")
	return version != "" && version == resource.ManifestDigest(string(f.Content))
}

// HowToKeep implements resource.Configurable.
func (f File) HowToKeep(string) string { return f.KeepEdits }

// lines is like resource.DiffLines but omits a manifest's digest annotation, which changes with every other change. The
// digest is shown only if it is the only difference, and why then explains it.
func (f File) lines(old, updated string) (lines []string, why string) {
	if !f.ShowMasked {
		return resource.DiffLines(old, updated), ""
	}
	lines = resource.UnmaskedDiff(resource.WithoutDigest(old), resource.WithoutDigest(updated))
	if len(lines) > 0 {
		return lines, ""
	}
	lines = resource.UnmaskedDiff(old, updated)
	if len(lines) > 0 {
		why = "the digest shows that a file the Pod reads at startup has changed"
	}
	return lines, why
}

// Apply writes the file, or only sets its mode and owner if the content already matches. Before it replaces an existing
// file, it stops the static Pod in EndsFirst.
func (f File) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if f.Shared != nil {
		return f.applySettings(ctx, env, o)
	}

	attributes := resource.Attributes{Mode: f.modeFor(o), Owner: f.Owner, Group: f.Group}
	switch {
	case o.Value("type") == "directory":
		return resource.BlockedError{Reason: fmt.Sprintf("%s is a directory; move it away if it is not needed", f.Path)}
	case o.Value("digest") == f.Digest || f.hasOwnSettings(o):
		return env.Files.SetAttributes(f.Path, attributes)
	}

	r, err := f.source(ctx, env)
	if err != nil {
		return fmt.Errorf("fetching the content of %s: %w", f.Path, err)
	}
	defer func() { _ = r.Close() }()

	if f.EndsFirst.Name != "" && o.State == resource.Present {
		if err := resource.StopStaticPod(ctx, env, f.EndsFirst); err != nil {
			return err
		}
	}
	if o.Value("own") != "" && !f.Own.DropsAdditions {
		return f.writeWithAdditions(env, o, attributes, r)
	}
	return env.Files.Write(f.Path, attributes, r)
}

// source opens the desired content.
func (f File) source(ctx context.Context, env *resource.Env) (io.ReadCloser, error) {
	if f.Content != nil {
		return io.NopCloser(bytes.NewReader(f.Content)), nil
	}
	return env.Blob(ctx, f.Digest)
}

func (f File) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	if f.Shared != nil {
		if err := settings.Forget(env, f.Path); err != nil {
			return err
		}
	}
	return PutBack(env, f.Path, previous)
}

// PutBack restores the original file or symlink at path. It does nothing if the parent directory no longer exists,
// which happens when the package that provided both was purged.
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
		return fmt.Errorf("the recorded original state of %s has the invalid mode %q", path, previous.Value("mode"))
	}

	owner, group, _ := strings.Cut(previous.Value("owner"), ":")
	r, err := env.Kept(previous.Value("digest"))
	if err != nil {
		return fmt.Errorf("opening the backup of %s: %w", path, err)
	}
	defer func() { _ = r.Close() }()
	return env.Files.Write(path, resource.Attributes{Mode: fs.FileMode(mode), Owner: owner, Group: group}, r)
}

// ModeName formats permissions as they are displayed and recorded: "0644".
func ModeName(m fs.FileMode) string { return fmt.Sprintf("%04o", m.Perm()) }

// TypeName returns the user-facing name of a file type.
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
