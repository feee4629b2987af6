package assess

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/mounts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

const (
	// A file system with fewer free bytes or inodes counts as full.
	minFreeBytes, minFreeInodes = 1 << 20, 64
	// nodesPerNameServer is the number of nodes that query each name server.
	nodesPerNameServer = 3
	// localName is a name that servers answer without the Internet (RFC 6303).
	localName = "1.0.0.127.in-addr.arpa."
)

// EnvironmentReports returns, by host, the reports on what Pods need but apply cannot repair: paths and name servers. A
// name server has dnsTime to respond.
func EnvironmentReports(c *cluster.Cluster, hosts map[string]facts.Host, dnsTime time.Duration,
) map[string][]resource.Report {
	reports := map[string][]resource.Report{}
	etcd := c.EtcdClusters()
	for _, h := range c.Hosts {
		if f := hosts[h.Name]; f.Identity.Cluster != "" {
			reports[h.Name] = []resource.Report{pathsReport(c, h, f, etcd)}
		}
	}

	for node, servers := range nameServerQueries(c, hosts) {
		reports[node] = append(reports[node],
			kernel.NameServersReport{Servers: servers, Name: localName, Limit: dnsTime})
	}
	return reports
}

// pathsReport returns the report on a host's paths, which includes every directory that the cluster writes to. A
// finding names the first directory of a file system, so the audit log's appears only if it has its own.
func pathsReport(c *cluster.Cluster, h v1alpha1.Host, f facts.Host, etcd []cluster.EtcdCluster) kubenode.PathsReport {
	paths := kubenode.PathsReport{Dirs: []string{f.Kubernetes.RuntimeRoot},
		Written: append(mounts.StateDirectories(c, h, f), resource.Dir, "/var/log")}
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) && !c.Audit.Disabled {
		paths.Written = append(paths.Written, path.Dir(controlplane.AuditLog))
	}
	for _, e := range etcd {
		if e.HasHost(h.Name) {
			paths.Dirs = append(paths.Dirs, e.DataDir)
		}
	}
	return paths
}

// nameServerQueries returns, by node, the name servers that the node tests. Each server is tested by at most
// nodesPerNameServer of the nodes that use it.
func nameServerQueries(c *cluster.Cluster, hosts map[string]facts.Host) map[string][]string {
	nodesByServer := map[string][]string{}
	for _, h := range c.Hosts {
		if f, reachable := hosts[h.Name]; reachable && c.IsNode(h) {
			for _, server := range lists.AppendNew(f.DNS.Reachable(), upstreams(c)...) {
				nodesByServer[server] = append(nodesByServer[server], h.Name)
			}
		}
	}

	queries := map[string][]string{}
	for server, nodes := range nodesByServer {
		samples := min(len(nodes), nodesPerNameServer)
		// Spread the samples evenly from the first node to the last, which are often in different networks.
		for i := range samples {
			node := nodes[i*(len(nodes)-1)/max(1, samples-1)]
			queries[node] = append(queries[node], server)
		}
	}
	return queries
}

func upstreams(c *cluster.Cluster) []string {
	if c.Addons.CoreDNS.Disabled {
		return nil
	}
	return c.Addons.CoreDNS.Upstream
}

// EnvironmentFindings evaluates the results of EnvironmentReports. No finding blocks a plan, which may be a repair.
func EnvironmentFindings(c *cluster.Cluster, found map[string]resource.Found) (findings []plan.Finding) {
	for _, h := range c.Hosts {
		findings = append(findings, pathFindings(h.Name, found[h.Name])...)
	}
	return append(findings, nameServerFindings(c, found)...)
}

