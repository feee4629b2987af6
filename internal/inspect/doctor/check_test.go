package doctor

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/timesync"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/inspecttest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// measured holds the measurements of healthy hosts, which tests then modify.
type measured struct {
	surveyResult
	syncs     map[string]measure.Syncs
	rooms     map[string][]measure.Room
	listeners map[string][]measure.Listener
	servers   map[string][]measure.NameServer
	paths     map[string][]measure.Path
	conflicts map[string][]measure.Conflict
	kernel    map[string][]kernel.Complaint
	failed    map[string]resource.ID
}

func newMeasured(t *testing.T) *measured {
	t.Helper()
	c := inspecttest.Cluster(t, "")
	m := &measured{
		surveyResult: surveyResult{cluster: c, now: inspecttest.Now(), hosts: inspecttest.Hosts(c),
			missing: facts.UnreachableHosts{}, all: all.Declared(),
			found: map[string]resource.Found{}, lost: map[string]string{}, plan: &plan.Plan{}},
		syncs: map[string]measure.Syncs{}, rooms: map[string][]measure.Room{},
		listeners: map[string][]measure.Listener{}, servers: map[string][]measure.NameServer{},
		paths: map[string][]measure.Path{}, conflicts: map[string][]measure.Conflict{},
		kernel: map[string][]kernel.Complaint{}, failed: map[string]resource.ID{},
	}

	for _, h := range m.cluster.Hosts {
		f := m.hosts[h.Name]
		f.OS = facts.OS{Name: "Debian GNU/Linux 12 (bookworm)"}
		f.Kernel = "6.1.0-18-amd64"
		f.Arch = "amd64"
		f.Systemd = 252
		f.Cgroup = 2
		f.CPUs = 4
		f.Memory = 16e9
		f.NameServers = []string{"10.0.0.53"}

		f.ClockOffset = 3 * time.Millisecond
		f.ClockError = 2 * time.Millisecond
		m.hosts[h.Name] = f
		m.syncs[h.Name] = measure.Syncs{Dir: "/var/lib/etcd", Count: 3000, P50: time.Millisecond,
			P99: 2500 * time.Microsecond, Most: 8 * time.Millisecond}
		m.rooms[h.Name] = []measure.Room{{Dir: "/", Size: 20 << 30, Free: 15 << 30, Files: 1e6, FreeFiles: 9e5}}
		m.listeners[h.Name] = []measure.Listener{
			{Network: "tcp", Address: netip.IPv4Unspecified(), Port: 22, Process: "sshd", PID: 7},
			{Network: "tcp", Port: 10250, Process: "kubelet", PID: 8}, {Network: "udp", Port: 8472},
		}

		m.servers[h.Name] = []measure.NameServer{{Address: "10.0.0.53", Took: 4 * time.Millisecond}}
		for _, to := range m.pathTargets(h) {
			m.paths[h.Name] = append(m.paths[h.Name], measure.Path{To: to, Answers: true, Took: 300 * time.Microsecond,
				Sends: 1500, Carries: 1500})
		}
		m.conflicts[h.Name] = []measure.Conflict{{Address: netip.MustParseAddr(h.Address)}}
	}
	return m
}

func (m *measured) survey() *surveyResult {
	for _, h := range m.cluster.Hosts {
		name := h.Name
		if _, answered := m.hosts[name]; !answered {
			continue
		}
		f := m.found[name]
		add := func(id resource.ID, v any) {
			if m.failed[name] == id {
				f.Add(id, nil, errors.New("the disk hangs"))
				return
			}
			f.Add(id, v, nil)
		}

		for _, r := range m.surveyResult.syncs(h) {
			s := m.syncs[name]
			if later, there := m.syncs[name+r.Dir]; there {
				s = later
			}
			if s.Size == 0 {
				s.Size = 100 << 30
			}
			add(r.ID(), s)
		}

		add(kernel.RoomReport{}.ID(), m.rooms[name])
		add(kernel.ListenersReport{}.ID(), m.listeners[name])
		add(kernel.NameServersReport{}.ID(), m.servers[name])
		add(kernel.PathsReport{}.ID(), m.paths[name])
		add(kernel.ConflictsReport{}.ID(), m.conflicts[name])
		add(kernelLog.ID(), m.kernel[name])
		m.found[name] = f
	}
	return &m.surveyResult
}

