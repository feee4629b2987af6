package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// example is a cluster file of docs/examples for the machines. changes are pairs: a text of the file, and what takes
// its place.
func (o operator) example(t *testing.T, name string, changes ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../../docs/examples", name))
	if err != nil {
		t.Fatal(err)
	}
	changes = append(changes, "~/.ssh", filepath.Dir(o.SSHConfig()))
	for i := 0; i < len(changes); i += 2 {
		if !strings.Contains(string(content), changes[i]) {
			t.Fatalf("%s does not have %q", name, changes[i])
		}
	}
	file := strings.NewReplacer(changes...).Replace(string(content))
	if strings.Contains(file, "192.0.2.") {
		t.Fatalf("%s has hosts that no machine stands for:\n%s", name, file)
	}
	return file
}

// addresses are those from one machine to another, as a range of a cluster file.
func (o operator) addresses(t *testing.T, first, last string) string {
	t.Helper()
	return o.address(t, first) + "-" + o.address(t, last)
}
