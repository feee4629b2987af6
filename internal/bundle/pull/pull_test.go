package pull

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
)

// checkError fails the test unless err contains want or, if want is empty, err is nil.
func checkError(t testing.TB, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Fatalf("got %v, want %q", err, want)
	}
}

func newStore(t *testing.T) *bundle.Store {
	t.Helper()
	s, err := bundle.Open(t.TempDir())
	checkError(t, err, "")
	release, err := s.Add(t.Context())
	checkError(t, err, "")
	t.Cleanup(release)
	return s
}

// serve serves a release from the real distro directory for the test's own architecture, with binaries that print
// their arguments. The release has no packages, so none are collected.
func serve(t *testing.T, r build.Release) (*pulltest.Upstream, Options) {
	t.Helper()
	return serveFor(t, r, runtime.GOARCH)
}

// serveFor is like serve for any architecture. The binaries named in outdated have an older version.
func serveFor(t *testing.T, r build.Release, arch string, outdated ...string) (*pulltest.Upstream, Options) {
	t.Helper()
	distro := t.TempDir()
	checkError(t, os.CopyFS(distro, os.DirFS("../../../distro")), "")
	edit(t, distro+"/v1.*.yaml", `(?m)^distributions:.*`, "")
	edit(t, distro+"/*/component.yaml", `(?m)^  layers:.*`, "")
	edit(t, distro+"/upstream.yaml", `(?m)^  base:.*`, "")
	edit(t, distro+"/upstream.yaml", pinLine, "") // the stubs have other digests than upstream's images
	u := pulltest.New(t, pulltest.Stub(r, arch, outdated...))
	return u, Options{Options: build.Options{Distro: distro, Kubernetes: r.Published(), Platform: "linux/" + arch},
		Agent:   string(pulltest.Executable(arch, "", "echo agent")),
		Mirrors: pulltest.Mirrors(u.URL), CAFile: u.CAFile, TrustedRoot: u.TrustedRoot, Keyrings: []string{u.Keyring},
		Stall: time.Minute}
}

func edit(t *testing.T, pattern, old, now string) {
	t.Helper()
	files, _ := filepath.Glob(pattern)
	for _, f := range files {
		b, err := os.ReadFile(f)
		checkError(t, errors.Join(err, os.WriteFile(f, regexp.MustCompile(old).ReplaceAll(b, []byte(now)), 0o600)), "")
	}
}

func releases(t *testing.T) []build.Release {
	t.Helper()
	list, err := build.Releases("../../../distro")
	checkError(t, err, "")
	if len(list) == 0 {
		t.Fatal("distro/ has no releases; want at least one")
	}
	return list
}

func runPull(t *testing.T, s *bundle.Store, o Options, wantError string) *Result {
	t.Helper()
	r, err := Pull(t.Context(), s, o)
	checkError(t, err, wantError)
	return r
}

// A pulled bundle has the same images, programs and commands as a built one, for every release.
func TestLikeBuilt(t *testing.T) {
	for _, r := range releases(t) {
		_, o := serve(t, r)
		o.With = []string{"calico", "helm", "local-storage", "metallb", "registry", "traefik"}
		store := newStore(t)
		b := runPull(t, store, o, "").Bundle
		a, err := build.NewAssembly(t.Context(), store, o.Options)
		checkError(t, err, "")
		a.Close()
		for _, c := range a.Components {
			for _, i := range c.Images {
				name := i.Name + ":" + c.Expand(i.Tag)
				if !slices.ContainsFunc(b.Parts, func(p bundle.Part) bool { return p.Name == name }) {
					t.Errorf("%s has no image %s", b.Name(), i.Name)
				}
			}
			for _, p := range c.Programs {
				if blob, found := b.Program(p.Name); p.Host && (!found || len(blob.Commands) != len(p.Commands)) {
					t.Errorf("%s: program %s is missing or has the wrong commands: %+v", b.Name(), p.Name, blob)
				}
			}
		}

		if cni, _ := b.Program("cni"); len(b.Members("cni")) != len(cni.Commands) {
			t.Errorf("%s has only the plugins %q", b.Name(), b.Members("cni"))
		}
	}
}

