// Package push copies the images of a bundle to any registry, named so that the registry can serve as a mirror of their
// original registries.
package push

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/kubewright/kubewright/internal/bundle"
)

// Target is the registry and project to push images to.
type Target struct {
	Host, Project string
	// PlainHTTP permits a registry without TLS.
	PlainHTTP bool
	// CAs holds PEM certificates that are trusted in addition to the workstation's CAs.
	CAs []byte
	// Username and Password are the credentials. If Username is empty, Docker's credential file is used.
	Username, Password string
}

// ParseTarget parses [http://]HOST[/PROJECT]. Its error does not quote the input, which may contain a password.
func ParseTarget(text string) (t Target, err error) {
	text, t.PlainHTTP = strings.CutPrefix(strings.TrimPrefix(text, "https://"), "http://")
	t.Host, t.Project, _ = strings.Cut(strings.TrimSuffix(text, "/"), "/")
	// Without a dot or a port, the host would be interpreted as a Docker Hub user name.
	if tag, err := t.tag("image:1"); err != nil || !strings.ContainsAny(t.Host, ".:") ||
		tag.RepositoryStr() != strings.TrimPrefix(t.Project+"/image", "/") {
		return t, errors.New("invalid registry: expected HOST/PROJECT, such as harbor.example.com/kubernetes")
	}
	return t, nil
}

func (t Target) tag(image string) (name.Tag, error) {
	options := []name.Option{name.StrictValidation}
	if t.PlainHTTP {
		options = append(options, name.Insecure)
	}
	return name.NewTag(path.Join(t.Host, t.Project, image), options...)
}

// Mirror returns the target's URL for use in registries[].mirrors.
func (t Target) Mirror() string {
	address := "https://" + t.Host
	if t.PlainHTTP {
		address = "http://" + t.Host
	}
	if t.Project != "" {
		address += "/v2/" + t.Project
	}
	return address
}

// Image describes a pushed image.
type Image struct {
	Source string `json:"source"`
	Target string `json:"target"`
	// Digest is the digest that the tag refers to: of the image, or of an index if there are several platforms.
	Digest string `json:"digest"`
	// Platforms lists the platforms that the tag now has, including those of earlier pushes.
	Platforms []string `json:"platforms"`
}

