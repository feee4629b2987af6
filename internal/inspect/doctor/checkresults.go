package doctor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/config/sizing"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// Names of the checks.
const (
	checkReached    = "reached"
	checkSystem     = "system"
	checkPrepared   = "preparation"
	checkPossible   = "possible"
	checkClock      = "clock"
	checkAddress    = "address"
	checkPorts      = "ports"
	checkDiskSize   = "disk size"
	checkDisk       = "disk latency"
	checkRoom       = "room"
	checkNames      = "name servers"
	checkPath       = "packet size"
	checkProcessor  = "processors"
	checkMemory     = "memory"
	checkPlan       = "plan"
	checkOverlap    = "CIDR overlap"
	checkOverride   = "kernel settings"
	checkDeprecated = "deprecated features"
)

// checks evaluates the measurements and returns the results of all preflight checks. It has no side effects.
func (v *surveyResult) checks() Checks {
	v.nodes = len(v.cluster.Nodes())
	result := Checks{Cluster: v.cluster.Name, Time: v.now.UTC().Truncate(time.Second), Checks: []Check{}}
	add := func(list ...Check) { result.Checks = append(result.Checks, list...) }
	// checkHosts runs a check on each reachable host.
	checkHosts := func(name string, check func(v1alpha1.Host, facts.Host) []Check) {
		for _, h := range v.cluster.Hosts {
			f, answered := v.hosts[h.Name]
			if !answered {
				continue
			}
			for _, c := range check(h, f) {
				c.Name = name
				c.Host = h.Name
				add(c)
			}
		}
	}

	add(v.reachability()...)
	checkHosts(checkSystem, func(_ v1alpha1.Host, f facts.Host) []Check { return []Check{system(f)} })
	checkHosts(checkProcessor, v.processors)
	checkHosts(checkMemory, v.memory)
	checkHosts(checkRoom, v.diskSpace)
	checkHosts(checkDiskSize, v.diskSize)
	checkHosts(checkDisk, v.disk)
	checkHosts(checkClock, func(_ v1alpha1.Host, f facts.Host) []Check { return []Check{clock(f)} })
	checkHosts(checkNames, v.nameServers)
	checkHosts(checkAddress, v.conflicts)
	checkHosts(checkPath, v.paths)
	checkHosts(checkPorts, v.ports)
	add(v.planChecks()...)

	// The plan also tests the ports of new hosts. The connection check replaces those results.
	if connections := v.connectionChecks(); connections != nil {
		result.Checks = slices.DeleteFunc(result.Checks,
			func(c Check) bool { return c.Reason == condition.PortUnreachable })
		add(connections...)
	}
	result.Ready = !slices.ContainsFunc(result.Checks,
		func(c Check) bool { return c.Outcome == Fail || c.Outcome == NotChecked })
	return result
}

func finding(reason condition.Reason, message, remedy string) plan.Finding {
	return plan.Finding{Kind: condition.KindOf(reason), Reason: reason, Message: message, Remedy: remedy}
}

// unranked is the Check.Worse of a result without a numeric measurement.
const unranked = 0

// pass returns a check that passed. For value and worse, see Check.
func pass(value string, worse float64) []Check {
	return []Check{{Outcome: Pass, Value: value, Worse: worse}}
}

// warn returns a check with a warning.
func warn(reason condition.Reason, message, remedy string) []Check {
	return warnWithValue(reason, "", unranked, message, remedy)
}

// warnWithValue returns a check with a warning and a measurement. For value and worse, see Check.
func warnWithValue(reason condition.Reason, value string, worse float64, message, remedy string) []Check {
	return []Check{{Outcome: Warn, Value: value, Worse: worse, Finding: finding(reason, message, remedy)}}
}

// fail returns a check that failed.
func fail(reason condition.Reason, message, remedy string) []Check {
	return failWithValue(reason, "", unranked, message, remedy)
}

// failWithValue returns a check that failed, with a measurement. For value and worse, see Check.
func failWithValue(reason condition.Reason, value string, worse float64, message, remedy string) []Check {
	return []Check{{Outcome: Fail, Value: value, Worse: worse, Finding: finding(reason, message, remedy)}}
}

