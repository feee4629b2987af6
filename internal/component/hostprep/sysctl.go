package hostprep

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// parameter is a kernel parameter that clusters need.
type parameter struct {
	name, value string
	why         string
	guides      string // reference guides that set it, with their value if it differs
	// harmless explains why a host works without the parameter. It is empty if the parameter is required.
	harmless string
	// module is the kernel module that provides the parameter.
	module string
	// limit is true if the value is a minimum, so a higher value on the host is kept.
	limit bool
}

// Reasons why a host works without a parameter. plan shows them for parameters that it skips.
const (
	onlyAtScale = "this limit matters only on hosts with many Pods or in large networks"
	network     = "this setting matters only under heavy network load"
)

// parameters are set on every host. They follow guides B (worker tuning) and C (kernel parameters for all hosts), with
// the exceptions listed below. The why texts are written to hosts as comments and must not be reworded.
var parameters = []parameter{
	{"net.ipv4.ip_forward", "1", "Packets of Pods go through their host.", "A, B, C", "", "", false},
	{"net.bridge.bridge-nf-call-iptables", "1", "What crosses a bridge of Pods meets the rules of Services.", "A, C",
		"", "br_netfilter", false},
	{"net.bridge.bridge-nf-call-ip6tables", "1",
		"What crosses a bridge of Pods by IPv6 meets the rules of Services, too.", "A, C", "", "br_netfilter", false},

	// The kubelet sets these itself and complains if it cannot (setupKernelTunables in pkg/kubelet/cm). They are listed
	// here so that a reset restores them.
	{"vm.overcommit_memory", "1",
		"Memory is limited by control groups, and not refused because much of it could be used; the kubelet insists " +
			"on it.", "C", "", "", false},
	{"vm.panic_on_oom", "0", "A container without memory is killed, and not its host; the kubelet insists on it.", "C",
		"", "", false},
	{"kernel.panic", "10", "A host whose kernel failed starts again after 10 s; the kubelet insists on it.",
		"the kubelet", "", "", false},
	{"kernel.panic_on_oops", "1", "A kernel that is damaged does not go on; the kubelet insists on it.", "the kubelet",
		"", "", false},

	{"vm.max_map_count", "1048576",
		"Databases such as Elasticsearch refuse to start with the kernel's 65530; newer distributions have this.",
		"B: 262144", "only databases such as Elasticsearch need it", "", true},
	{"fs.inotify.max_user_instances", "8192",
		"The kubelet, the runtime and whoever follows logs take some each; the kernel's 128 are used up by some " +
			"dozens of Pods.", "B", onlyAtScale, "", true},
	{"fs.inotify.max_user_watches", "1048576",
		"Programs in Pods that watch files share them; it is the most that Linux gives by itself, on large hosts.",
		"B: 524288, C: 89100", onlyAtScale, "", true},

	{"net.core.somaxconn", "32768",
		"Connections that come all at once to API servers, balancers and ingresses wait, and are not refused.",
		"B, C: 16384", network, "", true},
	{"net.ipv4.tcp_max_syn_backlog", "16384",
		"Connections that are being opened all at once wait, and are not refused.", "C, B: 8096", network, "", true},
	{"net.ipv4.tcp_syncookies", "1", "When far too many connections are being opened, real ones still get through.",
		"C", network, "", false},
	{"net.core.netdev_max_backlog", "10000",
		"Packets that come faster than they are handled wait, and are not dropped.", "B", network, "", true},
	{"net.core.rmem_max", "16777216",
		"Programs that ask for large buffers to receive get them: fast connections over long distances, DNS over UDP.",
		"B", network, "", true},
	{"net.core.wmem_max", "16777216", "Programs that ask for large buffers to send from get them.", "B", network, "",
		true},
	{"net.ipv4.neigh.default.gc_thresh1", "2048",
		"Neighbours, Pods among them, are remembered without being looked through while there are so few.", "B", onlyAtScale,
		"", true},
	{"net.ipv4.neigh.default.gc_thresh2", "4096", "So many neighbours stay for long.", "B", onlyAtScale, "", true},
	{"net.ipv4.neigh.default.gc_thresh3", "8192",
		"Beyond so many neighbours, new ones are not reached; the kernel's 1024 are few for a network of hundreds of " +
			"hosts.", "B", onlyAtScale, "", true},
	{"net.ipv4.tcp_keepalive_time", "600",
		"Whether a silent peer still lives is asked after 10 minutes and not 2 hours, before balancers and firewalls " +
			"forget the connection.", "C", network, "", false},
	{"net.ipv4.tcp_keepalive_intvl", "15", "A silent peer is asked every 15 s.", "C", network, "", false},
	{"net.ipv4.tcp_keepalive_probes", "3", "After 3 questions without an answer a connection is given up.", "C",
		network, "", false},
	{"net.ipv4.tcp_orphan_retries", "3", "A connection that no program holds any more is given up after 3 tries.", "C",
		network, "", false},
	{"net.ipv4.tcp_fastopen", "3", "Programs that ask for it save a round trip, as clients and as servers.", "B",
		network, "", false},
	{"net.core.bpf_jit_enable", "1", "BPF programs of the kernel's network run compiled.", "B",
		"most kernels always compile BPF programs", "", false},
	{"net.core.bpf_jit_harden", "1",
		"BPF programs of users without privileges cannot smuggle code in; hardened hosts have 2, for all users.", "B",
		"most kernels do not let unprivileged users load BPF programs", "", true},
}

