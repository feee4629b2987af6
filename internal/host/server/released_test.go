package server_test

import (
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// asReleased sets up a host and returns the resources that testdata/released.json records. The first release applied
// them all, and stopped while waiting for a kubelet to join.
func asReleased(t *testing.T, h *host) []resource.Resource {
	t.Helper()
	h.write(t, "/etc/found", "as it was\n")
	h.write(t, "/etc/hosts", "127.0.0.1 localhost\n")
	h.write(t, "/etc/fstab", "/swap none swap sw 0 0\n")
	h.DeclareSysctl("a.b", "0", "")
	h.DeclareModule("mod", resource.ModuleAvailable)
	h.SetSwaps(resource.SwapArea{Path: "/swap", Size: 1 << 30, Priority: -2})

	config := h.file("/etc/a/a.conf", "one\n")
	unit := h.file("/etc/systemd/system/a.service", unitText)
	return []resource.Resource{
		h.file("/etc/found", "as it shall be\n"),
		files.Directory{Path: "/var/lib/a", Purge: true},
		files.Link{Path: "/etc/localtime", Target: "/usr/share/zoneinfo/UTC"},
		files.Block{Path: "/etc/hosts", Name: "hosts", Text: "10.0.0.1 n1\n"},
		kernel.Hostname{Name: "n1"},
		kernel.Sysctl{Name: "a.b", Value: "1"},
		kernel.SysctlFile{Path: "/etc/sysctl.d/a.conf", Parameters: []kernel.SysctlLine{{Name: "a.b", Value: "1"}}},
		kernel.Module{Name: "mod"},
		kernel.FstabSwap{},
		kernel.Swap{},
		files.Identity{Cluster: "abc", ClusterName: "prod"},
		config,
		unit,
		systemd.Unit{Name: "a.service", Active: true, Enabled: true, RestartOn: []resource.ID{config.ID(), unit.ID()}},
		staticpod.Restart{
			Name: "etcd", Manifest: "/etc/kubernetes/manifests/etcd.yaml",
			RestartOn: []resource.ID{config.ID()},
		},
		podnetwork.Leftovers{Links: []string{"cni0"}},
	}
}

// Records written by the first release can still be read and undone.
func TestWhatTheFirstReleaseRemembers(t *testing.T) {
	text, err := os.ReadFile("testdata/released.json")
	if err != nil {
		t.Fatal(err)
	}
	var contents map[string]string
	if err := json.Unmarshal(text, &contents); err != nil {
		t.Fatal(err)
	}

	h := newHost(t)
	resources := asReleased(t, h)
	before := h.State()
	mustApply(t, h.session(t), step(resources...))
	if err := h.env.Files.RemoveAll(resource.Dir); err != nil {
		t.Fatal(err)
	}

	for name, content := range contents {
		h.write(t, name, content)
	}

	c := h.session(t)
	o := observe(t, c, step(resources...))
	if want := []resource.ID{{Kind: "kubelet-joined", Name: "kubelet"}}; !slices.Equal(o.Removals, want) {
		t.Errorf("removals = %v, want %v", o.Removals, want)
	}
	if changed := mustApply(t, c, step(resources...)); len(changed) > 0 {
		t.Errorf("%q are applied again", changed)
	}

	reset(t, c)
	if d := differences(before, h.State()); len(d) > 0 {
		t.Errorf("differences after a reset: %q", d)
	}
}
