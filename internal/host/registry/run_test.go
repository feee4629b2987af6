//go:build programs

package registry

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

var programs = flag.String("programs", "", "directory with the binaries of a bundle that has the registry")

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// host is a registry that runs the real distribution binary.
type host struct {
	Settings
	t    *testing.T
	ca   pki.KeyPair
	stop func()
}

func newCA() pki.KeyPair {
	return must(pki.NewCA("kubernetes", pki.ECDSAP256, 24*time.Hour, time.Now()))
}

func issue(ca pki.KeyPair, names ...string) (certificate, key []byte) {
	key = must(pki.NewKey(pki.ECDSAP256))
	return must(pki.Sign(ca, pki.Request{CommonName: names[0], DNSNames: names, Server: true, Algorithm: pki.ECDSAP256,
		Validity: time.Hour}, must(pki.NewRequest(key)), time.Now())), key
}

// newHosts returns three registries that are configured as peers but not started.
func newHosts(t *testing.T) (a, b, c *host) {
	ca := newCA()
	all := map[string]string{}
	for _, name := range []string{"a", "b", "c"} {
		l := must(net.Listen("tcp", "127.0.0.1:0"))
		defer func() { _ = l.Close() }()
		all[name] = l.Addr().String()
	}

	users := must(json.Marshal(Users{"admin": NewUser("s", "secret", Rights{Admin: true}),
		"nodes": NewNodeUser("s", "pull"), "ci": NewUser("s", "ci", Rights{Projects: []string{"shop"}})}))
	one := func(name string) *host {
		dir := t.TempDir()
		certificate, key := issue(ca, name, PeerName, "registry.test")
		files := map[string][]byte{"ca": ca.Certificate, "x.crt": certificate, "x.key": key, "u": users}
		for file, text := range files {
			check(os.WriteFile(dir+"/"+file, text, 0o600))
		}
		h := &host{t: t, ca: ca, Settings: Settings{Host: name, Listen: all[name], Peers: maps.Clone(all), RunDir: dir,
			Program: *programs + "/registry", DataDir: dir, Certificate: dir + "/x", CA: dir + "/ca",
			UsersFile: dir + "/u"}}
		delete(h.Peers, name)
		return h
	}
	return one("a"), one("b"), one("c")
}

func start(hosts ...*host) {
	for _, h := range hosts {
		ctx, cancel := context.WithCancel(h.t.Context())
		var running sync.WaitGroup
		running.Go(func() { check(Run(ctx, h.Settings, h.t.Output())) })
		h.stop = func() { cancel(); running.Wait() }
		h.t.Cleanup(h.stop)
		h.waitFor(ReadyPath, "200")
	}
}

// balancer simulates the worst-case load balancer, which sends each request to a different host.
func balancer(hosts ...*host) *http.Transport {
	var turn atomic.Int64
	return &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: must((&keys{ca: hosts[0].CA}).roots())},
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("tcp", hosts[int(turn.Add(1))%len(hosts)].Listen)
		}}
}

func ask(by *http.Transport, method, url string) string {
	answer, err := (&http.Client{Transport: by}).Do(must(http.NewRequest(method, url, nil)))
	if err != nil {
		return "no answer"
	}
	defer func() { _ = answer.Body.Close() }()
	return fmt.Sprintf("%d %s", answer.StatusCode, must(io.ReadAll(answer.Body)))
}

func (h *host) waitFor(path, want string) {
	h.t.Helper()
	for end := time.Now().Add(time.Minute); ; <-time.After(20 * time.Millisecond) {
		if got := ask(balancer(h), "GET", "https://registry.test"+path); strings.HasPrefix(got, want) {
			return
		} else if time.Now().After(end) {
			h.t.Fatalf("%s%s: %s; want %s", h.Host, path, got, want)
		}
	}
}

func via(hosts ...*host) []remote.Option {
	return []remote.Option{remote.WithTransport(balancer(hosts...)), remote.WithRetryStatusCodes(0),
		remote.WithPageSize(1), remote.WithAuth(&authn.Basic{Username: "admin", Password: "secret"})}
}

func ref(end string) name.Reference { return must(name.ParseReference("registry.test/team/app" + end)) }

func at(index v1.ImageIndex) string { return "@" + must(index.Digest()).String() }

func pushed(tag string, hosts ...*host) v1.ImageIndex {
	index := must(random.Index(1000, 2, 2))
	check(remote.WriteIndex(ref(tag), index, via(hosts...)...))
	return index
}

// checkImages pulls each image completely and compares it. A nil index means that the image must not exist.
func (h *host) checkImages(images map[string]v1.ImageIndex) {
	h.t.Helper()
	for end, want := range images {
		got, err := remote.Index(ref(end), via(h)...)
		switch {
		case want == nil && strings.Contains(fmt.Sprint(err), "MANIFEST_UNKNOWN"):
			continue
		case err != nil:
		case want == nil || at(got) != at(want):
			err = errors.New("got " + at(got))
		default:
			err = validate.Index(got)
		}
		if err != nil {
			h.t.Errorf("%s at %s: %v", end, h.Host, err)
		}
	}
}

func TestAcknowledgedPushIsEverywhere(t *testing.T) {
	a, b, c := newHosts(t)
	start(a, b, c)
	old := pushed(":1", a, b)
	images := map[string]v1.ImageIndex{at(old): old, ":1": pushed(":1", a, b), ":2": pushed(":2", a, b), ":3": nil}
	c.stop()
	a.stop()
	b.stop()
	start(c)
	c.checkImages(images)

	if tags := must(remote.List(ref("").Context(), via(c)...)); !slices.Equal(tags, []string{"1", "2"}) {
		t.Errorf("the tags are %q", tags)
	}
	c.waitFor("/v2/_catalog", `200 {"repositories":["team/app"]}`)
	c.waitFor(PeersPath, "503 cannot reach a")
}

