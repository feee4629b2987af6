//go:build programs

package main

import (
	"encoding/json"
	"os/exec"
	"testing"
)

// The database has a fixed version, so that only a change to distro can fail this test.
func TestRealPinsHaveNoFixedVulnerability(t *testing.T) {
	download := exec.CommandContext(t.Context(), "go", "mod", "download", "-json",
		"golang.org/x/vulndb@v0.0.0-20261105234957-e22db6528018")
	download.Dir = t.TempDir()
	out, err := download.Output()
	var module struct{ Zip string }
	if err != nil || json.Unmarshal(out, &module) != nil {
		t.Fatalf("%s: %v\n%s", download, err, out)
	}
	if err := run(t.Context(), "../../distro", module.Zip, nil); err != nil {
		t.Error(err)
	}
}
