package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"github.com/kubewright/kubewright/internal/bundle"
)

// upstream is a fake Go module proxy in a local directory, which the go command is configured to use. It needs no
// network.
type upstream struct {
	t    *testing.T
	dir  string // root of the module proxy
	work string
}

func newUpstream(t *testing.T) *upstream {
	t.Helper()
	u := &upstream{t: t, dir: filepath.Join(t.TempDir(), "proxy"), work: t.TempDir()}
	t.Setenv("GOPROXY", "file://"+filepath.ToSlash(u.dir))
	t.Setenv("GONOSUMDB", "*")
	t.Setenv("GOMODCACHE", filepath.Join(u.work, "mod"))
	t.Cleanup(func() { // modules are read-only
		_ = filepath.WalkDir(u.work, func(path string, _ os.DirEntry, _ error) error { return os.Chmod(path, 0o700) })
	})
	return u
}

func write(t *testing.T, file, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(content),
		0o644)); err != nil {
		t.Fatal(err)
	}
}

// publish adds a module version with the given files to the proxy.
func (u *upstream) publish(mod, version string, files map[string]string) {
	u.t.Helper()
	src := u.t.TempDir()
	write(u.t, filepath.Join(src, "go.mod"), "module "+mod+"\n\ngo 1.26\n")
	for name, content := range files {
		write(u.t, filepath.Join(src, name), content)
	}

	at := filepath.Join(u.dir, mod, "@v")
	write(u.t, filepath.Join(at, version+".mod"), "module "+mod+"\n\ngo 1.26\n")
	write(u.t, filepath.Join(at, version+".info"), fmt.Sprintf(`{"Version":%q,"Time":"2026-01-02T03:04:05Z"}`, version))
	f, err := os.Create(filepath.Join(at, version+".zip"))
	if err != nil {
		u.t.Fatal(err)
	}
	defer f.Close()

	if err := zip.CreateFromDir(f, module.Version{Path: mod, Version: version}, src); err != nil {
		u.t.Fatal(err)
	}
}

// versionProgram returns the source of a program that prints the given version.
func versionProgram(version string) string {
	return "package main\n\nimport (\n\t\"os\"\n)\n\nvar Commit string\n\n" +
		"func main() { os.Stdout.WriteString(os.Args[0] + \" " + version + " \" + Commit + \"\\n\") }\n"
}

// distro writes a release with two components from the given version of example.com/thing: "one", a single program, and
// "many", a multi-call binary with two commands.
func (u *upstream) distro(dir, version string) {
	u.t.Helper()
	write(u.t, filepath.Join(dir, "v1.2.yaml"), fmt.Sprintf("kubernetes: v1.2.3\nplatforms: [%s]\ncomponents:\n"+
		"  one: {version: %[2]s, date: 2026-01-02T03:04:05Z, commit: \"0123456789012345678901234567890123456789\", "+
		"source: it is the newest}\n"+
		"  many: {version: %[2]s, date: 2026-01-02T03:04:05Z, source: it is the newest, kubeadm: 0.9.0}\n", platform(),
		version))
	write(u.t, filepath.Join(dir, "one", "component.yaml"),
		"module: example.com/thing\nlicence: MIT\nbuild: {ldflags: [\"-X main.Commit=${commit}\"]}\n"+
			"programs:\n- {name: one, package: example.com/thing/one, path: usr/bin/one, version: [--version], host: "+
			"true}\n"+
			"images:\n- {name: registry.example/one, tag: \"${version}\", programs: [one], entrypoint: [/usr/bin/one], "+
			"user: \"65532\"}\n")
	write(u.t, filepath.Join(dir, "many", "component.yaml"), "module: example.com/thing\nlicence: MIT\n"+
		"programs:\n- name: many\n  path: usr/bin/many\n  host: true\n  commands:\n"+
		"  - {name: first, package: example.com/thing/first, version: []}\n"+
		"  - {name: second, package: example.com/thing/second, version: []}\n"+
		"images:\n- {name: registry.example/first, tag: \"${number}\", programs: [many], links: {usr/bin/first: many}}\n")

	for name, tools := range map[string]string{"one": "tool example.com/thing/one\n",
		"many": "tool (\n\texample.com/thing/first\n\texample.com/thing/second\n)\n"} {
		mod := filepath.Join(dir, name)
		write(u.t, filepath.Join(mod, "go.mod"), "module distro.example/"+name+"\n\ngo 1.26\n\n"+tools+
			"\nrequire example.com/thing "+version+"\n")
		tools, err := newToolchain(u.t.Context(), platform(), mod)
		if err != nil {
			u.t.Fatal(err)
		}
		if err := tools.run(u.t.Context(), mod, false, os.Stderr, nil, "go", "mod", "tidy"); err != nil {
			u.t.Fatal(err)
		}
	}
}

