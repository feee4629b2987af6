package kernel_test

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestScenarios(t *testing.T) { resourcetest.TryScenarios(t, kinds.Decode, scenarios) }

var scenarios = []resourcetest.Scenario{
	{Name: "fstab", Resource: kernel.FstabSwap{}, Changes: []string{"content"},
		Machine: resourcetest.Write("/etc/fstab",
			"# swap was on sda1\n/dev/sda2 / ext4 defaults 0 1\n/swap\tnone swap sw 0 0\n #x none swap sw 0 0\n"+
				"UUID=x none swap sw")},
	{Name: "fstab without swap", Resource: kernel.FstabSwap{}, Machine: resourcetest.Write("/etc/fstab",
		"/dev/sda2 / ext4 defaults 0 1\n")},
	{Name: "no fstab", Resource: kernel.FstabSwap{}},
	{Name: "swap", Resource: kernel.Swap{}, Machine: resourcetest.OnMachine(func(m *hosttest.Machine) {
		m.SetSwaps(resource.SwapArea{Path: "/dev/sda2", Size: 1 << 30, Priority: -2}, resource.SwapArea{Path: "/swap",
			Size: 1 << 30, Priority: 5})
		m.DeclareUnit("dev-sda2.swap", true, true)
		m.DeclareUnit("zramswap.service", false, true)
	}), Changes: []string{"/dev/sda2: 1GiB of swap → off", "/swap: 1GiB of swap → off",
		"dev-sda2.swap: active enabled → off", "zramswap.service: inactive enabled → off"}},
	{Name: "swap by a unit that cannot be masked", Resource: kernel.Swap{},
		Machine: resourcetest.All(resourcetest.Write("/etc/systemd/system/swap.swap", "[Swap]\n"),
			resourcetest.OnMachine(func(m *hosttest.Machine) {
				m.SetSwaps(resource.SwapArea{Path: "/swap", Size: 1 << 30})
				m.DeclareUnit("swap.swap", true, true)
			})), Changes: []string{"/swap: 1GiB of swap → off", "swap.swap: active enabled → off"}},
	{Name: "swap of the container host", Resource: kernel.Swap{}, Note: "only the host's owner can change that",
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) {
			m.SetShared(true)
			m.SetSwaps(resource.SwapArea{Path: "/dev/sda2", Size: 1 << 30})
		})},
	{Name: "host name", Resource: kernel.Hostname{Name: "n1"},
		Machine: resourcetest.Write("/etc/hostname", "# mine\nother"), Changes: []string{"name: m → n1",
			"/etc/hostname: other → n1"}},
	{Name: "kernel host name only", Resource: kernel.Hostname{Name: "n1"},
		Machine: resourcetest.Write("/etc/hostname", "n1"), Changes: []string{"name: m → n1"}},
	{Name: "sysctl", Resource: kernel.Sysctl{Name: "a.b", Value: "1  2"},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) { m.DeclareSysctl("a.b", "1\t3", "") }),
		Changes: []string{"value: 1 3 → 1 2"}},
	{Name: "sysctl with tabs", Resource: kernel.Sysctl{Name: "a.b", Value: "1 2"},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) { m.DeclareSysctl("a.b", "1\t2", "") })},
	{Name: "sysctl above the minimum", Resource: kernel.Sysctl{Name: "a.b", Value: "128", AtLeast: true},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) { m.DeclareSysctl("a.b", "1024", "") })},
	{Name: "sysctl below the minimum", Resource: kernel.Sysctl{Name: "a.b", Value: "1024", AtLeast: true},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) { m.DeclareSysctl("a.b", "128", "") }),
		Changes: []string{"value: 128 → 1024"}},
	{Name: "sysctl of several numbers", Resource: kernel.Sysctl{Name: "a.b", Value: "1 2 3", AtLeast: true},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) { m.DeclareSysctl("a.b", "2\t3\t4", "") }),
		Changes: []string{"value: 2 3 4 → 1 2 3"}},
	{Name: "sysctl file", Resource: kernel.SysctlFile{Path: "/etc/sysctl.d/x.conf",
		Parameters: []kernel.SysctlLine{{Name: "a.b", Value: "1", AtLeast: true},
			{Name: "a.c", Value: "1", AtLeast: true}}},
		Machine: resourcetest.All(resourcetest.Write("/etc/sysctl.d/x.conf", "a.b = 1\n"),
			resourcetest.OnMachine(func(m *hosttest.Machine) { m.DeclareSysctl("a.b", "2", "") })),
		Changes: []string{"content", "mode: 0664 → 0644", "owner: u:g → root:root"}},
	{Name: "sysctl provided by a module", Resource: kernel.Sysctl{Name: "a.b", Value: "1", Module: "mod"},
		Machine: func(t *testing.T, m *hosttest.Machine, _ *resource.Env) {
			m.DeclareModule("mod", resource.ModuleLoaded)
			m.DeclareSysctl("a.b", "0", "mod")
		}, Changes: []string{"value: 0 → 1"}},
	{Name: "sysctl that is missing", Resource: kernel.Sysctl{Name: "a.b", Value: "1"},
		Blocked: "this kernel has no parameter a.b"},
	{Name: "optional sysctl that is missing", Resource: kernel.Sysctl{Name: "a.b", Value: "1",
		Optional: "it is only faster"},
		Note: "it is only faster"},
	{Name: "sysctl that is read-only", Resource: kernel.Sysctl{Name: "a.b", Value: "1"},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) {
			m.DeclareSysctl("a.b", "0", "")
			m.LockSysctl("a.b", "mounted read-only", nil)
		}), Blocked: "the value is 0 and cannot be set to 1: mounted read-only"},
	{Name: "optional sysctl that is read-only", Resource: kernel.Sysctl{Name: "a.b", Value: "1",
		Optional: "it is only faster"},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) {
			m.DeclareSysctl("a.b", "0", "")
			m.LockSysctl("a.b", "mounted read-only", nil)
		}), Note: "mounted read-only; it is only faster"},
	{Name: "optional sysctl that is rejected", Resource: kernel.Sysctl{Name: "net/x.1/a", Value: "1",
		Optional: "it is only faster"},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) {
			m.DeclareSysctl("net/x.1/a", "0", "")
			m.LockSysctl("net/x.1/a", "", syscall.EINVAL)
		}), Changes: []string{"value: 0 → 1"}},
	{Name: "module", Resource: kernel.Module{Name: "mod"},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) { m.DeclareModule("mod", resource.ModuleAvailable) }),
		Changes: []string{"state: not loaded → loaded"}},
	{Name: "module that was loaded", Resource: kernel.Module{Name: "mod"},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) { m.DeclareModule("mod", resource.ModuleLoaded) })},
	{Name: "module that is missing", Resource: kernel.Module{Name: "mod"}, Blocked: "no module mod"},
	{Name: "optional module that is missing", Resource: kernel.Module{Name: "mod", Optional: "no IPVS then"},
		Note: "no IPVS then"},
	{Name: "SELinux", Resource: kernel.SELinux{Mode: "permissive"},
		Machine: resourcetest.All(resourcetest.Write("/sys/fs/selinux/enforce", "1"),
			resourcetest.Write("/etc/selinux/config",
				"# SELINUX= is the mode\nSELINUX=enforcing \nSELINUXTYPE=targeted\n"),
			setenforce),
		Changes: []string{"mode: enforcing → permissive", "mode at boot: enforcing → permissive"}},
	{Name: "SELinux disabled at boot", Resource: kernel.SELinux{Mode: "permissive"},
		Machine: resourcetest.All(resourcetest.Write("/sys/fs/selinux/enforce", "1"),
			resourcetest.Write("/etc/selinux/config", "SELINUX=disabled"), setenforce),
		Changes: []string{"mode: enforcing → permissive"}},
	{Name: "no SELinux", Resource: kernel.SELinux{Mode: "permissive"},
		Machine: resourcetest.Write("/etc/selinux/config", "SELINUX=enforcing\n")},
}

func setenforce(_ *testing.T, m *hosttest.Machine, env *resource.Env) {
	m.SetProgram("setenforce", func(_ context.Context, c resource.Command) (resource.Output, error) {
		a := resource.Attributes{Mode: 0o664, Owner: "u", Group: "g"}
		return resource.Output{}, env.Files.Write("/sys/fs/selinux/enforce", a, strings.NewReader(c.Args[0]))
	})
}
