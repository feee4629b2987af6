package converge

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/component/timesync"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/measure"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/sizing"
)

// Names of checks, which causes are found by.
const (
	checkReached   = "reached"
	checkSystem    = "system"
	checkPrepared  = "preparation"
	checkPossible  = "possible"
	checkClock     = "clock"
	checkAddress   = "address"
	checkPorts     = "ports"
	checkDiskSize  = "disk size"
	checkDisk      = "disk latency"
	checkRoom      = "room"
	checkNames     = "name servers"
	checkPath      = "packet size"
	checkProcessor = "processors"
	checkMemory    = "memory"
	checkPlan      = "plan"
)

// checks are made of what was found out. It is pure.
func (v *surveyed) checks() Checks {
	v.nodes = len(v.cluster.Nodes())
	all := Checks{Cluster: v.cluster.Name, Time: v.now.UTC().Truncate(time.Second), Checks: []Check{}}
	add := func(list ...Check) { all.Checks = append(all.Checks, list...) }
	each := func(name string, of func(v1alpha1.Host, facts.Host) []Check) {
		for _, h := range v.cluster.Hosts {
			f, answered := v.hosts[h.Name]
			if !answered {
				continue
			}
			for _, c := range of(h, f) {
				c.Name, c.Host = name, h.Name
				add(c)
			}
		}
	}
	add(v.reached()...)
	each(checkSystem, func(_ v1alpha1.Host, f facts.Host) []Check { return []Check{system(f)} })
	each(checkProcessor, v.processors)
	each(checkMemory, v.memory)
	each(checkRoom, v.room)
	each(checkDiskSize, v.diskSize)
	each(checkDisk, v.disk)
	each(checkClock, func(_ v1alpha1.Host, f facts.Host) []Check { return []Check{clock(f)} })
	each(checkNames, v.nameServers)
	each(checkAddress, v.conflicts)
	each(checkPath, v.paths)
	each(checkPorts, v.ports)
	add(v.planned()...)
	all.Ready = !slices.ContainsFunc(all.Checks,
		func(c Check) bool { return c.Outcome == Fail || c.Outcome == NotChecked })
	return all
}

func pass(value string, worse float64) []Check {
	return []Check{{Outcome: Pass, Value: value, Worse: worse}}
}

func warn(value string, worse float64, message, remedy string) []Check {
	return []Check{{Outcome: Warn, Value: value, Worse: worse, Finding: plan.Finding{Message: message, Remedy: remedy}}}
}

func fail(value string, worse float64, message, remedy string) []Check {
	return []Check{{Outcome: Fail, Value: value, Worse: worse, Finding: plan.Finding{Message: message, Remedy: remedy}}}
}

func (v *surveyed) reached() []Check {
	var list []Check
	for _, h := range v.cluster.Hosts {
		c := pass("by SSH, and an agent runs as root", 0)
		if why, missing := v.missing[h.Name]; missing {
			c = fail("", 0, strings.TrimPrefix(why, h.Name+": "),
				"While it is unreachable, nothing is known about it and nothing is changed on it")
		} else if why := v.lost[h.Name]; why != "" {
			c = unfound(strings.TrimPrefix(why, h.Name+": "))
		}
		c[0].Name, c[0].Host = checkReached, h.Name
		list = append(list, c...)
	}
	return list
}

func system(f facts.Host) Check {
	return Check{Outcome: Pass, Value: fmt.Sprintf("%s, Linux %s, %s, systemd %d, control groups %d",
		cmp.Or(f.OS.Name, "an unknown distribution"), f.Kernel, f.Arch, f.Systemd, f.Cgroup)}
}

// wanted is what a host should have for the size of the cluster; without a member of etcd, no disk.
func (v *surveyed) wanted(h v1alpha1.Host) (m sizing.EtcdHost, known bool) {
	s, err := sizing.For(max(v.nodes, 1), 110)
	if err != nil {
		return m, false
	}
	plane, member := slices.Contains(h.Roles, v1alpha1.ControlPlane), v.cluster.HasAnyMember(h)
	switch {
	case plane && member:
		return sizing.EtcdHost{Machine: s.ControlPlane, Disk: s.Etcd.Disk}, true
	case plane:
		return sizing.EtcdHost{Machine: sizing.ControlPlane(s.Nodes)}, true
	}
	return s.Etcd, member
}

