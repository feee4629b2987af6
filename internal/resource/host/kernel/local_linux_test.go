package kernel

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestParseSwaps(t *testing.T) {
	const head = "Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n"
	got, err := parseSwaps(head +
		"/dev/sda2                               partition\t1048576\t\t0\t\t-2\n/my\\040swap\tfile\t8\t0\t7\n")
	if want := []resource.SwapArea{{Path: "/dev/sda2", Size: 1 << 30, Priority: -2}, {Path: "/my swap", Size: 8 << 10,
		Priority: 7}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("parseSwaps() = %v, %v; want %v", got, err, want)
	}
	if got, err := parseSwaps(head); err != nil || len(got) > 0 {
		t.Errorf("none: %v, %v", got, err)
	}

	for _, bad := range []string{"/dev/sda2\n", "/dev/sda2 partition much 0 -2\n", "/dev/sda2 partition 8 0 first\n",
		"/dev/sda2 partition 8\n"} {
		if got, err := parseSwaps(head + bad); err == nil {
			t.Errorf("%q is read as %v", bad, got)
		}
	}
}

func TestSysctlPath(t *testing.T) {
	for name, want := range map[string]string{
		"net.ipv4.ip_forward":              "/proc/sys/net/ipv4/ip_forward",
		"net.ipv4.conf.eth0/100.rp_filter": "/proc/sys/net/ipv4/conf/eth0.100/rp_filter",
		"net.ipv4.conf.eth0/1.x":           "/proc/sys/net/ipv4/conf/eth0.1/x",
		"net/ipv4/conf/eth0.1/x":           "/proc/sys/net/ipv4/conf/eth0.1/x",
		"kernel.keys.root_maxkeys":         "/proc/sys/kernel/keys/root_maxkeys",
		"fs.inotify.max_user_watches":      "/proc/sys/fs/inotify/max_user_watches",
	} {
		if got := sysctlPath(name); got != want {
			t.Errorf("%s is at %s, want %s", name, got, want)
		}
	}
}

func TestModuleLists(t *testing.T) {
	const modules = "br_netfilter 32768 2 - Live 0x0\nbridge 311296 1 br_netfilter, Live 0x0\n"
	for name, want := range map[string]struct {
		users  int
		loaded bool
	}{"br_netfilter": {2, true}, "bridge": {1, true}, "br": {0, false}} {
		if users, loaded := moduleUsers([]byte(modules), name); users != want.users || loaded != want.loaded {
			t.Errorf("moduleUsers(%q) = %d, %t; want %d, %t", name, users, loaded, want.users, want.loaded)
		}
	}

	list := filepath.Join(t.TempDir(), "modules.dep")
	if err := os.WriteFile(list,
		[]byte("kernel/net/bridge/br_netfilter.ko.xz: kernel/net/bridge/bridge.ko.xz\nkernel/x/nf-log.ko:\n"),
		0o644); err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]bool{"br_netfilter": true, "bridge": false, "nf_log": true, "br": false} {
		if got, err := listsModule(list, name); err != nil || got != want {
			t.Errorf("listsModule(%q) = %t, %v; want %t", name, got, err, want)
		}
	}

	if got, err := listsModule(list+".none", "x"); err != nil || got {
		t.Errorf("with a missing list: %v, %v", got, err)
	}
}

func TestSwapFlags(t *testing.T) {
	for priority, want := range map[int]uintptr{-2: 0, 0: 0x8000, 5: 0x8005, 32767: 0xffff} {
		if got := swapFlags(priority); got != want {
			t.Errorf("the priority %d has the flags %#x, want %#x", priority, got, want)
		}
	}
}
