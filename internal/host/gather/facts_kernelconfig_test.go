package gather

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestKernelConfig(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	m.DeclareSysctl("net.ipv4.ip_forward", "0", "")
	for path, content := range map[string]string{
		"/etc/sysctl.conf": "#a.b=1\n; a.b=2\n\n net/ipv4/ip_forward = 0 \n# BEGIN kubewright parameters\n" +
			"net.ipv4.ip_forward = 1\n# END kubewright parameters\n-a.c=1\t2\n",
		"/usr/lib/sysctl.d/10-a.conf":      "masked = 1",
		"/run/sysctl.d/10-a.conf":          "net.*.x = 1\n-net.lo.x\nnonsense\n",
		"/usr/lib/sysctl.d/20-b.conf":      "masked = 1",
		"/etc/sysctl.d/20-b.conf":          "",
		"/usr/lib/sysctl.d/zzz.conf":       "net/ipv4/conf/eth0.100/rp_filter=2",
		"/etc/sysctl.d/30-c.conf":          "c=3",
		"/etc/sysctl.d/40-d.conf.bak":      "ignored=1",
		"/etc/sysctl.d/zz-kubewright.conf": "ours=1",
		"/etc/default/ufw":                 "#IPT_SYSCTL=/none\nIPT_SYSCTL=/etc/ufw/sysctl.conf\n",
		"/etc/ufw/sysctl.conf":             "#net/ipv4/ip_forward=1\nvm/swappiness=5\n",
		"/etc/modprobe.d/cis.conf": "# blacklist a\nblacklist br-netfilter\ninstall overlay /bin/false\n" +
			"install nf_conntrack /sbin/modprobe --ignore-install nf_conntrack\n",
		"/proc/cmdline": "ro module_blacklist=a,b\n",
	} {
		resourcetest.WriteFile(t, env, path, content)
	}

	if err := env.Files.Link("../sysctl.conf", "/etc/sysctl.d/99-sysctl.conf"); err != nil {
		t.Fatal(err)
	}

	g := gatherer{ctx: t.Context(), env: env}
	k := g.kernelConfig("ufw")
	var got []string
	for _, f := range slices.Concat(k.SysctlD, []facts.ConfigFile{k.SysctlConf, k.UFW}, k.DisabledModules) {
		for _, s := range f.Settings {
			got = append(got, fmt.Sprint(f.Path, s))
		}
	}

	want := []string{
		"/run/sysctl.d/10-a.conf{1 net.*.x 1 false false}",
		"/run/sysctl.d/10-a.conf{2 net.lo.x  false false}",
		"/etc/sysctl.d/30-c.conf{1 c 3 false false}",
		"/usr/lib/sysctl.d/zzz.conf{1 net.ipv4.conf.eth0/100.rp_filter 2 false false}",
		"/etc/sysctl.conf{4 net.ipv4.ip_forward 0 true false}",
		"/etc/sysctl.conf{6 net.ipv4.ip_forward 1 false true}",
		"/etc/sysctl.conf{8 a.c 1 2 false false}",
		"/etc/ufw/sysctl.conf{2 vm.swappiness 5 false false}",
		"/etc/modprobe.d/cis.conf{2 br_netfilter blacklist false false}",
		"/etc/modprobe.d/cis.conf{3 overlay install false false}",
		"/proc/cmdline{1 a module_blacklist false false}",
		"/proc/cmdline{1 b module_blacklist false false}",
	}

	if !slices.Equal(got, want) || !k.NoForwarding {
		t.Errorf("got NoForwarding %t and\n%s", k.NoForwarding, strings.Join(got, "\n"))
	}
	if k := g.kernelConfig(""); k.UFW.Path != "" {
		t.Errorf("the file of a disabled ufw was read: %+v", k.UFW)
	}
}

func FuzzKernelConfig(f *testing.F) {
	f.Add("-a/b = 1 # c\n-a.*\ninstall a /bin/true\nblacklist b\nmodule_blacklist=a,b")
	f.Fuzz(func(t *testing.T, text string) {
		for _, s := range slices.Concat(parseSysctls(text), parseModprobe(text), parseCommandLine(text)) {
			if s.Line < 1 || s.Line > strings.Count(text, "\n")+1 || strings.Contains(s.Name+s.Value, "\n") {
				t.Errorf("%q gives %+v", text, s)
			}
		}
	})
}
