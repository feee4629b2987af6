package e2e

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestWorkflows runs the scripts of the weekly and release workflows on a disposable machine, against local servers.
func TestWorkflows(t *testing.T) {
	r := newWorkflowRunner(t)
	r.shell(t, "mkdir dist; tar -C bin -c kubewright | gzip -1 >dist/"+workflowArchive+
		"; cd dist; sha256sum "+workflowArchive+" >SHA256SUMS")
	t.Run("refusal", r.testRefusal)
	t.Run("gate", r.testGate)
	t.Run("build", r.testBuild)
	t.Run("pull", r.testPull)
	t.Run("publish", r.testPublish)
	t.Run("upstream", r.testUpstream)
}

const workflowArchive = "kubewright_1.0.0_linux_" + runtime.GOARCH + ".tar.gz"

func (r workflowRunner) testRefusal(t *testing.T) {
	const refusal = "set KUBEWRIGHT_DISPOSABLE_HOST=yes"
	for script := range strings.FieldsSeq(r.shell(t, "ls hack/ci/*.sh")) {
		r.fails(t, workflowStep{Run: script}, refusal, "CI=true", "GITHUB_ACTIONS=true")
		r.fails(t, workflowStep{Run: script}, refusal, "KUBEWRIGHT_DISPOSABLE_HOST=no")
		r.fails(t, workflowStep{Run: "cd hack; ../" + script}, "common.bash")
	}
	r.shell(t, "systemctl is-active containerd; command -v docker; grep -x old ~/.ssh/id_ed25519")
}

// testGate checks that a shard of the gate gets the store that another job has built. Its Makefile is a stub.
func (r workflowRunner) testGate(t *testing.T) {
	const record = "$(XDG_DATA_HOME)/kubewright/bundles/record"
	r.shell(t, `printf 'test-bundles:; @echo built >`+record+`\ntest-gate:; @cat `+record+
		`; echo $(SHARD); exit $(CODE)\n' >Makefile`)
	gate := workflowScripts(t, "weekly", "gate")[0]
	gate.Env["TARGET"] = "test-gate SHARD=2/4"
	gate.Env["XDG_DATA_HOME"] = runnerWorkspace + "/shard"
	r.fails(t, gate, "bundles.tar")
	r.passes(t, workflowScripts(t, "weekly", "bundles")[0], "XDG_DATA_HOME="+runnerWorkspace+"/builder")
	mentions(t, r.passes(t, gate), "built", "2/4")
	r.fails(t, gate, "test-gate", "CODE=1")
}

func (r workflowRunner) testBuild(t *testing.T) {
	r.shell(t, "mkdir -p bin/release/linux/amd64; ln bin/kubewright bin/release/linux/amd64")
	check := workflowScripts(t, "release", "build")[0]
	r.passes(t, check, "GITHUB_REF_NAME="+versionOf(t, kubewright).Version)
	r.fails(t, check, "but the tag is "+testTag, "GITHUB_REF_NAME="+testTag)
}

// stubReleases returns a stub of every supported release, the newest first, and then of every offered patch.
func stubReleases(t *testing.T) []pulltest.Release {
	t.Helper()
	releases, err := build.Releases("../../distro")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range slices.Clone(releases) {
		if r.NewestPatch != "" {
			r.Components = maps.Clone(r.Components)
			r.Components["kubernetes"] = build.Version{Version: r.NewestPatch}
			releases = append(releases, r)
		}
	}
	return lists.Map(releases, func(r build.Release) pulltest.Release { return pulltest.Stub(r, runtime.GOARCH) })
}

func (r workflowRunner) testPull(t *testing.T) {
	releases := stubReleases(t)
	pull := workflowScripts(t, "release", "pull")[0]
	pull.Env["PROGRAM"] = "linux_" + runtime.GOARCH
	pull.Env["PLATFORM"] = "linux/" + runtime.GOARCH
	pull.Env["XDG_DATA_HOME"] = runnerWorkspace + "/stubs"

	incomplete, flags := r.withUpstream(t, releases[1:]...)
	incomplete.fails(t, pull, "If upstream has not published it", flags)

	complete, flags := r.withUpstream(t, releases...)
	complete.passes(t, pull, flags)
	stored := r.passes(t, workflowStep{"./kubewright bundle list", pull.Env})
	for _, release := range releases {
		mentions(t, stored, release.Versions["kubernetes"])
	}
}

