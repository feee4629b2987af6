package bundle

import (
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

	"github.com/kubewright/kubewright/internal/base/limited"
)

// Unneeded describes the bundles and files that Prune removes.
type Unneeded struct {
	Bundles []string `json:"bundles"` // bundles selected for removal
	Blobs   int      `json:"blobs"`   // number of unreferenced blobs
	Notes   []string `json:"notes"`   // build records of components that are in no bundle
	Left    int      `json:"left"`    // number of leftovers from interrupted commands
	Bytes   int64    `json:"bytes"`   // total size
	// Collections lists the collections selected for removal, and all cached charts.
	Collections []string `json:"collections,omitempty"`

	dropCollected []v1.Descriptor
	drop          []v1.Descriptor
	files         []string // paths, in removal order
}

// Empty reports whether there is nothing to remove.
func (u *Unneeded) Empty() bool { return len(u.drop)+len(u.dropCollected) == 0 && len(u.files) == 0 }

// Unneeded computes what Prune would remove: the bundles and collections in drop, all cached charts, and every file
// that the remaining bundles and collections do not reference. It fails if a remaining bundle or collection is too
// damaged to determine its references.
func (s *Store) Unneeded(drop ...BundleID) (*Unneeded, error) {
	index, err := s.index()
	if err != nil {
		return nil, err
	}

	if foreign := s.foreignEntries(index); len(foreign) > 0 {
		d := foreign[0]
		return nil,
			fmt.Errorf(
				"nothing was removed: the store index lists %s (%s), which does not belong to any bundle; the "+
					"store may only contain bundles, so delete that entry from %s",
				partName(d), d.Digest, filepath.Join(s.dir, indexFile))
	}

	unneeded := &Unneeded{Bundles: []string{}, Notes: []string{}}
	for _, id := range drop {
		if id.Collection != "" {
			continue // addUnneededCollections handles collections below
		}
		d, err := s.find(index, id.Kubernetes, id.Platform)
		if err != nil {
			return nil, err
		}
		unneeded.drop = append(unneeded.drop, d)
		unneeded.Bundles = append(unneeded.Bundles,
			d.Annotations[VersionAnnotation]+" for "+d.Annotations[PlatformAnnotation])
	}

	keep := slices.DeleteFunc(bundlesOf(index), unneeded.drops)
	needed, err := s.reachable(&v1.IndexManifest{Manifests: keep})
	if err != nil {
		return nil,
			fmt.Errorf(
				"%w; nothing was removed, because the blobs that this bundle needs are unknown: build or import it "+
					"again, or name it as a bundle to remove", err)
	}
	if err := s.addUnneededRecords(unneeded, needed); err != nil {
		return nil, err
	}

	if err := s.addUnneededFiles(unneeded, needed); err != nil {
		return nil, err
	}
	if err := s.addUnneededCollections(unneeded, drop); err != nil {
		return nil, err
	}
	return unneeded, nil
}

// addUnneededCollections adds to u the collections that drop names, all cached charts, and the files that no remaining
// collection needs. It fails if drop names a collection that the store does not have.
func (s *Store) addUnneededCollections(u *Unneeded, drop []BundleID) error {
	index, err := s.Collected().index()
	if err != nil {
		return err
	}

	var keep []v1.Descriptor
	for _, d := range collectionsOf(index) {
		name, isCollection := strings.CutPrefix(partName(d), collectionPrefix)
		if isCollection && !slices.Contains(drop, BundleID{Collection: name}) {
			keep = append(keep, d)
		} else {
			u.dropCollected = append(u.dropCollected, d)
			u.Collections = append(u.Collections, partName(d))
		}
	}

	for _, id := range drop {
		if id.Collection != "" && !slices.Contains(u.Collections, collectionPrefix+id.Collection) {
			return fmt.Errorf("the store %s has no collection %s; see \"kubewright bundle list\"", s.dir, id.Collection)
		}
	}

	// A newer Kubewright may have written entries of another type. Their blobs are unknown, so keep all files.
	hasUnknownEntries := len(collectionsOf(index)) != len(index.Manifests)
	if hasUnknownEntries {
		return nil
	}
	needed, err := s.reachableCollected(keep)
	if err != nil {
		return fmt.Errorf("%w; nothing was removed, because the blobs that this collection needs are unknown: "+
			"collect or import it again, or remove it with --collection", err)
	}
	return s.Collected().addUnneededFiles(u, needed)
}

// addUnneededFiles adds to u the blobs that are not needed, and the leftovers of interrupted commands.
func (s *Store) addUnneededFiles(u *Unneeded, needed map[v1.Hash]int64) error {
	stored, err := s.stored()
	if err != nil {
		return err
	}

	for h, size := range stored {
		if _, ok := needed[h]; !ok {
			u.Blobs++
			u.Bytes += size
			u.files = append(u.files, s.BlobPath(h))
		}
	}

	leftovers, err := os.ReadDir(s.unfinished())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, f := range leftovers {
		u.Left++
		path := filepath.Join(s.unfinished(), f.Name())
		u.Bytes += sizeOf(path)
		u.files = append(u.files, path)
	}
	return nil
}

// BundleID identifies a bundle to remove. Platform may be empty only if the store has one bundle for the version.
type BundleID struct {
	Kubernetes, Platform string
	// Collection names the cluster whose collection is removed instead of a bundle.
	Collection string
}

