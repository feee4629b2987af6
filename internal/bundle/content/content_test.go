package content

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

const archive = "\x1f\x8b a chart"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newStore(t *testing.T) *bundle.Store {
	t.Helper()
	t.Setenv("HOME", t.TempDir()) // no saved credentials
	t.Setenv("DOCKER_CONFIG", os.Getenv("HOME"))
	t.Setenv("HELM_CONFIG_HOME", filepath.Join(os.Getenv("HOME"), "helm"))
	t.Setenv("HELM_REGISTRY_CONFIG", "")
	s, err := bundle.Open(filepath.Join(t.TempDir(), "store"))
	check(t, err)
	return s
}

func TestParseReference(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("a", 64)
	id := strings.Repeat("a", 64)
	long := strings.Repeat("a", 300)
	for image, want := range map[string]string{
		"nginx":                       "docker.io/library/nginx:latest",
		"bitnami/redis:7":             "docker.io/bitnami/redis:7",
		"index.docker.io/nginx:1":     "docker.io/library/nginx:1",
		"localhost/a:1":               "localhost/a:1",
		"192.0.2.1:5000/a/b__c-d:V_1": "192.0.2.1:5000/a/b__c-d:V_1",
		"quay.io/a:1" + digest:        "quay.io/a" + digest,
		"{{ .Image }}":                "", "a/../b": "", "Nginx": "", "a@sha256:12": "", "a:\x1b": "", "": "",

		// ParseNormalizedNamed has other results for these.
		id:                    "docker.io/library/" + id + ":latest",
		"r.test/" + long:      "r.test/" + long + ":latest",
		"r.test./a:1":         "r.test./a:1",
		"my_r.test/a:1":       "",
		"a@sha512:" + id + id: "",
	} {
		if ref, err := parseReference(image); (err != nil) != (want == "") || (err == nil && ref.String() != want) {
			t.Errorf("%q: got %q, %v; want %q", image, ref, err, want)
		}
	}
}

func FuzzParseReference(f *testing.F) {
	f.Add("localhost:1/a/b:c@sha256:" + strings.Repeat("a", 64))
	f.Fuzz(func(t *testing.T, image string) {
		ref, err := parseReference(image)
		if err != nil || len(ref.String()) > maxReference {
			return
		}
		if again, err := parseReference(ref.String()); err != nil || again.String() != ref.String() {
			t.Errorf("%q became %q, and then %q, %v", image, ref, again, err)
		}
	})
}

func FuzzFindVersion(f *testing.F) {
	f.Add([]byte("entries: {web: [{version: 1.0.0, urls: [a]}]}"))
	f.Fuzz(func(t *testing.T, content []byte) {
		index, _ := parseIndex(content)
		if entry, err := index.findVersion("web", "1.0.0"); err == nil && len(entry.URLs) == 0 {
			t.Error("the entry has no URL")
		}
	})
}

func TestFindUses(t *testing.T) {
	got, err := renderedUses([]byte(`---
# only a comment
---
kind: CronJob
spec: {jobTemplate: {spec: {template: {spec: {
  initContainers: [{image: init}], containers: [{image: main, imagePullPolicy: Always}],
  volumes: [{image: {reference: data}}, {emptyDir: {}}]}}}}}
---
kind: Custom
spec: {image: ignored, pools: [{containers: [{image: agent}, 1], tolerations: [{operator: Exists}]}]}
---
kind: CustomResourceDefinition
default: {containers: [{image: example}]}
`))
	want := []imageUse{{Image: "init"}, {Image: "main", Policy: "Always"}, {Image: "data"},
		{Image: "agent", ControlPlanes: true}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

// helmRepository serves a repository with TLS and a login. It returns its URL, its entry in the cluster file, and the
// number of requests.
func helmRepository(t *testing.T) (string, cluster.Registry, *atomic.Int32) {
	t.Helper()
	elsewhere := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the login was sent to another server")
		}
		fmt.Fprint(w, archive)
	}))
	t.Cleanup(elsewhere.Close)

	index := fmt.Sprintf(`entries:
  web:
  - {version: v1.0.0, digest: %x, urls: [files/web.tgz]}
  - {version: 2.0.0, digest: abcd, urls: [files/web.tgz]}
  - {version: 3.0.0, urls: [files/huge.tgz]}
  - {version: 4.0.0, urls: [files/moved.tgz]}
  - {version: 5.0.0, urls: [files/slow.tgz]}
  - {version: 6.0.0, urls: [index.yaml]}
  - {version: 7.0.0, urls: ["files/missing.tgz?signature=secret"]}
  - {version: 8.0.0+up4, urls: [files/web.tgz]}
`, sha256.Sum256([]byte(archive)))

	var requests atomic.Int32
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if _, password, _ := r.BasicAuth(); password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}

		switch r.URL.Path {
		case "/charts/index.yaml":
			fmt.Fprint(w, index)
		case "/charts/files/web.tgz":
			fmt.Fprint(w, archive)
		case "/charts/files/huge.tgz":
			_, _ = w.Write(make([]byte, maxChart+1))
		case "/charts/files/moved.tgz":
			http.Redirect(w, r, elsewhere.URL, http.StatusFound)
		case "/charts/files/slow.tgz":
			<-r.Context().Done()
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL + "/charts", cluster.Registry{Password: "secret",
		Registry: v1alpha1.Registry{Host: s.Listener.Addr().String(),
			Credentials: &v1alpha1.Credentials{Username: "u"}},
		CAs: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})}, &requests
}