const sizingRemedy = "It is enough for tests; \"kubewright size\" shows where the figures come from"

func (v *surveyed) processors(h v1alpha1.Host, f facts.Host) []Check {
	value := fmt.Sprintf("%d", f.CPUs)
	if want, known := v.wanted(h); known && f.CPUs < want.CPUs {
		message := "CPUs: it has %s, and a host with its roles should have %d in a cluster of %d nodes"
		return warn(value, 0, fmt.Sprintf(message, value, want.CPUs, v.nodes), sizingRemedy)
	}
	return pass(value, -float64(f.CPUs))
}

// soldShare of the memory and the disk that a machine is sold with is what its kernel gives away at least.
const soldShare = 0.9

func (v *surveyed) memory(h v1alpha1.Host, f facts.Host) []Check {
	value := units.BytesSize(float64(f.Memory))
	if want, known := v.wanted(h); known && float64(f.Memory) < soldShare*1e9*float64(want.Memory) {
		message := "memory: it has %s, and a host with its roles should have %d GB in a cluster of %d nodes"
		return warn(value, 0, fmt.Sprintf(message, value, want.Memory, v.nodes), sizingRemedy)
	}
	return pass(value, -float64(f.Memory))
}

// diskSize is that of the file system which members of etcd write to. How many operations a second the tables have is
// not compared: they count those that a disk takes at once, and etcd waits for each, which is measured as latency.
func (v *surveyed) diskSize(h v1alpha1.Host, _ facts.Host) []Check {
	members := v.syncs(h)
	var s measure.Syncs
	if len(members) == 0 || v.found[h.Name].Get(members[0].ID(), &s) != "" {
		return nil // why it is unknown is said of the latency
	}
	value := units.BytesSize(float64(s.Size))
	if want, known := v.wanted(h); known && float64(s.Size) < soldShare*1e9*float64(want.Size) {
		message := "etcd's disk (%s) has %s, and a host with its roles should have %d GB in a cluster of %d nodes"
		return warn(value, -float64(s.Size), fmt.Sprintf(message, s.Dir, value, want.Size, v.nodes), sizingRemedy)
	}
	return pass(value, -float64(s.Size))
}

// unfound is that something could not be found out.
func unfound(why string) []Check {
	return []Check{{Outcome: NotChecked, Finding: plan.Finding{Message: why, Remedy: "Run it again"}}}
}

// Shares of a file system that are free. Kubelets delete images when less than imageFree is, and evict Pods when less
// than evictFree is, by default (imageGCHighThresholdPercent 85 and evictionHard nodefs.available 10 %,
// imagefs.available 15 % in kubelet.config.k8s.io/v1beta1).
const (
	imageFree = 0.15
	evictFree = 0.10
	filesFree = 0.05
	// leastFree is for other file systems, in bytes.
	leastFree = 50 << 20
)

func (v *surveyed) room(h v1alpha1.Host, _ facts.Host) []Check {
	var rooms []measure.Room
	if why := v.found[h.Name].Get(kernel.RoomReport{}.ID(), &rooms); why != "" {
		return unfound(why)
	}
	var list []Check
	fullest := Check{Outcome: Pass}
	for i, r := range rooms {
		r.Dir = "" // one file system may be seen as several, as overlays are
		if slices.ContainsFunc(rooms[:i], func(o measure.Room) bool { o.Dir = ""; return o == r }) || r.Size == 0 {
			continue
		}
		r.Dir = rooms[i].Dir
		free := float64(r.Free) / float64(r.Size)
		value := fmt.Sprintf("%s of %s free in %s", units.BytesSize(float64(r.Free)), units.BytesSize(float64(r.Size)),
			r.Dir)
		kubelet := i == 0 || r.Dir == v.cluster.RuntimeOf(h).Root // which kubelets look after
		remedy := "Free disk space: old logs, unused images (\"crictl rmi --prune\"), leftovers"
		switch {
		case r.ReadOnly && (i == 0 || r.Dir != "/"): // systems that never change have such a root
			list = append(list, fail(value, 0, "the file system of "+r.Dir+" is read-only",
				"See in \"dmesg\" whether the disk is broken, and remount it")...)
		case r.Files > 0 && float64(r.FreeFiles) < filesFree*float64(r.Files):
			list = append(list, fail(value, 0,
				fmt.Sprintf("the file system of %s runs out of inodes: %d of %d are free", r.Dir, r.FreeFiles, r.Files),
				"Find the directory with very many files (\"du --inodes\"), and clean it up")...)
		case kubelet && free < evictFree:
			list = append(list, fail(value, 0,
				fmt.Sprintf("only %s: kubelets evict Pods (DiskPressure) below %.0f %%", value, evictFree*100),
				remedy)...)
		case kubelet && free < imageFree:
			list = append(list, warn(value, 0,
				fmt.Sprintf("only %s: kubelets delete unused images below %.0f %%", value, imageFree*100),
				"Free disk space, or give it a larger disk")...)
		case r.Free < leastFree && !r.ReadOnly:
			list = append(list, fail(value, 0, "only "+value+": writes there will soon fail", remedy)...)
		case fullest.Value == "" || -free > fullest.Worse:
			fullest.Value, fullest.Worse = value, -free
		}
	}
	if len(list) > 0 {
		return list
	}
	return []Check{fullest}
}

