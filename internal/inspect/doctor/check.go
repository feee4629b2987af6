package doctor

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"path"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// Outcome is the result of a check.
type Outcome string

// The outcomes of a check. NotChecked means that the result could not be determined.
const (
	Pass       Outcome = "pass"
	Warn       Outcome = "warn"
	Fail       Outcome = "fail"
	NotChecked Outcome = "unknown"
)

// Check is the result of one preflight check. Its JSON fields are stable; new ones may be added.
type Check struct {
	// Name identifies the check, for example "disk latency".
	Name string `json:"name"`
	// The embedded Finding has no severity, because the Outcome field replaces it. Its message is empty if the check
	// passed.
	plan.Finding
	Outcome Outcome `json:"outcome"`
	// Value is the measurement with its unit, for example "99 % of syncs take 1.2 ms or less".
	Value string `json:"value,omitempty"`
	// Worse is a score that ranks results of the same check: higher is worse. When hosts are summarized, the value of
	// the worst host is shown. It is 0 for checks without a numeric measurement.
	Worse float64 `json:"worse,omitempty"`
}

// Measured reports whether the check has a numeric measurement that can differ between hosts.
func (c Check) Measured() bool { return c.Worse != 0 }

// Checks holds the results of all preflight checks.
type Checks struct {
	// Cluster is the name of the cluster.
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	// Ready is true if no check failed or is unknown. Warnings do not count.
	Ready bool `json:"ready"`
	// Checks is sorted by check in display order, then by host in the order of the cluster file.
	Checks []Check `json:"checks"`
}

// Worst returns the check with the worst measurement.
func Worst(list []Check) Check {
	return slices.MaxFunc(list, func(a, b Check) int { return cmp.Compare(a.Worse, b.Worse) })
}

// surveyResult holds the data collected for preflight checks. A failed measurement has the zero value, and its error is
// stored with the host's reports (resource.Found.Failed).
type surveyResult struct {
	all     component.List
	cluster *cluster.Cluster
	now     time.Time
	hosts   map[string]facts.Host
	missing facts.UnreachableHosts    // why each unreachable host could not be reached
	found   map[string]resource.Found // reports, by host
	lost    map[string]string         // errors of hosts that failed after they had connected
	plan    *plan.Plan                // nil if planning was not possible
	noPlan  string                    // the reason why no plan could be computed
	nodes   int                       // number of nodes in the cluster
	names   map[netip.Addr]string     // host names by address; built on first use

	connections []assess.Connection // the tested ports between hosts; empty in a diagnosis
}

// Parameters of the measurements.
const (
	// surveyTime is the time limit for all measurements on a host.
	surveyTime      = 60 * time.Second
	syncTime        = 3 * time.Second
	runningSyncTime = time.Second
	dnsProbeTime    = 3 * time.Second
	arpTime         = 2 * time.Second
	// dnsProbeName is the name used to test DNS servers. A server with internet access can resolve it, and any other
	// server can still respond with an error.
	dnsProbeName = "kubernetes.io."
	// maxPaths limits how many other hosts each host sends test packets to: the control planes, then the next hosts in
	// the cluster file. Testing all pairs among thousands of hosts would flood the network.
	maxPaths = 8
)

// diskSpaceDirs returns the directories that node software writes to, which can be separate file systems. The first
// directory that exists is on the file system that the kubelet monitors.
func (v *surveyResult) diskSpaceDirs(h v1alpha1.Host) []string {
	var dirs []string
	for dir := v.cluster.KubeletOf(h).Root(); dir != "/"; dir = path.Dir(dir) {
		dirs = append(dirs, dir)
	}
	dirs = append(dirs, "/", v.cluster.RuntimeOf(h).Root)
	if v.cluster.KubeletOf(h).RootDir != "" {
		dirs = append(dirs, "/var/lib")
	}
	for _, e := range v.cluster.EtcdClusters() {
		dirs = append(dirs, e.DataDir)
	}
	return append(dirs, "/var/log")
}

// RunChecks runs all preflight checks. It takes no locks and changes no host. It also plans the apply operation, unless
// noPlan gives a reason why that is impossible.
func RunChecks(ctx context.Context, s *engine.Session, apply engine.Operation, noPlan string) (Checks, error) {
	v, err := survey(ctx, s, apply, noPlan, func(v1alpha1.Host) []resource.Report { return nil })
	if err != nil {
		return Checks{}, err
	}
	v.connections = v.probeConnections(ctx, s)
	result := v.checks()
	result.Checks = append(result.Checks, v.deprecationChecks()...)
	return withStoreChecks(ctx, s, result), ctx.Err()
}