// Guides B and C also set the following parameters. Kubewright sets them only if the cluster file asks for it:
//
//   - net.ipv4.tcp_timestamps=0 (C) harms every connection: it disables protection against old segments and worsens
//     round-trip time estimates. The NAT problems that it is meant to fix came from tcp_tw_recycle, which Linux 4.12
//     removed.
//   - net.ipv4.tcp_tw_reuse=1 (C) should not be changed without need, according to the kernel documentation. It is
//     already enabled for loopback.
//   - net.ipv4.tcp_max_tw_buckets (B: 32768, C: 36000) and net.ipv4.tcp_max_orphans (B: 32768, C: 327680) are sized by
//     the kernel according to memory. Lower values drop live connections, and each orphan uses 64 kB of unswappable
//     memory.
//   - net.ipv4.tcp_rmem and tcp_wmem with a 12 MB default (B) would let a few thousand connections exhaust memory. The
//     kernel grows buffers on demand.
//   - net.ipv4.conf.all.rp_filter=1 (B) drops packets on multi-homed hosts and with network plugins that route
//     asymmetrically.
//   - net.netfilter.nf_conntrack_max (C: 2310720) is set by kube-proxy, based on the number of CPUs.
//     net.ipv4.ip_conntrack_max (C) is its name from before Linux 2.6.
//   - kernel.threads-max=30058 (B) and fs.file-max (B: 2097152, C: 52706963) are below the defaults. The kernel sizes
//     both according to memory, and systemd raises the second to the maximum.
//   - fs.nr_open=52706963 (C) makes programs that close every possible file descriptor take minutes. Kubewright raises
//     it only to openFiles; see wanted.
//   - net.core.bpf_jit_kallsyms=1 (B) has no effect while bpf_jit_harden is enabled.
//   - net.core.rps_sock_flow_entries=8192 (B) has no effect unless each NIC queue is also configured.
//   - net.core.dev_weight_tx_bias=1 (B) is the default. fs.may_detach_mounts=1 (C) exists only in the RHEL 7 kernel.

// vipParameters holds the sysctl that lets a load balancer listen on the virtual IP while another host has that
// address. The map key is true for an IPv4 address and false for IPv6.
var vipParameters = map[bool]parameter{
	true: {"net.ipv4.ip_nonlocal_bind", "1",
		"Balancers listen at the address that wanders before their host holds it.", "C", "", "", false},
	false: {"net.ipv6.ip_nonlocal_bind", "1",
		"Balancers listen at the address that wanders before their host holds it.", "C, of IPv4", "", "", false},
}

// TuningSysctls returns the kernel parameters that a cluster does not need, and whose values replace a host's own.
// Limits are not among them, because they are only raised.
func TuningSysctls() (names []string) {
	for _, q := range parameters {
		if q.harmless != "" && !q.limit {
			names = append(names, q.name)
		}
	}
	return names
}