// reachability returns a check for each host: whether it could be reached over SSH, and stayed connected.
func (v *surveyResult) reachability() []Check {
	var list []Check
	for _, h := range v.cluster.Hosts {
		c := pass("SSH works and the agent runs as root", unranked)
		if why, missing := v.missing[h.Name]; missing {
			c = fail(condition.HostUnreachable, why.WithoutRemedy().Cause(),
				cmp.Or(why.Remedy, "Check that the host is running and reachable over SSH"))
		} else if why := v.lost[h.Name]; why != "" {
			c = notChecked(strings.TrimPrefix(why, h.Name+": "))
		}
		c[0].Name = checkReached
		c[0].Host = h.Name
		list = append(list, c...)
	}
	return list
}

func system(f facts.Host) Check {
	return Check{Outcome: Pass, Value: fmt.Sprintf("%s, Linux %s, %s, systemd %d, cgroup v%d",
		cmp.Or(f.OS.Name, "unknown distribution"), f.Kernel, f.Arch, f.Systemd, f.Cgroup)}
}

// recommendedSize returns the recommended resources for a host, given its roles and the size of the cluster. It
// includes a disk only for hosts with an etcd member. known is false if there is no recommendation, as for a worker.
func (v *surveyResult) recommendedSize(h v1alpha1.Host) (size sizing.EtcdHost, known bool) {
	const podsPerNode = 110 // the kubelet's default
	sizes, err := sizing.For(max(v.nodes, 1), podsPerNode)
	if err != nil {
		return size, false
	}

	isControlPlane := slices.Contains(h.Roles, v1alpha1.ControlPlane)
	hasEtcdMember := v.cluster.HasAnyMember(h)
	switch {
	case isControlPlane && hasEtcdMember:
		return sizing.EtcdHost{Machine: sizes.ControlPlane, Disk: sizes.Etcd.Disk}, true
	case isControlPlane:
		return sizing.EtcdHost{Machine: sizing.ControlPlane(sizes.Nodes)}, true
	}
	return sizes.Etcd, hasEtcdMember
}

const sizingRemedy = "This is enough for a test cluster. \"kubewright size\" explains the recommendation"

func (v *surveyResult) processors(h v1alpha1.Host, f facts.Host) []Check {
	value := fmt.Sprintf("%d", f.CPUs)
	if want, known := v.recommendedSize(h); known && f.CPUs < want.CPUs {
		message := "too few CPUs: the host has %s, but %d are recommended for its roles in a cluster of %d nodes"
		return warnWithValue(condition.Undersized, value, unranked, fmt.Sprintf(message, value, want.CPUs, v.nodes),
			sizingRemedy)
	}
	return pass(value, -float64(f.CPUs))
}

// usableShare is the minimum share of a machine's nominal memory and disk size that the kernel reports as usable.
const usableShare = 0.9

func (v *surveyResult) memory(h v1alpha1.Host, f facts.Host) []Check {
	value := units.BytesSize(float64(f.Memory))
	if want, known := v.recommendedSize(h); known && float64(f.Memory) < usableShare*1e9*float64(want.Memory) {
		message := "the host has %s of memory, but %d GB are recommended for its roles in a cluster of %d nodes"
		return warnWithValue(condition.Undersized, value, unranked, fmt.Sprintf(message, value, want.Memory, v.nodes),
			sizingRemedy)
	}
	return pass(value, -float64(f.Memory))
}

// diskSize checks the size of the file system that etcd writes to. It ignores the IOPS in the sizing tables: they count
// concurrent operations, whereas etcd waits for each write, which the latency check measures.
func (v *surveyResult) diskSize(h v1alpha1.Host, _ facts.Host) []Check {
	members := v.syncs(h)
	var s measure.Syncs
	if len(members) == 0 || v.found[h.Name].Get(members[0], &s) != "" {
		return nil // the latency check reports the error
	}
	value := units.BytesSize(float64(s.Size))
	if want, known := v.recommendedSize(h); known && float64(s.Size) < usableShare*1e9*float64(want.Size) {
		message := "the etcd disk (%s) has %s, but %d GB are recommended for the host's roles in a cluster of %d nodes"
		return warnWithValue(condition.Undersized, value, -float64(s.Size),
			fmt.Sprintf(message, s.Dir, value, want.Size, v.nodes), sizingRemedy)
	}
	return pass(value, -float64(s.Size))
}

