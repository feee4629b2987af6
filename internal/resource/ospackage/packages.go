// Package ospackage is what can be true of the packages of a machine's distribution. It remembers which packages it
// brought and which they replaced. It knows nothing of what depends on what: the machine's package manager is asked.
package ospackage

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// Packages are packages that are installed. A machine has one such resource. What came for names that are no longer
// among Names is removed, unless something else on the machine came to need it.
type Packages struct {
	// Manager is "apt", "dnf" or "zypper"; apt if empty.
	Manager string   `json:"manager,omitempty"`
	Names   []string `json:"names"`
	// Requested are those of Names that the user asks for. Their services start as the distribution has it. The others
	// are Kubewright's own: they come from the bundle, and their services are neither started nor enabled.
	Requested []string `json:"requested,omitempty"`
	// Source of Requested; the bundle if nil.
	Source *Source `json:"source,omitempty"`
	// Repository is the digest of the bundle's, which is for apt: a tar archive compressed by zstd, of files below Dir.
	// It lists packages with their SHA-256, by which they travel as blobs.
	Repository string `json:"repository"`
	// Dir holds what the package manager is told about sources.
	Dir string `json:"dir"`
	// Replace are packages that apt may remove, by the one of Names that takes their place. Their configuration stays,
	// and they come back when it goes. No other package that the machine had is ever removed.
	Replace map[string][]string `json:"replace,omitempty"`
}

// Source is one repository, or without a URL those that the machine is configured with.
type Source struct {
	URL string `json:"url,omitempty"`
	// Suite is what follows the URL in sources.list(5): "bookworm main". It is empty for a flat repository.
	Suite string `json:"suite,omitempty"`
	// Key is the armored OpenPGP public key that signatures are checked with.
	Key string `json:"key,omitempty"`
}

// ID names the package manager.
func (p Packages) ID() resource.ID {
	return resource.ID{Kind: "packages", Name: cmp.Or(p.Manager, "apt")}
}

// Names of observed values besides those of packages, or how they begin.
const (
	inPlace    = "in place of "    // the one of Names that replaces a package
	unwanted   = "not asked for: " // a package that is to be removed
	due        = "to come back: "  // what had replaced a package
	unfinished = "last change"
)

// Observe finds the version of each package that is installed, what has to go or come back, and whether an Apply was
// interrupted. It asks no package source.
func (p Packages) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	j, err := p.begin(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	for _, name := range p.Names {
		if is := j.there[name]; is.installed() {
			o.State, o.Values[name] = resource.Present, is.version
			continue
		}
		for _, other := range p.Replace[name] {
			if j.there[other].installed() {
				o.Values[inPlace+other] = name
			}
		}
	}
	var goes []string
	if !j.record.prunedFor(p.Names) {
		if goes, err = j.removable(ctx, j.unasked()); err != nil {
			return resource.Observed{}, err
		}
	}
	for _, name := range goes {
		o.Values[unwanted+name] = j.there[name].status
	}
	for _, name := range j.due(goes) {
		if !j.there[name].installed() {
			o.Values[due+name] = cmp.Or(j.record.Replaced[name].By, "what took its place")
		}
	}
	if j.record.Unfinished || j.record.Before != nil {
		o.Values[unfinished] = "interrupted"
	}
	return o, nil
}

// Diff names the packages that are missing, without what they depend on; all that go; and those that come back.
func (p Packages) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	add := func(what, from, to, why string) {
		changes = append(changes, resource.Change{What: what, Old: from, New: to, Why: why})
	}
	for _, name := range slices.Sorted(slices.Values(p.Names)) {
		if o.Value(name) == "" {
			add(name, "absent", "installed", "")
		}
	}
	for _, key := range slices.Sorted(maps.Keys(o.Values)) {
		if name, ok := strings.CutPrefix(key, inPlace); ok {
			add(name, "installed", "removed", o.Value(key)+" takes its place")
		} else if name, ok := strings.CutPrefix(key, unwanted); ok {
			add(name, o.Value(key), "removed", "nothing asks for it any more")
		} else if name, ok := strings.CutPrefix(key, due); ok {
			add(name, "removed", "installed", o.Value(key)+" made way")
		}
	}
	if len(changes) == 0 && o.Value(unfinished) != "" {
		add(unfinished, o.Value(unfinished), "finished", "")
	}
	return changes
}

// Apply installs what is missing, removes what is no longer needed, and restores what that had replaced.
func (p Packages) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	j, err := p.begin(ctx, env)
	if err != nil {
		return err
	}
	return j.converge(ctx)
}

// Undo removes the packages that came by Apply, but for those that others came to need, and restores what they
// replaced.
func (p Packages) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	p.Names = nil
	j, err := p.begin(ctx, env)
	if err != nil {
		return err
	}
	// Nobody tries a reset again, as steps are. The limit is for the waiting: it must not kill a package manager.
	_, interrupted := resource.Patiently(ctx, env, 2*time.Second, 10*time.Minute,
		func(context.Context) (string, error) {
			if err = j.converge(ctx); isTransient(err) {
				return err.Error(), nil
			}
			return "", nil
		})
	if err := cmp.Or(interrupted, err); err != nil {
		return err
	}
	if stay := j.unasked(); len(stay) > 0 {
		env.Tell("packages that others need by now stay: " + strings.Join(stay, ", "))
	}
	return errors.Join(env.Files.RemoveAll(p.Dir), env.Files.RemoveAll(replacedDir),
		env.Files.Remove(p.recordFile().Path))
}