// prepareChart prepares a cluster with one chart, and returns the chart and the warnings.
func prepareChart(t *testing.T, p Preparation, chart v1alpha1.Chart, r ...cluster.Registry) (application.Chart,
	[]string) {
	t.Helper()
	var warnings []string
	p.Command = "kubewright bundle collect"
	p.Warn = func(m string) { warnings = append(warnings, m) }
	c := &cluster.Cluster{Cluster: &v1alpha1.Cluster{Name: "demo"}, Registries: r,
		Applications: application.Set{Charts: []application.Chart{{Chart: chart}}}}
	p.Prepare(t.Context(), c)
	if c.Applications.Collected != nil {
		t.Errorf("a cached chart counts as a collection: %v", c.Applications.Collected)
	}
	return c.Applications.Charts[0], warnings
}

func TestFetchFromRepository(t *testing.T) {
	address, settings, requests := helmRepository(t)
	p := Preparation{Store: newStore(t), Fetch: FetchTimeout}
	web := func(version string) v1alpha1.Chart {
		return v1alpha1.Chart{Name: "a", Chart: "web", Repository: address, Version: version}
	}
	if got, _ := prepareChart(t, Preparation{Store: p.Store}, web("1.0.0"), settings); got.Archive != nil ||
		got.Err != nil || requests.Load() > 0 {
		t.Errorf("without fetching: %v after %d requests", got, requests.Load())
	}

	anonymous := settings
	anonymous.Credentials = nil
	if got, _ := prepareChart(t, p, web("1.0.0"), anonymous); !strings.Contains(fmt.Sprint(got.Err), "credentials") {
		t.Errorf("without a login: %v", got.Err)
	}

	for version, want := range map[string]string{"1.0.0": "", "2.0.0": "verification failed", "3.0.0": "16 MiB",
		"4.0.0": "", "6.0.0": "not a gzipped archive", "7.0.0": "HTTP 404", "9.0.0": "other versions: v1.0.0",
		"v2.0.0": "set chart to its path", "8.0.0": "set version: 8.0.0+up4"} {
		got, _ := prepareChart(t, p, web(version), settings)
		text := fmt.Sprint(got.Err)
		if (want == "" && (got.Err != nil || string(got.Archive) != archive)) ||
			!strings.Contains(text, want) ||
			(want != "" && (got.Archive != nil || !strings.Contains(text, `"kubewright bundle collect"`))) ||
			strings.Contains(text, "secret") {
			t.Errorf("%s: %d bytes, %v; want %q", version, len(got.Archive), got.Err, want)
		}
	}

	before := requests.Load()
	if got, _ := prepareChart(t, p, web("1.0.0")); string(got.Archive) != archive || requests.Load() != before {
		t.Errorf("the chart did not come from the store: %v", got.Err)
	}
	p.Fetch = 200 * time.Millisecond
	if got, _ := prepareChart(t, p, web("5.0.0"), settings); !strings.Contains(fmt.Sprint(got.Err), "timed out") {
		t.Errorf("a server that hangs: %v", got.Err)
	}
}

func TestChartsShareTheirIndex(t *testing.T) {
	address, settings, requests := helmRepository(t)
	c := &cluster.Cluster{Cluster: &v1alpha1.Cluster{Name: "demo"}, Registries: []cluster.Registry{settings}}
	for _, version := range []string{"1.0.0", "4.0.0"} {
		c.Applications.Charts = append(c.Applications.Charts,
			application.Chart{Chart: v1alpha1.Chart{Chart: "web", Repository: address, Version: version}})
	}

	warn := func(m string) { t.Errorf("Prepare() warned %q; want no warning", m) }
	Preparation{Store: newStore(t), Fetch: FetchTimeout, Warn: warn}.Prepare(t.Context(), c)
	for _, chart := range c.Applications.Charts {
		check(t, chart.Err)
	}

	if got := requests.Load(); got != 3 {
		t.Errorf("got %d requests, want one for the index and one for each archive", got)
	}
}

