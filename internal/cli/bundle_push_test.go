package cli

import (
	"strings"
	"testing"
)

// Pushing to another registry needs no cluster file. The store is empty, so nothing is sent.
func TestPushToAnotherRegistry(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	for flags, want := range map[string]string{
		"":              "bundle build",
		"-f other.yaml": "apply only to the cluster's own registry",
		"--save-ca a":   "apply only to the cluster's own registry",
		"--username a":  "must be used together",
	} {
		_, err := runCLI(strings.Fields("bundle push 127.0.0.1:1/project --store store " + flags)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %q: %v; want %q", flags, err, want)
		}
	}
}
