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
		"-f other.yaml": "are for the cluster's registry",
		"--save-ca a":   "are for the cluster's registry",
		"--username a":  "need each other",
	} {
		_, err := runCLI(strings.Fields("bundle push 127.0.0.1:1/project --store store " + flags)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %q: %v; want %q", flags, err, want)
		}
	}
}
