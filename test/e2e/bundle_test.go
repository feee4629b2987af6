package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// bundles returns the bundles in the default store, newest first. The tests in this file use those bundles, which "make
// bundles" builds once, because compiling them takes longer than any test.
func bundles(t testing.TB) []bundle.Bundle {
	t.Helper()
	var list []bundle.Bundle
	if err := json.Unmarshal([]byte(must(t, kubewright, "bundle", "list", "-o", "json")), &list); err != nil {
		t.Fatal(err)
	}
	if len(list) == 0 {
		t.Fatal("the store holds no bundle: run make bundles")
	}
	return list
}

// versions returns the Kubernetes versions of the stored bundles, newest first.
func versions(t testing.TB) []string {
	t.Helper()
	var v []string
	for _, b := range bundles(t) {
		v = append(v, b.Kubernetes)
	}
	return v
}

func showJSON(t testing.TB, args ...string) bundle.Bundle {
	t.Helper()
	var b bundle.Bundle
	if err := json.Unmarshal([]byte(must(t, kubewright, append([]string{"bundle", "show", "-o", "json"}, args...)...)),
		&b); err != nil {
		t.Fatal(err)
	}
	return b
}

// store returns the directory of the default store.
func store(t testing.TB) string {
	t.Helper()
	// Undo the line wrapping of the help text.
	help := strings.Join(strings.Fields(must(t, kubewright, "bundle", "list", "--help")), " ")
	m := regexp.MustCompile(`--store string .*?\(default "(.*?)"\)`).FindStringSubmatch(help)
	if m == nil {
		t.Fatal("the help does not name the default store")
	}
	return m[1]
}

// TestBundles inspects the bundles with the commands that a user would run.
func TestBundles(t *testing.T) {
	list := must(t, kubewright, "bundle", "list")
	testlog.Print(t, "\n"+list)
	if v := must(t, kubewright, "bundle", "verify"); !strings.Contains(v, " 0 missing or damaged") {
		t.Errorf("verify: %s", v)
	}

	for _, v := range versions(t) {
		if o := run(t, kubewright, "bundle", "build", "--kubernetes", v, "--distro", "../../distro"); o.code != 0 ||
			!strings.Contains(o.stdout, ", 0 of ") {
			t.Errorf("a second build: %+v", o)
		}
		shown := must(t, kubewright, "bundle", "show", v)
		b := showJSON(t, v)
		if len(b.Parts) < 15 {
			t.Errorf("%s has only %d parts", v, len(b.Parts))
		}

		for _, p := range b.Parts {
			if p.Kind != bundle.Programs && !strings.Contains(shown, p.Name) {
				t.Errorf("show does not name %s:\n%s", p.Name, shown)
			}
			if p.Licences == "" || p.Source == "" || p.Choice == "" || p.Platform != "linux/amd64" ||
				len(p.Blobs) == 0 {
				t.Errorf("part %s has incomplete metadata: %+v", p.Name, p)
			}
			for _, blob := range p.Blobs {
				if blob.Title == "" || (p.Kind == bundle.Packages && blob.Licences == "") {
					t.Errorf("a blob of %s has incomplete metadata: %+v", p.Name, blob)
				}
			}
		}

		// The bundle has every image that kubeadm of this version lists. If the tag differs, the bundle records
		// kubeadm's tag.
		root := t.TempDir()
		must(t, kubewright, "bundle", "unpack", v, "programs", root)
		for image := range strings.Lines(must(t, filepath.Join(root, "usr/local/bin/kubeadm"), "config", "images",
			"list", "--kubernetes-version", v)) {
			name, tag, _ := strings.Cut(strings.TrimSpace(image), ":")
			found := slices.IndexFunc(b.Parts, func(p bundle.Part) bool { return strings.HasPrefix(p.Name, name+":") })
			if found < 0 {
				t.Errorf("kubeadm %s lists %s, which the bundle lacks", v, image)
				continue
			}
			p := b.Parts[found]
			if p.Name != name+":"+tag && p.KubeadmTag != tag {
				t.Errorf("kubeadm %s lists %s; the bundle has %s and records kubeadm's tag as %q", v,
					strings.TrimSpace(image), p.Name, p.KubeadmTag)
			}
		}
	}
}

