package cli

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/ui/report"
)

// Editing a cluster file through a symlink either replaces the target atomically, keeping its permissions, or leaves
// the file unchanged.
func TestNodeEdit(t *testing.T) {
	// Use an empty bundle store, so that --apply fails before it contacts any host.
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	example := exampleFile(t)
	t.Chdir(t.TempDir())
	for _, err := range []error{os.WriteFile("real.yaml", []byte(example), 0o600),
		os.Symlink("real.yaml", "cluster.yaml"), os.Symlink("real.yaml", "prod.yaml")} {
		if err != nil {
			t.Fatal(err)
		}
	}
	file := func() string {
		t.Helper()
		content, err := os.ReadFile("real.yaml")
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	out, err := runCLI("node", "add", "worker21", "192.0.2.41")
	const line = "- {name: worker21, address: 192.0.2.41, roles: [worker]}\n"
	if err != nil || !strings.Contains(out, "\n+"+line) ||
		!strings.HasSuffix(out, "No hosts were changed. Next, run: kubewright plan, then kubewright apply\n") {
		t.Fatalf("%v, output:\n%s", err, out)
	}
	if got := file(); strings.Replace(got, line, "", 1) != example {
		t.Errorf("the file is\n%s", got)
	}
	if i, err := os.Stat("real.yaml"); err != nil || i.Mode().Perm() != 0o600 {
		t.Errorf("its mode is %v, %v", i.Mode(), err)
	}
	if to, err := os.Readlink("cluster.yaml"); err != nil || to != "real.yaml" {
		t.Errorf("the symlink points to %q, %v", to, err)
	}

	out, err = runCLI("node", "replace", "worker21", "192.0.2.41", "--file", "prod.yaml")
	if want := "prod.yaml is already up to date.\nNo hosts were changed. Next, run: " +
		"kubewright plan prod.yaml, then kubewright apply prod.yaml\n"; err != nil || out != want {
		t.Errorf("%v, output: %q", err, out)
	}
	out, err = runCLI("node", "remove", "worker21", "--output", "json")
	var done report.EditResult
	if err != nil || json.Unmarshal([]byte(out), &done) != nil || !done.Changed || done.File != "cluster.yaml" ||
		!strings.Contains(done.Diff, "\n-"+line) || file() != example {
		t.Errorf("%v, output: %s", err, out)
	}

	for args, want := range map[string]string{
		"node add worker21":                                  "expected a name and an address for each host",
		"node add worker21 192.0.2.41 --yes":                 "--yes requires --apply",
		"node add worker21 192.0.2.41 --apply --output json": "pass --yes",
		"node add worker21 192.0.2.41 --role king":           "king",
		"node add worker21 192.0.2.41 --output xml":          "expected text or json",
		"node add worker21 192.0.2.41 --file -":              "cannot edit standard input",
		"node add worker21 192.0.2.41 --file none.yaml":      "none.yaml",
		"node add cp4 192.0.2.14 --role control-plane": "because the result would be invalid:\n" +
			"cluster.yaml:",
		"node remove":             "requires at least 1 arg",
		"node remove cp1":         "an even number",
		"node remove cp1 cp2 cp3": "needs at least one control plane node",
		"node remove m9":          "cluster.yaml has no host named m9",
		"node replace cp1":        "accepts 2 arg",
		"node replace cp1 192.0.2.12 --as cp4 --yes --apply":      "192.0.2.12",
		"node replace cp1 192.0.2.14 --as worker01 --output text": "already has a host named worker01",
	} {
		if out, err := runCLI(strings.Fields(args)...); exitCode(err) != exitUsage ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, output: %s", args, err, out)
		}
	}
	if file() != example {
		t.Errorf("the file is\n%s", file())
	}
	if left, err := os.ReadDir("."); err != nil || len(left) != 3 {
		t.Errorf("unexpected directory entries: %v, %v", left, err)
	}
}
