package cli

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle/push"
)

// Pushing to another registry needs no cluster file. The store is empty, so nothing is sent.
func TestPushToAnotherRegistry(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	for flags, want := range map[string]string{
		"":              "bundle pull --store",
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

// On macOS, install -D means something else, and Docker does not read /etc/docker.
func TestPushAdviceFitsTheWorkstation(t *testing.T) {
	for goos, want := range map[string]string{
		"linux":  "\n  sudo install -D -m 644 my.crt /etc/docker/certs.d/192.0.2.7:5000/ca.crt\n  docker login",
		"darwin": "\n  cp my.crt ~/.docker/certs.d/192.0.2.7:5000/ca.crt\n",
	} {
		f := pushFlags{saveCA: "my.crt", hosts: clusterFlags{deps: dependencies{goos: goos}}}
		var out strings.Builder
		f.printPushAdvice(&out, push.Target{Host: "192.0.2.7:5000", Username: "ci"}, nil)
		if !strings.Contains(out.String(), want) {
			t.Errorf("on %s:\n%swant %q", goos, out.String(), want)
		}
	}
}
