package bundle

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
)

// NotFoundError reports that the store does not contain the requested bundle.
type NotFoundError struct {
	// Request describes the missing bundle. Callers that know the cluster add its optional components.
	Request Request
	Dir     string
	Held    []string // names of the bundles in the store
}

// Error names the missing bundle and the command that gets it.
func (e NotFoundError) Error() string {
	if e.Request.Kubernetes == "" && e.Request.Platform == "" {
		return fmt.Sprintf("no bundle found in %s; get one with %s, or import one", e.Dir, e.Request)
	}
	what := "a bundle for Kubernetes " + cmp.Or(e.Request.Kubernetes, "of any version")
	if e.Request.Platform != "" {
		what += " on " + e.Request.Platform
	}

	contents := "it is empty"
	if len(e.Held) > 0 {
		contents = "it contains " + strings.Join(e.Held, ", ")
	}
	return fmt.Sprintf("the store %s does not contain %s (%s); get it with %s, or import it", e.Dir, what, contents,
		e.Request)
}

// List returns the bundles in the store, newest Kubernetes version first, but with experimental versions at the end.
// The first is the default. If some bundles are unreadable, it returns the readable ones together with an error.
func (s *Store) List(ctx context.Context) ([]*Bundle, error) {
	index, release, err := s.readIndex(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	var list []*Bundle
	var errs []error
	for _, d := range bundlesOf(index) {
		b, err := s.readBundle(d)
		if err != nil {
			errs = append(errs, fmt.Errorf("bundle %s: %w; run \"kubewright bundle verify\" for details",
				d.Annotations[RefNameAnnotation], err))
			continue
		}
		list = append(list, b)
	}
	slices.SortFunc(list, compareBundles)
	return list, errors.Join(errs...)
}

// Find returns the bundle for a Kubernetes version. An empty platform selects the bundle for DefaultPlatform if the
// store has it, and otherwise the only bundle for that version.
func (s *Store) Find(ctx context.Context, kubernetes, platform string) (*Bundle, error) {
	index, release, err := s.readIndex(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	if platform == "" {
		if _, err := s.find(index, kubernetes, DefaultPlatform); err == nil {
			platform = DefaultPlatform
		}
	}

	d, err := s.find(index, kubernetes, platform)
	if err != nil {
		return nil, err
	}
	b, err := s.readBundle(d)
	if err != nil {
		return nil, fmt.Errorf("bundle %s: %w; run \"kubewright bundle verify\" for details",
			d.Annotations[RefNameAnnotation], err)
	}
	return b, nil
}

// Platforms returns the sorted platforms for which the store has a Kubernetes version. It reads only index.json, so
// the result includes damaged bundles.
func (s *Store) Platforms(ctx context.Context, kubernetes string) ([]string, error) {
	index, release, err := s.readIndex(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	var platforms []string
	for _, d := range bundlesOf(index) {
		if d.Annotations[VersionAnnotation] == kubernetes {
			platforms = append(platforms, d.Annotations[PlatformAnnotation])
		}
	}
	slices.Sort(platforms)
	return platforms, nil
}

// Optional returns the optional components of a bundle, or nil if the bundle is not in the store. It reads only
// index.json, so a build that repairs a damaged bundle can still find out which components to include.
func (s *Store) Optional(ctx context.Context, kubernetes, platform string) ([]string, error) {
	index, release, err := s.readIndex(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	d, err := s.find(index, kubernetes, platform)
	if errors.As(err, &NotFoundError{}) {
		return nil, nil
	}
	return optionalComponents(d.Annotations), err
}

// find returns the entry of index for the bundle of a Kubernetes version and platform, or a NotFoundError. An empty
// platform matches any, but it is an error if several bundles match.
func (s *Store) find(index *v1.IndexManifest, kubernetes, platform string) (v1.Descriptor, error) {
	var matches []v1.Descriptor
	notFound := NotFoundError{Request: s.Request(), Dir: s.dir}
	notFound.Request.Kubernetes = kubernetes
	notFound.Request.Platform = platform
	for _, d := range bundlesOf(index) {
		entryVersion := d.Annotations[VersionAnnotation]
		entryPlatform := d.Annotations[PlatformAnnotation]
		notFound.Held = append(notFound.Held, entryVersion+" for "+entryPlatform)
		if entryVersion == kubernetes && (platform == "" || entryPlatform == platform) {
			matches = append(matches, d)
		}
	}

	switch len(matches) {
	case 0:
		return v1.Descriptor{}, notFound
	case 1:
		return matches[0], nil
	}
	return v1.Descriptor{}, fmt.Errorf("the store has %s bundles for several platforms: select one with --platform",
		kubernetes)
}

// Publish atomically adds bundles to index.json. Each descriptor gives the digest and size of a bundle index, which
// must already be stored along with every blob that it references. A bundle replaces any existing bundle for the same
// version and platform. The caller must hold the lock from Add.
func (s *Store) Publish(ctx context.Context, indexes ...v1.Descriptor) ([]*Bundle, error) {
	var added []*Bundle
	for _, d := range indexes {
		d = v1.Descriptor{MediaType: types.OCIImageIndex, ArtifactType: BundleType, Digest: d.Digest, Size: d.Size}
		b, err := s.readBundle(d)
		if err != nil {
			return nil, err
		}
		// These annotations let commands find the bundle in index.json without reading its blobs.
		b.descriptor.Annotations = map[string]string{RefNameAnnotation: refName(b.Kubernetes, b.Platform),
			VersionAnnotation: b.Kubernetes, PlatformAnnotation: b.Platform}
		if len(b.Optional) > 0 {
			b.descriptor.Annotations[OptionalAnnotation] = strings.Join(b.Optional, ",")
		}
		added = append(added, b)
	}

	return added, s.replaceIndex(ctx, func(bundles []v1.Descriptor) []v1.Descriptor {
		for _, b := range added {
			bundles = slices.DeleteFunc(bundles, func(o v1.Descriptor) bool {
				return o.Annotations[RefNameAnnotation] == b.descriptor.Annotations[RefNameAnnotation]
			})
			bundles = append(bundles, b.descriptor)
		}
		return bundles
	})
}

// refName returns the reference name under which other OCI tools see a bundle in the store.
func refName(kubernetes, platform string) string {
	return "kubewright-bundle:" + kubernetes + "-" + strings.ReplaceAll(platform, "/", "-")
}

// replaceIndex rewrites index.json with the bundles that change returns, and flushes it to disk.
func (s *Store) replaceIndex(ctx context.Context, change func([]v1.Descriptor) []v1.Descriptor) error {
	release, err := s.lock(ctx, indexLockFile, exclusiveLock, "another command is writing the index of")
	if err != nil {
		return err
	}
	defer release()

	oldIndex, err := s.index()
	if err != nil {
		return err
	}

	var bundles []*Bundle
	for _, d := range change(bundlesOf(oldIndex)) {
		b, err := s.readBundle(d)
		if err != nil {
			// A damaged bundle must not prevent an intact one from being published. Keep the damaged bundle's entry,
			// but do not list its images.
			b = &Bundle{Kubernetes: d.Annotations[VersionAnnotation], Platform: d.Annotations[PlatformAnnotation],
				descriptor: d}
		}
		bundles = append(bundles, b)
	}

	root := rootIndex(bundles)
	root.Manifests = append(root.Manifests, s.foreignEntries(oldIndex)...)
	b, err := json.MarshalIndent(root, "", "  ")
	if err != nil {
		return err
	}

	path := filepath.Join(s.dir, indexFile)
	if current, err := limited.ReadFile(path, limited.Records); err == nil && string(current) == string(b) {
		return nil // unchanged
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := s.writeFile(path, b); err != nil {
		return fmt.Errorf("writing the store index: %w", err)
	}
	return nil
}

// foreignEntries returns the index entries that are neither bundles nor images of bundles. Such entries come from other
// tools or from a damaged index. It returns nil if any bundle is unreadable.
func (s *Store) foreignEntries(index *v1.IndexManifest) []v1.Descriptor {
	var bundles []*Bundle
	for _, d := range bundlesOf(index) {
		b, err := s.readBundle(d)
		if err != nil {
			return nil // cannot tell which entries belong to the unreadable bundle
		}
		bundles = append(bundles, b)
	}

	bundleParts := map[string]bool{}
	for _, b := range bundles {
		for _, p := range b.Parts {
			bundleParts[p.Name+" "+p.Digest] = true
		}
	}

	return lists.Filter(index.Manifests, func(d v1.Descriptor) bool {
		return d.ArtifactType != BundleType && !bundleParts[d.Annotations[RefNameAnnotation]+" "+d.Digest.String()]
	})
}

// rootIndex builds the content of index.json. It lists the bundles and, for tools that do not understand bundles, each
// image under its own name. If several bundles have different images with the same name, the newest Kubernetes version
// wins. Images for different platforms get separate entries.
func rootIndex(bundles []*Bundle) *v1.IndexManifest {
	slices.SortFunc(bundles, compareBundles)
	root := &v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Manifests: []v1.Descriptor{}}
	for _, b := range bundles {
		root.Manifests = append(root.Manifests, b.descriptor)
	}

	listed := map[string]bool{}
	for _, b := range bundles {
		for _, p := range b.Parts {
			if p.Kind != Image || listed[p.Name+" "+p.Platform] {
				continue
			}
			listed[p.Name+" "+p.Platform] = true
			d := p.descriptor
			d.Annotations = map[string]string{RefNameAnnotation: p.Name}
			root.Manifests = append(root.Manifests, d)
		}
	}
	return root
}

// readIndex reads index.json and prevents other commands from removing blobs until release is called.
func (s *Store) readIndex(ctx context.Context) (index *v1.IndexManifest, release func(), err error) {
	if release, err = s.readLock(ctx); err != nil {
		return nil, nil, err
	}
	if index, err = s.index(); err != nil {
		release()
		return nil, nil, err
	}
	return index, release, nil
}

// index reads index.json. A store that does not exist yet is empty, but a missing index in an existing store is an
// error.
func (s *Store) index() (*v1.IndexManifest, error) {
	b, err := limited.ReadFile(filepath.Join(s.dir, indexFile), limited.Records)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(filepath.Join(s.dir, layoutFile)); err == nil {
			return nil,
				fmt.Errorf(
					"the store %s is missing %s, which lists its bundles: restore that file, or build or import into a new store", s.dir, indexFile)
		}
		return &v1.IndexManifest{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the store index: %w", err)
	}

	var index v1.IndexManifest
	if err := json.Unmarshal(b, &index); err != nil {
		return nil, fmt.Errorf("%s is not a valid OCI index: %w; build or import again into an empty store",
			filepath.Join(s.dir, indexFile), err)
	}
	return &index, nil
}

func bundlesOf(index *v1.IndexManifest) []v1.Descriptor {
	return lists.Filter(index.Manifests, func(d v1.Descriptor) bool { return d.ArtifactType == BundleType })
}