func TestPull(t *testing.T) {
	u, o := serve(t, releases(t)[0])
	store := newStore(t)
	root := t.TempDir()
	b := runPull(t, store, o, "").Bundle
	for _, p := range b.Parts {
		want, found := map[string]string{"kubernetes": pulltest.Staging + " without the transparency log",
			"containerd": "provenance", "flannel": "provenance", "runc": "OpenPGP",
			"crictl": "no signature, only a checksum from the same server, which was a mirror",
			"cni":    "no signature", "kubewright-approver": "not downloaded",
			"kubewright-policy": "not downloaded"}[p.ShortName()]
		if !found {
			want = pulltest.Promoter + " with its transparency log entry, against --trusted-root"
		}
		if !strings.Contains(p.Verified, want) || strings.Contains(string(p.Blobs[0].MediaType), "docker") {
			t.Errorf("%s: verified %q, want %q; a layer is %s", p.Name, p.Verified, want, p.Blobs[0].MediaType)
		}
	}
	if s, _ := b.Settings("kubernetes"); s == nil || !s.Partial || len(s.Flags) != 5 ||
		s.Flags["kube-scheduler"]["of-kube-scheduler"].Type != "string" {
		t.Errorf("the settings are %+v", s)
	}
	checkError(t, store.Unpack(t.Context(), b, bundle.Programs, root), "")
	for command, want := range map[string]string{
		"usr/local/bin/kubelet 'a  b'": "kubelet a  b", "usr/local/bin/kubernetes kube-proxy -x": "kube-proxy -x",
		"usr/local/bin/kube-scheduler": "kube-scheduler is not among", "opt/cni/bin/cni bridge": "bridge v",
		"usr/local/bin/etcdutl": "etcdutl", "usr/local/bin/kube-apiserver -x": "kube-apiserver -x",
	} {
		if out, _ := exec.Command("sh", "-c", root+"/"+command).CombinedOutput(); !bytes.HasPrefix(out, []byte(want)) {
			t.Errorf("%s printed %s", command, out)
		}
	}

	// A second pull repairs the store, and downloads no binary again.
	pause, _ := b.Image("pause")
	checkError(t, os.WriteFile(store.BlobPath(pause.Blobs[1].Digest), []byte("damaged"), 0o600), "")
	u.Set(changing(`(kubelet|gz)$`, missing))
	if r := runPull(t, store, o, ""); r.Bundle.Digest != b.Digest || r.Replaced != "" {
		t.Errorf("the second pull produced a different bundle")
	}
	if v, err := store.Verify(t.Context(), nil); err != nil || len(v.Faults) > 0 {
		t.Errorf("Verify() after the second pull = %v, %v; want no faults", v, err)
	}

	o.Agent += "changed"
	r := runPull(t, store, o, "")
	before, _ := b.Program("cni")
	if now, _ := r.Bundle.Program("cni"); now.Content == before.Content || r.Replaced != b.Digest {
		t.Error("changing a member binary did not change the program and the bundle")
	}
}

func otherArch() string {
	if runtime.GOARCH == "amd64" {
		return "arm64"
	}
	return "amd64"
}

// A pull for another architecture verifies versions although it cannot run the binaries.
func TestOtherPlatform(t *testing.T) {
	arch := otherArch()
	u, o := serveFor(t, releases(t)[0], arch)
	o.With = []string{"calico", "helm", "local-storage", "metallb", "registry", "traefik"}
	store := newStore(t)
	root := t.TempDir()
	b := runPull(t, store, o, "").Bundle
	if s, _ := b.Settings("kubernetes"); b.Platform != "linux/"+arch || s != nil {
		t.Errorf("the bundle is for %s and has the settings %+v", b.Platform, s)
	}
	checkError(t, store.Unpack(t.Context(), b, bundle.Programs, root), "")
	if plugin, err := os.ReadFile(root + "/opt/cni/bin/cni.d/flannel"); err != nil || string(plugin) != o.Agent {
		t.Errorf("the flannel plugin is not the agent: %v", err)
	}

	u.Set(replaced(`/kubeadm`, string(pulltest.Executable(arch, "v1.30.0", "")), &u.Sigstore))
	runPull(t, store, o, "verification failed for kubeadm: it is not version "+b.Kubernetes)
	native := string(pulltest.Executable(runtime.GOARCH, b.Kubernetes, ""))
	u.Set(replaced(`/kubelet`, native, &u.Sigstore))
	runPull(t, store, o, "verification failed for kubelet: it is built for "+runtime.GOARCH)
	o.Agent = native
	runPull(t, store, o, "the agent cannot be used for linux/"+arch)
}