// TestBundleIsReadByOthers reads the store with skopeo, a generic OCI tool.
func TestBundleIsReadByOthers(t *testing.T) {
	from := store(t)
	all := versions(t)
	if len(all) == 0 {
		t.Fatal("the store has no bundles; want at least one")
	}

	for i, v := range all {
		imagesRead := 0
		for _, p := range showJSON(t, v).Parts {
			if p.Kind != bundle.Image || (i > 0 && !strings.HasSuffix(p.Name, ":"+v)) {
				continue
			}
			var got struct{ Labels map[string]string }
			if err := json.Unmarshal([]byte(must(t, "skopeo", "inspect", "oci:"+from+":"+p.Name)), &got); err != nil {
				t.Fatal(err)
			}

			made := "Built by Kubewright from upstream's module"
			if p.Component == "approver" {
				made = "Kubewright's own"
			} else if strings.HasPrefix(p.ShortName(), bundle.HostImagePrefix) {
				made = "from packages"
			}

			says := got.Labels["org.opencontainers.image.description"]
			if got.Labels["org.opencontainers.image.version"] != p.Version || !strings.Contains(says, made) {
				t.Errorf("%s: labels are %v; want version %s and a description with %q", p.Name, got.Labels,
					p.Version, made)
			}
			// skopeo verifies the digest of every blob that it copies.
			must(t, "skopeo", "copy", "--quiet", "oci:"+from+":"+p.Name, "dir:"+t.TempDir())
			imagesRead++
		}

		if imagesRead == 0 {
			t.Errorf("skopeo read no image of bundle %s; want at least one", v)
		}
	}
}

// Images have the same user as upstream's, and an entrypoint where upstream's have one.
func TestImagesRunAsUpstreams(t *testing.T) {
	from := store(t)
	for _, p := range showJSON(t).Parts {
		if p.Kind != bundle.Image {
			continue
		}

		var got struct {
			Config struct {
				User       string
				Entrypoint []string
			}
		}
		if err := json.Unmarshal([]byte(must(t, "skopeo", "inspect", "--config", "oci:"+from+":"+p.Name)),
			&got); err != nil {
			t.Fatal(err)
		}

		name := p.ShortName()
		want := map[string]string{"pause": "65535:65535", "coredns": "65532:65532",
			"kubewright-approver": "65532:65532", "metrics-server": "65534",
			"calico/typha": "999", "calico/kube-controllers": "999"}[name]
		entrypoints := 1
		// Host images are started by systemd units, and these Calico images have a command instead.
		if strings.HasPrefix(name, bundle.HostImagePrefix) ||
			slices.Contains([]string{"calico/node", "calico/cni", "calico/typha"}, name) {
			entrypoints = 0
		}
		if got.Config.User != want || len(got.Config.Entrypoint) != entrypoints {
			t.Errorf("%s has entrypoint %q and user %q, want user %q", p.Name, got.Config.Entrypoint,
				got.Config.User, want)
		}
	}
}

