package status

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// withRuntimesInUse returns the cluster as inventory.Resolve does, with each host's runtime set to the one that
// it currently uses. A host that has not been migrated yet is then not reported as unhealthy.
func withRuntimesInUse(c *cluster.Cluster, hosts map[string]facts.Host) *cluster.Cluster {
	c = inventory.Resolve(c, hosts)
	for i, h := range c.Hosts {
		c.Hosts[i].Runtime.Name = cmp.Or(hosts[h.Name].Kubernetes.Runtime, h.Runtime.Name)
	}
	return c
}

// statusData holds the raw data from which a Status is computed.
type statusData struct {
	all       component.List
	cluster   *cluster.Cluster
	now       time.Time
	hosts     map[string]facts.Host
	missing   facts.UnreachableHosts    // why each unreachable host could not be reached
	found     map[string]resource.Found // reports, by host
	unhealthy map[string]condition.Set
	lost      map[string]string // errors of hosts that failed after they had connected
	// liveHostRemedies holds the remedy for each missing host whose kubelet shows that it is alive.
	liveHostRemedies map[string]string
	// exposedKeys holds the reports on world-readable private keys, by host.
	exposedKeys map[string]resource.Found
	// ownPods holds the reports on the Pods of add-ons, by node.
	ownPods map[string]resource.Found
	// bgpSessions holds the reports on BGP sessions, by node.
	bgpSessions map[string]resource.Found
	// installed holds each host's comparison with its own records. It is empty for CollectFor, whose caller compares
	// the hosts with the cluster file.
	installed map[string]resource.Found
	// apiHost is the host that queried the API, or empty if none could.
	apiHost string
	api     resource.Found
	addons  condition.Set
	// placement holds the report on edited add-ons. Like installed, it is empty for CollectFor.
	placement resource.Found
	// checks holds the results of the kubehealth reports.
	checks resource.Found
	// services holds the report on LoadBalancer Services, and entries those on manifests and charts.
	services, entries resource.Found
	// policies is nil if the NetworkPolicies were not queried. If that failed, noPolicies is the reason.
	policies   *kubeapi.Policies
	noPolicies string
	// noAPI is the reason why the API could not be queried.
	noAPI  string
	probes podProbes
	// environment holds the reports on paths and name servers by host, and kubelets those on kubelets by control plane.
	environment, kubelets map[string]resource.Found
	// survey is nil unless the nodes were tested with Pods.
	survey *proof.Survey
	// endsOfLife holds the end of life of each known minor version, such as "v1.37".
	endsOfLife map[string]time.Time
	// workstationCopy is the time of the newest backup of which this workstation has a copy, or zero.
	workstationCopy time.Time
	// bundleRevisions is unknown for CollectFor, whose caller may be changing them.
	bundleRevisions history.BundleRevisions
	// newestBackup is searched for only if the control plane is lost.
	newestBackup inventory.BackupSearch
}

// queryTime is the time limit for a host to report its status, and dnsTime for a name server to respond.
const queryTime, dnsTime = 40 * time.Second, 3 * time.Second

// Collect collects the state of the whole cluster without taking locks. It reports unreachable parts as such and still
// reports everything else.
func Collect(ctx context.Context, s *engine.Session) (Status, error) {
	v, err := collect(ctx, s)
	if err != nil {
		return Status{}, err
	}
	return v.status(), ctx.Err()
}

// CollectFor is like Collect for the given cluster file and facts, but does not probe the Pod network.
func CollectFor(ctx context.Context, s *engine.Session, c *cluster.Cluster, hosts map[string]facts.Host,
) (Status, error) {
	v, err := query(ctx, s, c, hosts, func(*statusData) error { return nil })
	if err != nil {
		return Status{}, err
	}
	return v.status(), ctx.Err()
}

func collect(ctx context.Context, s *engine.Session) (*statusData, error) {
	hosts, _ := s.Facts()
	return query(ctx, s, s.Cluster(), hosts, func(v *statusData) error {
		var background sync.WaitGroup
		defer background.Wait()
		podReports := v.ownPodsReports()
		background.Go(func() { v.ownPods = collectFromHosts(ctx, s, podReports) })
		background.Go(func() { v.installed = v.queryInstalled(ctx, s) })
		background.Go(func() { v.placement = v.queryReports(ctx, s, v.placementReports()) })

		v.workstationCopy = newestWorkstationCopy(ctx, s.Workstation(), v)
		v.bundleRevisions = s.CurrentHistory(ctx).BundleRevisions()
		v.newestBackup = s.SearchBackup(ctx, inventory.FindSurvivors(v.cluster, v.hosts))
		return probeAllNodes(ctx, s, v)
	})
}