func TestHostThatIsBehindAnswersRightly(t *testing.T) {
	a, b, _ := newHosts(t)
	start(a, b)
	pushed(":moved", a)
	pushed(":deleted", a)
	b.stop()
	check(remote.Delete(ref(":deleted"), via(a)...))

	images := map[string]v1.ImageIndex{":moved": pushed(":moved", a), ":new": pushed(":new", a), ":deleted": nil}
	uploads := b.DataDir + "/docker/registry/v2/repositories/team/app/_uploads"
	check(errors.Join(os.RemoveAll(uploads), os.WriteFile(uploads, nil, 0o600))) // makes every upload to b fail
	start(b)
	b.checkImages(images)
	b.waitFor(ReplicatedPath, "503 behind a by 8 tags and manifests, and copying is failing")
	check(os.Remove(uploads))
	b.waitFor(ReplicatedPath, "200")
	a.stop()
	b.checkImages(images)
}

func TestConflictEndsTheSameOnAll(t *testing.T) {
	a, b, c := newHosts(t)
	start(a)
	loser := pushed(":1", a)
	a.stop()
	start(b)
	images := map[string]v1.ImageIndex{":1": pushed(":1", b), at(loser): loser}
	start(a, c)
	b.waitFor(PeersPath, "200")
	all := []*host{a, b, c}
	for _, h := range all {
		h.waitFor(ReplicatedPath, "200")
	}

	for _, h := range all {
		h.stop()
	}

	for _, h := range all {
		start(h)
		h.checkImages(images)
		h.stop()
	}
}

func TestOnlyDeletedImagesAreCollected(t *testing.T) {
	a, b, _ := newHosts(t)
	check(CollectGarbage(t.Context(), a.Settings, t.Output()))
	start(a, b)
	untagged := pushed(":1", a)
	deleted := pushed(":1", a)
	children := must(deleted.IndexManifest()).Manifests
	sharing := mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: must(deleted.Image(children[0].Digest))})
	check(remote.WriteIndex(ref(":2"), sharing, via(a)...))
	check(remote.Delete(ref(at(deleted)), via(a)...))

	if CollectGarbage(t.Context(), b.Settings, t.Output()) == nil {
		t.Error("garbage collection ran while the registry was serving")
	}
	a.stop()
	b.stop()
	check(CollectGarbage(t.Context(), b.Settings, t.Output()))
	start(b)
	b.checkImages(map[string]v1.ImageIndex{":1": nil, at(deleted): nil, at(untagged): untagged, ":2": sharing})
	b.waitFor(blobPath("team/app", must(must(deleted.Image(children[1].Digest)).ConfigName()).String()), "404")
}

func TestMountNeedsTheTargetProject(t *testing.T) {
	a, _, _ := newHosts(t)
	a.Private = true
	start(a)
	image := must(random.Image(1000, 1))
	check(remote.Write(ref(":1"), image, via(a)...))

	blob := must(image.ConfigName()).String()
	for _, c := range []struct{ login, from, to, want string }{
		{"", "team/app", "shop/web", "401"},
		{"nodes:pull@", "team/app", "shop/web", "403"},
		{"ci:ci@", "team/app", "shop/web", "201"},
		{"ci:ci@", "shop/web", "team/other", "403"},
	} {
		url := "https://" + c.login + "registry.test" + blobPath(c.to, "uploads/?mount="+blob+"&from="+c.from)
		if got := ask(balancer(a), "POST", url); !strings.HasPrefix(got, c.want) {
			t.Errorf("POST %s: %s; want %s", url, got, c.want)
		}
	}
}

func TestAccess(t *testing.T) {
	open, private, _ := newHosts(t)
	private.Private = true
	start(open, private)
	pushed(":1", private)
	must(remote.Get(ref(":1"), remote.WithTransport(balancer(open))))

	for _, c := range []struct {
		at                        *host
		login, method, path, want string
	}{
		{open, "", "GET", "manifests/1", "200"},
		{open, "", "POST", "blobs/uploads/", "401"},
		{open, "", "DELETE", "manifests/1", "401"},
		{open, "admin:wrong@", "PUT", "manifests/1", "401"},
		{open, "admin:secret@", "PUT", "manifests/1", "400"},
		{private, "", "GET", "manifests/1", "401"},
		{private, "nobody:@", "GET", "tags/list", "401"},
		{private, "nodes:pull@", "GET", "manifests/1", "200"},
		{private, "nodes:pull@", "DELETE", "manifests/1", "403"},
	} {
		got := ask(balancer(c.at), c.method, "https://"+c.login+"registry.test/v2/team/app/"+c.path)
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s %s%s %s: %s; want %s", c.method, c.login, c.at.Host, c.path, got, c.want)
		}
	}

	for _, c := range []struct {
		ca         pki.KeyPair
		name, want string
	}{{open.ca, PeerName, "200"}, {open.ca, "worker", "403"}, {newCA(), PeerName, "403"}} {
		by := balancer(private)
		by.TLSClientConfig.Certificates = []tls.Certificate{must(tls.X509KeyPair(issue(c.ca, c.name)))}
		if got := ask(by, "GET", "https://"+PeerName+"/v2/"); !strings.HasPrefix(got, c.want) {
			t.Errorf("a peer called %s: %s; want %s", c.name, got, c.want)
		}
	}
}
