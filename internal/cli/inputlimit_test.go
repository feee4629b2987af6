package cli

import (
	"crypto/rand"
	"errors"
	"os"
	"strings"
	"testing"
)

func TestOversizedClusterFileIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile("huge", nil, 0o600), os.Truncate("huge", 300<<20)); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"validate huge", "validate -", "apply huge", "apply -", "explain -f huge"} {
		root := newRoot(dependencies{})
		root.SetArgs(strings.Fields(line))
		root.SetIn(rand.Reader) // never ends
		if err := root.Execute(); exitCode(err) != exitUsage || !strings.Contains(err.Error(), "larger than 10 MiB") {
			t.Errorf("%s: %v", line, err)
		}
	}
}
