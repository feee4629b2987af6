package cli

import (
	"io"
	"strings"
	"testing"
)

// An unknown format is rejected before the cluster file is read or any host is contacted.
func TestRoutesInAFormatThatIsNone(t *testing.T) {
	root := newRoot(dependencies{})
	root.SetArgs([]string{"network", "routes", "--format", "ios"})
	root.SetOut(io.Discard)
	err := root.Execute()
	if err == nil || exitCode(err) != exitUsage ||
		!strings.Contains(err.Error(), `--format "ios": expected bird, frr, ip, json, text`) {
		t.Error(err)
	}
}