// report sets the result of a further report on a host.
func (m *measured) report(host string, r resource.Report, result any) {
	f := m.found[host]
	f.Add(r.ID(), result, nil)
	m.found[host] = f
}

// change adds resource changes on a host to the plan.
func (m *measured) change(host, step string, changes ...plan.ResourceChange) {
	m.plan.Steps = append(m.plan.Steps, plan.StepChange{Step: plan.Step{StepID: plan.StepID{Host: host, Name: step}},
		Changes: changes})
}

// The golden files of TestChecks also pin the JSON fields, which other programs read.
func TestChecks(t *testing.T) {
	for _, c := range []struct {
		name   string
		breaks func(m *measured)
		ready  bool
	}{
		{"well", func(*measured) {}, true},
		{"warnings", func(m *measured) {
			f := m.hosts["cp1"]
			f.CPUs = 1
			f.Memory = 2e9
			m.hosts["cp1"] = f
			f = m.hosts["w1"]
			f.NameServers = nil
			m.hosts["w1"] = f
			m.servers["cp2"] = []measure.NameServer{{Address: "10.0.0.53", Why: "i/o timeout"},
				{Address: "10.0.0.54", Took: time.Millisecond}}
			m.servers["cp3"] = []measure.NameServer{{Address: "10.0.0.53", Why: "i/o timeout"}}
			m.syncs["cp2"] = measure.Syncs{Dir: "/var/lib", Size: 20 << 30, Count: 300, P99: 23 * time.Millisecond}
			m.rooms["w2"] = []measure.Room{{Dir: "/", Size: 20 << 30, Free: 2500 << 20}}
			m.paths["w1"][0] = measure.Path{To: m.paths["w1"][0].To}
			m.plan.Problems = []plan.Finding{{Host: "w1", Message: "its kernel is 5.3", Remedy: "Take a newer one"},
				{Host: "w1", Message: "it is a container"},
				{Reason: condition.ClockSkew, Host: "cp1",
					Message: "its clock is 3s behind this workstation's; chrony will set it", Remedy: "x"}}
		}, true},
		{"failures", func(m *measured) {
			delete(m.hosts, "cp3")
			m.missing["cp3"] = facts.Unreachable{Host: "cp3", Detail: "dialling 10.0.0.13:22: no route to host"}
			m.syncs["cp1"] = measure.Syncs{Dir: "/var/lib", Count: 20, P99: 200 * time.Millisecond}
			m.syncs["cp2"] = measure.Syncs{Dir: "/var/lib", Count: 200, P99: 150 * time.Millisecond}
			m.rooms["w1"] = []measure.Room{{Dir: "/", Size: 20 << 30}, {Dir: "/var/lib", Size: 20 << 30},
				{Dir: "/var/log", Size: 1 << 30, Free: 1 << 29, ReadOnly: true}}
			m.rooms["w2"] = []measure.Room{{Dir: "/", Size: 20 << 30, Free: 10 << 30, Files: 1000, FreeFiles: 3}}
			m.listeners["cp1"] = []measure.Listener{{Network: "tcp", Port: 6443, Process: "nginx", PID: 99},
				{Network: "udp", Port: 8472, Process: "odd", PID: 100}}
			m.paths["w1"][0].Carries, m.paths["w1"][1].Carries = 1400, 0

			m.paths["w2"][0] = measure.Path{To: m.paths["w2"][0].To,
				Why: "opening a socket for ICMP: operation not permitted"}
			m.conflicts["w2"] = []measure.Conflict{{Address: netip.MustParseAddr("10.0.0.22"),
				Hardware: "02:00:00:00:00:09"}}
			m.failed["w1"] = kernel.ConflictsReport{}.ID()
			m.plan.Problems = []plan.Finding{{Host: "w2", Message: "systemd does not run on it",
				Remedy: "Take a distribution that starts with it", Severity: plan.Error}}
			m.plan.Steps = []plan.StepChange{{Step: plan.Step{StepID: plan.StepID{Host: "w1", Name: "kernel"}},
				Blocked: []plan.Remark{{Resource: kernel.Module{Name: "vxlan"}.ID(), Text: "this kernel has none"}},
				Unknown: []plan.Remark{{Resource: resource.ID{Kind: "file", Name: "/etc/x"},
					Text: "input/output error"}}}}
		}, false},
		{"no-bundle", func(m *measured) { m.plan, m.noPlan = nil, "there is no bundle of node software in /x" }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMeasured(t)
			c.breaks(m)
			got := m.survey().checks()
			if got.Ready != c.ready {
				t.Errorf("ready is %t", got.Ready)
			}
			inspecttest.Golden(t, "check-"+c.name+".json", got)
		})
	}
}

