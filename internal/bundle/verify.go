package bundle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Fault describes a missing or corrupt blob and the parts that are unusable as a result.
type Fault struct {
	Digest string   `json:"digest"`
	Wrong  string   `json:"wrong"`  // "missing", "damaged: …"
	Breaks []string `json:"breaks"` // names of the affected parts and blobs
	Path   string   `json:"path"`   // expected path of the blob
}

func (f Fault) String() string {
	return fmt.Sprintf("%s is %s. Affected:\n  %s", f.Digest, f.Wrong, strings.Join(f.Breaks, "\n  "))
}

// Verification is the result of verifying a store.
type Verification struct {
	Bundles []string `json:"bundles"`
	// Collections lists the collections and cached charts.
	Collections []string `json:"collections,omitempty"`
	Blobs       int      `json:"blobs"`
	Bytes       int64    `json:"bytes"`
	Faults      []Fault  `json:"faults"`
}

// Verify checks every blob of every bundle and collection against its digest. If progress is not nil, it is called with
// the bytes read so far. Missing and damaged blobs are listed in the result's Faults, and do not cause an error.
func (s *Store) Verify(ctx context.Context, progress func(bytes int64)) (*Verification, error) {
	if progress == nil {
		progress = func(int64) {}
	}
	if _, err := os.Stat(s.dir); err != nil {
		return nil, fmt.Errorf("store not found: %w", err)
	}

	index, release, err := s.readIndex(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	result := &Verification{Bundles: []string{}, Faults: []Fault{}}
	for _, d := range bundlesOf(index) {
		result.Bundles = append(result.Bundles,
			d.Annotations[VersionAnnotation]+" for "+d.Annotations[PlatformAnnotation])
	}

	checker := blobChecker{result: result, progress: progress, checked: map[string]error{}, faults: map[string]*Fault{}}
	err = s.walk(index, checker.visitor(ctx, s))

	collected := s.Collected()
	collectedIndex, indexErr := collected.index()
	if indexErr != nil {
		err = errors.Join(err, indexErr)
	} else if err == nil { // the walk of the bundles has finished, so go on with the collections
		for _, d := range collectionsOf(collectedIndex) {
			result.Collections = append(result.Collections, partName(d))
		}
		err = collected.walkCollections(collectionsOf(collectedIndex), checker.visitor(ctx, collected))
	}

	// An entry of the index that belongs to no bundle is a fault too.
	for _, d := range s.foreignEntries(index) {
		f := checker.fault(s.BlobPath(d.Digest), d.Digest, "listed in "+indexFile+", but not part of any bundle")
		f.Breaks = append(f.Breaks, "image "+partName(d))
	}

	for _, f := range checker.faults {
		result.Faults = append(result.Faults, *f)
	}
	slices.SortFunc(result.Faults, func(a, b Fault) int { return strings.Compare(a.Digest, b.Digest) })
	return result, err
}

// blobChecker checks each blob once, counts it in result, and collects the faults.
type blobChecker struct {
	result   *Verification
	progress func(bytes int64)
	checked  map[string]error  // by path; nil for an intact blob
	faults   map[string]*Fault // by path
}

// visitor returns a callback for Store.walk or Store.walkCollections that checks each blob of layout once. For a
// missing or damaged blob, the callback records a fault that lists what the blob breaks, and returns false, so that the
// walk skips the blob's children.
func (c blobChecker) visitor(ctx context.Context, layout *Store) func(d v1.Descriptor, what string) (bool, error) {
	return func(d v1.Descriptor, what string) (bool, error) {
		if err := ctx.Err(); err != nil {
			return false, err
		}

		path := layout.BlobPath(d.Digest)
		problem, known := c.checked[path]
		if !known {
			problem = layout.Check(d.Digest, d.Size)
			c.checked[path] = problem
			c.result.Blobs++
			c.result.Bytes += d.Size
			c.progress(c.result.Bytes)
		}
		if problem == nil {
			return true, nil
		}

		f := c.fault(path, d.Digest, problem.Error())
		f.Breaks = lists.AppendNew(f.Breaks, what)
		return false, nil
	}
}

// fault returns the fault of the blob at path. If the blob has none yet, it creates one with the given problem.
func (c blobChecker) fault(path string, digest v1.Hash, problem string) *Fault {
	if c.faults[path] == nil {
		c.faults[path] = &Fault{Digest: digest.String(), Wrong: problem, Path: path}
	}
	return c.faults[path]
}

// walk calls visit for every descriptor reachable from the bundles in index, top down, with a description for messages.
// If visit returns false, walk skips that descriptor's children. A shared blob is visited once per reference.
func (s *Store) walk(index *v1.IndexManifest, visit func(d v1.Descriptor, what string) (bool, error)) error {
	for _, bundleDescriptor := range bundlesOf(index) {
		name := "bundle " + bundleDescriptor.Annotations[VersionAnnotation] + " for " +
			bundleDescriptor.Annotations[PlatformAnnotation]
		descend, err := visit(bundleDescriptor, "all of "+name)
		if err != nil {
			return err
		}
		if !descend {
			continue
		}

		var parts v1.IndexManifest
		if err := s.readJSON(bundleDescriptor, &parts); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}

		for _, part := range parts.Manifests {
			if err := s.walkPart(part, name, visit); err != nil {
				return err
			}
		}
	}
	return nil
}

