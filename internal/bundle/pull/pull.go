// Package pull creates bundles from upstream releases. It downloads binaries and images, verifies their checksums and
// signatures, and stores them in the same form as a built bundle. It needs no compiler.
//
// The download sources are listed in distro/upstream.yaml; this package only implements downloading and verification.
package pull

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

// parallel is the number of concurrent downloads.
const parallel = 6

// DefaultPlatform returns the platform to pull for if the user names none. A Linux workstation is assumed to be like
// its hosts. On other systems it is linux/amd64, because an Arm laptop says nothing about the servers.
func DefaultPlatform(goos, goarch string) string {
	if goos == "linux" {
		return "linux/" + goarch
	}
	return "linux/amd64"
}

// Options configures a pull.
type Options struct {
	build.Options               // its Progress field is unused
	Mirrors       []string      // ORIGIN=URL
	CAFile        string        // additional CAs for servers and proxies
	TrustedRoot   string        // file that replaces signature.PublicRoot
	Keyrings      []string      // [PROJECT=]FILE, which replaces the built-in keys of that project or of all
	DebianKeyring string        // file that replaces debian.ArchiveKeyring
	PackagesFrom  string        // version of a stored bundle to copy packages and host images from
	Stall         time.Duration // maximum time without data from a server
	Agent         string        // content of the agent for Platform, which provides the programs in bundle/own
	Status        func(Status)  // optional; called serially, at the start and after each download
}

// Status reports the progress of a pull.
type Status struct {
	Bundle      string // "v1.37.3 for linux/amd64"
	Finished    string // name of the finished download; empty at the start
	Done, Total int
	Received    func() int64 // bytes received so far
}

// Result describes a completed pull.
type Result struct {
	Bundle     *bundle.Bundle `json:"bundle"`
	Downloaded int64          `json:"downloaded"`         // bytes, excluding apt's downloads
	Replaced   string         `json:"replaced,omitempty"` // digest of the replaced bundle, if any
	// NewerPatch is a newer patch of the bundle's Kubernetes version that can be pulled, if one is known.
	NewerPatch string `json:"newerPatch,omitempty"`
}

// puller holds the state of one call to Pull.
type puller struct {
	Options
	store    *bundle.Store
	assembly *build.Assembly
	trust    trust
	mirrors  mirrors
	client   client
	agent    string // path of a file that holds Agent
}

// component is a component to pull, with its sources and a temporary directory for its binaries.
type component struct {
	build.Component
	from source
	dir  string
}

// task fetches one file or image.
type task struct {
	name, component string
	do              func(context.Context) (pulled, error)
}

// pulled holds the parts and binaries that a task added to the store.
type pulled struct {
	parts    []v1.Descriptor
	binaries []binary
}

// Pull creates the bundle for a Kubernetes version. The bundle is published in the store only after all of it has been
// verified.
func Pull(ctx context.Context, store *bundle.Store, o Options) (*Result, error) {
	r, err := (&puller{Options: o, store: store}).run(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("interrupted (%w): the next pull resumes the downloads", ctx.Err())
	}
	return r, bundle.ExplainDiskFull(err, "A pull needs about 3 GB.",
		bundle.Place{What: "the store", Dir: store.Dir(), Elsewhere: "--store"})
}

// run validates the options, downloads and verifies all parts, and publishes the bundle.
func (p *puller) run(ctx context.Context) (_ *Result, err error) {
	if p.Stall <= 0 {
		return nil, build.Invalid("--stall-timeout %s: expected a duration such as 30s", p.Stall)
	}
	if p.PackagesFrom != "" && p.UpdatePackages {
		return nil, build.Invalid("--packages-from and --update-packages are mutually exclusive: remove one")
	}
	if p.trust, err = readTrust(p.Options); err != nil {
		return nil, err
	}

	p.client = newClient(p.trust.cas, p.Stall)
	defer p.client.transport.CloseIdleConnections()
	if p.assembly, err = build.NewAssembly(ctx, p.store, p.Options.Options); err != nil {
		return nil, err
	}
	defer p.assembly.Close()

	const anyVersion = ""
	if err := checkBinary(strings.NewReader(p.Agent), p.assembly.Platform.Architecture, anyVersion); err != nil {
		return nil, fmt.Errorf("the agent cannot be used for %s: %w", p.Platform, err)
	}
	temp, err := p.store.TempDir()
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(temp) }()

	p.agent = filepath.Join(temp, "kubewright-agent")
	if err := os.WriteFile(p.agent, []byte(p.Agent), 0o600); err != nil {
		return nil, err
	}
	releases, err := build.Releases(p.Distro)
	if err != nil {
		return nil, err
	}
	parts, err := p.parts(ctx, temp)
	if err != nil {
		return nil, err
	}

	// Look up the bundle that Publish will replace, only to report it. Usually there is none.
	previous, _ := p.store.Find(ctx, p.assembly.Release.Kubernetes, p.Platform)
	result := &Result{Downloaded: p.client.received.Load()}
	if result.Bundle, err = p.assembly.Publish(ctx, parts); err != nil {
		return nil, err
	}
	if previous != nil && previous.Digest != result.Bundle.Digest {
		result.Replaced = previous.Digest
	}
	result.NewerPatch = newerPatchOf(result.Bundle, releases)
	return result, nil
}