// What etcd wants of its disk: 99 % of syncs within 10 ms (etcd's FAQ v3.6, "What does the etcd warning 'apply entries
// took too long' mean?", of wal_fsync_duration_seconds). With a tenth of a heartbeat interval of 100 ms gone for each,
// twice as much makes leaders change.
const (
	maxSync    = 10 * time.Millisecond
	brokenSync = 100 * time.Millisecond
	// leastSyncs are needed to speak of 99 %.
	leastSyncs = 50
)

func (v *surveyed) disk(h v1alpha1.Host, _ facts.Host) []Check {
	var list []Check
	for _, r := range v.syncs(h) {
		list = append(list, v.diskOf(h, r)...)
	}
	return list
}

// diskOf is the disk of one of a host's members.
func (v *surveyed) diskOf(h v1alpha1.Host, r kernel.SyncReport) []Check {
	var s measure.Syncs
	if why := v.found[h.Name].Get(r.ID(), &s); why != "" {
		return unfound(why)
	}
	value := fmt.Sprintf("99 %% of syncs in %s take %s or less", s.Dir, milliseconds(s.P99))
	remedy := "Give etcd an SSD of its own; see what else writes to this disk"
	switch {
	case s.Count < leastSyncs:
		message := "the disk of %s completed only %d syncs (fdatasync) of 2.3 kB in %s: etcd does not work with that"
		return fail(value, float64(syncTime), fmt.Sprintf(message, s.Dir, s.Count, r.Limit), remedy)
	case s.P99 > brokenSync:
		return fail(value, float64(s.P99),
			fmt.Sprintf("%s; etcd needs %s, and loses its leader at this", value, milliseconds(maxSync)), remedy)
	case s.P99 > maxSync:
		return warn(value, float64(s.P99), fmt.Sprintf("%s; etcd needs %s", value, milliseconds(maxSync)), remedy)
	}
	return pass(value, float64(s.P99))
}

func milliseconds(d time.Duration) string {
	return fmt.Sprintf("%.3g ms", float64(d)/float64(time.Millisecond))
}

// clock only measures: the plan says what is wrong with it, and knows when it is the workstation's clock that is off.
func clock(f facts.Host) Check {
	off := f.ClockOffset.Abs() - f.ClockError/2
	return Check{Outcome: Pass, Value: fmt.Sprintf("off by %s, give or take %s",
		f.ClockOffset.Abs().Round(time.Millisecond), (f.ClockError / 2).Round(time.Millisecond)), Worse: float64(off)}
}