// query collects the reports and probe results of all reachable hosts, and then those of the API. It calls meanwhile
// with the data so far, while the remaining reports are collected in the background. A host that fails is recorded in
// the result, and is not an error.
func query(ctx context.Context, s *engine.Session, c *cluster.Cluster, hosts map[string]facts.Host,
	meanwhile func(*statusData) error) (*statusData, error) {
	v := statusData{now: time.Now(), found: map[string]resource.Found{}, unhealthy: map[string]condition.Set{},
		lost: map[string]string{}, all: all.Declared(), hosts: hosts, cluster: withRuntimesInUse(c, hosts),
		endsOfLife: s.EndsOfLife()}
	_, v.missing = s.Facts()
	var mu sync.Mutex
	err := s.Fleet().Each(ctx, func(name string) {
		h := v.cluster.Host(name)
		if _, answered := v.hosts[name]; !answered || h == nil {
			return
		}
		reports, probes := v.all.Health(v.cluster, *h)
		found, unhealthy, err := queryHost(ctx, s, name, reports, probes)
		mu.Lock()
		defer mu.Unlock()

		v.found[name] = found
		v.unhealthy[name] = unhealthy
		if err != nil {
			v.lost[name] = err.Error()
		}
	})
	if err != nil {
		return nil, err
	}

	queryAPI(ctx, s, &v)
	var background sync.WaitGroup
	api := v.apiOfHost()
	background.Go(func() { v.checks = v.queryReports(ctx, s, v.checkReports(api)) })
	background.Go(func() { v.services = v.queryReports(ctx, s, loadBalancerReports(v.cluster, api)) })
	applications := lists.Map(v.all.Applications(v.cluster, api),
		func(r component.ApplicationsReport) resource.Report { return r })
	background.Go(func() { v.entries = v.queryReports(ctx, s, applications) })
	background.Go(func() { v.policies, v.noPolicies = v.queryPolicies(ctx, s) })
	background.Go(func() { v.liveHostRemedies = s.LiveHostRemedies(ctx, v.missing) })
	environment := assess.EnvironmentReports(v.cluster, v.hosts, dnsTime)
	maps.DeleteFunc(environment, func(host string, _ []resource.Report) bool { return v.lost[host] != "" })
	background.Go(func() { v.environment, _ = s.Fleet().CollectReports(ctx, environment, queryTime) })
	background.Go(func() { v.kubelets, _ = s.Fleet().CollectReports(ctx, v.kubeletReports(), queryTime) })
	sessionReports := v.bgpSessionReports()
	background.Go(func() { v.bgpSessions = collectFromHosts(ctx, s, sessionReports) })
	keyReports := v.exposedKeysReports()
	background.Go(func() { v.exposedKeys, _ = s.Fleet().CollectReports(ctx, keyReports, queryTime) })
	err = meanwhile(&v)
	background.Wait()
	return &v, err
}

// collectFromHosts returns the results of reports by host. If a host fails, that is the error of each of its reports.
func collectFromHosts(ctx context.Context, s *engine.Session, reports map[string][]resource.Report,
) map[string]resource.Found {
	results, failures := s.Fleet().CollectReports(ctx, reports, queryTime)
	for host, why := range failures {
		var found resource.Found
		for _, r := range reports[host] {
			found.Add(r.ID(), nil, errors.New(why))
		}
		results[host] = found
	}
	return results
}

// queryHost collects reports and probe results from a host. A failing probe is listed in unhealthy, and is not an
// error.
func queryHost(ctx context.Context, s *engine.Session, host string, reports []resource.Report,
	probes []resource.Probe) (found resource.Found, unhealthy condition.Set, err error) {
	limited, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()

	client, err := s.Fleet().Connected(limited, host)
	if err != nil {
		return found, nil, err
	}
	if found, err = client.Look(limited, reports); err != nil {
		return found, nil, err
	}

	unhealthy, err = client.Check(limited, probes)
	if unhealthy != nil {
		// The probes have run. Check then returns an error only for a permanent failure, which unhealthy also lists.
		err = nil
	}
	return found, unhealthy, err
}

// queryAPI reads the state of nodes and workloads from the API into v, trying each ready control plane until one
// succeeds. It sets v.apiHost to that host or, if all fail, v.noAPI to the reasons.
func queryAPI(ctx context.Context, s *engine.Session, v *statusData) {
	limited, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()

	var failed []string
	for _, h := range engine.ReadyControlPlanes(v.cluster, v.hosts) {
		if v.lost[h.Name] != "" {
			failed = append(failed, h.Name+": "+v.lost[h.Name])
			continue
		}

		api := kubeapi.API{Servers: v.cluster.APIServers(h.Name)}
		var probes []resource.Probe
		for _, r := range v.all.Rollouts(v.cluster, api) {
			// Clear the prerequisites, so that a workload that waits for the user to install a component, such as a
			// network plugin, counts as unhealthy.
			r.After = kubenode.Prerequisites{}
			probes = append(probes, r)
		}

		var err error
		v.api, v.addons, err = queryHost(limited, s, h.Name, []resource.Report{kubenode.NodesReport{API: api},
			kubeapi.RequestsReport{API: api}, capacityReport(v.cluster, api)}, probes)
		if err == nil {
			v.apiHost = h.Name
			return
		}
		failed = append(failed, h.Name+": "+err.Error())
	}

	if len(failed) == 0 {
		failed = engine.NotReadyReasons(v.cluster, v.hosts, v.missing.WithoutRemedies())
	}
	v.noAPI = "no API server is available: " + strings.Join(failed, "; ")
}

// unreachable returns the reason why a host's state could not be read, or "" if it could. It omits the remedy,
// because many parts of the status repeat the reason.
func (v *statusData) unreachable(host string) string {
	if _, answered := v.hosts[host]; !answered {
		return "the host is unreachable: " + v.missing[host].WithoutRemedy().Cause()
	}
	if why := v.lost[host]; why != "" {
		return "the connection to the host was lost: " + strings.TrimPrefix(why, host+": ")
	}
	return ""
}
