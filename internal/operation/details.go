package operation

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/node"
	"github.com/kubewright/kubewright/internal/component/policy"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// Open opens a session in which operations can run; see engine.Open.
func Open(ctx context.Context, o engine.Options) (*engine.Session, error) {
	o.SearchBackup = searchBackup
	return engine.Open(ctx, o, func(s *engine.Session) engine.Keyring {
		ring := keyring.New(func(ctx context.Context, host string) (map[string][]byte, error) {
			return s.Fleet().Shared(ctx, host)
		})
		ring.ListBackupsWith(func(ctx context.Context) []backup.Info { return backupsAtRotation(ctx, s) })
		ring.NewRecipients = o.Workstation.NewRecipients
		return ring
	})
}

// keyringOf returns the keyring of a session from Open.
func keyringOf(s *engine.Session) *keyring.Keyring { return s.Keyring().(*keyring.Keyring) }

// details holds the observations that an apply or a restore adds to a snapshot.
type details struct {
	keys keyring.Keys
	// external is the state of the external etcd, and externalErrors reports the queries of it that failed.
	external       etcd.External
	externalErrors []plan.Finding
	// preflight holds the findings of the checks that precede a change. toInstall holds those of them that name a
	// component, such as a network plugin, that the user still has to install.
	preflight, toInstall []plan.Finding
	// nodes is set if sick workers may be skipped, or if the user installs such a component. Without our own plugin, no
	// step probes their readiness.
	nodes []kubenode.NodeFound
	// untainted holds the nodes that lack a NoExecute taint of the cluster file.
	untainted map[string]bool
	// policies is the input of the decision to enforce NetworkPolicies.
	policies policy.Observed
	// If an apply finds survivors, it observes nothing else but their newest backup.
	survivors inventory.Survivors
	backup    inventory.BackupSearch
}

// observer queries the hosts for the details of a snapshot.
type observer struct {
	engine.Snapshot
	session *engine.Session
}

// observeKeys returns details with only the cluster's keys and the external etcd.
func (o observer) observeKeys(ctx context.Context) (d details, err error) {
	if d.external, d.externalErrors, err = o.queryExternalEtcd(ctx); err == nil {
		d.keys = keyringOf(o.session).Current(o.Cluster, o.Hosts)
	}
	return d, err
}

// observe returns the details for a restore, which advances no key rotation and has checks of its own.
func (restoration) observe(ctx context.Context, s *engine.Session, v engine.Snapshot, _ bool) (any, error) {
	return observer{v, s}.observeKeys(ctx)
}

// observe queries the hosts for the details that an apply needs: the cluster's keys, with any rotation advanced, and
// the preflight findings. confirmed is true once the user has confirmed a plan; checks that only inform that decision
// are then skipped.
func (a Apply) observe(ctx context.Context, s *engine.Session, v engine.Snapshot, confirmed bool) (_ any, err error) {
	o := observer{v, s}
	if !a.isRestore() {
		if survivors := o.findSurvivors(ctx, confirmed); survivors.Found() {
			return details{survivors: survivors, backup: s.SearchBackup(ctx, survivors)}, nil
		}
	}

	d := details{}
	if a.Components != nil {
		if d, err = o.observeKeys(ctx); err != nil {
			return nil, err
		}
		if inventory.Bootstrapped(v.Hosts) {
			d.keys = keyringOf(s).Rotate(v.Cluster, v.Hosts, v.Leaving, d.keys,
				func(reports map[string][]resource.Report, limit time.Duration) map[string]resource.Found {
					found, _ := s.Fleet().CollectReports(ctx, reports, limit) // a missing report blocks the rotation
					return found
				})
		}
	}

	var environment []plan.Finding
	var background sync.WaitGroup
	defer background.Wait()
	if !confirmed { // dead name servers make this check slow
		background.Go(func() { environment = o.checkEnvironment(ctx) })
	}
	if d.preflight, err = o.endpointProblems(ctx); err != nil {
		return nil, err
	}

	d.toInstall, d.nodes = o.checkPrerequisites(ctx)
	// Refusals count in every round, because a blocked run still repairs sick workers, and then plans again.
	d.preflight = slices.Concat(o.refusedValues(ctx, a, d.keys), d.preflight, o.upgradeProblems(ctx, a), d.toInstall)
	if !confirmed { // these findings matter only in the plan that the user confirms
		d.preflight = slices.Concat(d.preflight, o.runtimeEvictions(ctx))
		background.Wait()
		d.preflight = slices.Concat(d.preflight, environment, assess.PublicPodNetwork(v.Cluster, v.Hosts))
	}

	if a.Components != nil && !a.isRestore() {
		d.preflight = append(d.preflight, o.closedPorts(ctx)...) // in every round, so that a host stays blocked
		// The handler that a rollback removes may be why a Pod waits.
		if !a.RollingBack {
			d.preflight = append(d.preflight, o.neededHandlers(ctx)...)
		}
		d.untainted = o.untaintedNodes(ctx)
		if !confirmed {
			d.preflight = append(d.preflight, o.movedDNSService(ctx)...)
		}
	}
	d.preflight = append(d.preflight, o.runtimeUsers(ctx)...)
	if a.Components != nil {
		d.policies = o.observePolicies(ctx, a)
	}
	return d, nil
}

