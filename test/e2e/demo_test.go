package e2e

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// makeDemo runs "make demo" with variables for make, as sudo would on WSL2: Go is not in the PATH, and the kernel has
// no bridge rules. It returns the commands that the demo suggests at its end.
func makeDemo(t *testing.T, dir string, variables ...string) string {
	t.Helper()
	f := newFixture(t, "demo")
	cmd := exec.Command("make", append([]string{"-C", "../..", "demo"}, variables...)...)
	cmd.Env = append(os.Environ(), "DEMO_SET="+f.Name(), "DEMO_DIR="+dir,
		"SUDO_USER="+cmp.Or(os.Getenv("SUDO_USER"), "root"),
		"PATH="+pathWith(t, "nft", nftWithout(t, "table bridge"))+":"+sudoPath)
	said, err := cmd.CombinedOutput()
	_, hints, up := strings.Cut(string(said), "The cluster is up. Try:\n")
	if err != nil || !up {
		t.Fatalf("make demo: %v\n%s", err, said)
	}
	mentions(t, string(said), "i/o timeout denied by the NetworkPolicy deny-egress")
	return hints
}

// TestDemoWithoutBuilding runs the demo with an exported bundle, and with one that is pulled from local servers.
func TestDemoWithoutBuilding(t *testing.T) {
	built := showJSON(t)
	// demoBundle runs the demo, and returns the digest of its bundle.
	demoBundle := func(t *testing.T, variables ...string) string {
		dir := t.TempDir()
		makeDemo(t, dir, variables...)
		if showJSON(t).Digest != built.Digest {
			t.Error("the demo replaced the user's bundle")
		}
		return showJSON(t, "--store", filepath.Join(dir, "data/kubewright/bundles")).Digest
	}

	t.Run("file", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "my bundle.tar.zst")
		mentions(t, run(t, "make", "-C", "../..", "demo", "BUNDLE="+file).stderr, file+": no such file")
		must(t, kubewright, "bundle", "export", built.Kubernetes, "--out", file)
		if got := demoBundle(t, "BUNDLE="+file); got != built.Digest {
			t.Errorf("the demo used the bundle %s, want the exported %s", got, built.Digest)
		}
	})

	t.Run("pull", func(t *testing.T) {
		u := pulltest.New(t, repacked(t, built))
		flags := strings.Join(pullFlags(u, u.URL), " ")
		if demoBundle(t, "BUNDLE=pull", "BUNDLE_FLAGS="+flags) == built.Digest {
			t.Error("the demo used the built bundle, not a pulled one")
		}
	})
}

// TestDemo runs "make demo", and then every command that it suggests, as a user would: in one shell, on a terminal.
func TestDemo(t *testing.T) {
	suggestions := makeDemo(t, t.TempDir())
	hints, dashboard, named := strings.Cut(suggestions, "\nTo see the cluster in a browser, run:\n")
	if !named {
		t.Fatalf("the demo does not end with the dashboard:\n%s", suggestions)
	}
	dashboard, _, _ = strings.Cut(dashboard, "\n")
	mentions(t, must(t, "sh", "-c", "cd ../.. && "+dashboard+" --out -"), "<h1>demo is healthy", "Matches the cluster")

	exports := ""
	ran := 0
	for hint := range strings.Lines(hints) {
		hint = strings.TrimSpace(hint)
		switch {
		case strings.HasPrefix(hint, "make"): // make's "Leaving directory" message
			continue
		case strings.HasPrefix(hint, "export "):
			exports = hint + "; "
			continue
		}

		answer := ""
		switch {
		case strings.Contains(hint, " ssh "):
			answer = "exit\n"
		case strings.Contains(hint, " reset "):
			answer = "demo\nno\n" // the cluster name, and no download of a backup
		}

		// script(1) provides the terminal.
		shell := exec.Command("script", "--quiet", "--return", "--command", exports+hint, "/dev/null")
		shell.Dir = "../.."
		shell.Stdin = strings.NewReader(answer)
		out, err := shell.CombinedOutput()
		if err != nil {
			t.Errorf("suggested command %q: %v\n%s", hint, err, out)
		}
		testlog.Printf(t, "%s\n%s", hint, out)
		ran++
	}

	if exports == "" || ran < 8 {
		t.Errorf("ran only %d suggested commands, with exports %q:\n%s", ran, exports, hints)
	}
}