// A path MTU below the interface MTU is fine if Pod packets are smaller still, or if path MTU discovery works.
func TestShortPaths(t *testing.T) {
	for _, c := range []struct {
		name, file string
		path       measure.Path
		want       Outcome
		says       string
	}{
		{"whole", "", measure.Path{Answers: true, Sends: 1500, Carries: 1500}, Pass, ""},
		{"short", "", measure.Path{Answers: true, Sends: 1500, Carries: 1400}, Fail, "network.mtu: 1350"},
		{"short, with ICMP notification", "", measure.Path{Answers: true, Sends: 9000, Carries: 1500, Told: true},
			Pass, ""},
		{"short, with a smaller Pod MTU", "network: {mtu: 1350}",
			measure.Path{Answers: true, Sends: 1500, Carries: 1400},
			Pass, ""},
		{"short, Pod MTU too large with encapsulation", "network: {mtu: 1400}",
			measure.Path{Answers: true, Sends: 1500, Carries: 1400}, Fail, "network.mtu: 1350"},
		{"short, no encapsulation", "network: {mtu: 1400, flannel: {backend: host-gw}}",
			measure.Path{Answers: true, Sends: 1500, Carries: 1400}, Pass, ""},
		{"short, user's network plugin", "network: {plugin: none}", measure.Path{Answers: true, Sends: 1500,
			Carries: 1400}, Fail, "network.mtu: 1400"},
		{"large pings unanswered", "", measure.Path{Answers: true, Sends: 1500}, Warn, "allow it"},
		{"unanswered", "", measure.Path{Sends: 1500}, Warn, "allow it"},
		{"no route", "", measure.Path{NoRoute: true, Why: "network is unreachable"}, Fail, "Add a route"},
		{"unknown", "", measure.Path{Why: "operation not permitted"}, NotChecked, "Run the command again"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMeasured(t)
			spec := *m.cluster.Cluster
			spec.Network = inspecttest.Cluster(t, c.file).Network
			m.cluster = &cluster.Cluster{Cluster: &spec}
			c.path.To = netip.MustParseAddr("10.0.0.11")
			m.paths["w1"] = []measure.Path{c.path}
			got := m.survey().paths(m.cluster.Hosts[3], facts.Host{})
			if len(got) != 1 || got[0].Outcome != c.want || !strings.Contains(got[0].Remedy, c.says) {
				t.Errorf("got %+v; want %s and %q", got, c.want, c.says)
			}
		})
	}
}