// survey runs the preflight measurements on all reachable hosts, and collects the reports that extraReports returns for
// each. It then plans the apply operation, unless noPlan gives a reason why that is impossible. A failure to plan is
// part of the result, not an error.
func survey(ctx context.Context, s *engine.Session, apply engine.Operation, noPlan string,
	extraReports func(v1alpha1.Host) []resource.Report) (surveyResult, error) {
	result := surveyResult{now: time.Now(), noPlan: noPlan}
	result.hosts, result.missing = s.Facts()
	result.cluster = inventory.WithInternalAddresses(s.Cluster(), result.hosts)
	result.all = all.Declared()
	s.Fleet().Event(event.Event{Kind: event.Note,
		Message: "measuring disks, network paths and DNS servers; this takes a few seconds"})
	reports := map[string][]resource.Report{}
	for _, h := range result.cluster.Hosts {
		if _, answered := result.hosts[h.Name]; answered {
			reports[h.Name] = append(extraReports(h), result.measurements(h)...)
		}
	}

	result.found, result.lost = s.Fleet().CollectReports(ctx, reports, surveyTime)
	if err := ctx.Err(); err != nil || noPlan != "" {
		return result, err
	}

	// Compute the plan after the measurements, because both use the disk.
	p, err := s.Plan(ctx, apply)
	if ctx.Err() != nil {
		return result, ctx.Err()
	}
	if err != nil {
		result.noPlan = err.Error()
	}
	result.plan = p
	return result, nil
}

// measurements returns the measurements to run on a host.
func (v *surveyResult) measurements(h v1alpha1.Host) []resource.Report {
	reports := []resource.Report{
		kernel.RoomReport{Dirs: v.diskSpaceDirs(h)}, kernel.ListenersReport{},
		kernel.NameServersReport{Servers: v.hosts[h.Name].NameServers, Name: dnsProbeName, Limit: dnsProbeTime},
		kernel.PathsReport{To: v.pathTargets(h)},
		kernel.ConflictsReport{Own: append(addressesOf(h), v.unclaimedVIP(h)...),
			Wait: arpTime},
	}
	for _, s := range v.syncs(h) {
		reports = append(reports, s)
	}
	return reports
}

// syncs returns the disk latency measurements for a host's etcd members. They are shorter in a running cluster, where
// etcd needs the disk.
func (v *surveyResult) syncs(h v1alpha1.Host) []kernel.SyncReport {
	limit := syncTime
	for _, f := range v.hosts {
		if f.Kubernetes.Formed {
			limit = runningSyncTime
		}
	}

	var list []kernel.SyncReport
	for _, e := range v.cluster.EtcdClusters() {
		if e.HasHost(h.Name) {
			list = append(list, kernel.SyncReport{Dir: e.DataDir, Limit: limit})
		}
	}
	return list
}

func addressesOf(h v1alpha1.Host) []netip.Addr {
	var list []netip.Addr
	for _, s := range h.InternalAddresses {
		if a, err := netip.ParseAddr(s); err == nil {
			list = append(list, a.Unmap())
		}
	}
	return list
}

// unclaimedVIP returns the virtual IP (VIP) if h is a VRRP host and no host of the cluster holds the VIP. Any machine
// that responds at that address then causes an address conflict.
func (v *surveyResult) unclaimedVIP(h v1alpha1.Host) []netip.Addr {
	a, err := netip.ParseAddr(v.cluster.Endpoint.Address)
	held := func(f facts.Host) bool { return slices.Contains(f.Addresses, a.Unmap()) }
	if err != nil || !v.cluster.HoldsVIP(h) || len(v.missing) > 0 ||
		slices.ContainsFunc(slices.Collect(maps.Values(v.hosts)), held) {
		return nil // another host, possibly an unreachable one, may hold the VIP
	}
	return []netip.Addr{a.Unmap()}
}

// pathTargets returns the addresses to which a host sends test packets: those of up to maxPaths reachable hosts. The
// control planes come first, and then the hosts that follow h in the cluster file.
func (v *surveyResult) pathTargets(h v1alpha1.Host) []netip.Addr {
	hosts := v.cluster.Hosts
	ownIndex := slices.IndexFunc(hosts, func(other v1alpha1.Host) bool { return other.Name == h.Name })
	ownAddresses := addressesOf(h)
	hasFamilyOf := func(a netip.Addr) bool {
		return slices.ContainsFunc(ownAddresses, func(own netip.Addr) bool { return own.Is4() == a.Is4() })
	}

	var targets []netip.Addr
	chosen := map[string]bool{h.Name: true} // includes h, so that it is never a target
	add := func(other *v1alpha1.Host) {
		if _, answered := v.hosts[other.Name]; !answered || chosen[other.Name] {
			return
		}
		chosen[other.Name] = true
		for _, a := range addressesOf(*other) {
			if hasFamilyOf(a) { // skip IP families in which this host has no address
				targets = append(targets, a)
			}
		}
	}

	for i := range hosts {
		if slices.Contains(hosts[i].Roles, v1alpha1.ControlPlane) && len(chosen) <= maxPaths {
			add(&hosts[i])
		}
	}

	for i := 1; i < len(hosts) && len(chosen) <= maxPaths; i++ {
		add(&hosts[(ownIndex+i)%len(hosts)])
	}
	return targets
}