func (u *upstream) thing(version string) {
	u.publish("example.com/thing", version, map[string]string{"one/main.go": versionProgram(version),
		"first/main.go": versionProgram(version), "second/main.go": versionProgram(version)})
}

func platform() string { return runtime.GOOS + "/" + runtime.GOARCH }

// build runs Build and returns the rebuilt components and the bundle digest.
func build(t *testing.T, dir, distro string) (built []string, digest string) {
	t.Helper()
	s, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Build(t.Context(), s, Options{Distro: distro, Platform: platform()})
	if err != nil {
		t.Fatal(err)
	}

	for _, b := range r.Built {
		if !b.Unchanged {
			built = append(built, b.Name)
		}
	}
	checkStore(t, dir)
	return built, r.Bundle.Digest
}

func checkStore(t *testing.T, dir string) {
	t.Helper()
	s, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if v, err := s.Verify(context.Background(), nil); err != nil || len(v.Faults) > 0 {
		t.Errorf("the store does not verify: %+v, %v", v, err)
	}
}

func TestBuild(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	u := newUpstream(t)
	u.thing("v1.0.0")
	u.thing("v1.0.1")
	distro := filepath.Join(u.work, "distro")
	store := filepath.Join(u.work, "store")
	u.distro(distro, "v1.0.0")

	built, digest := build(t, store, distro)
	if want := []string{"many", "one"}; !slices.Equal(built, want) {
		t.Errorf("the first build built %q, not %q", built, want)
	}
	if built, again := build(t, store, distro); len(built) > 0 || again != digest {
		t.Errorf("a second build built %q and gave %s, not %s", built, again, digest)
	}

	// Building in another directory with an empty cache gives the same digest.
	elsewhere := filepath.Join(u.work, "some", "other", "place")
	if err := os.CopyFS(elsewhere, os.DirFS(distro)); err != nil {
		t.Fatal(err)
	}
	t.Run("elsewhere", func(t *testing.T) {
		t.Setenv("GOCACHE", filepath.Join(u.work, "cache"))
		// The user's Go settings must not affect the result.
		t.Setenv("GOFLAGS", "-race")
		t.Setenv("GOAMD64", "v3")
		t.Setenv("GOGC", "1000")
		t.Setenv("GOMEMLIMIT", "1500MiB")
		config := filepath.Join(u.work, "goenv")
		write(t, config, "GOFLAGS=-race\nGOAMD64=v3\nGOFIPS140=latest\nCGO_CFLAGS=-O0\n")
		t.Setenv("GOENV", config)
		if _, other := build(t, filepath.Join(u.work, "store2"), elsewhere); other != digest {
			t.Errorf("built elsewhere, the bundle is %s, not %s", other, digest)
		}
	})

	s, err := bundle.Open(store)
	if err != nil {
		t.Fatal(err)
	}
	b, err := s.Find(t.Context(), "v1.2.3", "")
	if err != nil {
		t.Fatal(err)
	}
	root := filepath.Join(u.work, "root")
	if err := s.Unpack(t.Context(), b, bundle.Programs, root); err != nil {
		t.Fatal(err)
	}
	tools := toolchain{goos: runtime.GOOS, goarch: runtime.GOARCH}
	for call, want := range map[string]string{
		"usr/bin/one":         "v1.0.0 0123456789012345678901234567890123456789",
		"usr/bin/first":       "first v1.0.0",
		"usr/bin/second":      "second v1.0.0",
		"usr/bin/many second": "second v1.0.0",
	} {
		f := strings.Fields(call)
		out, err := tools.output(t.Context(), root, filepath.Join(root, f[0]), append(f[1:], "x")...)
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s printed %q, want %q: %v", call, out, want, err)
		}
	}

	// Hosts and images share the same layer for a binary.
	layers := map[string]int{}
	for _, p := range b.Parts {
		if p.Source != "example.com/thing v1.0.0" || p.Licences != "MIT" || p.Version != "v1.0.0" ||
			p.Choice != "it is the newest" || !strings.HasPrefix(p.Sum, "h1:") || p.Platform != platform() {
			t.Errorf("a part has incorrect metadata: %+v", p)
		}
		for _, blob := range p.Blobs {
			layers[blob.Title]++
		}
	}
	if layers["many"] != 2 || layers["one"] != 2 {
		t.Errorf("unexpected number of parts per layer: %v", layers)
	}

	// Only a component that has changed, or whose blob is corrupt, is rebuilt.
	write(t, filepath.Join(distro, "one", "component.yaml"),
		strings.Replace(read(t, filepath.Join(distro, "one", "component.yaml")), "MIT", "MIT OR Apache-2.0", 1))
	if built, _ := build(t, store, distro); !slices.Equal(built, []string{"one"}) {
		t.Errorf("after changing component one, %q were rebuilt", built)
	}
	for _, p := range b.Parts {
		if p.Component == "many" && p.Kind == bundle.Programs {
			if err := os.Truncate(s.BlobPath(p.Blobs[0].Digest), 10); err != nil {
				t.Fatal(err)
			}
		}
	}
	if built, _ := build(t, store, distro); !slices.Equal(built, []string{"many"}) {
		t.Errorf("after corrupting component many, %q were rebuilt", built)
	}

	// A new component version replaces the bundle. Pruning then removes only what the new bundle does not need.
	u.distro(distro, "v1.0.1")
	if built, other := build(t, store, distro); len(built) != 2 || other == digest {
		t.Errorf("for another version, %q were built, and the bundle is %s", built, other)
	}
	if unneeded, err := s.Unneeded(); err != nil || unneeded.Empty() {
		t.Errorf("Unneeded returned %+v, %v", unneeded, err)
	} else if pruned, err := s.Prune(t.Context(), unneeded); err != nil || pruned.Empty() {
		t.Errorf("pruned %+v, %v", pruned, err)
	}
	if built, _ := build(t, store, distro); len(built) > 0 {
		t.Errorf("pruning caused %q to be rebuilt", built)
	}
}