// notChecked returns the result of a check that could not be completed.
func notChecked(why string) []Check {
	return []Check{{Outcome: NotChecked, Finding: finding(condition.NotChecked, why, "Run the command again")}}
}

// Thresholds for the free share of a file system. By default the kubelet deletes images below 15 % free space and
// evicts Pods below 10 % (imageGCHighThresholdPercent 85, and evictionHard nodefs.available 10 % and imagefs.available
// 15 % in kubelet.config.k8s.io/v1beta1).
const (
	imageFree = upgrade.MinImageFree
	evictFree = 0.10
	filesFree = 0.05
	// minFreeBytes is the minimum free space on file systems that the kubelet does not monitor.
	minFreeBytes = 50 << 20
)

// sameFileSystem reports whether two measurements differ only in their directory. One file system can appear under
// several directories, as with overlays.
func sameFileSystem(a, b measure.Room) bool {
	a.Dir = b.Dir
	return a == b
}

// diskSpace returns a check for each of a host's file systems that is read-only, or short of space or inodes. If there
// is none, it returns one passed check with the free space of the fullest.
func (v *surveyResult) diskSpace(h v1alpha1.Host, _ facts.Host) []Check {
	var fileSystems []measure.Room
	if why := v.found[h.Name].Get(kernel.RoomReport{}, &fileSystems); why != "" {
		return notChecked(why)
	}

	var problems []Check
	fullest := Check{Outcome: Pass}
	for i, fs := range fileSystems {
		isDuplicate := slices.ContainsFunc(fileSystems[:i],
			func(earlier measure.Room) bool { return sameFileSystem(earlier, fs) })
		if isDuplicate || fs.Size == 0 {
			continue
		}

		freeShare := float64(fs.Free) / float64(fs.Size)
		value := fmt.Sprintf("%s of %s free in %s", units.BytesSize(float64(fs.Free)),
			units.BytesSize(float64(fs.Size)), fs.Dir)
		holdsKubeletRoot := i == 0 // diskSpaceDirs lists the kubelet's directory first
		kubeletMonitors := holdsKubeletRoot || fs.Dir == v.cluster.RuntimeOf(h).Root

		remedy := "Free disk space: delete old logs, unused images (\"crictl rmi --prune\") and leftover files"
		switch {
		case fs.ReadOnly && (holdsKubeletRoot || fs.Dir != "/"): // immutable distributions have a read-only root
			fault, remount := assess.Unwritable(fs)
			problems = append(problems, failWithValue(fault.Reason, value, unranked, fault.Message, remount)...)
		case fs.Files > 0 && float64(fs.FreeFiles) < filesFree*float64(fs.Files):
			problems = append(problems, failWithValue(condition.DiskFull, value, unranked,
				fmt.Sprintf("the file system of %s is running out of inodes: %d of %d are free", fs.Dir, fs.FreeFiles,
					fs.Files),
				"Find the directory with the most files (\"du --inodes\") and clean it up")...)
		case kubeletMonitors && freeShare < evictFree:
			problems = append(problems, failWithValue(condition.DiskFull, value, unranked,
				fmt.Sprintf("only %s: the kubelet evicts Pods (DiskPressure) below %.0f %%", value, evictFree*100),
				remedy)...)
		case kubeletMonitors && freeShare < imageFree:
			problems = append(problems, warnWithValue(condition.DiskFull, value, unranked,
				fmt.Sprintf("only %s: the kubelet deletes unused images below %.0f %%", value, imageFree*100),
				"Free disk space, or give the host a larger disk")...)
		case fs.Free < minFreeBytes && !fs.ReadOnly:
			problems = append(problems, failWithValue(condition.DiskFull, value, unranked,
				"only "+value+": writes will soon fail", assess.FreeSpace(fs.Dir))...)
		case fullest.Value == "" || -freeShare > fullest.Worse: // less free space is worse
			fullest.Value = value
			fullest.Worse = -freeShare
		}
	}

	if len(problems) > 0 {
		return problems
	}
	return []Check{fullest}
}