// parts downloads or reuses all parts of the bundle, and returns their descriptors. The host binaries of each component
// become one part. temp is a work directory.
func (p *puller) parts(ctx context.Context, temp string) ([]v1.Descriptor, error) {
	components, parts, err := p.choose(ctx, temp)
	if err != nil {
		return nil, err
	}

	tasks := []task{{name: "packages and host images", do: p.packages}}
	for _, c := range components {
		if err := os.Mkdir(c.dir, 0o700); err != nil {
			return nil, err
		}
		tasks = append(tasks, p.tasks(c)...)
	}

	results, err := p.runTasks(ctx, tasks)
	if err != nil {
		return nil, err
	}
	binaries := map[string][]binary{}
	for i, t := range tasks {
		parts = append(parts, results[i].parts...)
		binaries[t.component] = append(binaries[t.component], results[i].binaries...)
	}

	for _, c := range components {
		if list := binaries[c.Name()]; len(list) > 0 {
			part, err := p.programs(ctx, c, list)
			if err != nil {
				return nil, err
			}
			parts = append(parts, part)
		}

		images, err := p.ownImages(c, parts)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.Name(), err)
		}
		parts = append(parts, images...)
	}
	return parts, nil
}

// choose returns the components to pull, with their sources. It also returns the parts of optional components that can
// be kept from the existing bundle in the store. It sets p.mirrors, whose valid origins depend on the sources.
func (p *puller) choose(ctx context.Context, temp string) (toPull []component, kept []v1.Descriptor, err error) {
	var sources map[string]source
	if err := p.assembly.Read(sourcesFile, &sources); err != nil {
		return nil, nil, err
	}
	if p.mirrors, err = parseMirrors(p.Mirrors, origins(sources)); err != nil {
		return nil, nil, err
	}

	release := p.assembly.Release
	for _, c := range p.assembly.Components {
		upstream, pullable := sources[c.Name()]
		optional, isOptional := release.Optional[c.Name()]

		// Keep an optional component from the stored bundle, unless it was pulled in another version than the one
		// wanted now.
		needsOtherVersion := isOptional && pullable && p.pulledInOtherVersion(ctx, c)
		if isOptional && !needsOtherVersion {
			parts, err := p.reuse(ctx, release.Kubernetes, append([]string{c.Name()}, optional.Distributions...))
			if err == nil {
				kept = append(kept, parts...)
				continue
			}
			// The stored copy is missing or damaged. It may have been built from source, so replace it with upstream's
			// release only if --with asks for the component.
			if pullable && !slices.Contains(p.With, c.Name()) {
				return nil, nil, fmt.Errorf("%s is damaged in the store: %w; build it again, or pull the upstream release with --with %[1]s", c.Name(), err)
			}
		}
		if !pullable {
			return nil, nil, p.notPullableError(c.Name())
		}

		if upstream, err = upstream.expanded(c, p.assembly.Platform.Architecture); err != nil {
			return nil, nil, err
		}
		if c.Untested && c.Name() == "coredns" && len(upstream.Images) > 0 {
			// Extract the binary from the image, so that its version can be checked.
			upstream.Images[0].Asked = []string{c.Programs[0].Path}
		}
		toPull = append(toPull, component{Component: c, from: upstream, dir: filepath.Join(temp, c.Name())})
	}
	return toPull, kept, nil
}

// notPullableError returns the error for a component that upstream does not publish and the store does not have.
func (p *puller) notPullableError(name string) error {
	if p.assembly.Untested() {
		return build.Invalid("%s cannot be pulled, and the untested Kubernetes %s cannot be built: use "+
			"a version that \"kubewright version\" lists", name, p.assembly.Release.Kubernetes)
	}
	return build.Invalid("%s cannot be pulled, and the store has no intact build of it: use %s",
		name, p.buildRequest())
}