func (v *surveyed) nameServers(h v1alpha1.Host, f facts.Host) []Check {
	if len(f.NameServers) == 0 {
		c := warn("none", 0, "/etc/resolv.conf has no name server (DNS), so Pods resolve only names of the cluster",
			"Add one there if Pods have to resolve others")
		c[0].Kind = plan.KindNoNameServers
		return c
	}
	var list []measure.NameServer
	if why := v.found[h.Name].Get(kernel.NameServersReport{}.ID(), &list); why != "" {
		return unfound(why)
	}
	var dead []string
	var slowest time.Duration
	for _, n := range list {
		if n.Why != "" {
			dead = append(dead, fmt.Sprintf("%s (%s)", n.Address, n.Why))
		}
		slowest = max(slowest, n.Took)
	}
	remedy := "Repair it, or put another into /etc/resolv.conf: each lookup waits for it first, for seconds. " +
		"On an air-gapped site, remove those that are unreachable"
	switch {
	case len(dead) == len(list):
		return warn("", 0, "no name server (DNS) answers: "+strings.Join(dead, ", "), remedy)
	case len(dead) > 0:
		return warn("", 0, "some name servers (DNS) do not answer: "+strings.Join(dead, ", "), remedy)
	}
	return pass(fmt.Sprintf("%d, within %s", len(list), milliseconds(slowest)), float64(slowest))
}

func (v *surveyed) conflicts(h v1alpha1.Host, _ facts.Host) []Check {
	var list []measure.Conflict
	if why := v.found[h.Name].Get(kernel.ConflictsReport{}.ID(), &list); why != "" {
		return unfound(why)
	}
	for _, c := range list {
		if c.Hardware != "" {
			if a, err := netip.ParseAddr(v.cluster.Endpoint.Address); err == nil && a.Unmap() == c.Address {
				return fail("", 0,
					fmt.Sprintf("another machine has the virtual IP (VIP) %s, MAC address %s", c.Address, c.Hardware),
					"Set another endpoint.address in the cluster file, or find that machine "+
						"(the switch knows the port of its MAC address), and remove the address from it")
			}
			return fail("", 0,
				fmt.Sprintf("duplicate IP address: another machine has %s, too, MAC address %s", c.Address, c.Hardware),
				"Find that machine (the switch knows the port of its MAC address), and change the address of one")
		}
		if c.Why != "" {
			return unfound(fmt.Sprintf("%s: %s", c.Address, c.Why))
		}
	}
	if len(list) == 0 {
		return pass("not asked: it is on no Ethernet by IPv4", 0)
	}
	return pass("nobody else has its addresses", 0)
}

// shortestLarge is what IPv4 always carries (RFC 791); if not even that is answered, large packets are not answered at
// all, and what arrives is unknown.
const shortestLarge = 576

func (v *surveyed) paths(h v1alpha1.Host, _ facts.Host) []Check {
	var list []measure.Path
	if why := v.found[h.Name].Get(kernel.PathsReport{}.ID(), &list); why != "" {
		return unfound(why)
	}
	if len(list) == 0 {
		return nil
	}
	var unanswered, short, unknown, lost []string
	var worst measure.Path
	shortest, sends := 0, 0
	var slowest time.Duration
	for _, p := range list {
		to := cmp.Or(v.name(p.To), p.To.String())
		switch {
		case p.NoRoute:
			lost = append(lost, to)
		case p.Why != "":
			unknown = append(unknown, to+": "+p.Why)
		case !p.Answers || p.Carries < min(shortestLarge, p.Sends):
			unanswered = append(unanswered, to)
		default:
			slowest, sends = max(slowest, p.Took), max(sends, p.Sends)
			if shortest == 0 || p.Carries < shortest {
				shortest = p.Carries
			}
			if p.Carries < p.Sends && !p.Told && (v.cluster.Network.MTU == 0 ||
				v.cluster.Network.MTU+network.Overhead(v.cluster, p.To) > p.Carries) {
				short = append(short, fmt.Sprintf("to %s %d bytes", to, p.Carries))
				if worst.Carries == 0 || p.Carries < worst.Carries {
					worst = p
				}
			}
		}
	}
	switch {
	case len(lost) > 0:
		return fail("", 0, "it has no route to "+strings.Join(lost, ", "),
			"Add one, or set internalAddresses to the addresses by which hosts reach each other")
	case len(short) > 0:
		return fail("", 0,
			fmt.Sprintf("its interface has an MTU of %d, and the path carries less: %s. No ICMP message says so "+
				"(path MTU discovery), so large responses will hang", sends, strings.Join(short, ", ")),
			fmt.Sprintf("Correct the MTU of interfaces, switches or tunnels, or give the hosts' interfaces an MTU of "+
				"%d, and set network.mtu: %d in the cluster file", worst.Carries,
				worst.Carries-network.Overhead(v.cluster, worst.To)))
	case len(unknown) > 0:
		return unfound(strings.Join(unknown, "; "))
	case len(unanswered) > 0:
		return warn("", 0, "path MTU unknown: no answer to ping, or large ones, from "+strings.Join(unanswered, ", "),
			"If a firewall drops ICMP, let it pass: path MTU discovery needs it")
	}
	return pass(fmt.Sprintf("%d bytes to %d others, the furthest %s away", shortest, len(list), milliseconds(slowest)),
		float64(slowest))
}