// When a newer patch is added and the older release's pins move to VERSION.mod, the older bundle keeps its digest and
// its cached builds.
func TestBuildOlder(t *testing.T) {
	u := newUpstream(t)
	u.thing("v1.0.0")
	u.thing("v1.0.1")
	distro := filepath.Join(u.work, "distro")
	store := filepath.Join(u.work, "store")
	u.distro(distro, "v1.0.0")
	_, digest := build(t, store, distro)
	older := map[string]string{}
	for _, name := range []string{"one", "many"} {
		for _, kind := range []string{"mod", "sum"} {
			older[filepath.Join(name, "v1.0.0."+kind)] = read(t, filepath.Join(distro, name, "go."+kind))
		}
	}
	release := read(t, filepath.Join(distro, "v1.2.yaml"))

	u.distro(distro, "v1.0.1")
	newer := strings.Replace(read(t, filepath.Join(distro, "v1.2.yaml")), "v1.2.3", "v1.2.10", 1)
	write(t, filepath.Join(distro, "v1.2.yaml"), newer)
	write(t, filepath.Join(distro, "v1.2.3.yaml"), release)
	for file, content := range older {
		write(t, filepath.Join(distro, file), content)
	}
	if built, other := build(t, store, distro); len(built) != 2 || other == digest {
		t.Errorf("for the newer patch, %q were built, and the bundle is %s", built, other)
	}

	s, err := bundle.Open(store)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Build(t.Context(), s, Options{Distro: distro, Kubernetes: "v1.2.3", Platform: platform()})
	if err != nil {
		t.Fatal(err)
	}
	if r.Bundle.Digest != digest || !r.Built[0].Unchanged || !r.Built[1].Unchanged {
		t.Errorf("the older patch was %s and is %s; built: %+v", digest, r.Bundle.Digest, r.Built)
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestBuildRefusesAFalseVersion(t *testing.T) {
	u := newUpstream(t)
	u.publish("example.com/thing", "v1.0.0", map[string]string{"one/main.go": versionProgram("v0.9.9"),
		"first/main.go": versionProgram("v1.0.0"), "second/main.go": versionProgram("v1.0.0")})
	u.distro(u.work, "v1.0.0")
	_, err := Build(t.Context(), testStore(t), Options{Distro: u.work, Platform: platform()})
	if err == nil || !strings.Contains(err.Error(), "one was built as v1.0.0, but") ||
		!strings.Contains(err.Error(), "v0.9.9") {
		t.Errorf("building: %v", err)
	}
}

func TestBuildSaysWhichModuleIsMissing(t *testing.T) {
	u := newUpstream(t)
	u.thing("v1.0.0")
	u.distro(u.work, "v1.0.0")
	t.Setenv("GOMODCACHE", filepath.Join(u.work, "empty"))
	t.Setenv("GOPROXY", "file://"+filepath.Join(u.work, "nowhere"))
	_, err := Build(t.Context(), testStore(t), Options{Distro: u.work, Platform: platform()})
	if err == nil || !strings.Contains(err.Error(), "example.com/thing") {
		t.Errorf("building: %v", err)
	}

	t.Setenv("PATH", "/nowhere")
	if _, err := Build(t.Context(), testStore(t), Options{Distro: u.work, Platform: platform()}); err == nil ||
		!strings.Contains(err.Error(), "install Go") {
		t.Errorf("building without Go: %v", err)
	}
}

// An interrupted build leaves a consistent store, and the next build keeps what was finished.
func TestBuildInterrupted(t *testing.T) {
	u := newUpstream(t)
	u.thing("v1.0.0")
	u.distro(u.work, "v1.0.0")
	for _, finished := range []bool{false, true} {
		store := filepath.Join(u.work, fmt.Sprint("store-", finished))
		s, err := bundle.Open(store)
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithCancel(t.Context())
		_, err = Build(ctx, s, Options{Distro: u.work, Platform: platform(), Progress: func(p Progress) {
			if p.Component == "many" && p.Done == finished {
				cancel()
			}
		}})
		cancel()
		if !errors.Is(err, context.Canceled) {
			t.Fatalf("an interrupted build: %v", err)
		}

		checkStore(t, store)
		if built, _ := build(t, store, u.work); slices.Contains(built, "many") == finished {
			t.Errorf("the next build built %q; finished before: %t", built, finished)
		}
	}
}

// With concurrent builds, each component is built only once.
func TestTwoBuildsAtOnce(t *testing.T) {
	u := newUpstream(t)
	u.thing("v1.0.0")
	u.distro(u.work, "v1.0.0")
	store := filepath.Join(u.work, "store")
	var mu sync.Mutex
	built := map[string]int{}
	digests := map[string]bool{}
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			s, err := bundle.Open(store)
			if err != nil {
				t.Error(err)
				return
			}
			r, err := Build(t.Context(), s, Options{Distro: u.work, Platform: platform()})
			if err != nil {
				t.Error(err)
				return
			}
			mu.Lock()
			defer mu.Unlock()

			digests[r.Bundle.Digest] = true
			for _, b := range r.Built {
				if !b.Unchanged {
					built[b.Name]++
				}
			}
		})
	}

	wg.Wait()
	if len(digests) != 1 || built["one"] != 1 || built["many"] != 1 {
		t.Errorf("build counts are %v and digests are %v", built, digests)
	}
	checkStore(t, store)
}