func TestFetchWithUnwritableStore(t *testing.T) {
	address, settings, _ := helmRepository(t)
	store := newStore(t)
	check(t, os.Symlink("missing/store", store.Dir())) // permissions would not stop root
	got, warnings := prepareChart(t, Preparation{Store: store, Fetch: FetchTimeout},
		v1alpha1.Chart{Chart: "web", Repository: address, Version: "1.0.0"}, settings)
	if got.Err != nil || string(got.Archive) != archive || len(warnings) != 1 {
		t.Errorf("got %v, with the warnings %q", got.Err, warnings)
	}
}

func TestFetchFromRegistry(t *testing.T) {
	store := newStore(t)
	var locked atomic.Bool
	next := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); locked.Load() && password != "secret" {
			w.Header().Set("WWW-Authenticate", "Basic")
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	}))
	defer s.Close()

	host := s.Listener.Addr().String()
	artifact, err := mutate.AppendLayers(empty.Image, static.NewLayer([]byte(archive), bundle.ChartArchive))
	check(t, err)
	tag, err := name.NewTag(host + "/charts/web:1.0.0_build")
	check(t, err)
	check(t, remote.Write(tag, artifact))
	locked.Store(true)
	p := Preparation{Store: store, Fetch: FetchTimeout}
	chart := v1alpha1.Chart{Chart: "oci://" + host + "/charts/web", Version: "1.0.0+build"}
	if got, _ := prepareChart(t, p, chart); !strings.Contains(fmt.Sprint(got.Err), "401") {
		t.Errorf("without a login: %v", got.Err)
	}

	logins, err := json.Marshal(map[string]any{
		"auths": map[string]any{host: map[string][]byte{"auth": []byte("u:secret")}}})
	check(t, err)
	check(t, os.WriteFile(filepath.Join(os.Getenv("DOCKER_CONFIG"), "config.json"), logins, 0o600))
	if got, _ := prepareChart(t, p, chart); !bytes.Equal(got.Archive, []byte(archive)) {
		t.Errorf("with Docker's login: %v", got.Err)
	}

	p.Store = newStore(t) // also forgets Docker's login
	helmLogins := filepath.Join(os.Getenv("HELM_CONFIG_HOME"), "registry", "config.json")
	check(t, os.MkdirAll(filepath.Dir(helmLogins), 0o700))
	check(t, os.WriteFile(helmLogins, logins, 0o600))
	if got, _ := prepareChart(t, p, chart); !bytes.Equal(got.Archive, []byte(archive)) {
		t.Errorf("with Helm's login: %v", got.Err)
	}
}

func TestFetchChartBehindAnIndex(t *testing.T) {
	s := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer s.Close()

	host := s.Listener.Addr().String()
	image, err := mutate.AppendLayers(empty.Image, static.NewLayer([]byte("\x1f\x8b files"), types.OCILayer))
	check(t, err)
	artifact, err := mutate.AppendLayers(empty.Image, static.NewLayer([]byte(archive), bundle.ChartArchive))
	check(t, err)
	tag, err := name.NewTag(host + "/web:1.0.0")
	check(t, err)
	check(t, remote.WriteIndex(tag,
		mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: image}, mutate.IndexAddendum{Add: artifact})))

	p := Preparation{Store: newStore(t), Fetch: FetchTimeout}
	got, _ := prepareChart(t, p, v1alpha1.Chart{Chart: "oci://" + host + "/web", Version: "1.0.0"})
	if !bytes.Equal(got.Archive, []byte(archive)) {
		t.Errorf("the chart is %q, %v; want %q", got.Archive, got.Err, archive)
	}
}

func TestStalledDownload(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	defer s.Close()

	transport := Access{}.transport("", true)
	transport.stall = 100 * time.Millisecond
	response, err := (&http.Client{Transport: transport}).Get(s.URL)
	if err == nil {
		_, err = io.ReadAll(response.Body)
		_ = response.Body.Close()
	}
	if !strings.Contains(fmt.Sprint(err), "no data for 100ms") {
		t.Errorf("reading from a stalled server = %v; want an error with %q", err, "no data for 100ms")
	}
}