// Disk latency is measured in etcd's data directory, and for a shorter time in a running cluster.
func TestSyncOf(t *testing.T) {
	m := newMeasured(t)
	spec := *m.cluster.Cluster
	spec.Etcd.DataDir = "/data/etcd"
	m.cluster = &cluster.Cluster{Cluster: &spec}
	if got := m.surveyResult.syncs(m.cluster.Hosts[0]); len(got) != 1 || got[0].Dir != "/data/etcd" ||
		got[0].Limit != runningSyncTime {
		t.Errorf("on a running cluster: %+v", got)
	}
	for name := range m.hosts {
		m.hosts[name] = facts.Host{}
	}

	if got := m.surveyResult.syncs(m.cluster.Hosts[0]); len(got) != 1 || got[0].Limit != syncTime {
		t.Errorf("before there is a cluster: %+v", got)
	}
	if got := m.diskSpaceDirs(m.cluster.Hosts[0]); !slices.Contains(got, "/data/etcd") ||
		!slices.Contains(got, "/var/lib/containerd") {
		t.Errorf("disk space is checked in %q", got)
	}
}

// The recommended size depends on a host's roles: etcd needs memory and disk space wherever it runs.
func TestSizes(t *testing.T) {
	const apart = "- {name: e1, address: 10.0.0.31, internalAddresses: [10.0.0.31], roles: [etcd]}\n"
	for _, c := range []struct {
		name, file, host string
		nodes            int
		memory, disk     uint64 // in bytes
		warns            []string
	}{
		{"control plane with etcd", "", "cp1", 60, 16 << 30, 150e9, []string{
			"the host has 16GiB of memory, but 20 GB are recommended for its roles in a cluster of 60 nodes"}},
		{"control plane with etcd, large enough", "", "cp1", 60, 20 << 30, 150e9, nil},
		{"control plane, dedicated etcd", apart, "cp1", 60, 16 << 30, 0, nil},
		{"control plane, dedicated etcd, too small", apart, "cp1", 60, 8 << 30, 0, []string{
			"the host has 8GiB of memory, but 16 GB are recommended for its roles in a cluster of 60 nodes"}},
		{"dedicated etcd", apart, "e1", 60, 16 << 30, 150e9, nil},
		{"dedicated etcd, too small", apart, "e1", 60, 8 << 30, 50 << 30, []string{
			"the host has 8GiB of memory, but 16 GB are recommended for its roles in a cluster of 60 nodes",
			"the etcd disk (/var/lib) has 50GiB, but 150 GB are recommended for the host's roles in a cluster " +
				"of 60 nodes"}},
		{"nominal size minus file system overhead", "", "cp1", 5, 16 << 30, 49e9, nil},
		{"a small disk", "", "cp1", 5, 16 << 30, 20 << 30, []string{
			"the etcd disk (/var/lib) has 20GiB, but 50 GB are recommended for the host's roles in a cluster " +
				"of 5 nodes"}},
		{"worker", "", "w1", 60, 1 << 30, 0, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMeasured(t)
			m.cluster = inspecttest.Cluster(t, c.file)
			m.nodes = c.nodes
			f := facts.Host{CPUs: 32, Memory: c.memory}
			m.hosts[c.host] = f
			m.syncs[c.host] = measure.Syncs{Dir: "/var/lib", Size: c.disk, Count: 300}
			v := m.survey()
			h := *m.cluster.Host(c.host)
			var got []string
			for _, k := range slices.Concat(v.processors(h, f), v.memory(h, f), v.diskSize(h, f)) {
				if k.Outcome != Pass {
					got = append(got, k.Message)
				}
			}

			if !slices.Equal(got, c.warns) {
				t.Errorf("got %q; want %q", got, c.warns)
			}
		})
	}
}