// Disk latency limits. etcd needs 99 % of syncs to finish within 10 ms (see wal_fsync_duration_seconds in etcd's FAQ
// v3.6, "What does the etcd warning 'apply entries took too long' mean?"). That is a tenth of the 100 ms heartbeat
// interval; syncs that take a whole interval cause leader elections.
const (
	maxSync    = 10 * time.Millisecond
	brokenSync = 100 * time.Millisecond
	// minSyncs is the number of samples needed for a meaningful 99th percentile.
	minSyncs = 50
)

func (v *surveyResult) disk(h v1alpha1.Host, _ facts.Host) []Check {
	var list []Check
	for _, r := range v.syncs(h) {
		list = append(list, v.memberDisk(h, r)...)
	}
	return list
}

// memberDisk checks the disk latency for one etcd member on a host.
func (v *surveyResult) memberDisk(h v1alpha1.Host, report kernel.SyncReport) []Check {
	var syncs measure.Syncs
	if why := v.found[h.Name].Get(report, &syncs); why != "" {
		return notChecked(why)
	}
	value := fmt.Sprintf("99 %% of syncs in %s take %s or less", syncs.Dir, milliseconds(syncs.P99))
	remedy := "Give etcd a dedicated SSD, and check what else writes to this disk"
	switch {
	case syncs.Count < minSyncs:
		message := "the disk of %s is too slow for etcd: it completed only %d syncs (fdatasync) of 2.3 kB in %s"
		return failWithValue(condition.SlowDisk, value, float64(syncTime),
			fmt.Sprintf(message, syncs.Dir, syncs.Count, report.Limit), remedy)
	case syncs.P99 > brokenSync:
		return failWithValue(condition.SlowDisk, value, float64(syncs.P99),
			fmt.Sprintf("%s; etcd needs %s, and loses its leader at this latency", value, milliseconds(maxSync)),
			remedy)
	case syncs.P99 > maxSync:
		return warnWithValue(condition.SlowDisk, value, float64(syncs.P99),
			fmt.Sprintf("%s; etcd needs %s", value, milliseconds(maxSync)), remedy)
	}
	return pass(value, float64(syncs.P99))
}

func milliseconds(d time.Duration) string {
	return fmt.Sprintf("%.3g ms", float64(d)/float64(time.Millisecond))
}

// clock reports a host's measured clock offset and always passes. Planning decides whether the offset is a problem,
// because it can tell when the workstation's clock is wrong instead.
func clock(f facts.Host) Check {
	off := f.ClockOffset.Abs() - f.ClockError/2
	return Check{Outcome: Pass, Value: fmt.Sprintf("off by %s, give or take %s",
		f.ClockOffset.Abs().Round(time.Millisecond), (f.ClockError / 2).Round(time.Millisecond)), Worse: float64(off)}
}

// nameServers checks that a host has DNS servers, and that they respond. It only warns, because the cluster works
// without them.
func (v *surveyResult) nameServers(h v1alpha1.Host, f facts.Host) []Check {
	if len(f.NameServers) == 0 {
		return warnWithValue(condition.NoNameServers, "none", unranked,
			"/etc/resolv.conf lists no DNS server, so Pods can resolve only cluster names",
			"Add a nameserver line if Pods need to resolve external names")
	}
	var servers []measure.NameServer
	if why := v.found[h.Name].Get(kernel.NameServersReport{}, &servers); why != "" {
		return notChecked(why)
	}

	var dead []string
	var slowest time.Duration
	for _, n := range servers {
		if n.Why != "" {
			dead = append(dead, fmt.Sprintf("%s (%s)", n.Address, n.Why))
		}
		slowest = max(slowest, n.Took)
	}

	remedy := "Repair the DNS server or replace it in /etc/resolv.conf: it delays every lookup by seconds. On an " +
		"air-gapped site, remove the unreachable servers"
	switch {
	case len(dead) == len(servers):
		return warn(condition.LookupFailed, "no DNS server responds: "+strings.Join(dead, ", "), remedy)
	case len(dead) > 0:
		return warn(condition.LookupFailed, "some DNS servers do not respond: "+strings.Join(dead, ", "), remedy)
	}
	return pass(fmt.Sprintf("%d responded within %s", len(servers), milliseconds(slowest)), float64(slowest))
}