func TestCollectedFollowsTheFile(t *testing.T) {
	entry := func(name, image string, err error) application.Manifest {
		return application.Manifest{Manifest: v1alpha1.Manifest{Name: name, Images: []string{image}}, Err: err}
	}
	contents := bundle.Contents{Inputs: inputs(application.Set{Manifests: []application.Manifest{
		entry("same", "a", nil), entry("changed", "b", nil), entry("broken", "c", nil), entry("removed", "d", nil)}})}
	for _, user := range []string{"same", "changed", "broken", "removed"} {
		contents.Images = append(contents.Images, bundle.CollectedImage{Name: user, Users: []string{user}})
	}

	got := collected(contents, application.Set{Manifests: []application.Manifest{entry("same", "a", nil),
		entry("changed", "x", nil), entry("broken", "", errors.New("typo")), entry("added", "e", nil)}})
	if len(got.Images) != 3 || got.Images[2].Name != "broken" ||
		!slices.Equal(got.Outdated, []string{"added", "changed"}) {
		t.Errorf("collected() = %+v; want 3 images, the last named broken, and added and changed outdated", got)
	}
}

func TestCollectionSurvivesAnotherCompressor(t *testing.T) {
	// An earlier release, built with Go 1.26, stored these contents for the fixture's chart.
	const stored = `{"cluster":"demo","images":[{"name":"r.test/a:1","users":["shop","web"]}],"inputs":{
		"shop":"sha256:1efb3905bd3341914360d9923d75eb95a4d9e390b97624c60a3c22d97fdca171",
		"web":"sha256:1d8fc6ceb1f94c6326d6d5483d258fcb2e179e9869325b245d105c2219bf69fd"}}`
	var earlier bundle.Contents
	check(t, json.Unmarshal([]byte(stored), &earlier))

	load := func(chart string) application.Set {
		set := application.Load(&v1alpha1.Cluster{Charts: []v1alpha1.Chart{{Name: "shop", Chart: chart}}},
			func(path string) string { return "../../cluster/application/testdata/stored/" + path }, nil, nil)
		check(t, set.Charts[0].Err)
		set.Manifests = []application.Manifest{{Manifest: v1alpha1.Manifest{Name: "web"}}}
		return set
	}
	current := earlier
	current.Inputs = inputs(load("shop-go1.26.tgz"))
	otherValues := load("shop")
	otherValues.Charts[0].MergedValues = []byte(`{"a":1}`)

	shop := []string{"shop"}
	for _, c := range []struct {
		name                   string
		contents               bundle.Contents
		set                    application.Set
		outdated, unverifiable []string
	}{
		{"earlier release, same archive", earlier, load("shop-go1.26.tgz"), nil, nil},
		{"earlier release, other compressor", earlier, load("shop"), nil, shop},
		{"other compressor", current, load("shop"), nil, nil},
		{"other values", current, otherValues, shop, nil},
	} {
		got := collected(c.contents, c.set)
		if len(got.Images) != 1 || !slices.Equal(got.Outdated, c.outdated) ||
			!slices.Equal(got.Unverifiable, c.unverifiable) {
			t.Errorf("%s: collected() = %+v; want 1 image, %q outdated and %q unverifiable", c.name, got, c.outdated,
				c.unverifiable)
		}
	}
}

func TestChartsSeeTheGivenAPIs(t *testing.T) {
	store := newStore(t)
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	check(t, os.WriteFile(bin+"/helm",
		[]byte("#!/bin/sh\ncase $* in *--api-versions=example.com/v1*) ;; *) exit 1; esac\n"), 0o700))
	o := Options{Cluster: "demo", Progress: func(string) {}, HideValues: func(m string, _ []byte) string { return m },
		Applications: application.Set{Charts: []application.Chart{{Chart: v1alpha1.Chart{Name: "a", Chart: "./a"}}}}}
	if _, err := Collect(t.Context(), store, o); !strings.Contains(fmt.Sprint(err), "pass --api-versions") {
		t.Errorf("without the API: %v", err)
	}
	o.APIVersions = []string{"example.com/v1"}
	_, err := Collect(t.Context(), store, o)
	check(t, err)
}

func TestDockerHubSettingsCoverItsAPIHost(t *testing.T) {
	mirrors, err := ParseMirrors([]string{"docker.io=https://mirror.example/hub"})
	check(t, err)
	a := Access{Mirrors: mirrors, Registries: []cluster.Registry{{Password: "secret",
		Registry: v1alpha1.Registry{Host: "docker.io", Credentials: &v1alpha1.Credentials{Username: "u"}}}}}
	r, err := a.repository("registry-1.docker.io/charts/web", authn.DefaultKeychain)
	check(t, err)
	if got := r.name.Name(); got != "mirror.example/hub/charts/web" {
		t.Errorf("got %s, want the mirror", got)
	}
	if a.login("registry-1.docker.io") == nil || a.login("mirror.example") != nil {
		t.Error("the login must go to Docker Hub, and only there")
	}
}