// pathFindings returns findings about a host's missing paths and unwritable file systems, from its PathsReport.
func pathFindings(host string, results resource.Found) (findings []plan.Finding) {
	report := kubenode.PathsReport{}
	if failure := results.Failed[report.ID().String()]; failure != "" {
		return []plan.Finding{plan.NewFinding(plan.Warning, host, condition.New(condition.NotChecked, "",
			"could not check the paths that Pods need: "+failure), "Check that path on the host")}
	}

	var paths kubenode.Paths
	_ = results.Get(report, &paths) // an unreachable host has its own finding
	for _, missing := range paths.Missing {
		state := "does not exist"
		remedy := "Restore the file, or correct the setting that names it"
		if missing.Target != "" {
			state = "is a dangling symbolic link to " + missing.Target
			remedy = "Restore the link's target, or replace the link"
		}
		findings = append(findings, plan.NewFinding(plan.Error, host,
			condition.Newf(condition.PathMissing, missing.Path, "%s %s, so new Pods cannot start", missing.Path, state),
			remedy))
	}

	for _, room := range paths.Rooms {
		if fault, remedy := Unwritable(room); fault.Failed() {
			findings = append(findings, plan.NewFinding(plan.Error, host, fault, remedy))
		}
	}
	return findings
}

// Unwritable returns the reason, if any, why a file system accepts no writes, and its remedy.
func Unwritable(r measure.Room) (fault condition.Condition, remedy string) {
	reason := condition.DiskFull
	state := "is full"
	switch {
	case r.ReadOnly:
		reason = condition.DiskError
		state = "is read-only"
		remedy = `Check "dmesg" for disk errors, then remount the file system`
	case r.Size > 0 && r.Free < minFreeBytes:
		remedy = FreeSpace(r.Dir)
	case r.Files > 0 && r.FreeFiles < minFreeInodes:
		state = "has run out of inodes"
		remedy = `Find the directory with the most files ("du --inodes") and clean it up`
	default:
		return fault, ""
	}
	return condition.Newf(reason, r.Dir, "the file system of %s %s", r.Dir, state), remedy
}

// FreeSpace returns the remedy for a directory whose file system is full.
func FreeSpace(dir string) string {
	return fmt.Sprintf(`Delete files from that file system ("df -h %s" shows it), or enlarge it`, dir)
}

// nameServerFindings reports the name servers that responded to none of the nodes that queried them. The findings are
// warnings, or errors for CoreDNS's upstream servers if none of these responds.
func nameServerFindings(c *cluster.Cluster, reports map[string]resource.Found) (findings []plan.Finding) {
	faultByServer := map[string]condition.Condition{}
	responded := map[string]bool{}
	for _, h := range c.Hosts {
		var results []measure.NameServer
		_ = reports[h.Name].Get(kernel.NameServersReport{}, &results) // most hosts send no query
		for _, result := range results {
			// Record every query as a fault, with the querying nodes as its peers. The faults of the servers that
			// responded to any node are skipped below.
			fault := faultByServer[result.Address].WithPeers(h.Name)
			fault.Subject = result.Address
			fault.Message = result.Why
			faultByServer[result.Address] = fault
			responded[result.Address] = responded[result.Address] || result.Why == ""
		}
	}

	anyUpstreamResponds := slices.ContainsFunc(upstreams(c), func(server string) bool { return responded[server] })
	for _, server := range slices.Sorted(maps.Keys(faultByServer)) {
		if responded[server] {
			continue
		}

		fault := faultByServer[server]
		severity := plan.Warning
		source := "the hosts' resolver settings"
		effect := ""
		fault.Reason = condition.LookupFailed
		if slices.Contains(upstreams(c), server) {
			fault.Reason = condition.UpstreamDNSDown
			source = "addons.coreDNS.upstream"
			if !anyUpstreamResponds {
				severity = plan.Error
				effect = ", so Pods cannot resolve external names"
			}
		}

		fault = fault.Prefixed(fmt.Sprintf("name server %s does not respond to %s%s: ", server,
			strings.Join(fault.Peers(), ", "), effect))
		findings = append(findings, plan.NewFinding(severity, "", fault,
			"Repair the server, allow UDP port 53 to it, or remove it from "+source))
	}
	return findings
}