// untaintedNodes returns the nodes that lack a NoExecute taint that the cluster file gives them. It does not query the
// API if the file has no such taint. If the query fails, it returns all nodes that should have such a taint, which is
// safe because the drain of each node checks its taints again.
func (o observer) untaintedNodes(ctx context.Context) map[string]bool {
	wanted := map[string][]kubenode.Taint{}
	untainted := map[string]bool{}
	for _, h := range o.Cluster.Nodes() {
		if taints := node.EvictingTaints(h); len(taints) > 0 && o.Hosts[h.Name].Kubernetes.Joined {
			wanted[h.Name] = taints
		}
	}

	host, api, err := readyAPI(o.Snapshot)
	if err != nil || len(wanted) == 0 { // without the API, this round changes no Node
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, previewTime)
	defer cancel()

	var names []string
	if o.session.Fleet().Query(ctx, host, kubenode.UntaintedReport{API: api, Taints: wanted}, &names) != nil {
		names = slices.Collect(maps.Keys(wanted))
	}
	for _, name := range names {
		untainted[name] = true
	}
	return untainted
}

// movedDNSService returns a blocking finding if the cluster file would change the address of the cluster DNS. A failed
// request blocks nothing, because the apply may be what repairs the API or creates the Service.
func (o observer) movedDNSService(ctx context.Context) []plan.Finding {
	ctx, cancel := context.WithTimeout(ctx, previewTime)
	defer cancel()
	host, api, err := readyAPI(o.Snapshot)
	if err != nil { // the apply that repairs the API would also change the kubelets
		return o.movedSinceStoredFiles(ctx)
	}
	var current []string
	if o.session.Fleet().Query(ctx, host, kubeapi.DNSServiceReport{API: api}, &current) != nil {
		return nil
	}
	return dns.GuardAddress(o.Cluster, current)
}

// movedSinceStoredFiles returns findings if the cluster file changes the address of the cluster DNS. It needs no API,
// because it compares with the stored cluster files. The address of either the last healthy or the last applied file is
// accepted, since the two differ during a deliberate move.
func (o observer) movedSinceStoredFiles(ctx context.Context) []plan.Finding {
	var findings []plan.Finding
	const lastHealthy, lastApplied = true, false
	for _, healthy := range []bool{lastHealthy, lastApplied} {
		stored, err := newestStoredConfig(ctx, o.session, healthy)
		if err != nil {
			break // there is no such file to compare with
		}
		findings = dns.GuardAddress(o.Cluster, dnsAddresses(stored))
		if len(findings) == 0 {
			break // this file has the same address
		}
	}
	return findings
}

// dnsAddresses returns the DNS Service's addresses according to a stored cluster file, or nil.
func dnsAddresses(stored StoredConfig) []string {
	last, err := v1alpha1.Parse("", stored.File)
	if err != nil || last.Addons.CoreDNS.Disabled || len(last.Kubelet.ClusterDNS) > 0 {
		return nil
	}
	return lists.Map(last.DNSServiceAddresses(), netip.Addr.String)
}
