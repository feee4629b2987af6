package build

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gofrs/flock"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
)

// Options configures a build.
type Options struct {
	Distro         string         // path of a distro directory; empty for the embedded one
	Kubernetes     string         // version; empty for the newest
	Platform       string         // "linux/amd64"
	UpdatePackages bool           // query the distribution's package sources again
	Debian         DebianSource   // source of packages where apt has none
	With           []string       // optional components to add to those of the existing bundle
	Without        []string       // optional components to remove from the existing bundle
	Progress       func(Progress) // receives progress updates; may be nil
}

// Progress is a progress update from a build.
type Progress struct {
	Component string        // component being built
	Step      string        // description of the current step
	Number    int           // position of the component, starting at 1
	Total     int           // number of components
	Elapsed   time.Duration // time spent on this component
	Done      bool          // the component is finished
	Unchanged bool          // the component was already built
}

// Result describes a completed build.
type Result struct {
	Bundle *bundle.Bundle `json:"bundle"`
	Built  []Built        `json:"built"` // components and distributions, in build order
}

// Built records how long one component or distribution took to build.
type Built struct {
	Name      string        `json:"name"`
	Elapsed   time.Duration `json:"elapsedNanoseconds"`
	Unchanged bool          `json:"unchanged"`
}

// builder holds the state of one call to Build.
type builder struct {
	store  *bundle.Store
	distro string
	tools  toolchain
	debian DebianSource
	report func(Progress)
	total  int
	built  []Built
}

// Build creates the bundle for a Kubernetes version. Components that were built before and are unchanged are reused, so
// an interrupted build resumes after the last finished component.
func Build(ctx context.Context, store *bundle.Store, o Options) (*Result, error) {
	distro, release, err := source(o.Distro)
	if err != nil {
		return nil, err
	}
	defer release()
	w, err := load(ctx, store, distro, o)
	if err != nil {
		return nil, err
	}
	b := &builder{store: store, distro: w.distro, debian: o.Debian, report: o.Progress,
		total: len(w.components) + len(w.distributions)}
	if b.report == nil {
		b.report = func(Progress) {}
	}
	made, err := b.run(ctx, w, o.UpdatePackages)
	if ctx.Err() != nil {
		return nil, fmt.Errorf("interrupted (%w): finished components are kept, and the next build resumes from there",
			ctx.Err())
	}
	if err != nil {
		return nil, b.explainDiskFull(err)
	}
	return &Result{Bundle: made, Built: b.built}, nil
}

// bundleSpec is the complete definition of a bundle, as loaded from distro/.
type bundleSpec struct {
	distro        string
	release       Release  // including the selected optional components
	optional      []string // names of the selected optional components
	platform      v1.Platform
	components    []Component
	distributions []*Distribution
}

// load reads the definition of a bundle and checks that it is consistent.
func load(ctx context.Context, store *bundle.Store, distro string, o Options) (*bundleSpec, error) {
	releases, err := readReleases(distro)
	if err != nil {
		return nil, err
	}
	release, err := choose(releases, o.Kubernetes, o.Platform)
	if err != nil {
		return nil, err
	}
	return loadRelease(ctx, store, distro, release, o)
}

// loadRelease is like load for a release that is already chosen.
func loadRelease(ctx context.Context, store *bundle.Store, distro string, r Release, o Options) (*bundleSpec, error) {
	w := &bundleSpec{distro: distro, release: r}
	platform, err := v1.ParsePlatform(o.Platform)
	if err != nil {
		return nil, InvalidError{err}
	}
	w.platform = *platform
	held, err := store.Optional(ctx, w.release.Kubernetes, platform.String())
	if err != nil {
		return nil, err
	}
	if w.optional, err = w.release.chooseOptional(held, o.With, o.Without); err != nil {
		return nil, err
	}
	w.release = w.release.with(w.optional)
	layers := map[string]bool{}
	for _, name := range w.release.Distributions {
		d, err := readDistribution(distro, name)
		if err != nil {
			return nil, err
		}
		for l := range d.Layers {
			layers[l] = true
		}
		w.distributions = append(w.distributions, d)
	}
	for _, name := range slices.Sorted(maps.Keys(w.release.Components)) {
		c, err := readComponent(distro, name, w.release)
		if err != nil {
			return nil, err
		}
		if err := c.checkLayers(layers); err != nil {
			return nil, err
		}
		w.components = append(w.components, c)
	}
	return w, nil
}