// smallDistro returns a copy of distro/ whose only release has just the given components, so that it builds quickly. It
// includes packages only if "distributions" is among them.
func smallDistro(t *testing.T, components ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "distro")
	if err := os.CopyFS(dir, os.DirFS("../../distro")); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(filepath.Join(dir, "v1.37.yaml"))
	if err != nil {
		t.Fatal(err)
	}

	head, all, _ := strings.Cut(string(b), "components:\n")
	if !slices.Contains(components, "distributions") {
		head = regexp.MustCompile(`(?m)^distributions:.*\n`).ReplaceAllString(head, "")
	}
	kept := head + "components:\n"
	for _, block := range regexp.MustCompile(`(?m)^  \S+:\n(    .*\n)+`).FindAllString(all, -1) {
		if slices.Contains(components, strings.TrimSuffix(strings.TrimSpace(strings.SplitN(block, "\n", 2)[0]), ":")) {
			kept += block
		}
	}

	old, err := filepath.Glob(filepath.Join(dir, "v1.*.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	must(t, "rm", old...)
	if err := os.WriteFile(filepath.Join(dir, "v1.37.yaml"), []byte(kept), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestBuildIsReproducible builds real components twice, the second time from another directory and with an empty build
// cache. It covers pure Go, Go with C linked against local libraries, and an image with package layers, which both
// builds collect again.
func TestBuildIsReproducible(t *testing.T) {
	var digests []string
	for _, cache := range []string{"", t.TempDir()} {
		distro := smallDistro(t, "distributions", "cni", "flannel", "runc")
		to := filepath.Join(t.TempDir(), "store")
		build := exec.CommandContext(t.Context(), kubewright, "bundle", "build", "--distro", distro, "--store", to)
		build.Env = os.Environ()
		if cache != "" {
			build.Env = append(build.Env, "GOCACHE="+cache)
		}
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%s failed: %v\n%s", build, err, out)
		}

		b := showJSON(t, "--store", to)
		if len(b.Parts) != 8 {
			t.Fatalf("unexpected parts: %+v", b.Parts)
		}
		digests = append(digests, b.Digest)

		// The binaries are identical to those of the full build.
		whole := map[string]string{}
		for _, p := range showJSON(t).Parts {
			whole[p.Name] = p.Digest
		}

		for _, p := range b.Parts {
			if p.Kind == bundle.Programs && p.Digest != whole[p.Name] {
				t.Errorf("%s is %s now, and was %s", p.Name, p.Digest, whole[p.Name])
			}
		}
	}

	if digests[0] != digests[1] {
		t.Errorf("two builds gave %q", digests)
	}
}

// TestExportedBundle transfers a bundle through a file, and through a pipe that ends early.
func TestExportedBundle(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "bundle.tar.zst")
	v := versions(t)[0]
	testlog.Print(t, must(t, kubewright, "bundle", "export", v, "--out", file))
	to := filepath.Join(dir, "store")
	if o := run(t, "sh", "-c", `head -c 100000000 "$1" | "$2" bundle import - --store "$3"`, "sh", file, kubewright,
		to); o.code != 1 || !strings.Contains(o.stderr, "corrupt or truncated") {
		t.Errorf("importing part of a file: %+v", o)
	}
	must(t, kubewright, "bundle", "verify", "--store", to)
	if o := run(t, kubewright, "bundle", "show", v, "--store", to); o.code != 1 ||
		!strings.Contains(o.stderr, "does not contain a bundle") {
		t.Errorf("a partly imported bundle is shown: %+v", o)
	}
	testlog.Print(t, must(t, kubewright, "bundle", "import", file, "--store", to))
	if got := must(t, kubewright, "bundle", "verify", "--store", to); !strings.Contains(got, "1 bundle, ") {
		t.Errorf("after the import: %s", got)
	}
	if showJSON(t, v, "--store", to).Digest != showJSON(t, v).Digest {
		t.Error("the import changed the bundle's digest")
	}
	if o := run(t, kubewright, "bundle", "prune", "--store", to); o.code != 0 ||
		!strings.Contains(o.stdout, "Nothing to remove") {
		t.Errorf("the interrupted import left files behind: %+v", o)
	}

	// Corrupt blobs are reported with the parts that they affect, and importing again repairs them.
	b := showJSON(t, v, "--store", to)
	broken := b.Parts[slices.IndexFunc(b.Parts,
		func(p bundle.Part) bool { return strings.Contains(p.Name, "kube-proxy") })]
	for _, blob := range broken.Blobs {
		must(t, "truncate", "--size=-1", filepath.Join(to, "blobs", "sha256", blob.Digest.Hex))
	}
	o := run(t, kubewright, "bundle", "verify", "--store", to)
	if o.code != 1 || !strings.Contains(o.stdout, "image "+broken.Name+", netfilter") ||
		!strings.Contains(o.stdout, "programs kubernetes") || !strings.Contains(o.stderr, "import") {
		t.Errorf("verifying a damaged store: %+v", o)
	}
	must(t, kubewright, "bundle", "import", file, "--store", to)
	must(t, kubewright, "bundle", "verify", "--store", to)

	if o := run(t, kubewright, "bundle", "prune", v, "--store", to); o.code != 2 ||
		!strings.Contains(o.stderr, "--yes") {
		t.Errorf("pruning a bundle without confirmation: %+v", o)
	}
	must(t, kubewright, "bundle", "prune", v, "--store", to, "--yes")
	if left := must(t, "find", filepath.Join(to, "blobs"), "-type", "f"); left != "" {
		t.Errorf("files left after pruning all bundles:\n%s", left)
	}
}

// TestBuildFailsWell removes each build requirement in turn and checks the error message.
func TestBuildFailsWell(t *testing.T) {
	distro := smallDistro(t, "cni", "runc")
	fails := func(distro, store string, env []string, path string, want ...string) {
		t.Helper()
		build := exec.CommandContext(t.Context(), kubewright, "bundle", "build", "--distro", distro, "--store", store)
		build.Env = append(os.Environ(), env...)
		if path != "" {
			build.Env = append(build.Env, "PATH="+path)
		}
		out, err := build.CombinedOutput()
		if err == nil {
			t.Errorf("with %q the build did not fail", env)
		}

		for _, w := range want {
			if !strings.Contains(string(out), w) {
				t.Errorf("with %q the output of the build lacks %q:\n%s", env, w, out)
			}
		}

		if _, err := os.Stat(store); err == nil {
			must(t, kubewright, "bundle", "verify", "--store", store)
		}
	}
	// A machine that has only Go installed.
	bare := t.TempDir()
	goroot := strings.TrimSpace(must(t, "go", "env", "GOROOT"))
	must(t, "ln", "-s", filepath.Join(goroot, "bin", "go"), bare)
	fails(distro, filepath.Join(t.TempDir(), "store"), nil, bare, "the program gcc, needed for runc\n",
		"the program pkg-config, needed for runc\n",
		"apt-get install --no-install-recommends gcc libc6-dev libseccomp-dev pkg-config")
	fails(distro, filepath.Join(t.TempDir(), "store"), nil, t.TempDir(), "install Go 1.27")

	// An unreachable module proxy and an empty module cache. Components download at the same time, and the error names
	// the first that fails, so this case builds only one.
	offline := []string{"GOPROXY=http://127.0.0.1:1", "GOMODCACHE=" + t.TempDir(), "GOFLAGS="}
	fails(smallDistro(t, "cni"), filepath.Join(t.TempDir(), "store"), offline, "",
		"cni: ", "127.0.0.1:1", "What to do: a module could not be downloaded")

	// A full disk, for the store and for the Go build cache.
	for what, size := range map[string]string{"store": "2m", "cache": "8m"} {
		small := t.TempDir()
		must(t, "mount", "-t", "tmpfs", "-o", "size="+size, "kubewright-e2e", small)
		t.Cleanup(func() { must(t, "umount", small) })
		if what == "store" {
			fails(distro, filepath.Join(small, "store"), nil, "", "not enough disk space",
				"the store ("+small, "kubewright bundle prune")
		} else {
			fails(distro, filepath.Join(t.TempDir(), "store"), []string{"GOCACHE=" + small}, "",
				"not enough disk space", "the Go build cache ("+small)
		}
	}
}

// TestKilledBundle kills commands that modify a store at many points. The store must pass verification after each kill,
// and the next run must resume.
func TestKilledBundle(t *testing.T) {
	distro := smallDistro(t, "cni", "crictl")
	dir := t.TempDir()
	to := filepath.Join(dir, "store")
	file := filepath.Join(dir, "bundle.tar.zst")
	other := filepath.Join(dir, "other")
	v := versions(t)[0]
	build := []string{"bundle", "build", "--distro", distro, "--store", to}
	killed := 0
	kill := func(store string, after string, args ...string) {
		t.Helper()
		o := run(t, "timeout", append([]string{"--signal=KILL", after, kubewright}, args...)...)
		if o.code == -1 || o.code == 137 { // timeout is killed by its own signal, or exits with 137
			killed++
		}
		if _, err := os.Stat(store); err == nil {
			must(t, kubewright, "bundle", "verify", "--store", store)
		}
	}
	for i := range 12 {
		kill(to, fmt.Sprintf("%.2f", 0.05+float64(i)*0.25), build...)
		if i%4 == 3 {
			must(t, kubewright, "bundle", "prune", "--yes", "--store", to)
		}
	}
	must(t, kubewright, build...)
	if o := run(t, kubewright, build...); o.code != 0 || !strings.Contains(o.stdout, ", 0 of 2 ") {
		t.Errorf("the last build: %+v", o)
	}
	must(t, kubewright, "bundle", "verify", "--store", to)

	for i := range 6 {
		kill(to, fmt.Sprintf("%.2f", 0.05+float64(i)*0.1), "bundle", "export", v, "--out", file)
		if _, err := os.Stat(file); err == nil {
			break // the export finished before the kill
		}
	}
	must(t, kubewright, "bundle", "export", v, "--out", file)
	for i := range 8 {
		kill(other, fmt.Sprintf("%.2f", 0.02+float64(i)*0.08), "bundle", "import", file, "--store", other)
		kill(other, fmt.Sprintf("%.3f", 0.002+float64(i)*0.002), "bundle", "prune", "--yes", "--store", other)
	}
	must(t, kubewright, "bundle", "import", file, "--store", other)
	must(t, kubewright, "bundle", "verify", "--store", other)
	must(t, kubewright, "bundle", "prune", "--yes", "--store", other)
	if showJSON(t, v, "--store", other).Digest != showJSON(t, v).Digest {
		t.Error("the bundle's digest changed after the kills")
	}
	if killed < 10 {
		t.Errorf("only %d commands were killed; the others finished first", killed)
	}
	testlog.Printf(t, "%d commands were killed", killed)
}
