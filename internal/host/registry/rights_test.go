package registry

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	memory "github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// servedRegistry is a registry on loopback whose storage is in memory. Each user's password is the user's name.
type servedRegistry struct {
	t       *testing.T
	server  *server
	address string
}

func serveRegistry(t *testing.T, private bool) servedRegistry {
	f := newFront(t)
	s := f.server("a", nil, nil)
	s.Private = private
	s.Mirrored = []string{"coredns/coredns"}
	s.users = Users{
		"admin": NewUser("s", "admin", Rights{Admin: true}),
		"old":   NewUser("s", "old", Rights{Undecided: true}),
		"ci":    NewUser("s", "ci", Rights{Projects: []string{"shop", "coredns", "pause"}}),
		"nodes": NewNodeUser("s", "nodes"),
	}

	storage := httptest.NewServer(memory.New(memory.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(storage.Close)
	s.local = backend{host: s.Host, url: &url.URL{Scheme: "http", Host: storage.Listener.Addr().String()},
		transport: &http.Transport{}}
	return servedRegistry{t: t, server: s, address: f.listen(s)}
}

// as returns the options of a client that logs in as a user, or not at all if user is empty.
func (r servedRegistry) as(user string, certificates ...tls.Certificate) []remote.Option {
	roots, err := r.server.keys.roots()
	noError(r.t, err)
	options := []remote.Option{remote.WithTransport(&http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: r.server.Host, Certificates: certificates},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, r.address)
		}})}
	if user == "" {
		return options
	}
	return append(options, remote.WithAuth(&authn.Basic{Username: user, Password: user}))
}

func (r servedRegistry) tag(repository string) name.Tag {
	tag, err := name.NewTag("registry.test/" + repository + ":1")
	noError(r.t, err)
	return tag
}

func (r servedRegistry) push(repository string, client []remote.Option) error {
	image, err := random.Image(100, 1)
	noError(r.t, err)
	return remote.Write(r.tag(repository), image, client...)
}

// statusOf returns the HTTP status that a client's error reports, or 200 without an error.
func statusOf(t *testing.T, err error) int {
	t.Helper()
	if response, ok := errors.AsType[*transport.Error](err); ok {
		return response.StatusCode
	}
	noError(t, err)
	return http.StatusOK
}

func TestUsersChangeOnlyTheirProjects(t *testing.T) {
	r := serveRegistry(t, false /* private */)
	for _, c := range []struct {
		user, repository string
		want             int
	}{
		{"ci", "shop/web", 200},
		{"ci", "shop/web/cache", 200},
		{"ci", "shopping/web", 403},
		{"ci", "team/shop/web", 403},
		{"ci", "kube-apiserver", 403},
		{"ci", "pause", 403}, // a repository, not the project with that name
		{"ci", "coredns/coredns", 403},
		{"ci", "coredns/other", 200},
		{"nodes", "shop/web", 403},
		{"", "shop/web", 401},
		{"admin", "coredns/coredns", 200},
		{"old", "kube-apiserver", 200},
	} {
		noError(t, r.push(c.repository, r.as("admin")))
		original, err := remote.Get(r.tag(c.repository), r.as("")...)
		noError(t, err)

		for operation, err := range map[string]error{
			"push":   r.push(c.repository, r.as(c.user)),
			"tag":    remote.Tag(r.tag(c.repository).Tag("2"), original, r.as(c.user)...),
			"delete": remote.Delete(r.tag(c.repository), r.as(c.user)...),
		} {
			if got := statusOf(t, err); got != c.want {
				t.Errorf("%s in %s by %q: %v; want status %d", operation, c.repository, c.user, err, c.want)
			}
		}

		after, err := remote.Get(r.tag(c.repository), r.as("")...)
		if kept := err == nil && after.Digest == original.Digest; kept != (c.want != http.StatusOK) {
			t.Errorf("%s was kept after the changes by %q: %t, %v", c.repository, c.user, kept, err)
		}
	}
}

func TestPrivateRegistryNeedsALoginToRead(t *testing.T) {
	r := serveRegistry(t, true /* private */)
	noError(t, r.push("team/app", r.as("admin")))
	tag := r.tag("team/app")
	for user, want := range map[string]int{"": 401, "stranger": 401, "nodes": 200, "ci": 200} {
		_, pullErr := remote.Get(tag, r.as(user)...)
		_, tagsErr := remote.List(tag.Repository, r.as(user)...)
		_, catalogErr := remote.Catalog(t.Context(), tag.Registry, r.as(user)...)
		for operation, err := range map[string]error{"pull": pullErr, "tags": tagsErr, "catalog": catalogErr} {
			if got := statusOf(t, err); got != want {
				t.Errorf("%s by %q: %v; want status %d", operation, user, err, want)
			}
		}
	}
}

func TestClientKeyOnlyPulls(t *testing.T) {
	r := serveRegistry(t, true /* private */)
	noError(t, r.push("library/app", r.as("admin")))
	for _, c := range []struct {
		keyOf, user string
		pull, push  int
	}{
		{"nodes", "", 200, 403},
		{"nodes", "docker-hub-user", 200, 401}, // Docker sends this login to mirrors
		{"nodes", "admin", 200, 200},
		{"an earlier password", "", 401, 401},
		{"admin", "", 401, 401},
	} {
		pair, err := tls.X509KeyPair(ClientKeyPair(c.keyOf))
		noError(t, err)
		client := r.as(c.user, pair)

		_, err = remote.Get(r.tag("library/app"), client...)
		pull := statusOf(t, err)
		push := statusOf(t, r.push("library/app", client))
		if pull != c.pull || push != c.push {
			t.Errorf("with the key of %q and the login %q, pull = %d and push = %d; want %d and %d", c.keyOf, c.user,
				pull, push, c.pull, c.push)
		}
	}
}

func TestClientKeyPairIsStable(t *testing.T) {
	first, _ := ClientKeyPair("password")
	second, _ := ClientKeyPair("password")
	if !bytes.Equal(first, second) {
		t.Errorf("two certificates for one password differ:\n%s%s", first, second)
	}
}

func TestRefusedPushNamesTheUsersProjects(t *testing.T) {
	r := serveRegistry(t, true /* private */)
	const want = "ci may push only to these projects: shop, coredns, pause"
	if err := r.push("team/app", r.as("ci")); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the push returned %v; want %q", err, want)
	}
}
