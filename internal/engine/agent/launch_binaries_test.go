package agent

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/kubewright/kubewright/internal/engine/agent/packed"
)

// packedAgents returns a directory with a fake agent for each architecture. Each agent creates the file ran-ARCH.
func packedAgents(t *testing.T, architectures ...string) fstest.MapFS {
	t.Helper()
	dir := fstest.MapFS{"README": {}}
	for _, arch := range architectures {
		data, err := packed.Pack("linux/"+arch, []byte("#!/bin/sh\n>ran-"+arch+"; "+agentEchoes+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		dir[arch+packed.Extension] = &fstest.MapFile{Data: data}
	}
	return dir
}

func TestEmbeddedBinaries(t *testing.T) {
	dir := packedAgents(t, "amd64", "arm64")
	damaged := dir["amd64"+packed.Extension]
	damaged.Data = damaged.Data[:len(damaged.Data)-10]
	agents := EmbeddedBinaries(dir)
	var results [4]*Binary
	var all sync.WaitGroup
	for i := range results {
		all.Go(func() { results[i], _ = agents.For("linux/arm64") })
	}

	all.Wait()
	b, err := agents.For("linux/arm64")
	if err != nil || results != [4]*Binary{b, b, b, b} {
		t.Fatalf("For returned %v and then %p, %v; want one shared agent", results, b, err)
	}
	if content, err := io.ReadAll(b.Reader()); err != nil || !strings.Contains(string(content), "ran-arm64") {
		t.Errorf("the arm64 agent is %q, %v", content, err)
	}
	if _, err := agents.For("linux/amd64"); err == nil || !strings.Contains(err.Error(), "Install Kubewright again") {
		t.Errorf("a damaged agent: %v", err)
	}
}

func TestProgramWithoutAgents(t *testing.T) {
	agents := EmbeddedBinaries(packedAgents(t))
	self, err := agents.For("linux/" + runtime.GOARCH)
	if err != nil {
		t.Fatal(err)
	}
	checkBinary(t, self)
	other := map[string]string{"amd64": "linux/arm64", "arm64": "linux/amd64"}[runtime.GOARCH]
	if _, err := agents.For(other); err == nil || !strings.Contains(err.Error(), releasesURL) {
		t.Errorf("For(%s) = %v, want a link to the releases", other, err)
	}
}

func TestLaunchChoosesByPlatform(t *testing.T) {
	for name, each := range map[string]struct {
		uname    string
		embedded []string
		runs     string // the architecture of the agent that must run
		says     string
	}{
		"amd64": {uname: "Linux x86_64", embedded: []string{"amd64", "arm64"}, runs: "amd64"},
		"arm64": {uname: "Linux aarch64", embedded: []string{"amd64", "arm64"}, runs: "arm64"},
		"not embedded": {uname: "Linux aarch64", embedded: []string{"amd64"},
			says: "no agent for linux/arm64, only for linux/amd64. Install a release"},
		"unsupported": {uname: "Linux armv7l", embedded: []string{"amd64", "arm64"},
			says: "Kubewright supports linux/amd64 and linux/arm64 hosts"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t, "sha256sum")
			h.script("sudo", sudoFree)
			if err := os.Remove(filepath.Join(h.dir, "uname")); err != nil {
				t.Fatal(err)
			}

			h.script("uname", "echo "+each.uname)
			s, err := Launch(t.Context(), h.c, LaunchOptions{Host: "h", Patience: h.patience, self: noSelf,
				Binaries: EmbeddedBinaries(packedAgents(t, each.embedded...))})
			if each.runs == "" {
				failed, ok := errors.AsType[*LaunchError](err)
				if !ok || failed.Reason != WrongPlatform || !strings.Contains(err.Error(), each.says) {
					t.Errorf("%v; want %s and %q", err, WrongPlatform, each.says)
				}
				return
			}
			h.checkEcho(s, err)
			if _, err := os.Stat(filepath.Join(h.dir, "ran-"+each.runs)); err != nil {
				t.Error(err)
			}
		})
	}
}