// buildRequest returns the request that builds the bundle instead of pulling it.
func (p *puller) buildRequest() bundle.Request {
	r := p.store.Request()
	r.Kubernetes = p.assembly.Release.Kubernetes
	r.Platform = p.Platform
	r.With = p.With
	r.Build = true
	r.Versions = p.untestedVersions()
	return r
}

// untestedVersions returns the components that are pulled in a newer patch than the tested one.
func (p *puller) untestedVersions() bundle.Versions {
	versions := bundle.Versions{}
	for _, c := range p.assembly.Components {
		if c.Untested {
			versions[c.Name()] = c.Expand("${version}")
		}
	}
	return versions
}

// adviceIfMissing returns a line to append to the error of a task if a server does not have a component's file.
func (p *puller) adviceIfMissing(t task, err error) string {
	switch {
	case !errors.Is(err, errNotFound) || t.component == "": // a build needs the same Debian packages
		return ""
	case p.untestedVersions()[t.component] != "":
		return "\nCheck versions." + t.component + ": upstream, and any mirror, must have published this release"
	case !p.assembly.Untested():
		return "\nIf upstream has not published it, use " + p.buildRequest().String()
	case t.component == "kubernetes":
		return "\nCheck that Kubernetes " + p.assembly.Release.Kubernetes +
			" has been released: https://kubernetes.io/releases/"
	}
	return "" // an untested version cannot be built
}

// tasks returns the tasks that fetch all files and images of a component.
func (p *puller) tasks(c component) (list []task) {
	add := func(name string, do func(context.Context) (pulled, error)) {
		list = append(list, task{name: name, component: c.Name(), do: do})
	}
	for _, f := range c.from.Files {
		add(path.Base(f.URL), func(ctx context.Context) (pulled, error) { return p.pullFile(ctx, c, f) })
	}
	for _, i := range c.from.Images {
		add(i.Name, func(ctx context.Context) (pulled, error) { return p.pullImage(ctx, c, i) })
	}

	// The binaries in Own are not downloaded. A copy of Kubewright's agent binary provides them.
	for _, name := range c.from.Own {
		add(c.Name()+" "+name, func(context.Context) (pulled, error) {
			return p.binaries(c, []string{name}, ownSource, name+" is "+ownVerified)
		})
	}
	return list
}

// pullFile downloads and verifies a file, and returns the binaries in it.
func (p *puller) pullFile(ctx context.Context, c component, f file) (pulled, error) {
	verified, err := p.file(ctx, f, c.dir)
	if err != nil {
		return pulled{}, err
	}

	signed := f.Cosign != nil || f.Provenance != nil || f.OpenPGP
	if !signed {
		verified += p.mirrors.note(f.URL)
	}
	return p.binaries(c, f.Binaries, f.URL, verified)
}

// pullImage downloads and verifies an image, and returns it with the host binaries in it.
func (p *puller) pullImage(ctx context.Context, c component, i image) (pulled, error) {
	d, err := p.image(ctx, c.Component, i, c.dir)
	if err != nil {
		return pulled{}, err
	}
	for _, name := range i.Asked {
		if err := p.inspect(c, path.Base(name)); err != nil {
			return pulled{}, err
		}
	}

	got, err := p.binaries(c, i.Binaries, i.Name, d.Annotations[bundle.VerifiedAnnotation])
	return pulled{parts: []v1.Descriptor{d}, binaries: got.binaries}, err
}

// runTasks runs tasks concurrently, stops at the first failure, and returns their results in task order.
func (p *puller) runTasks(ctx context.Context, tasks []task) ([]pulled, error) {
	var mu sync.Mutex
	done := 0
	// reportStatus is called once at the start, and then once for each finished task. done is incremented after the
	// report, so the first call reports 0, and each later call includes the task that has just finished.
	reportStatus := func(finished string) {
		mu.Lock()
		defer mu.Unlock()
		if p.Status != nil {
			p.Status(Status{Bundle: p.assembly.Release.Kubernetes + " for " + p.Platform, Finished: finished,
				Done: done, Total: len(tasks), Received: p.client.received.Load})
		}
		done++
	}

	const noTask = ""
	reportStatus(noTask)

	results := make([]pulled, len(tasks))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, t := range tasks {
		group.Go(func() (err error) {
			if err := ctx.Err(); err != nil {
				return err
			}
			if results[i], err = t.do(ctx); err != nil {
				return fmt.Errorf("%s: %w%s", cmp.Or(t.component, t.name), err, p.adviceIfMissing(t, err))
			}
			reportStatus(t.name)
			return nil
		})
	}
	return results, group.Wait()
}
