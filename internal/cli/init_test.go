package cli

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

func TestInit(t *testing.T) {
	t.Chdir(t.TempDir())
	out, err := runCLI("init", "--name", "prod", "--hosts", "10.0.0.11, 10.0.0.12,10.0.0.13", "--hosts",
		"worker=10.0.0.21")
	if err != nil || !strings.Contains(out, "cluster.yaml: cluster prod, 4 hosts") ||
		!strings.HasSuffix(out, "kubewright plan\n") {
		t.Fatalf("init = %q, %v; want cluster prod with 4 hosts, and plan as the next command", out, err)
	}

	content, err := os.ReadFile("cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	c, err := v1alpha1.Parse("cluster.yaml", content)
	if err != nil || len(c.Hosts) != 4 || c.Hosts[0].Name != "cp1" || c.Hosts[3].Name != "worker" ||
		c.Hosts[3].Address != "10.0.0.21" || !strings.Contains(string(content), "\n#charts:\n") {
		t.Errorf("parsing init's file returned %v; want 4 hosts from cp1 to worker, and a charts comment, in\n%s", err,
			content)
	}
	if out, err := runCLI("init", "--hosts", "10.0.0.99"); err == nil || exitCode(err) != exitUsage ||
		!strings.Contains(err.Error(), "cluster.yaml already exists") {
		t.Errorf("second init: %s%v", out, err)
	}

	if now, err := os.ReadFile("cluster.yaml"); err != nil || string(now) != string(content) {
		t.Errorf("the existing file was changed to\n%s", now)
	}
	if out, err := runCLI("init", "-", "--hosts", "10.0.0.1", "--full"); err != nil ||
		!strings.Contains(out, "#network:") {
		t.Errorf("to standard output: %s%v", out, err)
	}
	if left, err := os.ReadDir("."); err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v", left, err)
	}

	for _, args := range [][]string{{"init"}, {"init", "--hosts", "10.0.0.1", "--from-machines"},
		{"init", "-", "--hosts", "10.0.0.1,10.0.0.1"}, {"init", "-", "--hosts", "10.0.0.1", "--name", "My cluster"}} {
		if out, err := runCLI(args...); err == nil || exitCode(err) != exitUsage {
			t.Errorf("%q = %q, %v; want a usage error", args, out, err)
		}
	}
}

// "kubewright init" takes kubernetesVersion from --kubernetes, or else from the newest bundle, or else uses the newest
// supported version.
func TestInitSaysTheVersion(t *testing.T) {
	releases, err := build.Releases("")
	if err != nil {
		t.Fatal(err)
	}

	t.Chdir(t.TempDir())
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	says := func(want string, more ...string) {
		t.Helper()
		out, err := runCLI(append([]string{"init", "-", "--hosts", "10.0.0.1"}, more...)...)
		if c, invalid := v1alpha1.Parse("-", []byte(out)); err != nil || invalid != nil || c.KubernetesVersion != want {
			t.Errorf("want version %q: %v, %v\n%s", want, err, invalid, out)
		}
	}

	says(releases[0].Kubernetes)
	addEmptyBundles(t, "v1.30.1", "v1.31.2")
	says("v1.31.2")
	says("v1.30.1", "--kubernetes", "1.30.1")
}

// addEmptyBundles adds empty bundles to the default store.
func addEmptyBundles(t *testing.T, versions ...string) {
	t.Helper()
	addEmptyBundlesFor(t, "linux/amd64", versions...)
}

func addEmptyBundlesFor(t *testing.T, platform string, versions ...string) {
	t.Helper()
	s, err := bundle.Open(bundle.DefaultDir())
	if err != nil {
		t.Fatal(err)
	}
	release, err := s.Add(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer release()

	for _, v := range versions {
		index := `{"schemaVersion": 2, "mediaType": "` + string(types.OCIImageIndex) + `", "artifactType": "` +
			bundle.BundleType + `", "manifests": [],
			"annotations": {"` + bundle.VersionAnnotation + `": "` + v + `", "` + bundle.PlatformAnnotation +
			`": "` + platform + `"}}`
		digest, size, err := s.Put(strings.NewReader(index))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Publish(t.Context(), v1.Descriptor{Digest: digest, Size: size}); err != nil {
			t.Fatal(err)
		}
	}
}

// "kubewright init --look" writes nothing if all hosts are unreachable, and contacts no host if the cluster file
// already exists.
func TestInitLooksInVain(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	args := []string{"init", "--look", "--hosts", "10.0.0.1,10.0.0.2", "--key", "no-such-key"}
	out, err := runCLI(args...)
	if err == nil || exitCode(err) != exitFailed || !strings.Contains(err.Error(), "all hosts are unreachable") ||
		!strings.Contains(out, "10.0.0.2: FAILED: misconfigured: key file no-such-key does not exist") {
		t.Errorf("%q = %q, %v; want all hosts unreachable because the key file is missing", args, out, err)
	}

	if _, err := os.Stat("cluster.yaml"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file was written: %v", err)
	}
	if out, err := runCLI("init", "--look", "--hosts", "10.0.0.1,10.0.0.1"); err == nil || exitCode(err) != exitUsage ||
		strings.Contains(out, "FAILED") {
		t.Errorf("with a duplicate host: %s%v", out, err)
	}
	if err := os.WriteFile("cluster.yaml", []byte("mine\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	if out, err := runCLI(args...); err == nil || exitCode(err) != exitUsage || strings.Contains(out, "FAILED") {
		t.Errorf("with an existing file: %s%v", out, err)
	}
}