// name of the host that has an address; empty if none of the cluster's has.
func (v *surveyed) name(a netip.Addr) string {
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

func (v *surveyed) ports(h v1alpha1.Host, _ facts.Host) []Check {
	if v.plan != nil && slices.ContainsFunc(v.plan.Problems,
		func(p plan.Finding) bool { return p.Kind == plan.KindPorts && p.Host == h.Name }) {
		return nil // the plan says it
	}
	var list []measure.Listener
	if why := v.found[h.Name].Get(kernel.ListenersReport{}.ID(), &list); why != "" {
		return unfound(why)
	}
	needed := portsOf(component.Context{Cluster: v.cluster, Hosts: v.hosts, All: v.all}, h)
	if who := taken(needed, list); len(who) > 0 {
		return fail("", 0, portsMessage+strings.Join(who, "; "), portsRemedy)
	}
	return pass(fmt.Sprintf("%d are free, or the cluster's already", len(needed)), 0)
}

// planned are the problems that components have with hosts, and what cannot be applied. Without a plan, it is still
// known how right clocks are.
func (v *surveyed) planned() []Check {
	if v.plan == nil {
		clocks := timesync.Problems(timesync.Input{Context: component.Context{Cluster: v.cluster, Hosts: v.hosts}})
		c := fail("", 0, v.noPlan,
			"Until there is a plan, these are not checked: swap, kernel features, and host preparation")
		c[0].Name = checkPlan
		return append(ofProblems(clocks), c...)
	}
	list := ofProblems(v.plan.Problems)
	remarks := func(of func(*plan.StepChange) []plan.Remark, o Outcome, what string) {
		for i := range v.plan.Steps {
			s := &v.plan.Steps[i]
			for _, r := range of(s) {
				list = append(list, Check{Name: checkPossible, Outcome: o, Finding: plan.Finding{
					Kind: kindOf(r.Resource), Host: s.Host, Remedy: "\"kubewright plan\" shows where",
					Message: fmt.Sprintf("%s: %s %s: %s", s.Name, r.Resource, what, r.Text),
				}})
			}
		}
	}
	remarks(func(s *plan.StepChange) []plan.Remark { return s.Blocked }, Fail, "cannot be applied")
	remarks(func(s *plan.StepChange) []plan.Remark { return s.Unknown }, NotChecked, "is unknown")
	if !slices.ContainsFunc(list, func(c Check) bool { return c.Outcome != Warn }) {
		list = append(list, Check{Name: checkPossible, Outcome: Pass, Value: "all of the cluster file can be applied"})
	}
	return list
}

// ofProblems are those that need somebody's attention.
func ofProblems(problems []plan.Finding) []Check {
	var list []Check
	for _, p := range problems {
		p = p.Judged()
		if p.Severity == "" && p.Kind != plan.KindClock { // a clock that is off is reported, whoever will set it
			continue
		}
		c := Check{Name: checkPrepared, Finding: p, Outcome: Warn}
		if p.Severity == plan.SeverityError {
			c.Outcome = Fail
		}
		if p.Kind == plan.KindClock || p.Kind == plan.KindClockSync {
			c.Name = checkClock
		}
		if p.Kind == plan.KindPorts {
			c.Name = checkPorts
		}
		c.Severity = "" // the outcome says it
		list = append(list, c)
	}
	return list
}

// kindOf is the kind of findings about a resource.
func kindOf(r resource.ID) plan.Kind {
	switch r.Kind {
	case kernel.Swap{}.ID().Kind, kernel.FstabSwap{}.ID().Kind:
		return plan.KindSwap
	case kernel.Module{}.ID().Kind, kernel.Sysctl{}.ID().Kind:
		return plan.KindKernel
	case container.ManifestCopiesKind:
		return plan.KindManifest
	}
	return ""
}
