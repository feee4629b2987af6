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
	Kubernetes     string         // version; empty for the default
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
	distro, removeDistro, err := source(o.Distro)
	if err != nil {
		return nil, err
	}
	defer removeDistro()

	spec, err := load(ctx, store, distro, o)
	if err != nil {
		return nil, err
	}
	b := &builder{store: store, distro: spec.distro, debian: o.Debian, report: o.Progress}
	if b.report == nil {
		b.report = func(Progress) {}
	}
	result, err := b.run(ctx, spec, o.UpdatePackages)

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

// loadRelease reads the components and distributions of release r from the directory distro, and applies the optional
// components and newer patches that o selects. Optional components of the bundle in the store are kept unless o removes
// them.
func loadRelease(ctx context.Context, store *bundle.Store, distro string, r Release, o Options) (*bundleSpec, error) {
	spec := &bundleSpec{distro: distro, release: r}
	platform, err := v1.ParsePlatform(o.Platform)
	if err != nil {
		return nil, InvalidError{err}
	}
	spec.platform = *platform
	storedOptional, err := store.Optional(ctx, spec.release.Kubernetes, platform.String())
	if err != nil {
		return nil, err
	}
	if spec.optional, err = spec.release.chooseOptional(storedOptional, o.With, o.Without); err != nil {
		return nil, err
	}

	spec.release = spec.release.with(spec.optional)
	tested := func(name string) string { return r.Components[name].Version }
	if spec.untested, err = o.Patches.Untested(r.Kubernetes, tested); err != nil {
		return nil, InvalidError{err}
	}

	layers := map[string]bool{}
	for _, name := range spec.release.Distributions {
		d, err := readDistribution(distro, name)
		if err != nil {
			return nil, err
		}
		for l := range d.Layers {
			layers[l] = true
		}
		spec.distributions = append(spec.distributions, d)
	}

	for _, name := range slices.Sorted(maps.Keys(spec.release.Components)) {
		c, err := readComponent(distro, name, spec.release)
		if err != nil {
			return nil, err
		}
		if err := c.checkLayers(layers); err != nil {
			return nil, err
		}
		if version := spec.untested[name]; version != "" {
			c.setPatch(version)
		}
		spec.components = append(spec.components, c)
	}
	return spec, nil
}