// walkPart calls visit for the manifest of a part and, if that returns true, for its configuration and layers. owner
// names the bundle or collection, and starts each description.
func (s *Store) walkPart(part v1.Descriptor, owner string,
	visit func(d v1.Descriptor, what string) (bool, error)) error {
	kindByArtifactType := map[string]string{
		"":                "image ", // images have no artifact type
		ProgramsType:      "programs ",
		SplitProgramsType: "programs ",
		PackagesType:      "packages ",
	}
	kind := kindByArtifactType[part.ArtifactType]
	what := owner + ": " + kind + partName(part)
	descend, err := visit(part, what)
	if err != nil || !descend {
		return err
	}

	var manifest v1.Manifest
	if err := s.readJSON(part, &manifest); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	if _, err := visit(manifest.Config, what+", its configuration"); err != nil {
		return err
	}

	for _, l := range manifest.Layers {
		if _, err := visit(l, what+", "+layerName(l)); err != nil {
			return err
		}
	}
	return nil
}

// layerName returns the title of a layer, or "a layer" if it has none that is safe to print.
func layerName(l v1.Descriptor) string {
	if title := l.Annotations[TitleAnnotation]; title != "" && checkPrintable(title) == nil {
		return title
	}
	return "a layer"
}

// Reuse verifies all blobs of a part and returns a descriptor with which another bundle can reference the part.
func (s *Store) Reuse(p Part) (v1.Descriptor, error) {
	d := p.descriptor
	d.Annotations = maps.Clone(d.Annotations)
	return d, s.walkPart(d, p.Component, func(d v1.Descriptor, what string) (bool, error) {
		if err := s.Check(d.Digest, d.Size); err != nil {
			return false, fmt.Errorf("%s is %w", what, err)
		}
		return true, nil
	})
}

// reachable returns the size in bytes of every blob that index references. It fails if a manifest is unreadable,
// because the result would be incomplete.
func (s *Store) reachable(index *v1.IndexManifest) (map[v1.Hash]int64, error) {
	all := map[v1.Hash]int64{}
	err := s.walk(index, func(d v1.Descriptor, _ string) (bool, error) {
		all[d.Digest] = d.Size
		return true, nil
	})
	return all, err
}

// stored returns the size in bytes of every blob on disk.
func (s *Store) stored() (map[v1.Hash]int64, error) {
	files, err := os.ReadDir(filepath.Join(s.dir, "blobs", "sha256"))
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}

	all := map[v1.Hash]int64{}
	for _, f := range files {
		h, err := v1.NewHash("sha256:" + f.Name())
		if err != nil {
			continue // not a blob
		}
		info, err := f.Info()
		if err != nil {
			return nil, err
		}
		all[h] = info.Size()
	}
	return all, nil
}
