package hostprep

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// configFile returns a file with lines such as "name=value", "name=value current" or "name=value managed".
func configFile(path string, lines ...string) facts.ConfigFile {
	f := facts.ConfigFile{Path: path}
	for i, line := range lines {
		line, mark, _ := strings.Cut(line, " ")
		name, value, _ := strings.Cut(line, "=")
		f.Settings = append(f.Settings, facts.Setting{Line: i + 1, Name: name, Value: value,
			Current: mark == "current", Managed: mark == "managed"})
	}
	return f
}

func TestOverrides(t *testing.T) {
	const off, on, glob = ipForward + "=0", ipForward + "=1", "net.ipv4.conf.*.forwarding=0"
	const early, late = "/etc/sysctl.d/99-cis.conf", "/usr/lib/sysctl.d/zzz.conf"
	conf := func(lines ...string) facts.KernelConfig {
		return facts.KernelConfig{SysctlConf: configFile(facts.SysctlConfPath, lines...)}
	}
	dropIn := func(path string, lines ...string) facts.KernelConfig {
		return facts.KernelConfig{SysctlD: []facts.ConfigFile{configFile(path, lines...)}}
	}
	for _, c := range []struct {
		name   string
		config facts.KernelConfig
		want   string // the start of the only finding
		block  bool   // whether the plan appends to /etc/sysctl.conf
	}{
		{"sysctl.conf", conf("a=1", off), `/etc/sysctl.conf:2 sets net.ipv4.ip_forward = 0 on "sysctl -p"`, true},
		{"corrected by a later line", conf(off, on), "", false},
		{"corrected by the block", conf(off, on+" managed"), "", true},
		{"after the block", conf(off, on+" managed", off), "/etc/sysctl.conf:3 ", true},
		{"a glob", conf("net.bridge.*-iptables=0"), "/etc/sysctl.conf:1 sets net.bridge.*-iptables = 0", true},
		{"a glob does not cross dots", conf("net.*=0"), "", false},
		{"a glob with an exclusion", conf(glob, allForwarding), "", false},
		{"a higher limit", conf("net.core.somaxconn=65535"), "", false},
		{"a lower limit", conf("net.core.somaxconn=128"), "/etc/sysctl.conf:1 ", true},
		{"an earlier drop-in", dropIn(early, off), "", false},
		{"an earlier drop-in was loaded", dropIn(early, off+" current"), early + ":1 ", false},
		{"a later drop-in", dropIn(late, off), late + ":1 sets net.ipv4.ip_forward = 0 at every boot", false},
		{"a later glob skips explicit names", dropIn(late, "net.ipv4.ip_*=0"), "", false},
		{"a later glob sets the alias", dropIn(late, glob), late + ":1 ", false},
		{"ufw", facts.KernelConfig{UFW: configFile("/etc/ufw/sysctl.conf", off)}, "/etc/ufw/sysctl.conf:1 ", false},
		{"modules", facts.KernelConfig{DisabledModules: []facts.ConfigFile{configFile("/etc/modprobe.d/a.conf",
			"floppy=blacklist", "ip_vs=blacklist", "br_netfilter=blacklist")}},
			"/etc/modprobe.d/a.conf:3 disables the kernel module br_netfilter", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := server("10.0.0.21")
			f.Identity.Cluster = "c"
			f.KernelConfig = c.config
			steps, problems := Steps(component.Context{Cluster: load(t, ""), Hosts: map[string]facts.Host{"w1": f},
				Bundle: bundle.NewSet(testBundle()), All: others()})
			var got []string
			for _, p := range problems {
				if p.Reason == condition.KernelOverridden && p.Host == "w1" && !p.Blocks() && p.Remedy != "" {
					got = append(got, p.Message)
				}
			}

			if len(got) != min(1, len(c.want)) || (len(got) == 1 && !strings.HasPrefix(got[0], c.want)) {
				t.Errorf("got %q, want %q", got, c.want)
			}
			block := false
			for _, r := range steps[0].Resources {
				b, ok := r.(files.Block)
				block = block || (ok && b.Path == facts.SysctlConfPath)
			}

			if block != c.block {
				t.Errorf("the plan appends to sysctl.conf: %t, want %t", block, c.block)
			}
		})
	}
}