// Clocks are checked with and without a plan. A correct clock without time synchronization is not diagnosed as a cause.
func TestClocks(t *testing.T) {
	for _, c := range []struct {
		name, file string
		noPlan     string
		offset     time.Duration // clock offset of w1
		others     time.Duration // clock offset of all other hosts
		kept       bool          // w1 runs a time service
		want       Outcome
		cause      bool // doctor reports clock skew
	}{
		{name: "right", kept: true, want: Pass},
		{name: "right, without a time service", want: Warn},
		{name: "off", offset: time.Hour, kept: true, want: Fail, cause: true},
		{name: "off, and chrony will set it", file: "timeSync: {servers: [10.9.9.9]}", offset: time.Hour, want: Warn,
			cause: true},
		{name: "right, without a bundle", noPlan: "there is no bundle", kept: true, want: Pass},
		{name: "off, without a bundle", noPlan: "there is no bundle", offset: time.Hour, kept: true, want: Fail,
			cause: true},
		{name: "the workstation's clock is off, without a bundle", noPlan: "there is no bundle", offset: time.Hour,
			others: time.Hour, kept: true, want: Warn},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMeasured(t)
			m.cluster = inspecttest.Cluster(t, c.file)
			for name, f := range m.hosts {
				f.SetClock = true
				f.Clocks = []string{"chrony.service"}
				f.ClockOffset = c.others
				if name == "w1" {
					f.ClockOffset = c.offset
					if !c.kept {
						f.Clocks = nil
					}
				}
				m.hosts[name] = f
			}

			m.plan.Problems = timesync.Problems(timesync.Input{Context: component.Context{Cluster: m.cluster,
				Hosts: m.hosts}})
			if c.noPlan != "" {
				m.plan = nil
				m.noPlan = c.noPlan
			}

			d := m.survey().diagnosis(recordedStatus(t, "well"))
			got := Pass
			for _, k := range d.Checks.Checks {
				if k.Name == checkClock && k.Outcome != Pass {
					got = k.Outcome
				}
			}

			if got != c.want {
				t.Errorf("check reports %s; want %s", got, c.want)
			}
			if cause := slices.ContainsFunc(d.Observations,
				func(c Cause) bool { return c.Name == "clocks are off" }); cause != c.cause {
				t.Errorf("doctor reports clock skew: %t; want %t", cause, c.cause)
			}
		})
	}
}

// The data directories of the etcd for events are measured too.
func TestDisksOfEvents(t *testing.T) {
	m := newMeasured(t)
	spec := *m.cluster.Cluster
	spec.Etcd.Events = v1alpha1.EtcdEvents{Hosts: []string{"cp1"}, DataDir: "/data/events"}
	m.cluster = &cluster.Cluster{Cluster: &spec}
	m.syncs["cp1/data/events"] = measure.Syncs{Dir: "/data", Count: 300, P99: 23 * time.Millisecond}
	var got []string
	for _, h := range m.cluster.Hosts {
		for _, c := range m.survey().disk(h, facts.Host{}) {
			got = append(got, h.Name+": "+string(c.Outcome)+", "+c.Value)
		}
	}

	fine := string(Pass) + ", 99 % of syncs in /var/lib/etcd take 2.5 ms or less"
	want := []string{"cp1: " + fine, "cp1: " + string(Warn) + ", 99 % of syncs in /data take 23 ms or less",
		"cp2: " + fine, "cp3: " + fine}
	if !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
	if got := m.diskSpaceDirs(m.cluster.Hosts[0]); !slices.Contains(got, "/data/events") {
		t.Errorf("disk space is checked in %q", got)
	}
}