// run builds the components and collects the distributions of spec that are not cached, and publishes the bundle. If
// updatePackages is true, it downloads Debian packages again even if they are cached.
func (b *builder) run(ctx context.Context, spec *bundleSpec, updatePackages bool) (*Result, error) {
	var err error
	if b.tools, err = newToolchain(ctx, spec.platform.String(), b.distro); err != nil {
		return nil, err
	}
	unlock, err := b.store.Add(ctx) // a lock that keeps other commands from pruning the new blobs
	if err != nil {
		return nil, err
	}
	defer unlock()

	temp, err := b.store.TempDir()
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(temp) }()

	// Adapt each recipe to the target architecture, and generate the files that distro/ does not have: the source that
	// is embedded in kubewright, and the module files for an untested patch version.
	for i, c := range spec.components {
		spec.components[i], err = b.tools.forTarget(c).withOwnSource(temp)
		if err == nil && c.Untested {
			err = spec.components[i].pinPatch(ctx, b.tools, temp)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
	}

	if err := b.checkRequirements(ctx, spec, updatePackages); err != nil {
		return nil, err
	}
	results := products{collections: make([]collection, len(spec.distributions)),
		components: make([]componentResult, len(spec.components))}
	built, err := runTasks(ctx, b.tasks(spec, updatePackages, results), b.report)
	if err != nil {
		return nil, err
	}

	parts, err := results.parts(b.store, spec)
	if err != nil {
		return nil, err
	}
	published, err := b.publish(ctx, spec, parts)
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

// tasks returns one task for each distribution and component. Each task stores its result at its own index in results.
func (b *builder) tasks(spec *bundleSpec, updatePackages bool, results products) (tasks []task) {
	for i, d := range spec.distributions {
		collect := func(ctx context.Context, run *taskRun) (unchanged bool, err error) {
			results.collections[i], unchanged, err = b.collect(ctx, d, updatePackages, run.reportStep)
			return unchanged, err
		}
		tasks = append(tasks, task{name: d.name, do: collect})
	}

	for i, c := range spec.components {
		tasks = append(tasks, task{name: c.name, do: func(ctx context.Context, run *taskRun) (bool, error) {
			built, unchanged, err := b.component(ctx, c, updatePackages, run)
			if err != nil {
				return false, fmt.Errorf("%s: %w", c.name, err)
			}
			settings, err := b.settings(ctx, c, built, run.reportStep)
			if err != nil {
				return false, fmt.Errorf("%s: querying the flags and feature gates of its binaries: %w", c.name, err)
			}
			results.components[i] = componentResult{record: built, settings: settings}
			return unchanged, nil
		}})
	}
	return tasks
}

// parts stores the manifests of the bundle's parts, and returns their descriptors.
func (p products) parts(store *bundle.Store, spec *bundleSpec) (parts []v1.Descriptor, err error) {
	layers := map[string]osLayer{}
	for i, d := range spec.distributions {
		maps.Copy(layers, p.collections[i].Layers)
		distributionParts, err := d.parts(store, spec.platform, p.collections[i])
		if err != nil {
			return nil, err
		}
		parts = append(parts, distributionParts...)
	}

	for i, c := range spec.components {
		built := p.components[i]
		part, err := putPrograms(store, c, spec.platform, built.record, built.settings)
		if err != nil {
			return nil, err
		}
		if part != nil { // nil if the component has no host binaries
			parts = append(parts, *part)
		}

		for _, recipe := range c.Images {
			part, err := putComponentImage(store, c, recipe, spec.platform, built.record, layers)
			if err != nil {
				return nil, err
			}
			parts = append(parts, part)
		}
	}
	return parts, nil
}

func (b *builder) publish(ctx context.Context, spec *bundleSpec, parts []v1.Descriptor) (*bundle.Bundle, error) {
	digest, size, err := putIndex(b.store, spec, b.tools.version, parts)
	if err != nil {
		return nil, err
	}
	published, err := b.store.Publish(ctx, v1.Descriptor{Digest: digest, Size: size})
	if err != nil {
		return nil, err
	}
	return published[0], nil
}

// checkRequirements verifies that the tools and libraries are installed for everything that must be built: whatever is
// not cached and, if updatePackages is true, whatever uses Debian packages.
func (b *builder) checkRequirements(ctx context.Context, spec *bundleSpec, updatePackages bool) error {
	var toBuild []Component
	var tools []tool
	for _, c := range spec.components {
		key, err := c.key(b.tools)
		if err != nil {
			return err
		}
		cached, err := loadRecord(b.store, c.name, key, &record{})
		if err != nil {
			return err
		}
		linksDebianPackages := len(c.sysrootPackages) > 0
		if !cached || (updatePackages && linksDebianPackages) {
			toBuild = append(toBuild, c)
		}
	}

	// A cross build needs an emulator to run the binaries that it has built.
	isCrossBuild := b.tools.machine != ""
	if len(toBuild) > 0 && isCrossBuild {
		toBuild = append(toBuild, b.tools.emulatorRequirement())
	}

	for _, d := range spec.distributions {
		key, err := d.key(b.tools)
		if err != nil {
			return err
		}
		cached, err := loadRecord(b.store, d.name, key, &collection{})
		if err != nil {
			return err
		}
		if !cached || updatePackages {
			tools = append(tools, d.tools()...)
		}
	}

	if len(toBuild)+len(tools) == 0 {
		return nil
	}
	dir, err := b.store.TempDir()
	if err != nil {
		return err
	}
	return errors.Join(checkRequirements(ctx, toBuild, tools, dir), os.RemoveAll(dir))
}

// once fills in result from the cached build record for name and key, and then returns true for unchanged. If there is
// no such record, or force is true, it calls produce with a temporary directory instead. produce must fill in result,
// which is then saved as the new record. If several processes need the same result at the same time, one builds it and
// the others wait.
func (b *builder) once(ctx context.Context, name, key string, force bool, result cacheEntry, reportStep func(string),
	produce func(dir string) error) (unchanged bool, err error) {
	if cached, err := loadRecord(b.store, name, key, result); err != nil || (cached && !force) {
		return cached, err
	}

	start := time.Now()
	lock := flock.New(filepath.Join(b.store.Builds(), name+".lock"))
	held, err := lock.TryLock()
	if err == nil && !held {
		reportStep("waiting for another command that is building it")
		held, err = lock.TryLockContext(ctx, 100*time.Millisecond)

		// A record that the other process saved during the wait is fresh enough, even for a forced rebuild.
		recordFile := filepath.Join(b.store.Builds(), recordFileName(name, key))
		if info, statErr := os.Stat(recordFile); statErr == nil && info.ModTime().After(start) {
			force = false
		}
	}
	if err != nil || !held {
		return false, fmt.Errorf("locking: %w", err)
	}
	defer func() { _ = lock.Close() }()

	// Another process may have saved the record since the first check.
	if cached, err := loadRecord(b.store, name, key, result); err != nil || (cached && !force) {
		return cached, err
	}

	dir, err := b.store.TempDir()
	if err != nil {
		return false, err
	}
	if err := errors.Join(produce(dir), os.RemoveAll(dir)); err != nil {
		return false, err
	}
	return false, saveRecord(b.store, name, key, result)
}

// component returns the build record of a component, and builds it first unless it is cached. updatePackages forces a
// rebuild if the component links against downloaded Debian packages.
func (b *builder) component(ctx context.Context, c Component, updatePackages bool,
	task *taskRun) (r record, unchanged bool, err error) {
	key, err := c.key(b.tools)
	if err != nil {
		return record{}, false, err
	}

	force := updatePackages && len(c.sysrootPackages) > 0
	unchanged, err = b.once(ctx, c.name, key, force, &r, task.reportStep, func(dir string) error {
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

	tools, err := b.withSysroot(ctx, b.tools, c, filepath.Join(dir, "sysroot"), task.reportStep)
	if err != nil {
		return err
	}
	tools.temp = filepath.Join(dir, "tmp") // the go command leaves files there when interrupted
	if err := os.Mkdir(tools.temp, 0o755); err != nil {
		return err
	}

	task.reportStep("resolving Go modules")
	upstream, err := tools.download(ctx, c)
	if err != nil {
		return err
	}
	files, err := c.fileLayers(b.store, os.DirFS(upstream))
	if err != nil {
		return err
	}

	if c, err = c.withEditedSource(upstream, dir); err != nil {
		return err
	}
	built, err := tools.compile(ctx, c, upstream, dir, task)
	if err != nil {
		return err
	}
	task.reportStep("checking the versions of its binaries")
	if err := tools.checkVersions(ctx, c, built, dir); err != nil {
		return err
	}

	task.reportStep("storing its binaries")
	*r = record{Source: c.Module + " " + c.pin.version, Sum: sum, Toolchain: tools.version,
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

// collect returns the build record of a distribution's packages. It downloads them first if they are not cached, or if
// updatePackages is true.
func (b *builder) collect(ctx context.Context, d *Distribution, updatePackages bool,
	reportStep func(string)) (collected collection, unchanged bool, err error) {
	key, err := d.key(b.tools)
	if err != nil {
		return collection{}, false, err
	}
	unchanged, err = b.once(ctx, d.name, key, updatePackages, &collected, reportStep, func(dir string) (err error) {
		collected, err = b.collectPackages(ctx, d, dir, reportStep)
		return err
	})
	if err != nil {
		return collected, false, fmt.Errorf("collecting %s packages: %w", d.name, err)
	}
	return collected, unchanged, nil
}
