// Package push copies the images of a bundle to any registry, under names by which that is a mirror of theirs.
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

// Target is where images go.
type Target struct {
	Host, Project string
	// PlainHTTP allows for a registry without TLS.
	PlainHTTP bool
	// CAs are trusted besides those of the workstation; PEM.
	CAs []byte
	// Username is empty for the login in Docker's credential file.
	Username, Password string
}

// ParseTarget reads [http://]HOST[/PROJECT]. Its error does not repeat the text, which may hold a password.
func ParseTarget(text string) (t Target, err error) {
	text, t.PlainHTTP = strings.CutPrefix(strings.TrimPrefix(text, "https://"), "http://")
	t.Host, t.Project, _ = strings.Cut(strings.TrimSuffix(text, "/"), "/")
	// Without a dot or a port, the host would be taken for a user of Docker Hub.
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

// Mirror is the target as an entry of registries[].mirrors.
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

// Image is one that was pushed.
type Image struct {
	Source string `json:"source"`
	Target string `json:"target"`
	Digest string `json:"digest"`
}

// Origins are the registries that images are named after, sorted.
func Origins(images []Image) (hosts []string) {
	for _, i := range images {
		host, _, _ := strings.Cut(i.Source, "/")
		hosts = append(hosts, host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// Bundle pushes the images that Pods run, and tells of each. What the registry has is not sent again.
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

// Denied says whether a push failed for its login.
func Denied(err error) bool {
	e, is := errors.AsType[*transport.Error](err)
	return is && (e.StatusCode == http.StatusUnauthorized || e.StatusCode == http.StatusForbidden)
}

// open goes by the bundle's index: in the store's own, the name may be that of another bundle's image.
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

// noPlainHTTP keeps the library from sending a password in the clear, which it would to any private address.
type noPlainHTTP struct{}

func (noPlainHTTP) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("not tried without TLS")
}