// The kubelet is dynamically linked, so some workstations cannot start it. Only its flags are then left out.
func TestLoaderFails(t *testing.T) {
	u, o := serve(t, releases(t)[0])
	store := newStore(t)
	u.Set(replaced(`/kubelet`, string(pulltest.Executable(runtime.GOARCH, o.Kubernetes, "exit 1")), &u.Sigstore))
	runPull(t, store, o, "recording the flags of kubelet")
	u.Set(replaced(`/kubelet`, string(pulltest.Executable(runtime.GOARCH, o.Kubernetes, "exit 127")), &u.Sigstore))
	s, _ := runPull(t, store, o, "").Bundle.Settings("kubernetes")
	if s == nil || s.Flags["kubelet"] != nil || s.Flags["kube-apiserver"] == nil {
		t.Errorf("the settings are %+v", s)
	}
}

// A signed image of another version is refused, also if hosts do not get its binary.
func TestOtherVersionInImage(t *testing.T) {
	for _, name := range []string{"kube-scheduler", "etcd"} {
		_, o := serveFor(t, releases(t)[0], otherArch(), name)
		runPull(t, newStore(t), o, "verification failed for "+name+": it is not version")
	}
}

// A newer patch is pulled with the other components of its minor version's newest release.
func TestNewerPatch(t *testing.T) {
	all := releases(t)
	r := lists.First(all, func(r build.Release) bool { // not the newest minor version
		return semver.MajorMinor(r.Kubernetes) != semver.MajorMinor(all[0].Kubernetes)
	})
	minor := semver.MajorMinor(r.Kubernetes)
	tested := r.Kubernetes
	r.Kubernetes = minor + ".99"
	r.Components["kubernetes"] = build.Version{Version: r.Kubernetes}
	_, o := serve(t, r)
	store := newStore(t)
	o.With = []string{"calico"}
	runPull(t, store, o, "")

	o.With = nil
	b := runPull(t, store, o, "").Bundle
	server, _ := b.Image("kube-apiserver")
	etcd, _ := b.Image("etcd")
	if !b.Untested || b.Kubernetes != r.Kubernetes || !strings.HasSuffix(server.Name, ":"+r.Kubernetes) ||
		etcd.Version != r.Components["etcd"].Version || !slices.Equal(b.Optional, []string{"calico"}) {
		t.Errorf("got %s (untested: %t) with %s, %s and %q", b.Name(), b.Untested, server.Name, etcd.Name, b.Optional)
	}

	o.With = []string{"cri-o"}
	runPull(t, store, o, "cannot be built")
	o.Kubernetes = minor + ".98"
	o.With = nil
	_, err := Pull(t.Context(), store, o)
	if checkError(t, err, "has been released"); strings.Contains(err.Error(), "bundle build") {
		t.Errorf("the error advises a build, which refuses this version: %v", err)
	}
	for _, o.Kubernetes = range []string{minor + ".0", minor + ".99-rc.1", minor + ".099", "v1.99.1"} {
		runPull(t, store, o, "is not supported; available versions: "+all[0].Kubernetes)
	}

	o.Kubernetes = tested
	a, err := build.NewAssembly(t.Context(), store, o.Options)
	checkError(t, err, "")
	if a.Close(); a.Untested() {
		t.Errorf("%s is marked as untested", tested)
	}
}

func TestDefaultPlatform(t *testing.T) {
	for workstation, want := range map[string]string{"linux/amd64": "linux/amd64", "linux/arm64": "linux/arm64",
		"darwin/amd64": "linux/amd64", "darwin/arm64": "linux/amd64"} {
		if got := DefaultPlatform(path.Dir(workstation), path.Base(workstation)); got != want {
			t.Errorf("on %s: got %s, want %s", workstation, got, want)
		}
	}
}

// changing returns a Change that applies change to responses whose path matches pattern.
func changing(pattern string, change func([]byte) []byte) pulltest.Change {
	paths := regexp.MustCompile(pattern)
	return func(_ http.ResponseWriter, r *http.Request, content []byte) []byte {
		if content != nil && paths.MatchString(r.URL.Path) {
			return change(slices.Clone(content))
		}
		return content
	}
}

func missing([]byte) []byte { return nil }

func flipped(b []byte) []byte { b[len(b)/2] ^= 1; return b }

// replaced returns a Change that serves different content for a file, with a matching checksum. If s is not nil, the
// content is also signed with the Kubernetes identity.
func replaced(pattern, content string, s *pulltest.Sigstore) pulltest.Change {
	paths := regexp.MustCompile(pattern)
	sum := fmt.Appendf(nil, "%x", sha256.Sum256([]byte(content)))
	files := map[string][]byte{"": []byte(content), ".gz": []byte(content), "." + runtime.GOARCH: []byte(content),
		".sha256": sum, ".sha256sum": sum}
	if s != nil {
		files[".sig"], files[".cert"] = s.Blob(pulltest.Staging, []byte(content))
	}

	return func(_ http.ResponseWriter, r *http.Request, content []byte) []byte {
		if other := files[path.Ext(r.URL.Path)]; other != nil && paths.MatchString(r.URL.Path) {
			return other
		}
		return content
	}
}

