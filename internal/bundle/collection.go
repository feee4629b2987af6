package bundle

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// The types of a collection and of its entries that are not images.
const (
	// CollectionType identifies a collection, which is an OCI index.
	CollectionType = "application/vnd.kubewright.collection.v1"
	// ChartArchive is a packaged Helm chart.
	ChartArchive types.MediaType = "application/vnd.cncf.helm.chart.content.v1.tar+gzip"
	// originalIndex is the index of an image that is named by that index's digest. It has a type of its own so that
	// other tools do not follow it to platforms that were not collected.
	originalIndex types.MediaType = "application/vnd.kubewright.original-index.v1+json"
	// collectionAnnotation holds a Contents as JSON.
	collectionAnnotation = "dev.kubewright.collection"
)

// Collection holds the charts and images that the manifests and charts of one cluster need. It is independent of the
// Kubernetes version.
type Collection struct {
	Contents
	Digest string `json:"digest"`
	Size   int64  `json:"size"` // total bytes, counting each blob once

	descriptor v1.Descriptor
}

// Contents describes a collection. Later releases read its JSON form.
type Contents struct {
	// Cluster is the cluster's name. It is empty for a single chart that a plan has cached.
	Cluster string           `json:"cluster"`
	Charts  []CollectedChart `json:"charts,omitempty"`
	Images  []CollectedImage `json:"images,omitempty"`
	// Inputs holds, by manifest or chart entry, a digest of everything that determined the entry's images.
	Inputs map[string]string `json:"inputs,omitempty"`
}

// CollectedChart is a chart from a Helm repository or an OCI registry.
type CollectedChart struct {
	// Source is the oci:// address, or the repository's URL followed by a slash and the chart's name.
	Source  string  `json:"source"`
	Version string  `json:"version"`
	Digest  v1.Hash `json:"digest"`
	Size    int64   `json:"size"`
}

// CollectedImage is an image for one or more platforms.
type CollectedImage struct {
	// Name is fully qualified, and has either a tag or a digest.
	Name string `json:"name"`
	// Users lists the manifest and chart entries that use the image.
	Users []string `json:"users"`
	// ControlPlanes is true if the image may also run on control plane nodes that are not workers.
	ControlPlanes bool `json:"controlPlanes,omitempty"`
	// InBundle is true if the image was not downloaded because the bundle has it.
	InBundle bool `json:"inBundle,omitempty"`
	// Manifests holds the image's unchanged manifests, each with its platform.
	Manifests []v1.Descriptor `json:"manifests,omitempty"`
	// Index is set if the digest in Name is that of a multi-platform index.
	Index *v1.Descriptor `json:"index,omitempty"`
}

// Platforms returns the platforms for which the image was downloaded.
func (i CollectedImage) Platforms() []string {
	return lists.Map(i.Manifests, func(m v1.Descriptor) string { return m.Platform.String() })
}

// Downloaded returns the images that the collection itself holds.
func (c Contents) Downloaded() []CollectedImage {
	return slices.DeleteFunc(slices.Clone(c.Images), func(i CollectedImage) bool { return i.InBundle })
}

// title returns the name that identifies the collection in a store.
func (c Contents) title() string {
	if c.Cluster == "" && len(c.Charts) == 1 {
		return cachedChartPrefix + c.Charts[0].Source + " " + c.Charts[0].Version
	}
	return collectionPrefix + c.Cluster
}

// The prefixes of titles.
const (
	collectionPrefix  = "collection "
	cachedChartPrefix = "cached chart "
)

// entries returns the descriptors that the collection's OCI index lists: each chart archive, each platform's manifest
// of each image and, for an image that is named by the digest of a multi-platform index, that index.
func (c Contents) entries() []v1.Descriptor {
	list := []v1.Descriptor{}
	for _, chart := range c.Charts {
		list = append(list, v1.Descriptor{MediaType: ChartArchive, Digest: chart.Digest, Size: chart.Size,
			Annotations: map[string]string{TitleAnnotation: "chart " + chart.Source + " " + chart.Version}})
	}

	for _, image := range c.Images {
		for _, d := range image.Manifests {
			d.Annotations = map[string]string{RefNameAnnotation: image.Name}
			list = append(list, d)
		}
		if d := image.Index; d != nil {
			list = append(list, v1.Descriptor{MediaType: originalIndex, Digest: d.Digest, Size: d.Size,
				Annotations: map[string]string{TitleAnnotation: "index of " + image.Name}})
		}
	}
	return list
}