// conflicts checks that no other machine uses one of a host's IPv4 addresses, or the cluster's unclaimed virtual IP.
func (v *surveyResult) conflicts(h v1alpha1.Host, _ facts.Host) []Check {
	var probes []measure.Conflict
	if why := v.found[h.Name].Get(kernel.ConflictsReport{}, &probes); why != "" {
		return notChecked(why)
	}

	for _, probe := range probes {
		if probe.Hardware != "" { // another machine responded to the ARP probe
			endpoint, err := netip.ParseAddr(v.cluster.Endpoint.Address) // fails for a DNS name
			isVirtualIP := err == nil && endpoint.Unmap() == probe.Address
			if isVirtualIP {
				return fail(condition.DuplicateAddress,
					fmt.Sprintf("the virtual IP (VIP) %s is in use by another machine, MAC address %s", probe.Address,
						probe.Hardware),
					"Set a different endpoint.address in the cluster file, or remove the address from that machine "+
						"(the switch shows which port has its MAC address)")
			}
			return fail(condition.DuplicateAddress,
				fmt.Sprintf("duplicate IP address: %s is also in use by another machine, MAC address %s", probe.Address,
					probe.Hardware),
				"Find that machine (the switch shows which port has its MAC address), and change the address of one "+
					"of the two")
		}
		if probe.Why != "" {
			return notChecked(fmt.Sprintf("%s: %s", probe.Address, probe.Why))
		}
	}

	if len(probes) == 0 {
		return pass("skipped: the host has no IPv4 address on an Ethernet interface", unranked)
	}
	return pass("no duplicate IP addresses", unranked)
}

// minIPv4Packet is the packet size that IPv4 always carries (RFC 791). If a ping of this size gets no reply, the peer
// ignores large pings and the path MTU is unknown.
const minIPv4Packet = 576

// paths checks the routes and the path MTU from a host to the others, and reports the most serious kind of problem. It
// returns no check if no path was measured.
func (v *surveyResult) paths(h v1alpha1.Host, _ facts.Host) []Check {
	var measured []measure.Path
	if why := v.found[h.Name].Get(kernel.PathsReport{}, &measured); why != "" {
		return notChecked(why)
	}
	if len(measured) == 0 {
		return nil
	}

	summary := v.summarizePaths(measured)
	switch {
	case len(summary.noRoute) > 0:
		return fail(condition.NoHostRoute, "no route to "+strings.Join(summary.noRoute, ", "),
			"Add a route, or set internalAddresses to the addresses at which the hosts can reach each other")
	case len(summary.dropping) > 0:
		return fail(condition.MTUMismatch,
			fmt.Sprintf("the interface has an MTU of %d, but the path MTU is smaller: %s. Path MTU discovery "+
				"receives no ICMP message about this, so large responses will hang", summary.interfaceMTU,
				strings.Join(summary.dropping, ", ")),
			fmt.Sprintf("Correct the MTU of the interfaces, switches or tunnels, or set the MTU of the hosts' "+
				"interfaces to %d and set network.mtu: %d in the cluster file", summary.droppingMTU,
				summary.droppingMTU-network.PodOverhead(v.cluster)))
	case len(summary.unknown) > 0:
		return notChecked(strings.Join(summary.unknown, "; "))
	case len(summary.unanswered) > 0:
		return warn(condition.PingUnanswered,
			"path MTU unknown: no reply to ping, or to large pings, from "+strings.Join(summary.unanswered, ", "),
			"If a firewall drops ICMP, allow it: path MTU discovery needs it")
	}
	return pass(fmt.Sprintf("%d bytes to %d other hosts, slowest round trip %s", summary.pathMTU, len(measured),
		milliseconds(summary.slowest)), float64(summary.slowest))
}

