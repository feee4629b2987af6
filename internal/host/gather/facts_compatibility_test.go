package gather

import (
	"context"
	"runtime"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestOnlyASegmentationFaultIsACrashOfNft(t *testing.T) {
	m := hosttest.New("m", nil)
	m.SetProgram(facts.Nft, hosttest.Prints("nftables v1.1.3 (Commodore Bullmoose #4)\n"))
	for code, want := range map[int]bool{0: false, 1: false, 139: true} {
		m.SetProgram(facts.ToolsDir+"/nft", func(context.Context, resource.Command) (resource.Output, error) {
			return resource.Output{Code: code}, nil
		})
		g := gatherer{ctx: t.Context(), env: m.Env(nil)}
		f := facts.Host{}
		if g.compatibility(&f); f.NftVersion != "v1.1.3" || f.NftCrashes != want || g.failed != nil {
			t.Errorf("exit code %d: version %q, crashes: %t, errors: %v", code, f.NftVersion, f.NftCrashes, g.failed)
		}
	}
}

func TestGlibcVersionIsGathered(t *testing.T) {
	m := hosttest.New("m", nil)
	m.SetProgram("getconf", hosttest.Prints("glibc 2.28\n"))
	g := gatherer{ctx: t.Context(), env: m.Env(nil)}
	f := facts.Host{}
	if g.compatibility(&f); f.Glibc != "2.28" {
		t.Errorf("got %q, want 2.28", f.Glibc)
	}
}

func TestIPSetRevisionComesFromTheKernel(t *testing.T) {
	runtime.LockOSThread() // never unlocked, so the thread and its namespace end with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skip("needs a network namespace:", err)
	}
	if err := netlink.IpsetCreate("a", "hash:ip", netlink.IpsetCreateOptions{Revision: 4}); err != nil {
		t.Skip("needs IP sets:", err)
	}
	if got, missing := ipsetRevision("a"), ipsetRevision("b"); got != 4 || missing != 0 {
		t.Errorf("got %d, and %d for a missing set; want 4 and 0", got, missing)
	}
}

func TestStackedAppArmorLabelsFollowTheSysctl(t *testing.T) {
	for value, want := range map[string]bool{"0\n": false, "1\n": true} {
		f := gather(t, map[string]string{"/sys/module/apparmor/parameters/enabled": "Y\n",
			"/proc/sys/kernel/apparmor_restrict_unprivileged_unconfined": value})
		if f.AppArmorStacks != want {
			t.Errorf("AppArmorStacks with the sysctl at %q = %t; want %t", value, f.AppArmorStacks, want)
		}
	}
}
