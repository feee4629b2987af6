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
	"github.com/kubewright/kubewright/internal/bundle/patch"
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
	Patches        patch.Choice   // newer patches of components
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
}

// Build creates the bundle for a Kubernetes version. Components that were built before and are unchanged are reused, so
// an interrupted build keeps the finished ones.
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
	b := &builder{store: store, distro: w.distro, debian: o.Debian, report: o.Progress}
	if b.report == nil {
		b.report = func(Progress) {}
	}
	result, err := b.run(ctx, w, o.UpdatePackages)

	if ctx.Err() != nil {
		return nil, fmt.Errorf("interrupted (%w): finished components are kept, and the next build resumes from there",
			ctx.Err())
	}
	if err != nil {
		return nil, b.explainDiskFull(err)
	}
	return result, nil
}

// bundleSpec is the complete definition of a bundle, as loaded from distro/.
type bundleSpec struct {
	distro        string
	release       Release  // including the selected optional components
	optional      []string // names of the selected optional components
	untested      bundle.Versions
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
	tested := func(name string) string { return r.Components[name].Version }
	if w.untested, err = o.Patches.Untested(r.Kubernetes, tested); err != nil {
		return nil, InvalidError{err}
	}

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
		if version := w.untested[name]; version != "" {
			c.setPatch(version)
		}
		w.components = append(w.components, c)
	}
	return w, nil
}

func (b *builder) run(ctx context.Context, w *bundleSpec, update bool) (*Result, error) {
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
		w.components[i], err = b.tools.forTarget(c).withOwnSource(temp)
		if err == nil && c.Untested {
			err = w.components[i].pinPatch(ctx, b.tools, temp)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
	}
	if err := b.checkRequirements(ctx, w, update); err != nil {
		return nil, err
	}
	made := products{collections: make([]collection, len(w.distributions)),
		components: make([]componentResult, len(w.components))}
	built, err := runTasks(ctx, b.tasks(w, update, made), b.report)
	if err != nil {
		return nil, err
	}
	parts, err := made.parts(b.store, w)
	if err != nil {
		return nil, err
	}
	published, err := b.publish(ctx, w, parts)
	return &Result{Bundle: published, Built: built}, err
}

// products holds the results of a build's tasks, in the order of the bundle's definition.
type products struct {
	collections []collection
	components  []componentResult
}

// componentResult holds the binaries and settings of a built component.
type componentResult struct {
	record   record
	settings *v1.Descriptor // nil if the bundle records none
}

// tasks returns one task for each distribution and component. Each task stores its result in products.
func (b *builder) tasks(w *bundleSpec, update bool, into products) (tasks []task) {
	for i, d := range w.distributions {
		tasks = append(tasks, task{d.name, func(ctx context.Context, r *taskRun) (unchanged bool, err error) {
			into.collections[i], unchanged, err = b.collect(ctx, d, update, r.say)
			return unchanged, err
		}})
	}

	for i, c := range w.components {
		tasks = append(tasks, task{c.name, func(ctx context.Context, r *taskRun) (bool, error) {
			built, unchanged, err := b.component(ctx, c, update, r)
			if err != nil {
				return false, fmt.Errorf("%s: %w", c.name, err)
			}
			settings, err := b.settings(ctx, c, built, r.say)
			if err != nil {
				return false, fmt.Errorf("%s: querying the flags and feature gates of its binaries: %w", c.name, err)
			}
			into.components[i] = componentResult{built, settings}
			return unchanged, nil
		}})
	}
	return tasks
}