func TestRefusals(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	u, o := serve(t, releases(t)[0])
	stranger := pulltest.NewSigstore()
	older := string(pulltest.Executable(runtime.GOARCH, "v1.30.0", ""))
	const noSignature = "the signature is missing"
	for name, c := range map[string]struct {
		change pulltest.Change
		want   string
	}{
		"changed binary":   {changing(`/kubelet$`, flipped), "its digest is"},
		"changed archive":  {changing(`\.tgz$`, flipped), "its digest is"},
		"changed manifest": {changing(`pause/manifests/sha256:`, flipped), "its digest is"},
		"changed index": {changing(`etcd/manifests/v`, func(b []byte) []byte { return append(b, ' ') }),
			noSignature},
		"changed layer": {changing(`pause/blobs/`, func(b []byte) []byte {
			return bytes.Replace(b, []byte{0x1f, 0x8b}, []byte{0x1f, 0}, 1)
		}), "its digest is"},
		"changed signature": {changing(`pause/manifests/.*sig`, func(b []byte) []byte {
			return bytes.ReplaceAll(b, []byte(`logIndex\":7`), []byte(`logIndex\":8`))
		}), "transparency log entry"},
		"no checksum": {changing(`\.tgz\.sha256`, missing), "404"},
		"no image": {changing(`pause/manifests/`, missing),
			`use "kubewright bundle build --kubernetes ` + o.Kubernetes},
		"a login page": {changing(`\.tgz\.sha256`, func([]byte) []byte { return []byte("<html>") }),
			"no SHA-256"},
		"no signature":       {changing(`kubectl\.sig`, missing), noSignature},
		"no image signature": {changing(`coredns/.*\.sig`, missing), noSignature},
		"no attestation":     {changing(`jsonl`, missing), noSignature},
		"no referrers":       {changing(`flannel/manifests/sha256-`, missing), noSignature},
		"no OpenPGP":         {changing(`\.asc`, missing), noSignature},
		"other kubelet":      {replaced(`/kubelet`, "x", nil), "does not match"},
		"other runc":         {replaced(`/runc\.`, "x", nil), "not verify against the keyring"},
		"other containerd":   {replaced(`containerd-static`, "x", nil), "for different content"},
		"other CA":           {replaced(`/kubelet`, "x", &stranger), "--trusted-root"},
		"older kubelet":      {replaced(`/kubelet`, older, &u.Sigstore), "v1.30.0"},
	} {
		t.Run(name, func(t *testing.T) {
			store := newStore(t)
			u.Set(c.change)
			runPull(t, store, o, c.want)
			if list, err := store.List(t.Context()); err != nil || len(list) > 0 {
				t.Errorf("the store has %v, %v", list, err)
			}
			// A failed pull must not prevent a later one. The changed layer is rejected before its blob is stored, and
			// the substituted kubelet after its blob is stored.
			if name == "changed layer" || name == "other kubelet" {
				u.Set(nil)
				runPull(t, store, o, "")
			}
		})
	}

	u.Set(nil)
	edit(t, o.Distro+"/upstream.yaml", `flannel-io/flannel/\.github`, "other/flannel/.github")
	runPull(t, newStore(t), o, "is signed by")
}

// From Google Cloud, registry.k8s.io serves blobs from the client's region, which has no signatures.
func TestSignaturesInOneRegion(t *testing.T) {
	u, o := serve(t, releases(t)[0])
	inCentralRegion := func(change func([]byte) []byte) pulltest.Change {
		return func(_ http.ResponseWriter, r *http.Request, content []byte) []byte {
			switch {
			case !bytes.Contains(content, []byte("cosign container image signature")):
				return content
			case strings.HasPrefix(r.URL.Path, pulltest.CentralRegion):
				return change(slices.Clone(content))
			}
			return nil
		}
	}

	store := newStore(t)
	u.Set(inCentralRegion(flipped))
	runPull(t, store, o, "its digest is")
	u.Set(inCentralRegion(missing))
	runPull(t, store, o, "the signature is missing")
	u.Set(inCentralRegion(slices.Clone))
	runPull(t, store, o, "")
}