func (u *Unneeded) drops(d v1.Descriptor) bool {
	return slices.ContainsFunc(u.drop, func(o v1.Descriptor) bool {
		return o.Annotations[RefNameAnnotation] == d.Annotations[RefNameAnnotation]
	})
}

// addUnneededRecords adds to u the build records that mention a blob that is not in needed. u.Notes gets their names.
// Call it before addUnneededFiles, so that the records are removed before their blobs.
func (s *Store) addUnneededRecords(u *Unneeded, needed map[v1.Hash]int64) error {
	records, err := filepath.Glob(filepath.Join(s.Builds(), "*.json"))
	if err != nil {
		return err
	}

	for _, file := range records {
		content, err := limited.ReadFile(file, limited.Records)
		if err != nil {
			return err
		}
		isUnneeded := func(h v1.Hash) bool { _, ok := needed[h]; return !ok }
		if slices.ContainsFunc(digestsIn(content), isUnneeded) {
			u.Notes = append(u.Notes, strings.TrimSuffix(filepath.Base(file), ".json"))
			u.files = append(u.files, file)
		}
	}
	return nil
}

// digestsIn returns the values of all "digest" fields in a JSON build record, at any depth.
func digestsIn(record []byte) []v1.Hash {
	var digests []v1.Hash
	var visit func(v any)
	visit = func(v any) {
		switch v := v.(type) {
		case map[string]any:
			for name, value := range v {
				if text, ok := value.(string); ok && name == "digest" {
					if h, err := v1.NewHash(text); err == nil {
						digests = append(digests, h)
					}
				}
				visit(value)
			}
		case []any:
			for _, value := range v {
				visit(value)
			}
		}
	}

	var v any
	if json.Unmarshal(record, &v) == nil {
		visit(v)
	}
	return digests
}

// Prune removes the items in planned, which is a result of Unneeded, and any that have become unneeded since. It first
// waits until no other command is using the store, and returns what it removed. If a selected bundle has been replaced
// in the meantime, Prune fails and removes nothing.
func (s *Store) Prune(ctx context.Context, planned *Unneeded) (*Unneeded, error) {
	if _, err := os.Stat(s.dir); errors.Is(err, fs.ErrNotExist) {
		return &Unneeded{}, nil
	}

	release, err := s.lock(ctx, lockFile, exclusiveLock, "another command is using")
	if err != nil {
		return nil, err
	}
	defer release()

	current, err := s.Unneeded(planned.selected()...)
	if err != nil {
		return nil, err
	}
	if err := current.checkNotReplacedSince(planned); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	if err := s.removeUnneeded(ctx, current); err != nil {
		return nil, err
	}
	return current, nil
}

// selected returns the bundles and collections that are to be removed.
func (u *Unneeded) selected() []BundleID {
	var ids []BundleID
	for _, d := range u.drop {
		ids = append(ids, BundleID{Kubernetes: d.Annotations[VersionAnnotation],
			Platform: d.Annotations[PlatformAnnotation]})
	}
	for _, title := range u.Collections {
		if name, ok := strings.CutPrefix(title, collectionPrefix); ok {
			ids = append(ids, BundleID{Collection: name})
		}
	}
	return ids
}

// checkNotReplacedSince returns an error if a bundle or collection that u would remove has changed its digest since
// earlier was computed. Both must be results of Store.Unneeded for the same selection, so that they list the bundles in
// the same order.
func (u *Unneeded) checkNotReplacedSince(earlier *Unneeded) error {
	for i, d := range u.drop {
		if d.Digest != earlier.drop[i].Digest {
			return fmt.Errorf("nothing was removed: bundle %s has been rebuilt or imported again in the meantime",
				u.Bundles[i])
		}
	}

	for _, d := range earlier.dropCollected {
		replaced := func(current v1.Descriptor) bool {
			return partName(current) == partName(d) && current.Digest != d.Digest
		}
		if slices.ContainsFunc(u.dropCollected, replaced) {
			return fmt.Errorf("nothing was removed: %s has been replaced in the meantime", partName(d))
		}
	}
	return nil
}

// removeUnneeded removes collections and bundles from the indexes, and then deletes the files.
func (s *Store) removeUnneeded(ctx context.Context, u *Unneeded) error {
	if len(u.dropCollected) > 0 {
		err := s.replaceCollections(ctx, func(list []v1.Descriptor) []v1.Descriptor {
			return slices.DeleteFunc(list,
				func(d v1.Descriptor) bool { return slices.Contains(u.Collections, partName(d)) })
		})
		if err != nil {
			return err
		}
	}

	if len(u.drop) > 0 {
		err := s.replaceIndex(ctx, func(bundles []v1.Descriptor) []v1.Descriptor {
			return slices.DeleteFunc(bundles, u.drops)
		})
		if err != nil {
			return err
		}
	}

	for _, file := range u.files {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := os.RemoveAll(file); err != nil {
			return err
		}
	}
	return nil
}

// sizeOf returns the size in bytes of a file, or of all files below a directory.
func sizeOf(path string) int64 {
	var n int64
	_ = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := d.Info(); err == nil && info.Mode().IsRegular() {
			n += info.Size()
		}
		return nil
	})
	return n
}