// check rejects contents that are unsafe to print or incomplete. Collections may come from third parties.
func (c Contents) check() error {
	texts := []string{c.Cluster} // the fields that commands print to the user's terminal
	for _, chart := range c.Charts {
		texts = append(texts, chart.Source, chart.Version)
	}

	for _, image := range c.Images {
		texts = append(texts, image.Name)
		texts = append(texts, image.Users...)
		for _, m := range image.Manifests {
			if m.Platform == nil || !platformPattern.MatchString(m.Platform.String()) || !m.MediaType.IsImage() {
				return fmt.Errorf("%q has a manifest with an invalid platform or media type", image.Name)
			}
		}
	}

	if slices.ContainsFunc(c.entries(), func(d v1.Descriptor) bool { return d.Digest == v1.Hash{} }) {
		return fmt.Errorf("%q has an entry without a digest", c.title())
	}
	return checkPrintable(texts...)
}

// putCollection stores the index of a collection. Equal contents get the same digest.
func (s *Store) putCollection(c Contents) (d v1.Descriptor, err error) {
	c.Charts = slices.SortedFunc(slices.Values(c.Charts), func(a, b CollectedChart) int {
		return cmp.Or(strings.Compare(a.Source, b.Source), strings.Compare(a.Version, b.Version))
	})
	c.Images = slices.SortedFunc(slices.Values(c.Images),
		func(a, b CollectedImage) int { return strings.Compare(a.Name, b.Name) })
	contents, err := json.Marshal(c)
	if err != nil {
		return d, err
	}

	index, err := json.Marshal(v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex,
		ArtifactType: CollectionType, Manifests: c.entries(),
		Annotations: map[string]string{collectionAnnotation: string(contents)}})
	if err != nil {
		return d, err
	}
	d.Digest, d.Size, err = s.Put(bytes.NewReader(index))
	return d, err
}

// readContents reads the collection index that d points to.
func (s *Store) readContents(d v1.Descriptor) (c Contents, err error) {
	var index v1.IndexManifest
	if err := s.readJSON(d, &index); err != nil {
		return c, err
	}
	if err := json.Unmarshal([]byte(index.Annotations[collectionAnnotation]), &c); err != nil {
		return c, fmt.Errorf("index %s is not a collection: %w", d.Digest, err)
	}
	return c, c.check()
}

// readCollection reads the collection whose index d points to, and adds up the sizes of its distinct blobs. A damaged
// image is not an error, but the computed size may then be too small.
func (s *Store) readCollection(d v1.Descriptor) (*Collection, error) {
	contents, err := s.readContents(d)
	if err != nil {
		return nil, err
	}
	c := &Collection{Contents: contents, Digest: d.Digest.String(), descriptor: v1.Descriptor{
		MediaType: types.OCIImageIndex, ArtifactType: CollectionType, Digest: d.Digest, Size: d.Size,
		Annotations: map[string]string{TitleAnnotation: contents.title()}}}

	sizes := map[v1.Hash]int64{}
	// The walk stops at the first unreadable manifest. Verify reports such damage.
	_ = s.walkCollections([]v1.Descriptor{c.descriptor}, func(d v1.Descriptor, _ string) (bool, error) {
		sizes[d.Digest] = d.Size
		return true, nil
	})

	for _, size := range sizes {
		c.Size += size
	}
	return c, nil
}

// walkCollections calls visit for each collection in list and for every blob that it references, top down, with a
// description for messages. If visit returns false, the children of that descriptor are skipped.
func (s *Store) walkCollections(list []v1.Descriptor, visit func(d v1.Descriptor, what string) (bool, error)) error {
	for _, d := range list {
		title := d.Annotations[TitleAnnotation]
		descend, err := visit(d, "all of "+title)
		if err != nil {
			return err
		}
		if !descend {
			continue
		}

		contents, err := s.readContents(d)
		if err != nil {
			return fmt.Errorf("%s: %w", title, err)
		}

		for _, entry := range contents.entries() {
			if entry.MediaType.IsImage() {
				// walkPart describes a part without an artifact type as an image.
				entry.ArtifactType = ""
				err = s.walkPart(entry, title, visit)
			} else {
				_, err = visit(entry, title+": "+partName(entry))
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func collectionsOf(index *v1.IndexManifest) []v1.Descriptor {
	return slices.DeleteFunc(slices.Clone(index.Manifests),
		func(d v1.Descriptor) bool { return d.ArtifactType != CollectionType })
}
