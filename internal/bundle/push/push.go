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
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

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
	Digest string `json:"digest"`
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

// Bundle pushes the bundle's container images, excluding host images, and calls done after each. Blobs that the
// registry already has are not uploaded again.
func Bundle(ctx context.Context, store *bundle.Store, b *bundle.Bundle, to Target, done func(Image)) error {
	pusher, err := to.pusher()
	if err != nil {
		return err
	}
	for _, p := range b.Parts {
		if p.Kind != bundle.Image || p.Test || strings.HasPrefix(p.ShortName(), bundle.HostImagePrefix) {
			continue
		}
		_, within, _ := strings.Cut(p.Name, "/")
		tag, err := to.tag(within)
		if err != nil {
			return err
		}
		image, err := open(store, b, p)
		if err != nil {
			return fmt.Errorf("reading %s from %s: %w; run \"kubewright bundle verify\"", p.Name, store.Dir(), err)
		}
		if err := pusher.Push(ctx, tag, image); err != nil {
			return fmt.Errorf("pushing %s: %w", tag, err)
		}
		done(Image{p.Name, tag.String(), p.Digest})
	}
	return nil
}

// Denied reports whether a push failed because of authentication or authorization.
func Denied(err error) bool {
	e, is := errors.AsType[*transport.Error](err)
	return is && (e.StatusCode == http.StatusUnauthorized || e.StatusCode == http.StatusForbidden)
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

func (t Target) pusher() (*remote.Pusher, error) {
	roots, err := x509.SystemCertPool()
	if err != nil {
		return nil, err
	}
	roots.AppendCertsFromPEM(t.CAs)
	web := http.DefaultTransport.(*http.Transport).Clone()
	web.TLSClientConfig, web.ResponseHeaderTimeout = &tls.Config{RootCAs: roots}, 5*time.Minute
	if !t.PlainHTTP {
		web.RegisterProtocol("http", noPlainHTTP{})
	}
	login := remote.WithAuthFromKeychain(authn.DefaultKeychain)
	if t.Username != "" {
		login = remote.WithAuth(&authn.Basic{Username: t.Username, Password: t.Password})
	}
	return remote.NewPusher(remote.WithTransport(web), login)
}

// noPlainHTTP blocks unencrypted requests. Without it, the registry library would send passwords in clear text to any
// private address.
type noPlainHTTP struct{}

func (noPlainHTTP) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("plain HTTP is disabled")
}
