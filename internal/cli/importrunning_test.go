package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/config/fromcluster"
)

func TestImportOfARunningClusterNeverOverwrites(t *testing.T) {
	t.Chdir(t.TempDir())
	r := &fromcluster.Result{File: "a.yaml", Content: "first",
		Attachments: map[string]string{"b-files/Corefile": "dns"}}
	if err := writeImported(r, "b-files"); err != nil {
		t.Fatal(err)
	}

	if content, err := os.ReadFile("b-files/Corefile"); string(content) != "dns" {
		t.Errorf("the Corefile is %q: %v", content, err)
	}
	if err := writeImported(r, "c-files"); err == nil {
		t.Error("a.yaml was overwritten")
	}

	// The host is invalid, so no case can connect. The last one also shows that c-files was removed.
	for args, want := range map[string]string{"a.yaml": "a.yaml already exists", "b.yaml": "b-files already exists",
		"-": "standard output", "x.yaml y.yaml": "replaces SOURCE", "c.yaml": "missing address"} {
		_, err := runCLI(strings.Fields("import --running admin@ " + args)...)
		if exitCode(err) != exitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a usage error with %q", args, err, want)
		}
	}
}