// parts stores the manifests of the bundle's parts, and returns their descriptors.
func (p products) parts(store *bundle.Store, w *bundleSpec) (parts []v1.Descriptor, err error) {
	layers := map[string]osLayer{}
	for i, d := range w.distributions {
		maps.Copy(layers, p.collections[i].Layers)
		more, err := d.parts(store, w.platform, p.collections[i])
		if err != nil {
			return nil, err
		}
		parts = append(parts, more...)
	}

	for i, c := range w.components {
		built := p.components[i]
		part, err := programs(store, c, w.platform, built.record, built.settings)
		if err != nil {
			return nil, err
		}
		if part != nil {
			parts = append(parts, *part)
		}

		for _, recipe := range c.Images {
			part, err := image(store, c, recipe, w.platform, built.record, layers)
			if err != nil {
				return nil, err
			}
			parts = append(parts, part)
		}
	}
	return parts, nil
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
		} else if !cached || (update && len(c.sysrootPackages) > 0) {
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
// record; otherwise unchanged is true. If several processes need the same result at once, one builds it and the others
// wait.
func (b *builder) once(ctx context.Context, name, key string, again bool, n cacheEntry, say func(string),
	do func(dir string) error) (unchanged bool, err error) {
	if cached, err := loadRecord(b.store, name, key, n); err != nil || (cached && !again) {
		return cached, err
	}

	start := time.Now()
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
		return false, fmt.Errorf("locking: %w", err)
	}
	defer func() { _ = lock.Close() }()

	if cached, err := loadRecord(b.store, name, key, n); err != nil || (cached && !again) {
		return cached, err
	}

	dir, err := b.store.TempDir()
	if err != nil {
		return false, err
	}
	if err := errors.Join(do(dir), os.RemoveAll(dir)); err != nil {
		return false, err
	}
	return false, saveRecord(b.store, name, key, n)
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

func (b *builder) component(ctx context.Context, c Component, update bool, task *taskRun) (r record, unchanged bool,
	err error) {
	key, err := b.key(c)
	if err != nil {
		return record{}, false, err
	}

	again := update && len(c.sysrootPackages) > 0
	unchanged, err = b.once(ctx, c.name, key, again, &r, task.say, func(dir string) error {
		return b.compileAndStore(ctx, c, dir, task, &r)
	})
	return r, unchanged, err
}

// compileAndStore builds a component in the work directory dir, adds its layers to the store, and describes them in r.
func (b *builder) compileAndStore(ctx context.Context, c Component, dir string, task *taskRun, r *record) error {
	sum, err := c.sourceSum()
	if err != nil {
		return err
	}

	tools, err := b.withSysroot(ctx, b.tools, c, filepath.Join(dir, "sysroot"), task.say)
	if err != nil {
		return err
	}
	tools.temp = filepath.Join(dir, "tmp") // the go command leaves files there when interrupted
	if err := os.Mkdir(tools.temp, 0o755); err != nil {
		return err
	}

	task.say("resolving Go modules")
	upstream, err := tools.download(ctx, c)
	if err != nil {
		return err
	}
	files, err := c.fileLayers(b.store, os.DirFS(upstream))
	if err != nil {
		return err
	}

	built, err := tools.compile(ctx, c, upstream, dir, task)
	if err != nil {
		return err
	}
	task.say("checking the versions of its binaries")
	if err := tools.checkVersions(ctx, c, built, dir); err != nil {
		return err
	}

	task.say("storing its binaries")
	*r = record{Source: c.Module + " " + c.pin.version, Sum: sum, Toolchain: b.tools.version,
		Programs: map[string]programRecord{}, Files: files}
	for _, prog := range c.Programs {
		l, err := programLayer(b.store, prog, built[prog.Name])
		if err != nil {
			return err
		}
		r.Programs[prog.Name] = programRecord{Layer: l, Path: prog.Path}
	}
	return nil
}

func (b *builder) collect(ctx context.Context, d *Distribution, again bool, say func(string)) (got collection,
	unchanged bool, err error) {
	key, err := d.key(b.tools)
	if err != nil {
		return collection{}, false, err
	}
	unchanged, err = b.once(ctx, d.name, key, again, &got, say, func(dir string) (err error) {
		got, err = b.collectPackages(ctx, d, dir, say)
		return err
	})
	if err != nil {
		return got, false, fmt.Errorf("collecting %s packages: %w", d.name, err)
	}
	return got, unchanged, nil
}
