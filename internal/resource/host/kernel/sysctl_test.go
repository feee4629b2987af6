package kernel_test

import (
	"io"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestSysctlOfAModuleThatIsPlanned(t *testing.T) {
	m := hosttest.New("m", nil)
	m.DeclareModule("br_netfilter", resource.ModuleAvailable)
	m.DeclareSysctl("net.bridge.x", "0", "br_netfilter")
	env := m.Env(nil)
	s := kernel.Sysctl{Name: "net.bridge.x", Value: "1", Module: "br_netfilter"}
	o, err := s.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}

	if d := s.Diff(o); o.Blocked != "" || len(d) != 1 || d[0].String() != "value: unset → 1" {
		t.Errorf("observed %+v, diff %v", o, d)
	}
	resourcetest.Settled(t, kernel.Module{Name: "br_netfilter"}, env)
	resourcetest.Settled(t, s, env)

	// The parameter disappears with its module, so Undo has no value to restore.
	if err := s.Undo(t.Context(), env, o); err != nil {
		t.Error(err)
	}
}

// TestSysctlThatRefuses covers parameters that look settable but reject the write. The same diff must not reappear in
// every plan.
func TestSysctlThatRefuses(t *testing.T) {
	for _, refusal := range []error{syscall.EPERM, syscall.EACCES, syscall.EROFS, syscall.EINVAL, fs.ErrPermission} {
		m := hosttest.New("m", nil)
		env := m.Env(nil)
		m.DeclareSysctl("a.b", "0", "")
		m.LockSysctl("a.b", "", refusal)
		s := kernel.Sysctl{Name: "a.b", Value: "1", Optional: "it is only faster"}
		o := resourcetest.Settled(t, s, env)
		if !strings.Contains(o.Note, "cannot be set to 1") || !strings.Contains(o.Note, "it is only faster") {
			t.Errorf("%v: got note %q", refusal, o.Note)
		}

		// A different value is tried again.
		other := kernel.Sysctl{Name: "a.b", Value: "2", Optional: "it is only faster"}
		if o, err := other.Observe(t.Context(), env); err != nil || len(other.Diff(o)) == 0 {
			t.Errorf("%v: a different value has no diff, %v", refusal, err)
		}
		strict := kernel.Sysctl{Name: "a.b", Value: "1"}
		err := resource.Ensure(t.Context(), env, strict)
		if err == nil || !strings.Contains(err.Error(), "cannot set kernel parameter a.b to 1 on this machine") {
			t.Errorf("%v: for a required parameter, got %v", refusal, err)
		}
	}
}

// TestSysctlFileLowersNothing follows a limit through reboots and manual changes. The file must never lower a value
// that the host already has.
func TestSysctlFileLowersNothing(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	m.DeclareSysctl("a.b", "100", "")
	m.DeclareSysctl("a.switch", "0", "")
	m.DeclareSysctl("a.three", "9 9 9", "")
	now := []kernel.Sysctl{{Name: "a.b", Value: "10", AtLeast: true}, {Name: "a.switch", Value: "1"},
		{Name: "a.three", Value: "1 2 3", AtLeast: true}}
	file := kernel.SysctlFile{Path: "/etc/sysctl.d/x.conf", Header: "# H\n"}
	for _, s := range now {
		file.Parameters = append(file.Parameters, kernel.SysctlLine{Name: s.Name, Value: s.Value, AtLeast: s.AtLeast,
			Optional: s.Name == "a.switch", Why: "W."})
	}

	for _, c := range []struct{ when, value, want, line string }{
		{"the host has more", "100", "100", "# The host has more than a.b = 10 by itself."},
		{"a reboot lowers it", "5", "10", "a.b = 10"},
		{"after a boot with the line", "10", "10", "a.b = 10"},
		{"the administrator raises it", "50", "50", "# The host has more than a.b = 10 by itself."},
	} {
		m.SetSysctl("a.b", c.value)
		resourcetest.Settled(t, file, env)
		for _, s := range now {
			resourcetest.Settled(t, s, env)
		}

		if o := resourcetest.Settled(t, file, env); o.State != resource.Present {
			t.Errorf("%s, the file is %s", c.when, o.State)
		}
		r, err := env.Files.Open(file.Path)
		if err != nil {
			t.Fatal(err)
		}

		b, err := io.ReadAll(r)
		if want := "# H\n\n# W.\n" + c.line + "\n\n# W.\n-a.switch = 1\n\n# W.\na.three = 1 2 3\n"; err != nil ||
			string(b) != want {
			t.Errorf("%s, the file is\n%s, %v", c.when, b, err)
		}
		if value, err := env.Kernel.Sysctl("a.b"); err != nil || value != c.want {
			t.Errorf("%s, the value is %s, %v", c.when, value, err)
		}
	}
}

// TestSysctlThatWasRaisedFurther covers a limit that an administrator raises after Kubewright did.
func TestSysctlThatWasRaisedFurther(t *testing.T) {
	for after, want := range map[string]string{"10": "5", "50": "50", "7": "5"} {
		m := hosttest.New("m", nil)
		env := m.Env(nil)
		m.DeclareSysctl("a.b", "5", "")
		s := kernel.Sysctl{Name: "a.b", Value: "10", AtLeast: true}
		before, err := s.Observe(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}

		resourcetest.Settled(t, s, env)
		m.SetSysctl("a.b", after)
		if err := s.Undo(t.Context(), env, before); err != nil {
			t.Fatal(err)
		}
		if value, err := env.Kernel.Sysctl("a.b"); err != nil || value != want {
			t.Errorf("from %s, Undo set %s, want %s (%v)", after, value, want, err)
		}
	}
}

// TestSysctlThatMovesOthers covers a parameter whose change makes the kernel change others. Undo must restore
// per-interface forwarding and accept_redirects.
func TestSysctlThatMovesOthers(t *testing.T) {
	const redirects, one, other = "net.ipv4.conf.all.accept_redirects", "net.ipv4.conf.eth0/100.forwarding",
		"net.ipv4.conf.eth1.forwarding"
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	for _, dir := range []string{"all", "eth0.100", "eth1"} {
		if err := env.Files.Mkdir("/proc/sys/net/ipv4/conf/"+dir, resource.Attributes{Mode: 0o755}); err != nil {
			t.Fatal(err)
		}
	}

	before := map[string]string{"net.ipv4.ip_forward": "0", redirects: "0", one: "1", other: "0"}
	for name, value := range before {
		m.DeclareSysctl(name, value, "")
	}

	s := kernel.Sysctl{Name: "net.ipv4.ip_forward", Value: "1"}
	found, err := s.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	resourcetest.Settled(t, s, env)

	// Simulate what the kernel does when ip_forward returns to 0.
	for name, value := range map[string]string{redirects: "1", one: "0", other: "0"} {
		m.SetSysctl(name, value)
	}

	for range 2 { // the second time there is nothing to do
		if err := s.Undo(t.Context(), env, found); err != nil {
			t.Fatal(err)
		}
		for name, want := range before {
			if value, err := env.Kernel.Sysctl(name); err != nil || value != want {
				t.Errorf("Undo set %s to %s, want %s (%v)", name, value, want, err)
			}
		}
	}

	found.Values["moved net.ipv4.conf.gone.forwarding"] = "1"
	if err := s.Undo(t.Context(), env, found); err != nil {
		t.Errorf("with a removed interface: %v", err)
	}
}
