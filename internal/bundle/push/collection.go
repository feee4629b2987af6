package push

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/bundle"
)

// Collections pushes the collected images under their original tags or digests, and calls done after each. An empty
// platform selects all. The argument pushed lists the images that were pushed earlier, whose tags are not replaced.
//
// It calls warn and continues if an image cannot be served under its name, because another image has the same tag in
// the target or because the registry refuses the image's index.
func Collections(ctx context.Context, store *bundle.Store, collections []*bundle.Collection, platform string, to Target,
	pushed []Image, done func(Image), warn func(string)) error {
	client, err := to.connect()
	if err != nil {
		return err
	}
	sources := map[string]string{} // the original name of each pushed image, by its name in the target
	for _, image := range pushed {
		sources[image.Target] = image.Source
	}

	for _, collection := range collections {
		for _, image := range collection.Downloaded() {
			pending, err := to.collectedUpload(store, collection, image, platform)
			if err != nil {
				return fmt.Errorf("reading %s from %s: %w; run \"kubewright bundle verify\"", image.Name,
					store.Dir(), err)
			}

			// Push the image by digest or by tag, or skip it.
			var result Image
			_, digest, byDigest := strings.Cut(image.Name, "@")
			tagOwner := sources[pending.tag.String()] // images of different registries can map to the same tag
			switch {
			case len(pending.images) == 0: // the image was not collected for this platform
				continue
			case byDigest:
				result, err = client.pushByDigest(ctx, store, pending, digest, image.Index)
			case tagOwner != "" && tagOwner != image.Name:
				warn(fmt.Sprintf("%s was not pushed, because it would replace %s at %s", image.Name, tagOwner,
					pending.tag))
				continue
			default:
				sources[pending.tag.String()] = image.Name
				result, err = client.push(ctx, pending)
			}

			// Report the outcome of either kind of push.
			switch {
			case errors.Is(err, errPartialIndex):
				warn(fmt.Sprintf("nodes cannot pull %s from the registry: %v. To push it, name it by its tag",
					image.Name, err))
			case err != nil:
				return to.explain(fmt.Errorf("pushing %s: %w", image.Name, err), []upload{pending})
			default:
				done(result)
			}
		}
	}
	return nil
}

// collectedUpload opens a collected image for one platform, or for all if platform is empty, and returns it with its
// tag in the target. An image that is named by digest gets a placeholder tag, of which only the repository is used.
func (t Target) collectedUpload(store *bundle.Store, collection *bundle.Collection, image bundle.CollectedImage,
	platform string) (u upload, err error) {
	u.source = image.Name
	_, imagePath, _ := strings.Cut(image.Name, "/")
	if repository, _, byDigest := strings.Cut(imagePath, "@"); byDigest {
		imagePath = repository + ":unused"
	}
	if u.tag, err = t.tag(imagePath); err != nil {
		return u, err
	}

	// The store has one index for each collection, which lists the images of that collection.
	digest, err := v1.NewHash(collection.Digest)
	if err != nil {
		return u, err
	}

	index, err := layout.ImageIndexFromPath(store.Collected().Dir())
	if err == nil {
		index, err = index.ImageIndex(digest)
	}
	if err != nil {
		return u, err
	}

	for _, entry := range image.Manifests {
		if platform != "" && platformOf(entry) != platform {
			continue
		}
		opened, err := index.Image(entry.Digest)
		if err != nil {
			return u, err
		}
		u.images = append(u.images, opened)
		u.entries = append(u.entries, entry)
	}
	return u, nil
}

var errPartialIndex = errors.New("its digest is that of a multi-platform index, and the registry refuses an index " +
	"whose other entries it lacks")

// pushByDigest pushes the images of u without a tag. If digest refers to a multi-platform index, the argument index
// describes that index, and is nil otherwise. The index is pushed unchanged, so that it keeps its digest. pushByDigest
// returns errPartialIndex if the registry refuses the index.
func (r *registry) pushByDigest(ctx context.Context, store *bundle.Store, u upload, digest string,
	index *v1.Descriptor) (Image, error) {
	target := u.tag.Digest(digest)
	pushed := Image{Source: u.source, Target: target.String(), Digest: digest}
	for i, image := range u.images {
		if err := r.pusher.Push(ctx, u.tag.Digest(u.entries[i].Digest.String()), image); err != nil {
			return pushed, err
		}
		pushed.Platforms = append(pushed.Platforms, platformOf(u.entries[i]))
	}

	if index == nil {
		return pushed, nil
	}

	content, err := limited.ReadFile(store.Collected().BlobPath(index.Digest), limited.Settings)
	if err != nil {
		return pushed, err
	}
	err = r.pusher.Put(ctx, target, originalIndex{rawIndex: content, mediaType: index.MediaType})
	// The index may list platforms that were not collected, and a registry may refuse an index with missing entries.
	if response, ok := errors.AsType[*transport.Error](err); ok &&
		slices.Contains([]int{http.StatusBadRequest, http.StatusNotFound}, response.StatusCode) {
		err = errPartialIndex
	}
	return pushed, err
}

// originalIndex is an index as its origin served it.
type originalIndex struct {
	rawIndex
	mediaType types.MediaType
}

func (i originalIndex) MediaType() (types.MediaType, error) { return i.mediaType, nil }
