package cli

import (
	"bytes"
	"encoding/json"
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

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/push"
)

// platformStore returns a store with v1.2.3 for each build, such as "arm64" or "arm64 rebuilt". Each bundle has the
// images one:1 and deep/two:1, whose author is the build. The images of "arm64 mislabeled" claim to be for amd64.
func platformStore(t *testing.T, builds ...string) string {
	t.Helper()
	s, err := bundle.Open(filepath.Join(t.TempDir(), "store"))
	if err != nil {
		t.Fatal(err)
	}
	release, err := s.Add(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer release()

	put := func(mediaType types.MediaType, content any) v1.Descriptor {
		b, err := json.Marshal(content)
		if err != nil {
			t.Fatal(err)
		}
		digest, size, err := s.Put(bytes.NewReader(b))
		if err != nil {
			t.Fatal(err)
		}
		return v1.Descriptor{MediaType: mediaType, Digest: digest, Size: size}
	}

	for _, build := range builds {
		arch := strings.Fields(build)[0]
		claimed := arch
		if build == "arm64 mislabeled" {
			claimed = "amd64"
		}

		index := v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Annotations: map[string]string{
			bundle.VersionAnnotation: "v1.2.3", bundle.PlatformAnnotation: "linux/" + arch}}
		for _, image := range []string{"registry.example/one:1", "registry.example/deep/two:1"} {
			d := put(types.OCIManifestSchema1, v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1,
				Config: put(types.OCIConfigJSON, v1.ConfigFile{OS: "linux", Architecture: claimed, Author: build}),
				Layers: []v1.Descriptor{put(types.OCILayerZStd, image+build)}})
			d.Platform = &v1.Platform{OS: "linux", Architecture: arch}
			d.Annotations = map[string]string{bundle.RefNameAnnotation: image}
			index.Manifests = append(index.Manifests, d)
		}

		if _, err := s.Publish(t.Context(), put(types.OCIImageIndex, index)); err != nil {
			t.Fatal(err)
		}
	}
	return s.Dir()
}

// runBundle runs a bundle command on a store.
func runBundle(store, command string) (stdout, stderr string, err error) {
	root := newRoot(dependencies{})
	root.SetArgs(append(strings.Fields("bundle "+command), "--store", store))
	var out, errOut strings.Builder
	root.SetOut(&out)
	root.SetErr(&errOut)
	err = root.Execute()
	return out.String(), errOut.String(), err
}

func TestCommandsWithTwoPlatforms(t *testing.T) {
	t.Chdir(t.TempDir())
	store := platformStore(t, "arm64", "amd64")
	const note = "Using the bundle for linux/amd64. The store also has v1.2.3 for linux/arm64"
	for _, c := range []struct{ command, stdout, stderr string }{
		{"list", "linux/arm64", ""},
		{"verify", "2 bundles", ""},
		{"show", "v1.2.3 for linux/amd64", note},
		{"show 1.2.3 --output json", `"platform": "linux/amd64"`, note},
		{"show --platform linux/arm64", "v1.2.3 for linux/arm64", ""},
		{"export v1.2.3 --platform linux/arm64", "kubewright-v1.2.3-linux-arm64.tar.zst", ""},
		{"export", "kubewright-v1.2.3-linux-amd64-linux-arm64.tar.zst", ""},
	} {
		stdout, stderr, err := runBundle(store, c.command)
		if err != nil || !strings.Contains(stdout, c.stdout) || strings.Contains(stderr, note) != (c.stderr != "") {
			t.Errorf("%s: %v; want %q and %q in:\n%s%s", c.command, err, c.stdout, c.stderr, stdout, stderr)
		}
	}

	if _, stderr, _ := runBundle(store, "unpack v1.2.3 programs root"); !strings.Contains(stderr, note) {
		t.Errorf("unpack does not name its platform: %q", stderr)
	}
	for _, command := range []string{"show v1.2.4", "export --platform linux/s390x", "export v1.2.4"} {
		if _, _, err := runBundle(store, command); err == nil || !strings.Contains(err.Error(), "does not contain") {
			t.Errorf("%s: %v", command, err)
		}
	}

	other := filepath.Join(t.TempDir(), "store")
	if _, _, err := runBundle(other, "import kubewright-v1.2.3-linux-amd64-linux-arm64.tar.zst"); err != nil {
		t.Fatal(err)
	}
	want, _, _ := runBundle(store, "list")
	if got, _, err := runBundle(other, "list"); got != want {
		t.Errorf("after export and import: %v\n%swant\n%s", err, got, want)
	}
}

