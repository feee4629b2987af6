package gather

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestNeedsReboot(t *testing.T) {
	const debian, rocky = "6.1.0-18-amd64", "5.14.0-427.el9.x86_64"
	for _, c := range []struct {
		running, file   string
		container, want bool
	}{
		{running: debian, file: "/run/reboot-required", want: true},
		{running: debian, file: "/run/reboot-needed", container: true, want: true},
		{running: debian, file: "/boot/vmlinuz-" + debian},
		{running: debian, file: "/boot/vmlinuz-6.1.0-9-amd64"},
		{running: debian, file: "/boot/vmlinuz-6.1.0-21-amd64", want: true},
		{running: debian, file: "/boot/vmlinuz-6.1.0-21-amd64", container: true},
		{running: debian, file: "/boot/vmlinuz-6.1.0-21-cloud-amd64"},
		{running: debian, file: "/boot/config-6.1.0-21-amd64"},
		{running: "6.12.9+deb13-amd64", file: "/boot/vmlinuz-6.12.41+deb13-amd64", want: true},
		{running: rocky, file: "/boot/vmlinuz-5.14.0-427.2.1.el9_4.x86_64", want: true},
		{running: rocky, file: "/boot/vmlinuz-0-rescue-9f2c"},
	} {
		env := hosttest.New("m1", nil).Env(nil)
		resourcetest.WriteFile(t, env, c.file, "")
		g := gatherer{ctx: t.Context(), env: env}
		if got := g.needsReboot(facts.Host{Kernel: c.running, Container: c.container}); got != c.want {
			t.Errorf("needsReboot() for %+v = %t; want %t", c, got, c.want)
		}
	}
}

func TestInstalledSinceBoot(t *testing.T) {
	const stat = "cpu 1 2\nbtime 1700000000\nprocesses 7\n"
	for installed, want := range map[string]bool{
		"1600000000\npackage kernel-rt is not installed\n": false,
		"1600000000\n1700000001\n":                         true,
	} {
		if got := installedSinceBoot(installed, stat); got != want {
			t.Errorf("installedSinceBoot(%q) = %t; want %t", installed, got, want)
		}
	}
}

func FuzzNewerKernel(f *testing.F) {
	f.Add("6.1.0-21-amd64", "6.1.0-18-amd64")
	f.Fuzz(func(t *testing.T, a, b string) {
		if newerKernel(a, b) && newerKernel(b, a) {
			t.Errorf("%q and %q are each newer than the other", a, b)
		}
	})
}
