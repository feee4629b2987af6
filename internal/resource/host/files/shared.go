package files

import (
	"context"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
)

// WhatRecord is the Change.What of a shared file whose settings are in place, but not yet recorded as Kubewright's.
const WhatRecord = "record"

// The observed values of a shared file. Without "settings", its whole content is compared.
const (
	valueSettings   = "settings"
	settingsInPlace = "in place"
	settingsToMerge = "to merge"

	valueUnrecorded = "unrecorded"
)

// SharedAs returns the file as one in which Kubewright owns only its own settings. dropIns are the drop-ins from the
// cluster file.
func (f File) SharedAs(format settings.Format, dropIns ...File) File {
	f.Shared = &settings.Shared{Format: format, Text: string(f.Content)}
	for _, d := range dropIns {
		f.Shared.DropIns = append(f.Shared.DropIns, d.Path)
	}
	return f
}

// observeSettings adds the state of a shared file's settings to the observation of the whole file.
func (f File) observeSettings(env *resource.Env, o resource.Observed) (resource.Observed, error) {
	c, err := f.Shared.Compare(env, f.Path)
	if err != nil {
		return resource.Observed{}, err
	}
	o.Warning = c.Warning
	o.Remedy = c.Remedy
	if c.HasAdditions && isPrivate(o) {
		o.Values["keptMode"] = o.Value("mode") // the additions may be secret
	}

	switch {
	case o.Value("type") != "file": // it is created or replaced
	case c.InPlace || o.Value("digest") == f.Digest:
		o.Values[valueSettings] = settingsInPlace
		o.Text = ""
		if !c.Recorded {
			o.Values[valueUnrecorded] = "true"
		}
	case c.Merged != nil:
		o.Values[valueSettings] = settingsToMerge
		if o.Text != "" { // it may be shown
			o.Text = c.Own
		}
	}
	return o, nil
}

// contentChanges returns the change of the file's content, if any. For a shared file with additions, it shows only
// Kubewright's settings.
func (f File) contentChanges(o resource.Observed) []resource.Change {
	switch o.Value(valueSettings) {
	case settingsInPlace:
		return resource.ChangeIf(o.Value(valueUnrecorded) != "", resource.Change{What: WhatRecord, Inert: true,
			Why: "the host notes which settings are Kubewright's; the file stays the same"})
	case settingsToMerge:
		c := resource.Change{What: resource.WhatContent, Why: "the settings that others added are kept"}
		if o.Text != "" {
			c.Lines = resource.DiffLines(o.Text, f.Shared.Listing())
		}
		return []resource.Change{c}
	}
	if o.Value("digest") == f.Digest {
		return nil
	}
	return []resource.Change{f.contentChange(o)}
}

// applySettings writes a shared file with its additions, unless its settings are in place.
func (f File) applySettings(ctx context.Context, env *resource.Env, o resource.Observed) error {
	c, err := f.Shared.Compare(env, f.Path)
	if err != nil {
		return err
	}

	whole := f
	whole.Shared = nil
	whole.Mode = f.modeFor(o)
	switch {
	case c.InPlace:
		whole.Digest = o.Value("digest") // only the mode and the owner are set
	case c.Merged != nil:
		whole.Content = c.Merged
		whole.Digest = resource.DigestOf(c.Merged)
	default:
		whole.Content = []byte(f.Shared.Text)
	}
	return f.Shared.Update(env, f.Path, c, func() error { return whole.Apply(ctx, env, o) })
}