// serveReleaseAPI starts an HTTP proxy that itself answers the requests of "gh release create". The function returns
// the writes since its last call.
func serveReleaseAPI(t *testing.T) (url string, writes func() string) {
	const api, releases = "http://api.github.localhost", "/repos/example/kubewright/releases"
	var mu sync.Mutex
	var log strings.Builder
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()

		body, _ := io.ReadAll(r.Body) // gh reports a broken connection
		w.Header().Set("Content-Type", "application/json")
		switch r.Method + " " + r.URL.Path {
		case "POST /graphql": // the query for the tag
			fmt.Fprint(w, `{"data": {"repository": {"ref": {"id": "1"}}}}`)
		case "POST " + releases, "PATCH " + releases + "/1":
			fmt.Fprintln(&log, string(body))
			fmt.Fprintf(w, `{"url": "%s/1", "upload_url": "%[1]s/1/assets{?name,label}"}`, api+releases)
		case "POST " + releases + "/1/assets":
			fmt.Fprintln(&log, r.URL.Query().Get("name"))
			fmt.Fprint(w, "{}")
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL, func() string {
		mu.Lock()
		defer mu.Unlock()
		defer log.Reset()
		return log.String()
	}
}

func (r workflowRunner) testPublish(t *testing.T) {
	api, writes := serveReleaseAPI(t)
	r = r.reaching(api)
	publish := workflowScripts(t, "release", "publish")[0]
	// gh uses plain HTTP for this host
	publish.Env["GH_HOST"] = "github.localhost"
	publish.Env["HTTP_PROXY"] = api
	publish.Env["GH_REPO"] = "example/kubewright"
	publish.Env["GH_TOKEN"] = "test"

	for tag, prerelease := range map[string]string{"v1.0.0": "false", "v1.0.0-rc.1": "true"} {
		r.passes(t, publish, "GITHUB_REF_NAME="+tag)
		mentions(t, writes(), `"tag_name":"`+tag+`"`, `"prerelease":`+prerelease, workflowArchive, "SHA256SUMS",
			`"draft":false`)
	}

	r.shell(t, "echo >>dist/"+workflowArchive)
	r.fails(t, publish, "did NOT match", "GITHUB_REF_NAME=v1.0.0")
	if got := writes(); got != "" {
		t.Errorf("a damaged release was published:\n%s", got)
	}
}

func (r workflowRunner) testUpstream(t *testing.T) {
	r, flags := r.withUpstream(t, repackedWithStubs(t))
	for _, step := range workflowScripts(t, "weekly", "upstream") {
		if image := step.Env["IMAGE"]; image != "" {
			r.put(t, map[string]string{"image.tar": agnhostArchive(t, image)})
			r.shell(t, "sudo ctr --namespace k8s.io images import image.tar")
		}
		testlog.Print(t, r.passes(t, step, flags, "SCAN_FLAGS=--db advisories"))
	}
	mentions(t, r.shell(t, "kubectl get job client"), "Complete")
	r.shell(t, "test ! -e /usr/bin/docker; test ! -e /usr/bin/containerd")
}

// repackedWithStubs returns the newest built bundle as a release. The optional components, which the workflow pulls
// but does not start, are stubs.
func repackedWithStubs(t *testing.T) pulltest.Release {
	t.Helper()
	built := showJSON(t)
	stubs := stubReleases(t)[0]
	working := repacked(t, built)
	return pulltest.Release{
		Versions: stubs.Versions,
		Binary: func(name string) []byte {
			if slices.Contains([]string{"helm", "registry", "LICENSE"}, name) {
				return stubs.Binary(name)
			}
			return working.Binary(name)
		},
		Image: func(name string) (any, [][]byte) {
			if part, _ := built.Image(path.Base(name)); working.Versions[part.Component] == "" {
				return stubs.Image(name)
			}
			return working.Image(name)
		},
	}
}

// agnhostArchive returns a file with an image that holds only upstream's agnhost.
func agnhostArchive(t *testing.T, reference string) string {
	t.Helper()
	dir := t.TempDir()
	compileUpstream(t, "build", "-o", dir+"/", "./agnhost")
	layer := must(t, "tar", "-C", dir, "-c", "agnhost")
	tag, err := name.NewTag(reference)
	if err != nil {
		t.Fatal(err)
	}

	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{Architecture: runtime.GOARCH, OS: "linux",
		RootFS: v1.RootFS{Type: "layers"}, Config: v1.Config{Entrypoint: []string{"/agnhost"}}})
	if err == nil {
		image, err = mutate.AppendLayers(image, static.NewLayer([]byte(layer), types.DockerUncompressedLayer))
	}
	if err == nil {
		err = tarball.WriteToFile(dir+"/image.tar", tag, image)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir + "/image.tar"
}