// wanted returns the kernel parameters for a host, including those from the cluster file.
func wanted(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []parameter {
	p := c.PreparationOf(h)
	userValues := map[string]string{}
	for name, value := range p.Sysctls {
		userValues[facts.DottedSysctl(name)] = value
	}

	list := slices.Clone(parameters)
	if a, err := netip.ParseAddr(c.Endpoint.Address); err == nil && c.HoldsVIP(h) {
		isIPv4 := a.Unmap().Is4()
		list = append(list, vipParameters[isIPv4]) // lets HAProxy bind to the virtual IP
	}
	list = append(list, parameter{name: "fs.nr_open", value: strconv.Itoa(p.OpenFiles), limit: true,
		why: "No limit of open files may be above it, and openFiles sets such limits.", guides: "C: 52706963"})
	list = append(list, ipv6Parameters(c, h, f)...)

	// The parameters in the cluster file replace the built-in ones.
	list = slices.DeleteFunc(list, func(q parameter) bool { _, ok := userValues[q.name]; return ok })
	for _, name := range slices.Sorted(maps.Keys(userValues)) {
		if userValues[name] == "" {
			continue // an empty value leaves the parameter unmanaged
		}
		q := parameter{name: name, value: userValues[name], why: "As the cluster file says."}
		switch { // these parameters exist only once their kernel module is loaded
		case strings.HasPrefix(name, "net.bridge."):
			q.module = "br_netfilter"
		case strings.HasPrefix(name, "net.netfilter.nf_conntrack"):
			q.module = "nf_conntrack"
		}
		list = append(list, q)
	}

	if forwardsIPv6(c, h) {
		return forwardingLast(list)
	}
	return list
}

// sysctls returns the resources that set kernel parameters now and at boot. The file name sorts after common ones, such
// as 99-sysctl.conf (/etc/sysctl.conf) and the k8s.conf of many guides, because the last file that sets a parameter
// wins at boot. Limits that are already higher on the host are kept, now and at boot. Values from the cluster file are
// set exactly.
func sysctls(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []resource.Resource {
	bootFile := kernel.SysctlFile{Path: facts.SysctlFilePath, Header: header("hostPreparation.sysctls")}
	parameters := wanted(c, h, f)
	setNow := make([]resource.Resource, 0, len(parameters)+1)
	bootFile.Parameters = slices.Grow(bootFile.Parameters, len(parameters))
	for _, q := range parameters {
		setNow = append(setNow, kernel.Sysctl{Name: q.name, Value: q.value, AtLeast: q.limit,
			Optional: q.harmlessOn(c, h), Module: q.module})
		bootFile.Parameters = append(bootFile.Parameters, kernel.SysctlLine{Name: q.name, Value: q.value,
			AtLeast: q.limit, Optional: q.harmless != "", Why: q.why})
	}
	// The file comes last, so that a reset removes it first. A reboot during a reset must not set the parameters again.
	return append(setNow, bootFile)
}

// sysctlConf returns a block for the end of /etc/sysctl.conf that overrides conflicting values in that file. "sysctl
// --system" reads the file last, "sysctl -p" reads only that file, and hardening guides often disable forwarding in it.
func sysctlConf(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []resource.Resource {
	hostSettings := slices.DeleteFunc(slices.Clone(f.KernelConfig.SysctlConf.Settings),
		func(s facts.Setting) bool { return s.Managed })
	if len(hostSettings) == 0 || copiesSysctlConf(c, h) {
		return nil
	}

	block := files.Block{Path: facts.SysctlConfPath, Name: "parameters", Last: true}
	for _, q := range wanted(c, h, f) {
		if s, set := q.lastIn(hostSettings); set && !q.accepts(s.Value) {
			block.Text += q.name + " = " + q.value + "\n"
		}
	}

	if block.Text == "" {
		return nil
	}
	return []resource.Resource{block}
}

// copiesSysctlConf reports whether the cluster file supplies /etc/sysctl.conf.
func copiesSysctlConf(c *cluster.Cluster, h v1alpha1.Host) bool {
	for _, f := range c.Files {
		if f.Path == facts.SysctlConfPath && !f.InOtherPool(h) {
			return true
		}
	}
	return false
}
