// Package ospackage manages a machine's distribution packages. It records which packages it installed and which ones
// they replaced. It leaves dependency resolution to the machine's package manager.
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

// Packages ensures that packages are installed. A machine has one such resource. Packages that were installed for a
// name that is no longer in Names are removed, unless something else on the machine now depends on them.
type Packages struct {
	// Manager is "apt", "dnf" or "zypper". The default is apt.
	Manager string   `json:"manager,omitempty"`
	Names   []string `json:"names"`
	// Requested lists the Names that the user asked for. Their services start according to the distribution's defaults.
	// The other Names are Kubewright's own: they come from the bundle, and their services are neither started nor
	// enabled.
	Requested []string `json:"requested,omitempty"`
	// Source is where Requested is installed from. If it is nil, the bundle is used.
	Source *Source `json:"source,omitempty"`
	// Repository is the digest of the bundle's apt repository, a zstd-compressed tar archive of files below Dir. The
	// repository lists each package's SHA-256, by which the package is fetched as a blob.
	Repository string `json:"repository"`
	// Dir is the directory for the package manager's source configuration.
	Dir string `json:"dir"`
	// Replace maps an entry of Names to the packages that apt may remove to install it. Their configuration is kept,
	// and they are reinstalled when their replacement is removed. No other pre-existing package is ever removed.
	Replace map[string][]string `json:"replace,omitempty"`
}

// Source is a package repository. Without a URL, it stands for the repositories configured on the machine.
type Source struct {
	URL string `json:"url,omitempty"`
	// Suite is the text after the URL in sources.list(5): "bookworm main". It is empty for a flat repository.
	Suite string `json:"suite,omitempty"`
	// Key is the armored OpenPGP public key that verifies the repository's signatures.
	Key string `json:"key,omitempty"`
}

// ID identifies the resource by the package manager.
func (p Packages) ID() resource.ID {
	return resource.ID{Kind: "packages", Name: cmp.Or(p.Manager, "apt")}
}

// Keys, or key prefixes, of the observed values other than package versions.
const (
	replacedPrefix  = "in place of "    // the value is the entry of Names that replaces the package
	unwantedPrefix  = "not asked for: " // a package to remove
	reinstallPrefix = "to come back: "  // a package to reinstall; the value is its replacement
	unfinished      = "last change"
)

// Observe returns the version of each installed package, the packages to remove or reinstall, and whether an Apply was
// interrupted. It does not contact any package source.
func (p Packages) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	j, err := p.newJob(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	for _, name := range p.Names {
		if state := j.states[name]; state.installed() {
			o.State = resource.Present
			o.Values[name] = state.version
			continue
		}
		for _, other := range p.Replace[name] {
			if j.states[other].installed() {
				o.Values[replacedPrefix+other] = name
			}
		}
	}

	var unwanted []string
	// The removal is simulated only if a name may have been dropped since unwanted packages were last removed.
	if !j.record.prunedFor(p.Names) {
		unwanted, err = j.removable(ctx, j.leftovers())
		if err != nil {
			return resource.Observed{}, err
		}
	}
	for _, name := range unwanted {
		o.Values[unwantedPrefix+name] = j.states[name].status
	}

	for _, name := range j.dueForReinstall(unwanted) {
		if !j.states[name].installed() {
			o.Values[reinstallPrefix+name] = cmp.Or(j.record.Replaced[name].By, "what took its place")
		}
	}

	installationInterrupted := j.record.Before != nil // Before is set only while packages are being installed
	if j.record.Unfinished || installationInterrupted {
		o.Values[unfinished] = "interrupted"
	}
	return o, nil
}

// Diff lists the missing packages (without their dependencies), all packages to remove, and the packages to reinstall.
func (p Packages) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	add := func(what, from, to, why string) {
		changes = append(changes, resource.Change{What: what, Old: from, New: to, Why: why})
	}
	remove := func(what, from, why string) {
		changes = append(changes,
			resource.Change{What: what, Old: from, New: "removed", Why: why, Action: resource.Delete})
	}

	for _, name := range slices.Sorted(slices.Values(p.Names)) {
		if o.Value(name) == "" {
			add(name, "absent", "installed", "")
		}
	}

	for _, key := range slices.Sorted(maps.Keys(o.Values)) {
		if name, ok := strings.CutPrefix(key, replacedPrefix); ok {
			remove(name, "installed", o.Value(key)+" replaces it")
		} else if name, ok := strings.CutPrefix(key, unwantedPrefix); ok {
			remove(name, o.Value(key), "no longer needed")
		} else if name, ok := strings.CutPrefix(key, reinstallPrefix); ok {
			add(name, "removed", "installed", o.Value(key)+" is removed")
		}
	}

	if len(changes) == 0 && o.Value(unfinished) != "" {
		add(unfinished, o.Value(unfinished), "finished", "")
	}
	return changes
}

// Apply installs the missing packages, removes those that are no longer needed, and reinstalls the packages that those
// had replaced.
func (p Packages) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	j, err := p.newJob(ctx, env)
	if err != nil {
		return err
	}
	return j.converge(ctx)
}

// Undo removes the packages that Apply installed, except those that other packages now depend on, and reinstalls the
// packages that they replaced.
func (p Packages) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	p.Names = nil // converge then removes every recorded package
	j, err := p.newJob(ctx, env)
	if err != nil {
		return err
	}

	// Retry here, because a reset is not retried the way steps are. The timeout limits only the waiting; it must not
	// kill a package manager.
	var convergeErr error // the result of the last attempt
	_, waitErr := resource.Poll(ctx, env, 2*time.Second, 10*time.Minute,
		func(context.Context) (string, error) {
			convergeErr = j.converge(ctx)
			if isTransient(convergeErr) {
				return convergeErr.Error(), nil
			}
			return "", nil
		})
	if err := cmp.Or(waitErr, convergeErr); err != nil {
		return err
	}

	if kept := j.leftovers(); len(kept) > 0 {
		env.ReportProgress("keeping packages that others now depend on: " + strings.Join(kept, ", "))
	}
	return errors.Join(env.Files.RemoveAll(p.Dir), env.Files.RemoveAll(replacedDir),
		env.Files.Remove(p.recordFile().Path))
}
