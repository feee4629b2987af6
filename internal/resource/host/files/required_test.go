package files_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestRequired(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	m.Write(t, "/etc/a", "", 0o600)
	for path, blocked := range map[string]string{"/etc/a": "", "/etc": "is a directory",
		"/etc/b": "neither on the host"} {
		o := m.Observe(t, files.Required{Path: path, By: "a flag"})
		if !strings.Contains(o.Blocked, blocked) || (o.Blocked == "") != (blocked == "") {
			t.Errorf("%s: %+v; want it blocked by %q", path, o, blocked)
		}
	}
}
