package bundle

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
)

// collectedDir is the subdirectory of a store that holds collections.
const collectedDir = "collected"

// Collected returns the image layout that holds the blobs of collections. It is separate from that of the bundles,
// because earlier releases refuse to prune a store whose index has other entries, and report them as faults. The lock
// of s also protects it.
func (s *Store) Collected() *Store {
	return &Store{dir: filepath.Join(s.dir, collectedDir), Notice: s.Notice}
}

// AddCollected is like Add, for a writer that stores blobs in Collected.
func (s *Store) AddCollected(ctx context.Context) (release func(), err error) {
	if release, err = s.Add(ctx); err != nil {
		return nil, err
	}
	releaseCollected, err := s.Collected().Add(ctx)
	if err != nil {
		release()
		return nil, err
	}
	releaseCollected() // Add was needed only to create the layout, which the lock of s protects
	return release, nil
}

// PublishCollection stores a collection, and replaces the collection of the same cluster. Its blobs must be in
// Collected. The caller must hold the lock from AddCollected.
func (s *Store) PublishCollection(ctx context.Context, c Contents) (*Collection, error) {
	d, err := s.Collected().putCollection(c)
	if err != nil {
		return nil, err
	}
	added, err := s.publishCollections(ctx, []v1.Descriptor{d})
	if err != nil {
		return nil, err
	}
	return added[0], nil
}

// publishCollections adds stored collections to the index of Collected. Each replaces the entry with the same title.
func (s *Store) publishCollections(ctx context.Context, indexes []v1.Descriptor) ([]*Collection, error) {
	added, err := lists.TryMap(indexes, s.Collected().readCollection)
	if err != nil {
		return nil, err
	}
	return added, s.replaceCollections(ctx, func(list []v1.Descriptor) []v1.Descriptor {
		for _, c := range added {
			list = slices.DeleteFunc(list, func(d v1.Descriptor) bool { return partName(d) == c.title() })
			list = append(list, c.descriptor)
		}
		return list
	})
}

// replaceCollections rewrites the index that lists the store's collections and cached charts. change receives the
// current entries and returns the new ones.
func (s *Store) replaceCollections(ctx context.Context, change func([]v1.Descriptor) []v1.Descriptor) error {
	collected := s.Collected()
	release, err := collected.lock(ctx, indexLockFile, exclusiveLock, "another command is writing the index of")
	if err != nil {
		return err
	}
	defer release()

	old, err := collected.index()
	if err != nil {
		return err
	}
	list := append([]v1.Descriptor{}, change(old.Manifests)...) // never nil, which JSON would encode as null
	slices.SortFunc(list, func(a, b v1.Descriptor) int { return strings.Compare(partName(a), partName(b)) })

	content, err := json.MarshalIndent(
		v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Manifests: list}, "", "  ")
	if err != nil {
		return err
	}
	if err := collected.writeFile(filepath.Join(collected.dir, indexFile), content); err != nil {
		return fmt.Errorf("writing the index of collections: %w", err)
	}
	return nil
}

// Collections returns the collections of the named clusters that the store has, or all if there are no names. They are
// sorted by name. If some are unreadable, it returns the others together with an error.
func (s *Store) Collections(ctx context.Context, clusters ...string) ([]*Collection, error) {
	return s.collections(ctx, func(title string) bool {
		name, isCollection := strings.CutPrefix(title, collectionPrefix)
		return isCollection && (len(clusters) == 0 || slices.Contains(clusters, name))
	})
}

// collections returns the collections and cached charts whose titles wanted accepts. If some are unreadable, it returns
// the others together with an error.
func (s *Store) collections(ctx context.Context, wanted func(title string) bool) ([]*Collection, error) {
	release, err := s.readLock(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	index, err := s.Collected().index()
	if err != nil {
		return nil, err
	}

	list := []*Collection{}
	var errs []error
	for _, d := range collectionsOf(index) {
		if !wanted(partName(d)) {
			continue
		}
		if c, err := s.Collected().readCollection(d); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w; collect or import it again", partName(d), err))
		} else {
			list = append(list, c)
		}
	}
	return list, errors.Join(errs...)
}

// Chart returns the archive of a chart, or nil if the store has no intact copy. It prefers the collection of the given
// cluster to other collections and to cached charts.
func (s *Store) Chart(ctx context.Context, cluster, source, version string) []byte {
	// Ignore unreadable collections: if no intact copy is left, the caller downloads the chart again.
	anyTitle := func(string) bool { return true }
	list, _ := s.collections(ctx, anyTitle)

	// Move the cluster's own collection to the front.
	if i := slices.IndexFunc(list, func(c *Collection) bool { return c.Cluster == cluster }); i > 0 {
		list[0], list[i] = list[i], list[0]
	}

	for _, c := range list {
		for _, chart := range c.Charts {
			if chart.Source != source || chart.Version != version {
				continue
			}
			archive, err := limited.ReadFile(s.Collected().BlobPath(chart.Digest), limited.Records)
			if got, _, _ := v1.SHA256(bytes.NewReader(archive)); err == nil && got == chart.Digest {
				return archive
			}
		}
	}
	return nil
}

// CacheChart keeps the archive of a chart until the store is pruned.
func (s *Store) CacheChart(ctx context.Context, source, version string, archive []byte) error {
	release, err := s.AddCollected(ctx)
	if err != nil {
		return err
	}
	defer release()
	chart := CollectedChart{Source: source, Version: version}
	if chart.Digest, chart.Size, err = s.Collected().Put(bytes.NewReader(archive)); err != nil {
		return err
	}
	_, err = s.PublishCollection(ctx, Contents{Charts: []CollectedChart{chart}})
	return err
}

// PutVerified stores the content of r as the blob that d describes. It stores nothing if the content differs, and
// checks the free disk space first. The caller must hold the lock from Add.
func (s *Store) PutVerified(r io.Reader, d v1.Descriptor) error {
	if err := s.checkDiskSpace(d.Size); err != nil {
		return err
	}
	got, size, err := s.putAs(io.LimitReader(r, d.Size+1), d.Digest)
	if err == nil && (got != d.Digest || size != d.Size) {
		err = fmt.Errorf("verification failed: expected %s with %d bytes, but got %s with %d bytes", d.Digest, d.Size,
			got, size)
	}
	return err
}

// reachableCollected is like reachable, for collections.
func (s *Store) reachableCollected(list []v1.Descriptor) (map[v1.Hash]int64, error) {
	all := map[v1.Hash]int64{}
	err := s.Collected().walkCollections(list, func(d v1.Descriptor, _ string) (bool, error) {
		all[d.Digest] = d.Size
		return true, nil
	})
	return all, err
}
