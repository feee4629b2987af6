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
// platform selects all. It warns about an image that cannot be served under its name, and continues. The argument
// pushed lists earlier pushes, whose tags it does not take over.
func Collections(ctx context.Context, store *bundle.Store, list []*bundle.Collection, platform string, to Target,
	pushed []Image, done func(Image), warn func(string)) error {
	r, err := to.connect()
	if err != nil {
		return err
	}
	sources := map[string]string{} // by target
	for _, image := range pushed {
		sources[image.Target] = image.Source
	}

	for _, c := range list {
		for _, image := range c.Downloaded() {
			u, err := to.collectedUpload(store, c, image, platform)
			if err != nil {
				return fmt.Errorf("reading %s from %s: %w; run \"kubewright bundle verify\"", image.Name,
					store.Dir(), err)
			}

			var result Image
			_, digest, byDigest := strings.Cut(image.Name, "@")
			switch other := sources[u.tag.String()]; {
			case len(u.images) == 0:
				continue
			case byDigest:
				result, err = r.pushByDigest(ctx, store, u, digest, image.Index)
			case other != "" && other != image.Name:
				warn(fmt.Sprintf("%s was not pushed, because it would replace %s at %s", image.Name, other, u.tag))
				continue
			default:
				sources[u.tag.String()] = image.Name
				result, err = r.push(ctx, u)
			}

			switch {
			case errors.Is(err, errPartialIndex):
				warn(fmt.Sprintf("nodes cannot pull %s from the registry: %v. To push it, name it by its tag",
					image.Name, err))
			case err != nil:
				return to.explain(fmt.Errorf("pushing %s: %w", image.Name, err), []upload{u})
			default:
				done(result)
			}
		}
	}
	return nil
}

// collectedUpload opens an image. For an image that is named by digest, only the repository of the upload's tag counts.
func (t Target) collectedUpload(store *bundle.Store, c *bundle.Collection, image bundle.CollectedImage,
	platform string) (u upload, err error) {
	u.source = image.Name
	_, within, _ := strings.Cut(image.Name, "/")
	if repository, _, byDigest := strings.Cut(within, "@"); byDigest {
		within = repository + ":unused"
	}
	if u.tag, err = t.tag(within); err != nil {
		return u, err
	}

	digest, err := v1.NewHash(c.Digest)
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

// pushByDigest pushes the images of u without a tag. If index is not nil, it also pushes that index, which has the
// digest.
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
	err = r.pusher.Put(ctx, target, originalIndex{content, index.MediaType})
	if e, is := errors.AsType[*transport.Error](err); is &&
		slices.Contains([]int{http.StatusBadRequest, http.StatusNotFound}, e.StatusCode) {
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