// Origins returns the sorted hosts of the registries that the images originally come from.
func Origins(images []Image) (hosts []string) {
	for _, i := range images {
		host, _, _ := strings.Cut(i.Source, "/")
		hosts = append(hosts, host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// Bundles pushes the container images of the bundles, excluding host images, and calls done after each tag. The bundles
// must have different platforms. Blobs that the registry already has are not uploaded again.
//
// A tag keeps the platforms that are not pushed. It refers to an index if it has several platforms, and otherwise to
// the image itself. Registries have no conditional update, so concurrent pushes to one tag can lose a platform.
func Bundles(ctx context.Context, store *bundle.Store, bundles []*bundle.Bundle, to Target, done func(Image)) error {
	uploads, err := to.uploads(store, bundles)
	if err != nil {
		return err
	}
	r, err := to.connect()
	if err != nil {
		return err
	}

	for _, u := range uploads {
		image, err := r.push(ctx, u)
		if err != nil {
			return to.explain(fmt.Errorf("pushing %s: %w", u.tag, err), uploads)
		}
		done(image)
	}
	return nil
}

// upload holds the images for one tag, one for each platform.
type upload struct {
	source  string
	tag     name.Tag
	images  []v1.Image
	entries []v1.Descriptor // in the order of images
	// mislabeled is true if an image's configuration states the wrong platform, so that only an index identifies it.
	mislabeled bool
}

// uploads returns one upload for each image name in the bundles, with that image from every bundle that has it.
func (t Target) uploads(store *bundle.Store, bundles []*bundle.Bundle) ([]upload, error) {
	var list []upload
	for _, b := range bundles {
		for _, part := range b.Parts {
			// Nodes never pull host images, which run without a container runtime, or test-only images.
			if part.Kind != bundle.Image || part.Test || strings.HasPrefix(part.ShortName(), bundle.HostImagePrefix) {
				continue
			}

			i := slices.IndexFunc(list, func(u upload) bool { return u.source == part.Name })
			if i < 0 {
				_, imagePath, _ := strings.Cut(part.Name, "/") // drop the original registry
				tag, err := t.tag(imagePath)
				if err != nil {
					return nil, err
				}
				i = len(list)
				list = append(list, upload{source: part.Name, tag: tag})
			}

			if err := list[i].add(store, b, part); err != nil {
				return nil, fmt.Errorf("reading %s from %s: %w; run \"kubewright bundle verify\"", part.Name,
					store.Dir(), err)
			}
		}
	}
	return list, nil
}

// add adds the image of a bundle's part. The bundle decides the platform: upstream has published arm64 images of etcd
// and CoreDNS whose configuration says amd64, and such an image must not replace the amd64 image of a tag.
func (u *upload) add(store *bundle.Store, b *bundle.Bundle, p bundle.Part) error {
	image, err := open(store, b, p)
	if err != nil {
		return err
	}
	entry, err := indexEntry(image)
	if err == nil && entry.Platform != nil && platformOf(entry) != b.Platform {
		u.mislabeled = true
		entry.Platform, err = v1.ParsePlatform(b.Platform)
	}
	u.images = append(u.images, image)
	u.entries = append(u.entries, entry)
	return err
}

// registry is a client of the target.
type registry struct {
	pusher *remote.Pusher
	puller *remote.Puller
}

// push uploads the images of u by digest, merges them with the other platforms that the tag already has, and moves the
// tag last, so a failure leaves the tag unchanged. It reads the tag only after the upload has created the repository,
// because some registries deny access to a missing repository.
func (r *registry) push(ctx context.Context, u upload) (Image, error) {
	pushed := Image{Source: u.source, Target: u.tag.String()}
	for i, image := range u.images {
		if err := r.pusher.Push(ctx, u.tag.Digest(u.entries[i].Digest.String()), image); err != nil {
			return pushed, err
		}
	}

	existing, err := tagEntries(ctx, r.puller, u.tag)
	switch {
	case Denied(err):
		return pushed, fmt.Errorf("cannot read the tag to keep its other platforms, which needs permission to pull: %w",
			err)
	case err != nil:
		return pushed, fmt.Errorf("cannot read the tag to keep its other platforms: %w", err)
	}

	entries := merge(existing, u.entries)
	// The tag refers to the image itself, unless an index is needed to state the platforms.
	var content remote.Taggable = u.images[0]
	if len(entries) > 1 || u.mislabeled {
		if content, err = newIndex(entries); err != nil {
			return pushed, err
		}
	}
	digest, err := partial.Digest(content)
	if err != nil {
		return pushed, err
	}
	pushed.Digest = digest.String()

	for _, e := range entries {
		pushed.Platforms = append(pushed.Platforms, platformOf(e))
	}
	pushed.Platforms = slices.Compact(pushed.Platforms)
	return pushed, r.pusher.Push(ctx, u.tag, content)
}

// open finds an image through the bundle's index, because in the store's index the same name may refer to another
// bundle's image.
func open(store *bundle.Store, b *bundle.Bundle, p bundle.Part) (v1.Image, error) {
	var ofBundle, ofPart v1.Hash
	index, err := layout.ImageIndexFromPath(store.Dir())
	err = errors.Join(err, ofBundle.UnmarshalText([]byte(b.Digest)), ofPart.UnmarshalText([]byte(p.Digest)))
	if err == nil {
		index, err = index.ImageIndex(ofBundle)
	}
	if err != nil {
		return nil, err
	}
	return index.Image(ofPart)
}

// connect returns a client for the target, with its CAs and credentials. It sends no request yet.
func (t Target) connect() (*registry, error) {
	roots, err := x509.SystemCertPool()
	if err != nil {
		return nil, err
	}
	roots.AppendCertsFromPEM(t.CAs)
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	transport.ResponseHeaderTimeout = 5 * time.Minute
	if !t.PlainHTTP {
		transport.RegisterProtocol("http", noPlainHTTP{})
	}

	login := remote.WithAuthFromKeychain(authn.DefaultKeychain)
	if t.Username != "" {
		login = remote.WithAuth(&authn.Basic{Username: t.Username, Password: t.Password})
	}
	pusher, pushErr := remote.NewPusher(remote.WithTransport(transport), login)
	puller, pullErr := remote.NewPuller(remote.WithTransport(transport), login)
	return &registry{pusher: pusher, puller: puller}, errors.Join(pushErr, pullErr)
}

// noPlainHTTP blocks unencrypted requests. Without it, the registry library would send passwords in clear text to any
// private address.
type noPlainHTTP struct{}

func (noPlainHTTP) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("plain HTTP is disabled")
}
