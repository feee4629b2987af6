package files

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/additions"
)

// OwnSettings describes a file to which other programs add their own settings. Only Kubewright's settings are
// compared, and the additions are kept when the file is written.
type OwnSettings struct {
	Format additions.Format `json:"format"`
	// Digest is the digest of Kubewright's settings. With it, a record can be checked without the content.
	Digest string `json:"digest"`
	// DropsAdditions is true if the existing file is from before Kubewright took over the host.
	DropsAdditions bool `json:"dropsAdditions,omitempty"`
}

// maxWithAdditions is the size limit in bytes for a file with additions. A larger one is replaced.
const maxWithAdditions = resource.MaxText

const privateMode fs.FileMode = 0o600

// KeepingAdditions returns the file as one to which other programs may add settings. A file whose content is
// withheld, or does not have the format, is returned unchanged.
func (f File) KeepingAdditions(format additions.Format) File {
	if settings, err := format.Settings(f.Content); err == nil && !f.Withheld {
		f.Own = OwnSettings{Format: format, Digest: resource.DigestOf(settings)}
	}
	return f
}

// observeOwnSettings records the digest of Kubewright's "own" settings in a file whose content is not the desired one.
// The text for plans then shows only these settings, so that neither additions nor layout appear as changes.
func (f File) observeOwnSettings(o *resource.Observed, content []byte, mode fs.FileMode) {
	settings, err := f.Own.Format.Settings(content)
	if err != nil {
		return // the file is replaced
	}
	o.Values["own"] = resource.DigestOf(settings)
	o.Text, _ = f.displayText(settings, mode)
}

// hasOwnSettings reports whether a file with other content than the desired one has the desired settings.
func (f File) hasOwnSettings(o resource.Observed) bool {
	return f.Own.Digest != "" && o.Value("own") == f.Own.Digest
}

// isKeptPrivate reports whether another program has made the file private. Its additions may be secret.
func isKeptPrivate(o resource.Observed) bool {
	return o.Value("own") != "" && isPrivate(o)
}

// isPrivate reports whether an observed file has one of the modes with which programs hide it from other users.
func isPrivate(o resource.Observed) bool {
	return o.Value("mode") == ModeName(privateMode) || o.Value("mode") == ModeName(0o640)
}

// ignoringAdditions returns the observation that the file would give without the accepted edits of other programs.
func (f File) ignoringAdditions(o resource.Observed) resource.Observed {
	if o.Value("own") == "" {
		return o
	}
	o.Values = maps.Clone(o.Values)
	if f.hasOwnSettings(o) {
		o.Values["digest"] = f.Digest
	}
	if isKeptPrivate(o) {
		o.Values["mode"] = ModeName(f.mode())
	}
	return o
}

// comparableContent returns the desired content in the same form as the observed text.
func (f File) comparableContent(o resource.Observed) []byte {
	if settings, err := f.Own.Format.Settings(f.Content); err == nil && o.Value("own") != "" {
		return settings
	}
	return f.Content
}

// writeWithAdditions writes the desired content with the additions in the existing file.
func (f File) writeWithAdditions(env *resource.Env, o resource.Observed, a resource.Attributes,
	desired io.Reader) error {
	content, err := limited.ReadAll(desired, maxWithAdditions)
	if err != nil {
		return fmt.Errorf("fetching the content of %s: %w", f.Path, err)
	}
	existing, err := resource.ReadIfExists(env, f.Path)
	if err != nil {
		return err
	}
	if isKeptPrivate(o) {
		a.Mode = privateMode
	}
	return env.Files.Write(f.Path, a, bytes.NewReader(f.Own.Format.Merge(content, existing)))
}

// readShared returns the content at a path, following links. It returns nil for a file that is missing, too large or
// unreadable, and so has nothing to keep.
func readShared(env *resource.Env, path string) []byte {
	content, _ := resource.ReadUpTo(env, path, maxWithAdditions)
	return content
}

// isCurrentCopy reports whether the file in the link's place has the same settings of Kubewright as the target.
func (l Link) isCurrentCopy(env *resource.Env) bool {
	have, err := l.Shared.Settings(readShared(env, l.Path))
	if err != nil {
		return false
	}
	want, err := l.Shared.Settings(readShared(env, l.resolve(l.Target)))
	return err == nil && bytes.Equal(have, want)
}

// copyWithAdditions returns the target's settings with the additions that are now in effect at the link's path. It
// returns nil if the target has the same additions, so that a link will do.
func (l Link) copyWithAdditions(env *resource.Env, o resource.Observed) []byte {
	target := readShared(env, l.resolve(l.Target))
	current := readShared(env, l.Path)
	own, err := l.Shared.Settings(target)
	if _, currentErr := l.Shared.Settings(current); err != nil || currentErr != nil {
		return nil
	}

	// An uninstaller cleans only the copy that is in effect, so the target's additions may be obsolete.
	base := l.Shared.Merge(own, target)
	wanted := l.Shared.Merge(base, current)
	if o.Value("type") == "file" {
		wanted = l.Shared.Merge(own, current)
	}
	if bytes.Equal(wanted, base) {
		return nil
	}
	return wanted
}