func TestOptions(t *testing.T) {
	_, good := serve(t, releases(t)[0])
	for want, change := range map[string]func(*Options){
		"with --ca-file":              func(o *Options) { o.CAFile = "" },
		"another with --trusted-root": func(o *Options) { o.TrustedRoot = "" },
		"another with --keyring":      func(o *Options) { o.Keyrings = nil },
		"expected PEM certificates":   func(o *Options) { o.CAFile = o.TrustedRoot },
		"no keys found":               func(o *Options) { o.Keyrings = []string{o.CAFile} },
		"is invalid":                  func(o *Options) { o.TrustedRoot = o.CAFile },
		"--stall-timeout":             func(o *Options) { o.Stall = 0 },
		"does not contain":            func(o *Options) { o.PackagesFrom = "v1.2.3" },
	} {
		o := good
		change(&o)
		runPull(t, newStore(t), o, want)
	}
}

func TestMirrors(t *testing.T) {
	for _, list := range []string{"b=https://m", "a", "a=m", "a=ftp://m", "a=https://u:secret@m", "a=https://m?secret",
		"https://u:secret@m", "a=https://m a=https://n"} {
		_, err := parseMirrors(strings.Fields(list), []string{"a"})
		if !errors.As(err, &build.InvalidError{}) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", list, err)
		}
	}

	m, err := parseMirrors([]string{"a=http://m:1/"}, []string{"a"})
	checkError(t, err, "")
	for got, want := range map[string]string{
		m.file("https://a/f"): "http://m:1/f", m.file("https://b/f"): "https://b/f",
		m.repository("a/r"): "http://m:1/v2/r", m.repository("docker.io/c/n"): "https://registry-1.docker.io/v2/c/n",
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// An unsigned manifest is not authenticated, and hosts would trust its sizes, so pull must check them.
func TestWrongSize(t *testing.T) {
	u, o := serve(t, releases(t)[0])
	o.With = []string{"calico"}
	var right, wrong []byte
	u.Set(changing(`typha/manifests/sha256:`, func(b []byte) []byte {
		right = b
		wrong = bytes.Replace(b, []byte(`"size":`), []byte(`"size":1`), 1)
		return b
	}))
	runPull(t, newStore(t), o, "")

	sum := func(b []byte) []byte { return fmt.Appendf(nil, "%x", sha256.Sum256(b)) }
	u.Set(func(_ http.ResponseWriter, r *http.Request, content []byte) []byte {
		if strings.HasSuffix(r.URL.Path, string(sum(wrong))) {
			return wrong
		}
		return bytes.ReplaceAll(content, sum(right), sum(wrong))
	})
	runPull(t, newStore(t), o, "the wrong size")
}

// An optional component without an upstream source is kept if the stored bundle has it, and is an error otherwise.
func TestOptional(t *testing.T) {
	_, o := serve(t, releases(t)[0])
	store := newStore(t)
	o.With = []string{"calico"}
	runPull(t, store, o, "")
	edit(t, o.Distro+"/upstream.yaml", `(?m)^calico:`, "other:")
	runPull(t, newStore(t), o, "calico cannot be pulled")
	o.With = nil
	node, kept := runPull(t, store, o, "").Bundle.Image("calico/node")
	if !kept {
		t.Fatal("Calico was dropped from the bundle")
	}

	checkError(t, os.Remove(store.BlobPath(node.Blobs[1].Digest)), "")
	runPull(t, store, o, "no intact build")
	edit(t, o.Distro+"/upstream.yaml", `(?m)^other:`, "calico:")
	runPull(t, store, o, "pull the upstream release with --with calico")
	o.Without = []string{"calico"}
	if _, kept := runPull(t, store, o, "").Bundle.Image("calico/node"); kept {
		t.Error("Calico was kept despite --without")
	}
}

// A binary that is dynamically linked against the C library can run in its image.
func TestOwnImageHasLibraries(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("chroot needs root")
	}

	_, o := serve(t, releases(t)[0])
	dynamic, err := os.ReadFile("/bin/true")
	checkError(t, err, "")
	o.Agent = string(dynamic)
	store := newStore(t)
	root := t.TempDir()
	image, _ := runPull(t, store, o, "").Bundle.Image("kubewright-approver")
	image.Kind = bundle.Programs
	checkError(t, store.Unpack(t.Context(), &bundle.Bundle{Parts: []bundle.Part{image}}, bundle.Programs, root), "")
	cmd := exec.Command("/kubewright-approver")
	cmd.Env = []string{"LD_LIBRARY_PATH=/lib"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root}
	checkError(t, cmd.Run(), "")
}
