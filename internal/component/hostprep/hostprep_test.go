package hostprep

import (
	"net/netip"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
`

// load returns the test cluster, with more appended to its cluster file.
func load(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file+more))
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Load(t.Context(), spec, "testdata")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func testBundle() *bundle.Bundle {
	return &bundle.Bundle{Kubernetes: "v1.37.1", Platform: "linux/amd64", Parts: []bundle.Part{{
		Kind: bundle.Packages, Name: "debian-12",
		Blobs: []bundle.Blob{
			{Digest: v1.Hash{Algorithm: "sha256", Hex: strings.Repeat("ab", 32)}, MediaType: bundle.RepositoryLayer},
			{Digest: v1.Hash{Algorithm: "sha256", Hex: strings.Repeat("cd", 32)}, MediaType: bundle.DebianPackageLayer,
				Title: "xfsprogs_6.1.0-1_amd64.deb"},
		},
	}}}
}

// server returns the facts of a plain Debian 12 virtual machine.
func server(address string) facts.Host {
	return facts.Host{
		BootID: "boot-" + address, Hostname: "debian", OS: facts.OS{ID: "debian", Version: "12",
			Name: "Debian GNU/Linux 12 (bookworm)"}, Kernel: "6.1.0-18-amd64",
		Arch: "amd64", Virtualization: "kvm", CPUs: 4, Memory: 8 << 30, Cgroup: 2, Systemd: 252, RaisePriority: true,
		SetClock: true, LoadModules: true,
		Packages: "apt", Addresses: []netip.Addr{netip.MustParseAddr(address)},
		Free: map[string]uint64{"/var/lib": 40 << 30, "/": 40 << 30},
	}
}

// container returns the facts of a host that shares its kernel, like the local test machines.
func container(address string) facts.Host {
	f := server(address)
	f.BootID = "shared"
	f.Virtualization = "systemd-nspawn"
	f.Container = true
	f.Cgroup = 1
	f.Kernel = "6.18.44"
	f.RaisePriority = false
	f.SetClock = false
	f.LoadModules = false
	return f
}

// rocky returns the facts of a Rocky Linux host with enforcing SELinux and firewalld.
func rocky(address string) facts.Host {
	f := server(address)
	f.OS = facts.OS{ID: "rocky", Like: []string{"rhel", "centos", "fedora"}, Version: "9.4", Name: "Rocky Linux 9.4"}
	f.Kernel = "5.14.0-427.el9.x86_64"
	f.Packages = "dnf"
	f.SELinux = "enforcing"
	f.Firewall = "firewalld"
	return f
}

func both(f func(string) facts.Host) map[string]facts.Host {
	return map[string]facts.Host{"cp1": f("10.0.0.11"), "w1": f("10.0.0.21")}
}

// others returns a stand-in for the other components, whose packages and ports host preparation handles.
func others() component.List {
	return component.List{{
		Packages: func(component.Context, v1alpha1.Host) []string { return []string{"chrony", "kmod"} },
		Replaces: map[string][]string{"chrony": {"ntp"}, "not-needed": {"kmod"}},
		Ports: func(in component.Context, h v1alpha1.Host) []component.Port {
			return []component.Port{
				component.TCP(10250, "kubelet"), component.TCP(10250, ""), component.LocalTCP(10248, "kubelet"),
				{Protocol: "tcp", Number: 2379, Last: 2380, Open: in.Cluster.HasMember(h)},
				{Protocol: "vrrp", Open: in.Cluster.HoldsVIP(h)},
			}
		},
	}}
}

func TestSteps(t *testing.T) {
	const settings = `
hostPreparation:
  packages: [xfsprogs]
  timeZone: Europe/Berlin
  openFiles: 2097152
  firewall: disable
  kernelModules: [nbd, ip_vs]
  sysctls: {vm.swappiness: "10", net.core.somaxconn: "", net/ipv4/conf/eth0.100/rp_filter: "2", net.ipv4.tcp_fastopen: "1"}
files:
- {source: motd, path: /etc/motd}
- {source: motd, path: /etc/motd.worker, mode: "0640", owner: root:adm, roles: [worker]}
`

	for _, c := range []struct {
		name  string
		more  string
		hosts map[string]facts.Host
	}{
		{"debian", "", both(server)},
		{"debian-settings", settings, map[string]facts.Host{"w1": server("10.0.0.21")}},
		{"container", "", map[string]facts.Host{"w1": container("10.0.0.21")}},
		{"rocky-holder", permissive + "endpoint: {kind: keepalived, address: 10.0.0.10}\n",
			map[string]facts.Host{"cp1": rocky("10.0.0.11"), "w1": rocky("10.0.0.21")}},
		{"rocky", permissive, map[string]facts.Host{"cp1": rocky("10.0.0.11")}},
		{"rocky-leave", "\nhostPreparation: {firewall: leave, selinux: leave, swap: true, hostname: false}\n",
			map[string]facts.Host{"cp1": rocky("10.0.0.11")}},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := load(t, c.more)
			in := component.Context{Cluster: model, Hosts: c.hosts, Bundle: bundle.NewSet(testBundle()), All: others()}
			steps, problems := Steps(in)
			if err := plan.Check(steps, nil); err != nil {
				t.Error(err)
			}
			plantest.Golden(t, c.name, steps, problems)
		})
	}
}

func TestOnlyHostsThatAnsweredHaveSteps(t *testing.T) {
	hosts := both(server)
	delete(hosts, "cp1")
	steps, _ := Steps(component.Context{Cluster: load(t, ""), Hosts: hosts, Bundle: bundle.NewSet(testBundle()),
		FirstStep: "first"})
	if len(steps) != 1 || steps[0].Host != "w1" || len(steps[0].Requires) != 1 ||
		!slices.Equal(steps[0].Requires[0].Of, []plan.StepID{{Host: "w1", Name: "first"}}) {
		t.Errorf("unexpected steps: %+v", steps)
	}
}

func TestOnlyNodesLetInPods(t *testing.T) {
	c := load(t, "controlPlane: {standalone: true}\n")
	if len(podRanges(c, c.Hosts[0])) > 0 || len(podRanges(c, c.Hosts[1])) == 0 {
		t.Error("want the Pod CIDR allowed on the worker, and not on the standalone control plane host")
	}
}

// Adding a worker must not change existing hosts.
func TestOneMoreWorkerTouchesNoOther(t *testing.T) {
	hosts := both(rocky)
	steps := func(more string) []plan.Step {
		c := load(t, more)
		s, _ := Steps(component.Context{Cluster: c, Hosts: hosts, Bundle: bundle.NewSet(testBundle()), All: others()})
		return s
	}
	before := steps("")
	hosts["w2"] = rocky("10.0.0.22")
	after := steps("- {name: w2, address: 10.0.0.22, roles: [worker]}\n")
	if len(after) != 3 || !reflect.DeepEqual(before, after[:2]) {
		t.Errorf("before:\n%s\nafter:\n%s", plantest.Render(t, before, nil), plantest.Render(t, after, nil))
	}
}

func TestEveryParameterHasAReason(t *testing.T) {
	seen := map[string]bool{}
	for _, p := range parameters {
		if p.value == "" || len(p.why) < 20 || !strings.HasSuffix(p.why, ".") || p.guides == "" {
			t.Errorf("parameter %+v: want a value, a full sentence as the reason, and guides", p)
		}
		if seen[p.name] {
			t.Errorf("%s is listed twice", p.name)
		}
		seen[p.name] = true
	}

	for _, dangerous := range []string{"net.ipv4.tcp_timestamps", "net.ipv4.tcp_tw_recycle", "kernel.threads-max",
		"fs.file-max", "fs.nr_open"} {
		if seen[dangerous] {
			t.Errorf("%s is set by default", dangerous)
		}
	}

	for _, required := range []string{"net.ipv4.ip_forward", "net.bridge.bridge-nf-call-iptables",
		"net.bridge.bridge-nf-call-ip6tables"} {
		i := indexOf(required)
		if i < 0 || parameters[i].harmless != "" {
			t.Errorf("%s is not required", required)
		}
	}

	for _, m := range kernelModules {
		if m.why == "" || m.guides == "" {
			t.Errorf("kernel module %+v: want a reason and guides", m)
		}
	}
}

func indexOf(name string) int {
	for i, p := range parameters {
		if p.name == name {
			return i
		}
	}
	return -1
}

// Every parameter in guides B and C is either set or explained in sysctl.go.
func TestNothingOfTheGuidesIsForgotten(t *testing.T) {
	source, err := os.ReadFile("sysctl.go")
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(guideB + guideC) {
		// the comment abbreviates, as in "net.ipv4.tcp_rmem and tcp_wmem"
		short := name[strings.LastIndex(name, ".")+1:]
		if !regexp.MustCompile(`\b` + regexp.QuoteMeta(short) + `\b`).Match(source) {
			t.Errorf("sysctl.go does not mention %s", name)
		}
	}
}

const guideB = `net.core.netdev_max_backlog net.core.somaxconn net.ipv4.conf.all.rp_filter net.ipv4.tcp_max_syn_backlog fs.inotify.max_user_instances fs.file-max
fs.inotify.max_user_watches net.core.bpf_jit_enable net.core.bpf_jit_harden net.core.bpf_jit_kallsyms net.core.dev_weight_tx_bias net.core.rmem_max net.core.wmem_max
net.ipv4.tcp_rmem net.ipv4.tcp_wmem net.core.rps_sock_flow_entries net.ipv4.neigh.default.gc_thresh1 net.ipv4.neigh.default.gc_thresh2
net.ipv4.neigh.default.gc_thresh3 net.ipv4.tcp_max_orphans net.ipv4.tcp_max_tw_buckets net.ipv4.tcp_fastopen vm.max_map_count kernel.threads-max net.ipv4.ip_forward
`

const guideC = `net.ipv4.ip_forward net.bridge.bridge-nf-call-iptables net.bridge.bridge-nf-call-ip6tables fs.may_detach_mounts vm.overcommit_memory vm.panic_on_oom
fs.inotify.max_user_watches fs.file-max fs.nr_open net.netfilter.nf_conntrack_max net.ipv4.tcp_keepalive_time net.ipv4.tcp_keepalive_probes
net.ipv4.tcp_keepalive_intvl net.ipv4.tcp_max_tw_buckets net.ipv4.tcp_tw_reuse net.ipv4.tcp_max_orphans net.ipv4.tcp_orphan_retries net.ipv4.tcp_syncookies
net.ipv4.tcp_max_syn_backlog net.ipv4.ip_conntrack_max net.ipv4.tcp_timestamps net.core.somaxconn net.ipv4.ip_nonlocal_bind
`

// Every required package must be in the list from which bundles are built.
func TestBundlesHaveThePackages(t *testing.T) {
	collected, err := os.ReadFile("../../../distro/debian-12.yaml")
	if err != nil {
		t.Fatal(err)
	}

	names := needed(component.Context{Cluster: load(t, "")}, v1alpha1.Host{})
	if len(names) == 0 {
		t.Fatal("needed() returned no packages, so nothing would be checked")
	}
	for _, name := range names {
		if !regexp.MustCompile(`(?m)^- ` + regexp.QuoteMeta(name) + `\b`).Match(collected) {
			t.Errorf("distro/debian-12.yaml does not list %s", name)
		}
	}
}

func TestDotted(t *testing.T) {
	for name, want := range map[string]string{
		"net.ipv4.ip_forward":                   "net.ipv4.ip_forward",
		"net/ipv4/ip_forward":                   "net.ipv4.ip_forward",
		"net/ipv4/conf/eth0.100/rp_filter":      "net.ipv4.conf.eth0/100.rp_filter",
		"net.ipv4.conf.eth0/100.rp_filter":      "net.ipv4.conf.eth0/100.rp_filter",
		"net.bridge.bridge-nf-call-ip6tables":   "net.bridge.bridge-nf-call-ip6tables",
		"net/bridge/bridge-nf-call-ip6tables":   "net.bridge.bridge-nf-call-ip6tables",
		"net/netfilter/nf_conntrack_tcp_loose/": "net.netfilter.nf_conntrack_tcp_loose.",
	} {
		if got := facts.DottedSysctl(name); got != want {
			t.Errorf("facts.DottedSysctl(%q) = %q; want %q", name, got, want)
		}
	}
}

func TestProblems(t *testing.T) {
	for _, c := range []struct {
		name   string
		more   string
		change func(f *facts.Host) // modifies cp1
		blocks bool
		says   string
		none   bool
	}{
		{name: "nothing", change: func(*facts.Host) {}, none: true},
		{name: "no memory cgroup", change: func(f *facts.Host) { f.NoMemoryCgroup = true }, blocks: true,
			says: "the memory cgroup is disabled"},
		{name: "no systemd", change: func(f *facts.Host) { f.Systemd = 0 }, blocks: true,
			says: "systemd is not running"},
		{name: "old systemd", change: func(f *facts.Host) { f.Systemd = 238 }, blocks: true,
			says: "systemd 238 is too old"},
		{name: "old systemd, cgroup 2", change: func(f *facts.Host) { f.Systemd = 239 },
			says: "systemd 239 may lack the cpuset controller"},
		{name: "old systemd, cgroup 1", change: func(f *facts.Host) { f.Systemd, f.Cgroup = 239, 1 }, none: true},
		{name: "no cgroups", change: func(f *facts.Host) { f.Cgroup = 0 }, blocks: true,
			says: "cgroups are not available"},
		{name: "old kernel", change: func(f *facts.Host) { f.Kernel = "3.10.0-1160.el7.x86_64" }, blocks: true,
			says: "version 4.18 or newer"},
		{name: "odd kernel", change: func(f *facts.Host) { f.Kernel = "linux" }, blocks: true,
			says: "cannot parse the kernel version"},
		{name: "kernel of RHEL 8", change: func(f *facts.Host) { f.Kernel = "4.18.0-553.el8.x86_64" },
			says: "tested with 5.4"},
		{name: "kernel 10", change: func(f *facts.Host) { f.Kernel = "10.0" }, none: true},
		{name: "other distribution", change: func(f *facts.Host) {
			f.OS = facts.OS{ID: "ubuntu", Version: "24.04", Name: "Ubuntu 24.04 LTS"}
		},
			says: "the host runs Ubuntu 24.04 LTS, but the bundle has packages for debian-12; these packages must " +
				"already be installed: conntrack,"},
		{name: "a package of the bundle", more: "hostPreparation: {packages: [xfsprogs]}\n",
			change: func(*facts.Host) {}, none: true},
		{name: "packages missing from the bundle", more: "hostPreparation: {packages: [xfsprogs, htop, iotop]}\n",
			change: func(*facts.Host) {}, blocks: true,
			says: "lists packages that are not in the bundle: htop, iotop"},
		{name: "little memory", change: func(f *facts.Host) { f.Memory = 1 << 30 },
			says: "1GiB of memory, but a control plane node needs 1.66GiB"},
		{name: "one CPU", change: func(f *facts.Host) { f.CPUs = 1 }, says: "1 CPU, but a control plane node needs 2"},
		{name: "low disk space", change: func(f *facts.Host) {
			f.Free = map[string]uint64{"/var/lib": 1 << 30}
			f.Identity.Machine = "x"
		}, blocks: true, says: "/var/lib has 1GiB free"},
		{name: "low disk space, already prepared", change: func(f *facts.Host) {
			f.Free = map[string]uint64{"/var/lib": 1 << 30}
			f.Identity.Cluster = "x"
		}, says: "/var/lib has 1GiB free"},
		{name: "other address", change: func(f *facts.Host) {
			f.Addresses = []netip.Addr{netip.MustParseAddr("192.168.0.1")}
		}, blocks: true,
			says: "10.0.0.11 is not assigned to the host, which has 192.168.0.1"},
		{name: "other name", more: "hostPreparation: {hostname: false}\n", change: func(*facts.Host) {},
			says: "the hostname stays debian"},
		{name: "same machine", change: func(f *facts.Host) { f.BootID = "boot-10.0.0.21" }, blocks: true,
			says: "the host is the same machine as w1"},
		{name: "same identity", change: func(f *facts.Host) { f.Identity.Machine = "worker" }, blocks: true,
			says: "the host has the same machine identity as w1"},
		{name: "containers on the same machine", change: func(f *facts.Host) {
			f.BootID = "boot-10.0.0.21"
			f.Container = true
		},
			none: true},
		{name: "limits", change: func(f *facts.Host) { f.RaisePriority = false }, says: "limits cannot be raised"},
		{name: "in use", change: func(f *facts.Host) {
			f.Carries = []string{"docker.service", "/etc/kubernetes/manifests"}
		}, blocks: true,
			says: "the host already runs docker.service, /etc/kubernetes/manifests; Kubewright would take it over"},
		{name: "in use by Kubewright", change: func(f *facts.Host) {
			f.Carries = []string{"containerd.service"}
			f.Identity.Cluster = "x"
		}, none: true},
		{name: "cloud-init", change: func(f *facts.Host) {
			f.WritesHosts = "/etc/cloud/cloud.cfg: manage_etc_hosts: true"
		},
			says: "cloud-init overwrites /etc/hosts at boot (/etc/cloud/cloud.cfg: manage_etc_hosts: true)"},
		{name: "cloud-init with a template", change: func(f *facts.Host) {
			f.WritesHosts = "/etc/cloud/cloud.cfg: manage_etc_hosts: true"
			f.HostsTemplate = "/etc/cloud/templates/hosts.debian.tmpl"
		}, none: true},
		{name: "another firewall", change: func(f *facts.Host) { f.OtherFirewalls = []string{"nftables.service"} },
			says: "the host's firewall is nftables.service"},
		{name: "another firewall, with firewall: leave", more: "hostPreparation: {firewall: leave}\n",
			change: func(f *facts.Host) {
				f.OtherFirewalls = []string{"nftables.service"}
			}, none: true},
		{name: "user file at the SELinux configuration", more: "files: [{source: motd, path: /etc/selinux/config}]\n",
			change: func(f *facts.Host) { f.SELinux = "permissive" }, blocks: true,
			says: "the cluster file copies motd to /etc/selinux/config, a path that Kubewright manages"},
		{name: "a new host enforces SELinux", change: withContainerPolicy, blocks: true, says: "enforces SELinux"},
		{name: "a new host enforces SELinux after the next boot", blocks: true, says: "enforces SELinux",
			change: func(f *facts.Host) { f.SELinux, f.SELinuxAtBoot = "permissive", "enforcing" }},
		{name: "permissive was chosen", more: permissive, change: withContainerPolicy, none: true},
		{name: "leave was chosen", more: "hostPreparation: {selinux: leave}\n", change: withContainerPolicy,
			none: true},
		{name: "a new host is permissive", change: func(f *facts.Host) { f.SELinux = "permissive" }, none: true},
		{name: "a joined host enforces SELinux", none: true,
			change: func(f *facts.Host) { f.SELinux, f.Identity.Cluster = "enforcing", "2c4e" }},
		{name: "enforcing without SELinux", more: enforcing, change: func(*facts.Host) {}, blocks: true,
			says: "SELinux is disabled"},
		{name: "enforcing without a container policy", more: enforcing, blocks: true,
			change: func(f *facts.Host) { f.SELinux = "enforcing" }, says: "no rules for containers"},
		{name: "enforcing", more: enforcing, change: withContainerPolicy, none: true},
		{name: "enforcing with Docker", more: enforcing + "runtime: {name: docker}\n", change: withContainerPolicy,
			blocks: true, says: "not supported with Docker"},
		{name: "enforcing with a space in the root", more: enforcing + "runtime: {root: /data/a b}\n",
			change: withContainerPolicy, blocks: true, says: "contains white space"},
		{name: "user file at a managed path", more: "files: [{source: motd, path: /etc/hosts}]\n",
			change: func(*facts.Host) {},
			blocks: true, says: "a path that Kubewright manages"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w1 := server("10.0.0.21")
			w1.Identity.Machine = "worker"
			w1.Hostname = "w1"
			cp1 := server("10.0.0.11")
			c.change(&cp1)
			_, problems := Steps(component.Context{Cluster: load(t, c.more),
				Hosts: map[string]facts.Host{"cp1": cp1, "w1": w1}, Bundle: bundle.NewSet(testBundle())})
			var of []plan.Finding
			for _, p := range problems {
				if p.Host == "cp1" {
					of = append(of, p)
				}
			}

			switch {
			case c.none && len(of) > 0:
				t.Errorf("got findings %v; want none", of)
			case !c.none && (len(of) != 1 || of[0].Blocks() != c.blocks || !strings.Contains(of[0].Message, c.says)):
				t.Errorf("got findings %+v; want one that contains %q, blocking: %t", of, c.says, c.blocks)
			}
		})
	}
}

func TestOtherFirewallsHaveToLetIn(t *testing.T) {
	hosts := both(server)
	for name, f := range hosts {
		f.OtherFirewalls = []string{"nftables.service"}
		hosts[name] = f
	}

	_, problems := Steps(component.Context{Cluster: load(t, ""), Hosts: hosts, Bundle: bundle.NewSet(testBundle()),
		All: others()})
	for _, p := range problems {
		if etcd := strings.Contains(p.Remedy, "2379-2380/tcp"); !strings.Contains(p.Remedy, "10250/tcp") ||
			etcd != (p.Host == "cp1") {
			t.Errorf("Steps() found %+v; want a remedy with the kubelet's port, and etcd's ports only on cp1", p)
		}
	}

	if len(problems) != 2 {
		t.Errorf("got findings %v; want 2", problems)
	}
}

func TestHostsWithoutInternalAddresses(t *testing.T) {
	c := load(t, "- {name: w2, address: w2.example.com, roles: [worker]}\n")
	hosts := both(server)
	hosts["w2"] = server("10.0.0.22")
	_, problems := Steps(component.Context{Cluster: c, Hosts: hosts, Bundle: bundle.NewSet(testBundle())})
	if len(problems) != 1 || !problems[0].Blocks() || !strings.Contains(problems[0].String(),
		"w2: cannot determine the host's internal address") {
		t.Errorf("unexpected findings: %v", problems)
	}
}

// If cloud-init rewrites /etc/hosts at every boot, its template gets the same block, and a reset removes both.
func TestHostsTemplate(t *testing.T) {
	const template = "/etc/cloud/templates/hosts.debian.tmpl"
	f := server("10.0.0.11")
	f.WritesHosts = "/etc/cloud/cloud.cfg: manage_etc_hosts: true"
	f.HostsTemplate = template
	steps, _ := Steps(component.Context{Cluster: load(t, ""), Hosts: map[string]facts.Host{"cp1": f},
		Bundle: bundle.NewSet(testBundle())})
	texts := map[string]string{}
	for _, r := range steps[0].Resources {
		if b, ok := r.(files.Block); ok {
			texts[b.Path] = b.Text
		}
	}

	if len(texts) != 2 || texts["/etc/hosts"] == "" || texts[template] != texts["/etc/hosts"] {
		t.Errorf("blocks by path = %q", texts)
	}
}

// Session limits are written only if they can be set, and only after fs.nr_open is raised.
func TestLimitsOfSessionsCanBeSet(t *testing.T) {
	for _, c := range []struct {
		open  int
		raise bool
		limit bool // whether session limits are written
	}{{1 << 20, true, true}, {1<<20 + 1, true, true}, {65536, false, false}} {
		f := server("10.0.0.11")
		f.RaisePriority = c.raise
		model := load(t, "")
		model.Cluster.HostPreparation.OpenFiles = c.open
		steps, _ := Steps(component.Context{Cluster: model, Hosts: map[string]facts.Host{"cp1": f},
			Bundle: bundle.NewSet(testBundle())})
		limit := -1
		raised := -1
		for i, r := range steps[0].Resources {
			switch r := r.(type) {
			case files.File:
				if r.Path == "/etc/security/limits.d/90-kubewright.conf" {
					limit = i
				}
			case kernel.Sysctl:
				if r.Name == "fs.nr_open" && r.Optional == "" && r.AtLeast && r.Value == strconv.Itoa(c.open) {
					raised = i
				}
			}
		}

		if limit >= 0 != c.limit || raised < 0 || (c.limit && raised > limit) {
			t.Errorf("%+v: the limits file is at index %d, fs.nr_open at %d", c, limit, raised)
		}
	}
}

func TestRunningClustersKeepSearchDomains(t *testing.T) {
	for _, c := range []struct{ joined, leavesOut, keeps bool }{{}, {true, true, false}, {true, false, true}} {
		hosts, warnings := KeepSearchDomains(component.Context{Cluster: load(t, ""), Hosts: map[string]facts.Host{
			"cp1": {Kubernetes: facts.Kubernetes{Joined: c.joined}, DNS: facts.DNS{LeavesOut: c.leavesOut}},
			"w1":  {DNS: facts.DNS{Wildcards: []string{"corp.example"}}},
		}})
		if hosts["w1"].DNS.NeedsPodsResolvConf() == c.keeps || len(warnings) > 0 != c.keeps {
			t.Errorf("%+v: a new node has DNS facts %+v, warnings %v", c, hosts["w1"].DNS, warnings)
		}
	}
}

// A plan without changes hides standing notes, so a fault that appears on a running host must not be one.
func TestEveryPlanShowsFaultsOfHosts(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*facts.Host)
	}{
		{"cloud-init", func(f *facts.Host) { f.WritesHosts = "/etc/cloud/cloud.cfg: manage_etc_hosts: true" }},
		{"nm-cloud-setup", func(f *facts.Host) { f.Services.CloudSetup = []string{"nm-cloud-setup.timer"} }},
		{"nftables.service", func(f *facts.Host) { f.OtherFirewalls = []string{"nftables.service"} }},
	} {
		hosts := both(server)
		w1 := hosts["w1"]
		c.change(&w1)
		hosts["w1"] = w1

		_, found := Steps(component.Context{Cluster: load(t, ""), Hosts: hosts, Bundle: bundle.NewSet(testBundle())})
		if len(found) != 1 || !strings.Contains(found[0].Message, c.name) || found[0].Standing != plan.NotStanding {
			t.Errorf("Steps() found %+v; want one finding about %s that is not standing", found, c.name)
		}
	}
}
