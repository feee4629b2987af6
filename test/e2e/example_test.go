package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// example returns a cluster file from docs/examples, adapted to the test machines. changes holds pairs of old and new
// text.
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
		t.Fatalf("%s has hosts without a corresponding machine:\n%s", name, file)
	}
	return file
}

// addresses returns the address range from machine first to machine last, in the syntax of the cluster file.
func (o operator) addresses(t *testing.T, first, last string) string {
	t.Helper()
	return o.address(t, first) + "-" + o.address(t, last)
}

// fetch returns the response, with its header, to an HTTP request from one machine to a port of another.
func (o operator) fetch(t *testing.T, from, to, port, path string) string {
	t.Helper()
	return o.on(t, from, "exec 3<>/dev/tcp/"+o.address(t, to)+"/"+port+" && printf 'GET "+path+
		` HTTP/1.0\r\n\r\n' >&3 && timeout 20 cat <&3`)
}