func (b *builder) run(ctx context.Context, w *bundleSpec, update bool) (*bundle.Bundle, error) {
	var err error
	if b.tools, err = newToolchain(ctx, w.platform.String(), b.distro); err != nil {
		return nil, err
	}
	release, err := b.store.Add(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	temp, err := b.store.TempDir()
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(temp) }()
	for i, c := range w.components {
		if w.components[i], err = b.tools.forTarget(c).withOwnSource(temp); err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
	}
	if err := b.checkRequirements(ctx, w, update); err != nil {
		return nil, err
	}
	parts, layers, err := b.distributions(ctx, w, update)
	if err != nil {
		return nil, err
	}
	for _, c := range w.components {
		built, err := b.component(ctx, c, update)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
		settings, err := b.settings(ctx, c, built)
		if err != nil {
			return nil, fmt.Errorf("%s: querying the flags and feature gates of its binaries: %w", c.name, err)
		}
		part, err := programs(b.store, c, w.platform, built, settings)
		if err != nil {
			return nil, err
		}
		if part != nil {
			parts = append(parts, *part)
		}
		for _, i := range c.Images {
			part, err := image(b.store, c, i, w.platform, built, layers)
			if err != nil {
				return nil, err
			}
			parts = append(parts, part)
		}
	}
	return b.publish(ctx, w, parts)
}

// distributions collects distribution packages and returns them as bundle parts for hosts and as layers for images.
func (b *builder) distributions(ctx context.Context, w *bundleSpec, update bool) ([]v1.Descriptor, map[string]osLayer,
	error) {
	layers := map[string]osLayer{}
	var parts []v1.Descriptor
	for _, d := range w.distributions {
		got, err := b.collect(ctx, d, update)
		if err != nil {
			return nil, nil, err
		}
		maps.Copy(layers, got.Layers)
		more, err := d.parts(b.store, w.platform, got)
		if err != nil {
			return nil, nil, err
		}
		parts = append(parts, more...)
	}
	return parts, layers, nil
}

func (b *builder) publish(ctx context.Context, w *bundleSpec, parts []v1.Descriptor) (*bundle.Bundle, error) {
	digest, size, err := putIndex(b.store, w, b.tools.version, parts)
	if err != nil {
		return nil, err
	}
	made, err := b.store.Publish(ctx, v1.Descriptor{Digest: digest, Size: size})
	if err != nil {
		return nil, err
	}
	return made[0], nil
}

// checkRequirements verifies that the tools and libraries are installed for everything that is not cached yet.
func (b *builder) checkRequirements(ctx context.Context, w *bundleSpec, update bool) error {
	var missing []Component
	var tools []tool
	for _, c := range w.components {
		key, err := b.key(c)
		if err != nil {
			return err
		}
		if cached, err := loadRecord(b.store, c.name, key, &record{}); err != nil {
			return err
		} else if !cached || update && len(c.sysrootPackages) > 0 {
			missing = append(missing, c)
		}
	}
	if len(missing) > 0 && b.tools.machine != "" {
		missing = append(missing, b.tools.emulatorRequirement())
	}
	for _, d := range w.distributions {
		key, err := d.key(b.tools)
		if err != nil {
			return err
		}
		if cached, err := loadRecord(b.store, d.name, key, &collection{}); err != nil {
			return err
		} else if !cached || update {
			tools = append(tools, d.tools()...)
		}
	}
	if len(missing)+len(tools) == 0 {
		return nil
	}
	dir, err := b.store.TempDir()
	if err != nil {
		return err
	}
	return errors.Join(checkRequirements(ctx, missing, tools, dir), os.RemoveAll(dir))
}

