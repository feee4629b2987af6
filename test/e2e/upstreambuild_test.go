package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// buildUpstream returns a directory with the binaries upstream and agnhost.
func buildUpstream(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	compileUpstream(t, "build", "-o", dir+"/", "./...")
	return dir
}

// compileUpstream runs "go build" or "go test" in test/upstream. It uses the same flags and environment as
// internal/bundle/build/compile.go, so that most packages are already in the build cache from the bundle build.
func compileUpstream(t *testing.T, command string, args ...string) {
	t.Helper()
	var places map[string]string
	if err := json.Unmarshal([]byte(must(t, "go", "env", "-json", "GOAUTH", "GOCACHE", "GOCACHEPROG", "GOINSECURE",
		"GOMODCACHE", "GONOPROXY", "GONOSUMDB", "GOPATH", "GOPRIVATE", "GOPROXY", "GOSUMDB", "GOTOOLCHAIN", "GOVCS")),
		&places); err != nil {
		t.Fatal(err)
	}

	start := time.Now()
	build := exec.CommandContext(t.Context(), "go", append([]string{command, "-C", "../upstream", "-trimpath",
		"-buildvcs=false", "-mod=readonly", noDWARF, "-ldflags=-s -w -buildid="}, args...)...)
	build.Env = append(slices.DeleteFunc(os.Environ(), regexp.MustCompile(`^(GO|CGO_)`).MatchString),
		"GOENV=off", "CGO_ENABLED=0", "LC_ALL=C")
	for setting, value := range places {
		build.Env = append(build.Env, setting+"="+value)
	}

	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("compiling in test/upstream: %v\n%s", err, out)
	}
	testlog.Printf(t, "%5.1fs  compiling %s in test/upstream", time.Since(start).Seconds(), args[len(args)-1])
}

// upstreamLayer is a script that writes a tar archive of the tools that the cases run in Pods: Debian packages,
// unpacked in $1, and the agnhost binary $2. Package scripts do not run, so it performs their necessary steps itself.
const upstreamLayer = `
sources=/etc/apt/sources.list.d/debian.sources
[ -s $sources ] || sources=/etc/apt/sources.list
mmdebstrap --mode=root --variant=extract \
	--include=base-files,bind9-dnsutils,coreutils,curl,dash,grep,libc-bin,netcat-openbsd '' "$1" $sources >&2
cd "$1"
ln -s nc.openbsd bin/nc
echo 'hosts: files dns' >etc/nsswitch.conf
cp "$2" agnhost
tar -c --exclude=./dev --exclude=./usr/share --exclude=./var/cache --exclude=./var/lib .`

// upstreamImages returns a directory with images.tar, which holds one image under all the names that the cases use.
func upstreamImages(t *testing.T, bin string) string {
	t.Helper()
	dir := t.TempDir()
	start := time.Now()
	layer := must(t, "sh", "-ec", upstreamLayer, "sh", filepath.Join(t.TempDir(), "root"),
		filepath.Join(bin, "agnhost"))
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		Architecture: runtime.GOARCH, OS: "linux", RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{Entrypoint: []string{"/agnhost"}, Cmd: []string{"pause"},
			Env: []string{"PATH=/usr/bin:/bin"}},
	})
	if err == nil {
		image, err = mutate.AppendLayers(image, static.NewLayer([]byte(layer), types.DockerUncompressedLayer))
	}
	if err != nil {
		t.Fatal(err)
	}

	used := regexp.MustCompile(`/e2e-test-images/(agnhost|glibc-dns-testing):`)
	images := map[name.Tag]v1.Image{}
	for reference := range strings.FieldsSeq(must(t, filepath.Join(bin, "upstream"), "-list-images")) {
		if used.MatchString(reference) {
			tag, err := name.NewTag(reference)
			if err != nil {
				t.Fatal(err)
			}
			images[tag] = image
		}
	}

	if err := tarball.MultiWriteToFile(filepath.Join(dir, "images.tar"), images); err != nil {
		t.Fatal(err)
	}
	testlog.Printf(t, "%5.1fs  making an image of %d MB with %d names", time.Since(start).Seconds(), len(layer)/1e6,
		len(images))
	return dir
}