// testRegistry starts a registry on loopback and returns its address. A request for which intercept returns true does
// not reach the registry.
func testRegistry(t *testing.T, intercept func(http.ResponseWriter, *http.Request) bool) string {
	t.Helper()
	t.Setenv("HOME", t.TempDir()) // no saved credentials
	t.Setenv("DOCKER_CONFIG", os.Getenv("HOME"))
	next := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if intercept == nil || !intercept(w, r) {
			next.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// pulledBuilds returns the descriptor of the tag k8s/one:1, and the builds that a client gets from it.
func pulledBuilds(t *testing.T, host string) (*remote.Descriptor, string) {
	t.Helper()
	tag, err := name.NewTag(host + "/k8s/one:1")
	if err != nil {
		t.Fatal(err)
	}

	var d *remote.Descriptor
	var builds []string
	for _, arch := range []string{"amd64", "arm64"} {
		if d, err = remote.Get(tag, remote.WithPlatform(v1.Platform{OS: "linux", Architecture: arch})); err != nil {
			t.Fatal(err)
		}
		image, err := d.Image()
		if err != nil {
			t.Fatal(err)
		}
		config, err := image.ConfigFile()
		if err != nil {
			t.Fatal(err)
		}
		builds = append(builds, config.Author)
	}
	return d, strings.Join(slices.Compact(builds), ", ")
}

func TestPushPlatforms(t *testing.T) {
	type step struct{ store, flags, want string }
	digests := map[string]v1.Hash{} // by builds
	for title, steps := range map[string][]step{
		"one platform": {{"amd64", "", "amd64"}, {"amd64 rebuilt", "", "amd64 rebuilt"}},
		"both at once": {{"amd64,arm64", "", "amd64, arm64"}, {"amd64,arm64", "", "amd64, arm64"}},
		"one after the other": {
			{"amd64,arm64", "--platform linux/arm64", "arm64"},
			{"amd64", "", "amd64, arm64"},
			{"arm64 rebuilt", "", "amd64, arm64 rebuilt"},
		},
	} {
		t.Run(title, func(t *testing.T) {
			host := testRegistry(t, nil)
			for _, s := range steps {
				stdout, _, err := runBundle(platformStore(t, strings.Split(s.store, ",")...),
					"push http://"+host+"/k8s --output json "+s.flags)
				var out struct{ Images []push.Image }
				if err != nil || json.Unmarshal([]byte(stdout), &out) != nil || len(out.Images) != 2 {
					t.Fatalf("bundle push for %+v returned %v; want JSON with 2 images, got\n%s", s, err, stdout)
				}

				d, builds := pulledBuilds(t, host)
				platforms := strings.Count(s.want, ",") + 1
				if builds != s.want ||
					d.MediaType.IsIndex() != (platforms > 1) ||
					(platforms > 1 && bytes.Count(d.Manifest, []byte(`"digest"`)) != platforms) {
					t.Errorf("%+v: the tag has %s:\n%s", s, builds, d.Manifest)
				}

				if i := out.Images[0]; i.Digest != d.Digest.String() || len(i.Platforms) != platforms ||
					i.Source != "registry.example/one:1" || i.Target != host+"/k8s/one:1" {
					t.Errorf("%+v: the output is %+v, but the tag has digest %s", s, i, d.Digest)
				}
				if earlier, found := digests[builds]; found && earlier != d.Digest {
					t.Errorf("the digest for %s depends on the order of pushes", builds)
				}
				digests[builds] = d.Digest
			}
		})
	}
}

func TestPushWithWrongArchitectureInImage(t *testing.T) {
	for _, order := range [][]string{{"amd64", "arm64 mislabeled"}, {"arm64 mislabeled", "amd64"}} {
		host := testRegistry(t, nil)
		for _, build := range order {
			if _, _, err := runBundle(platformStore(t, build), "push http://"+host+"/k8s"); err != nil {
				t.Fatal(err)
			}
		}
		if _, builds := pulledBuilds(t, host); builds != "amd64, arm64 mislabeled" {
			t.Errorf("after pushing %q, the tag has %s", order, builds)
		}
	}
}

func TestPushWhenTheTagIsUnreadable(t *testing.T) {
	for _, c := range []struct {
		status              int
		arch, says, remains string
	}{
		{http.StatusBadRequest, "amd64", "cannot read the tag to keep its other platforms: ", "amd64, arm64"},
		{http.StatusForbidden, "arm64", "permission to pull", "amd64, arm64"},
		{http.StatusForbidden, "amd64", "permission to pull", "amd64, arm64"},
	} {
		var failing atomic.Bool
		host := testRegistry(t, func(w http.ResponseWriter, r *http.Request) bool {
			fails := failing.Load() && r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/manifests/")
			if fails {
				w.WriteHeader(c.status)
			}
			return fails
		})
		if _, _, err := runBundle(platformStore(t, "amd64", "arm64"), "push http://"+host+"/k8s"); err != nil {
			t.Fatal(err)
		}

		failing.Store(true)
		_, said, err := runBundle(platformStore(t, c.arch+" rebuilt"), "push http://"+host+"/k8s")
		failing.Store(false)
		if err != nil {
			said = err.Error()
		}
		if _, builds := pulledBuilds(t, host); builds != c.remains || !strings.Contains(said, c.says) {
			t.Errorf("%+v: the tag has %s, and the command said: %s", c, builds, said)
		}
	}
}

// Amazon ECR does not create repositories on push.
func TestPushListsTheRequiredRepositories(t *testing.T) {
	host := testRegistry(t, func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v2/" {
			http.Error(w, `{"errors":[{"code":"NAME_UNKNOWN","message":"no such repository"}]}`, http.StatusNotFound)
		}
		return r.URL.Path != "/v2/"
	})
	_, _, err := runBundle(platformStore(t, "amd64", "arm64"), "push http://"+host+"/k8s")
	if err == nil || !strings.HasSuffix(err.Error(), ":\n  k8s/deep/two\n  k8s/one") {
		t.Errorf("pushing: %v", err)
	}
}

// A Harbor that is configured with its IP address sends logins there, even if the client used its name.
func TestPushAdvisesTheAddressOfTheTokenServer(t *testing.T) {
	host := testRegistry(t, func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Path == "/token":
			_, _ = io.WriteString(w, `{"token":"t"}`)
		case r.Header.Get("Authorization") != "Bearer t":
			w.Header().Set("WWW-Authenticate",
				`Bearer realm="http://`+strings.Replace(r.Host, "localhost", "127.0.0.1", 1)+`/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			return false
		}
		return true
	})

	store := platformStore(t, "amd64")
	advised := "http://" + host + "/k8s"
	_, _, err := runBundle(store, "push "+strings.Replace(advised, "127.0.0.1", "localhost", 1))
	if err == nil || !strings.Contains(err.Error(), "Push to "+advised+",") {
		t.Errorf("pushing by name: %v", err)
	}
	if _, _, err := runBundle(store, "push "+advised); err != nil {
		t.Errorf("following the advice: %v", err)
	}
}