func TestCheckRequirements(t *testing.T) {
	if !installed("gcc") {
		t.Skip("looking for a static library requires gcc")
	}
	c := Component{name: "thing", Requires: Requirements{Programs: []string{"no-such-compiler"},
		Libraries: []string{"no-such-library"}, Packages: []string{"thing-dev"}}}
	err := checkRequirements(t.Context(), []Component{c}, []tool{{"no-such-tool", "tool-dev"}}, t.TempDir())
	if err == nil {
		t.Fatal("no missing requirement was reported")
	}

	for _, want := range []string{"the program no-such-compiler, needed for thing", "the static library no-such-library",
		"apt-get install --no-install-recommends thing-dev tool-dev"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not contain %q", err, want)
		}
	}
}

// Cancelling a command also stops its child processes.
func TestRunEndsAllThatItStarted(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()

	file := filepath.Join(t.TempDir(), "pid")
	err := (toolchain{}).run(ctx, "/", false, nil, nil, "sh", "-c", `sleep 1000 & echo $! >"$0"; wait`, file)
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("running: %v", err)
	}
	pid := strings.TrimSpace(read(t, file))

	// A signalled process may not exit until it is next scheduled.
	for until := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		b, err := os.ReadFile("/proc/" + pid + "/stat")
		if err != nil || strings.Contains(string(b), ") Z ") {
			return
		}
		if time.Now().After(until) {
			t.Fatalf("process %s is still running: %s", pid, b)
		}
	}
}

func TestNewRevisionReplacesTheBundleWithoutCompiling(t *testing.T) {
	u := newUpstream(t)
	u.thing("v1.0.0")
	distro := filepath.Join(u.work, "distro")
	u.distro(distro, "v1.0.0")
	store := testStore(t)
	file := filepath.Join(distro, "v1.2.yaml")
	release := read(t, file)

	for i, line := range []string{"", "revision: 2\n"} {
		write(t, file, line+release)
		result, err := Build(t.Context(), store, Options{Distro: distro, Platform: platform()})
		if err != nil {
			t.Fatal(err)
		}
		stored, err := store.List(t.Context())
		if err != nil || len(stored) != 1 || stored[0].Revision != i+1 {
			t.Fatalf("with %q, List() = %+v, %v; want one bundle of revision %d", line, stored, err, i+1)
		}
		if wantUnchanged := i > 0; result.Built[0].Unchanged != wantUnchanged {
			t.Errorf("with %q, the build reports %+v; want unchanged: %t", line, result.Built, wantUnchanged)
		}
	}
}
