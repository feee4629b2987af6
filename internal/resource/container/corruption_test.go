package container

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
)

const boltPanic = `Starting containerd.service - containerd container runtime...
panic: assertion failed: Page expected to be: 7, but self identifies as 0
goroutine 1 [running]:
panic({0x1, 0x2})
	runtime/panic.go:783 +0x132
go.etcd.io/bbolt/internal/common.(*Page).FastCheck(0x7f, 0x7)
	go.etcd.io/bbolt@v1.5.0/internal/common/page.go:92 +0x1d9
containerd.service: Main process exited, code=exited, status=2/INVALIDARGUMENT
`

func TestCorruptionInLog(t *testing.T) {
	const starting = "Starting containerd.service - containerd container runtime...\n"
	for log, corrupt := range map[string]bool{
		boltPanic:                       true,
		boltPanic + starting:            true,
		boltPanic + starting + starting: false,
		boltPanic + starting + `time="t" level=info msg="containerd successfully booted in 0.1s"`: false,
		boltPanic + starting + "containerd: failed to load TOML: toml: expected character =":      false,
		strings.ReplaceAll(boltPanic, "go.etcd.io/bbolt", "example.com/plugin"):                   false,
		`time="t" level=fatal msg="Failed to run CRI service" error="failed to recover state: failed to reserve ` +
			`sandbox name \"a\": name \"a\" is reserved for \"b\""`: true,
		"failed to start daemon: volume store metadata database (/v/metadata.db): invalid database":           true,
		`time="t" level=fatal msg="loading \"/s/overlay-layers/layers.json\": invalid character 'x'"`:         true,
		`time="t" level=fatal msg="write /r/io.containerd.metadata.v1.bolt/meta.db: no space left on device"`: false,
		`time="t" level=fatal msg="io.containerd.metadata.v1.bolt: timeout"`:                                  false,
		`time="t" level=error msg="a container said database: invalid database"`:                              false,
	} {
		if got := corruptionIn(strings.Split(log, "\n")); (got != "") != corrupt {
			t.Errorf("got %q from:\n%s", got, log)
		}
	}
}

func FuzzCorruptionIn(f *testing.F) {
	f.Add(boltPanic)
	f.Fuzz(func(t *testing.T, log string) {
		if got := corruptionIn(strings.Split(log, "\n")); !strings.Contains(log, got) {
			t.Errorf("%q is not a quotation", got)
		}
	})
}

func TestRuntimeEscalation(t *testing.T) {
	for _, c := range []struct {
		probe     RuntimeAnswers
		why, want string
	}{
		{RuntimeAnswers{Socket: "unix:///run/crio/crio.sock"}, "cri-o did not respond", "restart crio.service"},
		{RuntimeAnswers{Socket: "unix:///run/cri-dockerd.sock"}, "", "restart cri-docker.service"},
		{RuntimeAnswers{}, MetadataPlugin + ": timeout", "restart containerd.service"},
		{RuntimeAnswers{}, MetadataPlugin + ": invalid database", "set containerd's store aside and rebuild it"},
	} {
		env := &resource.Env{Containerd: failedPlugin{failure: c.why}}
		failure := c.probe.pluginFailure(t.Context(), env, errors.New("unknown service"))
		if got := c.probe.Escalation(failure).Action; got != c.want {
			t.Errorf("%q: got %q; want %q", c.why, got, c.want)
		}
	}
}

// failedPlugin is a containerd in which one plugin failed to load.
type failedPlugin struct {
	resource.Containerd
	failure string
}

func (p failedPlugin) PluginErrors(context.Context, string) ([]string, error) {
	return []string{p.failure}, nil
}