// pathSummary sums up the network paths from one host to the others.
type pathSummary struct {
	// These describe the paths that have a problem. Those in dropping drop large packets silently.
	noRoute, unknown, unanswered, dropping []string
	// Of the measured paths, interfaceMTU is the largest MTU of an interface, and pathMTU the smallest path MTU.
	interfaceMTU, pathMTU int
	// droppingMTU is the smallest path MTU of the paths in dropping.
	droppingMTU int
	slowest     time.Duration
}

// summarizePaths sorts the paths by their problem, and finds the MTUs and the slowest round trip of those that could be
// measured.
func (v *surveyResult) summarizePaths(list []measure.Path) (s pathSummary) {
	for _, p := range list {
		to := cmp.Or(v.hostAt(p.To), p.To.String())
		interfaceMTU := p.Sends
		pathMTU := p.Carries
		switch {
		case p.NoRoute:
			s.noRoute = append(s.noRoute, to)
		case p.Why != "":
			s.unknown = append(s.unknown, to+": "+p.Why)
		// IPv4 always carries minIPv4Packet bytes, so a smaller result means that the peer ignores large pings.
		case !p.Answers || pathMTU < min(minIPv4Packet, interfaceMTU):
			s.unanswered = append(s.unanswered, to)
		default:
			s.slowest = max(s.slowest, p.Took)
			s.interfaceMTU = max(s.interfaceMTU, interfaceMTU)
			s.pathMTU = smallerMTU(s.pathMTU, pathMTU)
			if v.dropsSilently(p) {
				s.dropping = append(s.dropping, fmt.Sprintf("to %s %d bytes", to, pathMTU))
				s.droppingMTU = smallerMTU(s.droppingMTU, pathMTU)
			}
		}
	}
	return s
}

// smallerMTU returns the smaller MTU. A smallest of 0 means that there is none yet.
func smallerMTU(smallest, next int) int {
	if smallest == 0 {
		return next
	}
	return min(smallest, next)
}

// dropsSilently reports whether a path drops packets of a size that the cluster sends, without an ICMP message.
func (v *surveyResult) dropsSilently(p measure.Path) bool {
	if p.Carries >= p.Sends || p.Told {
		return false
	}
	podMTU := v.cluster.Network.MTU
	return podMTU == 0 || podMTU+network.Overhead(v.cluster, p.To) > p.Carries
}

// hostAt returns the name of the cluster's host that has the address, or "" if there is none.
func (v *surveyResult) hostAt(a netip.Addr) string {
	if v.names == nil {
		v.names = map[netip.Addr]string{}
		for _, o := range v.cluster.Hosts {
			for _, has := range addressesOf(o) {
				v.names[has] = o.Name
			}
		}
	}
	return v.names[a]
}

// ports checks that no other program listens on a port that the cluster needs on a host.
func (v *surveyResult) ports(h v1alpha1.Host, _ facts.Host) []Check {
	if v.plan != nil && slices.ContainsFunc(v.plan.Problems,
		func(p plan.Finding) bool { return p.Reason == condition.PortInUse && p.Host == h.Name }) {
		return nil // the plan already reports the conflict
	}
	var listeners []measure.Listener
	if why := v.found[h.Name].Get(kernel.ListenersReport{}, &listeners); why != "" {
		return notChecked(why)
	}

	needed := assess.ListenPorts(component.Context{Cluster: v.cluster, Hosts: v.hosts, All: v.all}, h)
	if conflicts := assess.PortConflicts(needed, listeners); len(conflicts) > 0 {
		return fail(condition.PortInUse, assess.PortsMessage+strings.Join(conflicts, "; "),
			assess.PortsRemedy)
	}
	return pass(fmt.Sprintf("%d are free or already used by the cluster", len(needed)), unranked)
}