// once loads the build record for name and key into n. If there is none, or again is true, it calls do and saves the
// record. If several processes need the same result at once, one builds it and the others wait.
func (b *builder) once(ctx context.Context, name, key string, again bool, n cacheEntry,
	do func(dir string, say func(string)) error) error {
	p := Progress{Component: name, Number: len(b.built) + 1, Total: b.total}
	start := time.Now()
	done := func(unchanged bool) {
		p.Step, p.Elapsed, p.Done, p.Unchanged = "", time.Since(start), true, unchanged
		b.built = append(b.built, Built{name, p.Elapsed, unchanged})
		b.report(p)
	}
	say := func(step string) {
		p.Step, p.Elapsed = step, time.Since(start)
		b.report(p)
	}
	if cached, err := loadRecord(b.store, name, key, n); err != nil {
		return err
	} else if cached && !again {
		done(true)
		return nil
	}
	lock := flock.New(filepath.Join(b.store.Builds(), name+".lock"))
	held, err := lock.TryLock()
	if err == nil && !held {
		say("waiting for another command that is building it")
		held, err = lock.TryLockContext(ctx, 100*time.Millisecond)
		if info, err := os.Stat(filepath.Join(b.store.Builds(), recordFileName(name, key))); err == nil &&
			info.ModTime().After(start) {
			again = false // the other process has just built it
		}
	}
	if err != nil || !held {
		return fmt.Errorf("locking: %w", err)
	}
	defer func() { _ = lock.Close() }()
	if cached, err := loadRecord(b.store, name, key, n); err != nil {
		return err
	} else if cached && !again {
		done(true)
		return nil
	}
	dir, err := b.store.TempDir()
	if err != nil {
		return err
	}
	if err := errors.Join(do(dir, say), os.RemoveAll(dir)); err != nil {
		return err
	}
	if err := saveRecord(b.store, name, key, n); err != nil {
		return err
	}
	done(false)
	return nil
}

// key returns the cache key of a component. The pin file is always hashed under the name go.mod, because the file is
// renamed when a newer version of the component is added. Earlier releases hashed the actual file name; their key is
// returned if a record exists for it, so that their builds stay valid.
func (b *builder) key(c Component) (string, error) {
	earlier, err := c.key(b.tools, c.pin.version)
	if err != nil {
		return "", err
	}
	if there, err := loadRecord(b.store, c.name, earlier, &record{}); there || err != nil {
		return earlier, err
	}
	return c.key(b.tools, "go")
}

func (b *builder) component(ctx context.Context, c Component, update bool) (record, error) {
	key, err := b.key(c)
	if err != nil {
		return record{}, err
	}
	var r record
	again := update && len(c.sysrootPackages) > 0
	err = b.once(ctx, c.name, key, again, &r, func(dir string, say func(string)) error {
		sum, err := c.sourceSum()
		if err != nil {
			return err
		}
		tools, err := b.withSysroot(ctx, b.tools, c, filepath.Join(dir, "sysroot"), say)
		if err != nil {
			return err
		}
		tools.temp = filepath.Join(dir, "tmp") // the go command leaves files there when interrupted
		if err := os.Mkdir(tools.temp, 0o755); err != nil {
			return err
		}
		say("resolving Go modules")
		upstream, err := tools.download(ctx, c)
		if err != nil {
			return err
		}
		files, err := c.fileLayers(b.store, os.DirFS(upstream))
		if err != nil {
			return err
		}
		built, err := tools.compile(ctx, c, upstream, dir, say)
		if err != nil {
			return err
		}
		say("checking the versions of its binaries")
		if err := tools.checkVersions(ctx, c, built, dir); err != nil {
			return err
		}
		say("storing its binaries")
		r = record{Source: c.Module + " " + c.pin.version, Sum: sum, Toolchain: b.tools.version,
			Programs: map[string]programRecord{}, Files: files}
		for _, prog := range c.Programs {
			l, err := programLayer(b.store, prog, built[prog.Name])
			if err != nil {
				return err
			}
			r.Programs[prog.Name] = programRecord{Layer: l, Path: prog.Path}
		}
		return nil
	})
	return r, err
}

func (b *builder) collect(ctx context.Context, d *Distribution, again bool) (collection, error) {
	key, err := d.key(b.tools)
	if err != nil {
		return collection{}, err
	}
	var got collection
	err = b.once(ctx, d.name, key, again, &got, func(dir string, say func(string)) error {
		got, err = b.collectPackages(ctx, d, dir, say)
		return err
	})
	if err != nil {
		return got, fmt.Errorf("collecting %s packages: %w", d.name, err)
	}
	return got, nil
}
