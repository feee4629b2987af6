package push

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// tagEntries returns the images that a tag refers to, with their platforms: the entries of an index, a single image,
// or none if the tag does not exist.
func tagEntries(ctx context.Context, puller *remote.Puller, tag name.Tag) ([]v1.Descriptor, error) {
	tagged, err := puller.Get(ctx, tag)
	if response, ok := errors.AsType[*transport.Error](err); ok && response.StatusCode == http.StatusNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if tagged.MediaType.IsIndex() {
		var index v1.IndexManifest
		err := json.Unmarshal(tagged.Manifest, &index)
		return index.Manifests, err
	}

	image, err := tagged.Image()
	if err != nil {
		return nil, err
	}
	entry, err := indexEntry(image)
	return []v1.Descriptor{entry}, err
}

// indexEntry returns the descriptor that lists an image in an index. The platform comes from the image's configuration.
func indexEntry(image v1.Image) (v1.Descriptor, error) {
	config, err := image.ConfigFile()
	if err != nil {
		return v1.Descriptor{}, fmt.Errorf("reading the image configuration: %w", err)
	}
	mediaType, typeErr := image.MediaType()
	digest, digestErr := image.Digest()
	size, sizeErr := image.Size()
	return v1.Descriptor{MediaType: mediaType, Digest: digest, Size: size, Platform: config.Platform()},
		errors.Join(typeErr, digestErr, sizeErr)
}

// merge returns the pushed entries and the existing entries of other platforms. They are sorted by platform, so that
// the digest of the index does not depend on the order of pushes.
func merge(existing, pushed []v1.Descriptor) []v1.Descriptor {
	entries := slices.Clone(pushed)
	for _, e := range existing {
		if !slices.ContainsFunc(pushed, func(p v1.Descriptor) bool { return platformOf(p) == platformOf(e) }) {
			entries = append(entries, e)
		}
	}
	slices.SortStableFunc(entries, func(a, b v1.Descriptor) int { return cmp.Compare(platformOf(a), platformOf(b)) })
	return entries
}

// platformOf returns the platform of an entry, such as "linux/arm64". It omits the variant, because runtimes treat
// arm64 and arm64/v8 as the same platform.
func platformOf(d v1.Descriptor) string {
	if d.Platform == nil {
		return "unknown/unknown"
	}
	return d.Platform.OS + "/" + d.Platform.Architecture
}

// rawIndex is a serialized image index whose images are already in the registry.
type rawIndex []byte

func newIndex(entries []v1.Descriptor) (rawIndex, error) {
	return json.Marshal(v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Manifests: entries})
}

func (i rawIndex) RawManifest() ([]byte, error)        { return i, nil }
func (i rawIndex) MediaType() (types.MediaType, error) { return types.OCIImageIndex, nil }