// The kubelet's thresholds apply only to the file systems that it monitors.
func TestRoom(t *testing.T) {
	for _, c := range []struct {
		rooms []measure.Room
		want  Outcome
	}{
		{[]measure.Room{{Dir: "/var/lib", Size: 100 << 30, Free: 50 << 30},
			{Dir: "/", Size: 10 << 30, Free: 900 << 20}}, Pass},
		{[]measure.Room{{Dir: "/var/lib", Size: 10 << 30, Free: 900 << 20}, {Dir: "/", Size: 10 << 30, Free: 9 << 30}},
			Fail},
		{[]measure.Room{{Dir: "/var/lib", Size: 10 << 30, Free: 9 << 30}, {Dir: "/var/lib/containerd", Size: 10 << 30,
			Free: 1200 << 20}}, Warn},
		{[]measure.Room{{Dir: "/var/lib", Size: 10 << 30, Free: 9 << 30}, {Dir: "/var/log", Size: 1 << 30,
			Free: 1 << 20}}, Fail},
		{[]measure.Room{{Dir: "/var/lib", Size: 10 << 30, Free: 9 << 30}, {Dir: "/", Size: 1 << 30, ReadOnly: true}},
			Pass},
		{[]measure.Room{{Dir: "/var/lib", Size: 10 << 30, Free: 9 << 30, ReadOnly: true}}, Fail},
	} {
		m := newMeasured(t)
		m.rooms["w1"] = c.rooms
		if got := m.survey().diskSpace(m.cluster.Hosts[3], facts.Host{}); len(got) != 1 || got[0].Outcome != c.want {
			t.Errorf("for %+v got %+v; want %s", c.rooms, got, c.want)
		}
	}
}

// Each host probes the control planes and the next few hosts, not every host of a large cluster.
func TestOthers(t *testing.T) {
	m := newMeasured(t)
	if got := m.pathTargets(m.cluster.Hosts[3]); len(got) != 4 || got[0].String() != "10.0.0.11" ||
		got[3].String() != "10.0.0.22" {
		t.Errorf("w1 sends to %v", got)
	}

	for _, h := range m.cluster.Hosts[3:] {
		for range 20 {
			h.Name += "x"
			m.cluster.Hosts = append(m.cluster.Hosts, h)
			m.hosts[h.Name] = facts.Host{}
		}
	}

	if got := m.pathTargets(m.cluster.Hosts[3]); len(got) != maxPaths {
		t.Errorf("in a large cluster, w1 sends to %d hosts", len(got))
	}
}

// The virtual IP is probed for conflicts only if no host of the cluster can be holding it.
func TestAskedForTheFloatingAddress(t *testing.T) {
	const vipEndpoint, external = "{kind: keepalived, address: 10.0.0.10}", "{kind: external, address: 10.0.0.10}"
	none := facts.Host{}
	all := map[string]facts.Host{"cp1": none, "cp2": none, "cp3": none, "w1": none, "w2": none}
	held := maps.Clone(all)
	held["cp3"] = facts.Host{Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.10")}}
	for _, c := range []struct {
		name, endpoint, host string
		hosts                map[string]facts.Host
		missing              facts.UnreachableHosts
		asked                int
	}{
		{"no host holds it", vipEndpoint, "cp1", all, nil, 1},
		{"a host holds it", vipEndpoint, "cp1", held, nil, 0},
		{"a host is unreachable", vipEndpoint, "cp1", all, facts.UnreachableHosts{"cp2": {Detail: "x"}}, 0},
		{"not a VRRP host", vipEndpoint, "w1", all, nil, 0},
		{"another kind", external, "cp1", all, nil, 0},
	} {
		v := surveyResult{cluster: inspecttest.Cluster(t, "endpoint: "+c.endpoint), hosts: c.hosts, missing: c.missing}
		if got := v.unclaimedVIP(*v.cluster.Host(c.host)); len(got) != c.asked {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

// The port of any component in the list is checked.
func TestPortOfOneMoreComponent(t *testing.T) {
	for process, want := range map[string]Outcome{"agent": Pass, "nginx": Fail} {
		m := newMeasured(t)
		m.all = append(m.all, component.Component{Ports: func(component.Context, v1alpha1.Host) []component.Port {
			return []component.Port{component.TCP(9100, "agent")}
		}})
		m.listeners["w1"] = []measure.Listener{{Network: "tcp", Port: 9100, Process: process, PID: 9}}
		if got := m.survey().ports(*m.cluster.Host("w1"), m.hosts["w1"]); got[0].Outcome != want {
			t.Errorf("%s listens on the component's port, and check reports %+v", process, got)
		}
	}
}
