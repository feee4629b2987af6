// Package proof records what works before a change, and checks that it works again afterwards. It tests a host by
// using it: it logs in, and starts a Pod that must reach the cluster. It tests the whole cluster with a new Deployment
// and Service. The package knows no particular fault; docs/development/rollouts.md describes its rule.
package proof

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// Fleet gives access to the hosts. It is implemented by fleet.Fleet.
type Fleet interface {
	run.Network
	// Exchange decodes the result of a report into a pointer.
	Exchange(ctx context.Context, host string, r resource.Report, result any) error
	// Login opens and closes a new connection. The error is an *agent.LostError if the existing one is lost too.
	Login(ctx context.Context, host string) error
	Differing(ctx context.Context, host string, all []resource.Resource) ([]resource.Resource, error)
	WriteHistory(ctx context.Context, host, name string, content []byte) error
}

const (
	// queryTime limits a request to a host. podTime replaces it for requests about Pods, and a start gets twice that.
	queryTime = 20 * time.Second
	podTime   = 45 * time.Second
	// ownAPITime limits the wait for an API server that was down, and may hang.
	ownAPITime = 5 * time.Second
	// retryPause is the pause before a failed test is repeated.
	retryPause = 2 * time.Second
	// maxPeers is the number of Pods on other nodes that a test Pod tries to reach.
	maxPeers = 4
	// maxStopping is the number of deleted Pods that are remembered.
	maxStopping = 8
)

// Tester tests nodes with Pods. It is safe for concurrent use.
type Tester struct {
	fleet   Fleet
	cluster *cluster.Cluster
	hosts   map[string]facts.Host

	mu sync.Mutex
	// controlPlanes lists the hosts that make API requests. A host that fails moves to the end.
	controlPlanes []string
	// stopping names the latest Pods that were deleted without waiting.
	stopping []string
}

// NewTester returns a tester for a cluster whose hosts have internal addresses.
func NewTester(f Fleet, c *cluster.Cluster, hosts map[string]facts.Host) *Tester {
	t := &Tester{fleet: f, cluster: c, hosts: hosts}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		if component.HasAPIServer(hosts[h.Name]) {
			t.controlPlanes = append(t.controlPlanes, h.Name)
		}
	}
	return t
}

// podProof adds a further check to a result, with a test Pod that is running.
type podProof func(context.Context, Result, site, testpod.Started)

// Test checks a node's conditions, and starts a Pod there if the node is Ready.
func (t *Tester) Test(ctx context.Context, node string, more ...podProof) Result {
	r := Result{}
	if t.testNode(ctx, r, node, facts.PendingProof{}); r.passed(facts.CheckNode) {
		t.testPod(ctx, r, node, 0 /* patience */, more...)
		t.awaitDeletions(ctx)
	}
	return r
}

// testNode adds the checks of a node's conditions to a result. It watches the Pods of the pending proof.
func (t *Tester) testNode(ctx context.Context, r Result, node string, pending facts.PendingProof) testpod.NodeState {
	return t.readNode(ctx, r, watching(node, pending))
}

// watching returns the request for a node and the Pods of its baseline.
func watching(node string, pending facts.PendingProof) testpod.Node {
	return testpod.Node{Name: node, Watched: slices.Concat(pending.Watched, pending.Pods),
		Controllers: pending.Controllers, DaemonSets: pending.DaemonSets}
}

// readNode is like testNode for any request.
func (t *Tester) readNode(ctx context.Context, r Result, request testpod.Node) (state testpod.NodeState) {
	if err := t.queryAPI(ctx, request.Name, queryTime, &state, func(api kubeapi.API) testpod.Node {
		request.API = api
		return request
	}); err != nil {
		r[facts.CheckNode] = notChecked(err)
		return state
	}
	r[facts.CheckNode] = state.NotReady
	r[facts.CheckPressure] = state.Pressure
	return state
}

// ownAPIResponds reports whether a control plane node's own API server returns that node within ownAPITime.
func (t *Tester) ownAPIResponds(ctx context.Context, node string) bool {
	request := testpod.Node{Name: node}
	request.API = kubeapi.API{Servers: []string{t.cluster.APIServer(*t.cluster.Host(node))}}
	return t.query(ctx, node, ownAPITime, request, &testpod.NodeState{}) == nil
}

// patienceAfter returns the time for a Pod's start when a test is repeated after the given result. A Pod that was only
// slow gets the whole time for a recovery, because each new Pod begins from nothing and adds to the node's load.
func patienceAfter(previous condition.Condition) time.Duration {
	if previous.Is(condition.Starting) {
		return timing.Recovery
	}
	return 0
}

// testPod adds the checks of a new Pod to a result. patience is as in testpod.Start.
func (t *Tester) testPod(ctx context.Context, r Result, node string, patience time.Duration, more ...podProof) {
	checks := Result{}
	t.acrossPauses(ctx, func() Verdict {
		clear(checks)
		t.testPodOnce(ctx, checks, node, patience, more)
		return checks.Verdict()
	})
	maps.Copy(r, checks)
}

// testPodOnce starts a Pod on a node, and adds to r whether it starts, whether its log can be read, and whether its
// network works.
func (t *Tester) testPodOnce(ctx context.Context, r Result, node string, patience time.Duration, more []podProof) {
	var image string
	if err := t.query(ctx, node, queryTime, testpod.Image{}, &image); err != nil {
		r[facts.CheckStart] = condition.Newf(condition.RuntimeDown, "", "a new Pod cannot start: %v", err)
		return
	}
	pod, stop := t.startPod(ctx, testpod.Start{Node: node, Image: image, Patience: patience})
	defer stop()

	r[facts.CheckStart] = pod.Failure
	if pod.Failure.Failed() {
		return
	}
	r[facts.CheckLog] = pod.Log
	if err := t.testNetwork(ctx, r, node, pod); err != nil {
		r[facts.CheckService] = notChecked(err)
	}
	for _, check := range more {
		check(ctx, r, site{node: node, image: image}, pod)
	}
}

func newName() string { return "kubewright-test-" + strings.ToLower(rand.Text()[:10]) }

// startPod starts a Pod, by default under a new name. The caller must call stop, even if the Pod failed.
func (t *Tester) startPod(ctx context.Context, start testpod.Start) (pod testpod.Started, stop func()) {
	start.Name = cmp.Or(start.Name, newName())
	start.Policy = cmp.Or(start.Policy, t.policyMode())
	if err := t.queryAPI(ctx, start.Node, 2*podTime+start.Patience, &pod, func(api kubeapi.API) testpod.Start {
		start.API = api
		return start
	}); err != nil {
		pod.Failure = notChecked(err)
	}
	// A kubelet that started the Pod also stops it. That takes seconds, for which the rollout need not wait.
	return pod, func() { t.deletePod(ctx, start.Node, start.Name, pod.UID == "") }
}

// kubernetesServiceIP returns the cluster IP of the Service default/kubernetes.
func kubernetesServiceIP(c *cluster.Cluster) netip.Addr { return c.ServiceAddress(1)[0] }

// hasClusterDNS reports whether Pods are meant to resolve the names of Services.
func hasClusterDNS(c *cluster.Cluster) bool {
	return !c.Addons.CoreDNS.Disabled || len(c.Cluster.Kubelet.ClusterDNS) > 0
}

// deletePod ignores errors, because the Pod then expires.
func (t *Tester) deletePod(ctx context.Context, node, name string, wait bool) {
	_ = t.queryAPI(context.WithoutCancel(ctx), node, queryTime, new(bool), func(api kubeapi.API) testpod.Delete {
		return testpod.Delete{API: api, Name: name, Wait: wait}
	})
	if !wait {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.stopping = append(t.stopping[max(0, len(t.stopping)-maxStopping+1):], name)
	}
}

// awaitDeletions waits until the latest test Pods are gone, so that a command that succeeds leaves none.
func (t *Tester) awaitDeletions(ctx context.Context) {
	t.mu.Lock()
	names := t.stopping
	t.stopping = nil
	t.mu.Unlock()
	var deletions sync.WaitGroup
	for _, name := range names {
		deletions.Go(func() { t.deletePod(ctx, anyControlPlane, name, true /* wait */) })
	}
	deletions.Wait()
}

// systemTargets returns the Pods to connect to, and the NetworkPolicies of kube-system. node is as for queryAPI.
func (t *Tester) systemTargets(ctx context.Context, node string) (peers kubeapi.PodTargets, err error) {
	err = t.queryAPI(ctx, node, queryTime, &peers, func(api kubeapi.API) kubeapi.PodTargetsReport {
		return kubeapi.PodTargetsReport{API: api, SystemOnly: true}
	})
	return peers, err
}

// testNetwork adds the checks of a running Pod's network to a result.
func (t *Tester) testNetwork(ctx context.Context, r Result, node string, pod testpod.Started) error {
	peers, err := t.systemTargets(ctx, node)
	if err != nil {
		return err
	}

	c := t.cluster
	targets := targetsOf(c, node, peers.Pods)
	reach := testpod.Reach{UID: pod.UID, Resolve: hasClusterDNS(c), IPv6: kubernetesServiceIP(c).Is6()}
	if len(peers.Pods) == 0 && !c.Addons.CoreDNS.Disabled { // after a drain, CoreDNS may be waiting for the uncordon
		reach.Resolve = false
		r[facts.CheckDNS] = condition.New(condition.DependencyMissing, "", "no CoreDNS Pod is ready")
	}
	for _, to := range targets {
		reach.Targets = append(reach.Targets, measure.Target{At: to.at})
	}

	var reached []measure.Reached
	if err := t.query(ctx, node, queryTime, reach, &reached); err != nil {
		return err
	}
	// reached has a result for each target, and then one for each of the Pod's name servers.
	if reach.Resolve && len(reached) == len(targets) {
		r[facts.CheckDNS] = condition.New(condition.LookupFailed, "", "a new Pod gets no name server")
	}

	r.addReached(targets, reached)
	if failure := r[facts.CheckDNS]; failure.Failed() {
		r[facts.CheckDNS] = t.explainLookup(failure, peers.DNS)
	}
	// Test the opposite direction only if the Pod reaches another node.
	if pod.Address.IsValid() && (r.passed(facts.CheckPeerIPv4) || r.passed(facts.CheckPeerIPv6)) {
		t.testInbound(ctx, r, node, pod.Address, peers)
	}
	if !r[facts.CheckInbound].Failed() {
		return nil
	}

	// An egress policy may have stopped the sender. Read the policies of all namespaces, which is worth its cost only
	// after a failure, and repeat the test with senders that no such policy restricts.
	err = t.queryAPI(ctx, node, queryTime, &peers, func(api kubeapi.API) kubeapi.PodTargetsReport {
		return kubeapi.PodTargetsReport{API: api}
	})
	if err == nil && len(peers.Restricted) > 0 {
		delete(r, facts.CheckInbound)
		t.testInbound(ctx, r, node, pod.Address, peers)
	}
	return err
}

// testInbound adds to r whether a Pod on another node reaches the test Pod. A refused connection counts as reached,
// because the test Pod listens on no port. The check is skipped if the test Pod's namespace has a NetworkPolicy, which
// may forbid the connection.
func (t *Tester) testInbound(ctx context.Context, r Result, node string, podAddress netip.Addr,
	peers kubeapi.PodTargets) {
	if restrictsTestPods(peers) {
		return
	}

	report := podnetwork.PodReachReport{Restricted: peers.Restricted,
		Targets: []measure.Target{{At: netip.AddrPortFrom(podAddress, testpod.Port)}}}
	for _, sender := range peers.Pods[:min(len(peers.Pods), maxPeers)] {
		var result podnetwork.PodReachFound
		if sender.Node == node || t.hosts[sender.Node].Identity.Cluster == "" {
			continue // the sender must be another node, and a reachable member of the cluster
		}
		if t.query(ctx, sender.Node, queryTime, report, &result) != nil || len(result.Reached) == 0 {
			continue // that node could not send, which says nothing about the test Pod
		}
		if result.Reached[0].Obstacle == "" {
			r[facts.CheckInbound] = condition.Condition{}
			return
		}
		r[facts.CheckInbound] = condition.Newf(condition.ConnectionFailed, "",
			"Pods on %s cannot reach a new Pod (%s): %s", sender.Node, podAddress, result.Reached[0].Why)
	}
}

// restrictsTestPods reports whether the namespace of the test Pods has a NetworkPolicy.
func restrictsTestPods(peers kubeapi.PodTargets) bool {
	return slices.ContainsFunc(peers.Policies, func(p string) bool { return strings.HasPrefix(p, "kube-system/") })
}

// target is an address that a test Pod should reach.
type target struct {
	check  facts.ProofCheck
	reason condition.Reason
	name   string
	at     netip.AddrPort
}

// targetsOf returns the Pods and Services that a Pod on a node should reach.
func targetsOf(c *cluster.Cluster, node string, pods []kubeapi.PodTarget) (targets []target) {
	pods = lists.Filter(pods, func(p kubeapi.PodTarget) bool { return p.Node != node && !p.Shielded })
	if len(pods) == 0 { // no other node has a Pod to connect to, so use the kubelets instead
		for _, h := range c.Nodes() {
			if a, err := netip.ParseAddr(cluster.NodeAddress(h)); err == nil && h.Name != node {
				pods = append(pods, kubeapi.PodTarget{Name: "the kubelet", Node: h.Name,
					At: []netip.AddrPort{netip.AddrPortFrom(a, 10250)}})
			}
		}
	}

	for _, p := range pods[:min(len(pods), maxPeers)] {
		for _, at := range p.At {
			check := facts.CheckPeerIPv4
			if at.Addr().Is6() {
				check = facts.CheckPeerIPv6
			}
			targets = append(targets, target{check: check, reason: condition.ConnectionFailed,
				name: p.Name + " on " + p.Node, at: at})
		}
	}

	targets = append(targets, target{check: facts.CheckService, reason: condition.ServicesUnreachable,
		name: "Service default/kubernetes", at: netip.AddrPortFrom(kubernetesServiceIP(c), 443)})
	// Add a second Service, CoreDNS's metrics: after a restart of the only API server, kube-proxy can lack the first
	// Service's endpoint for minutes.
	if !c.Addons.CoreDNS.Disabled {
		targets = append(targets, target{check: facts.CheckService, reason: condition.ServicesUnreachable,
			name: "Service kube-system/kube-dns", at: netip.AddrPortFrom(c.DNSServiceAddresses()[0], 9153)})
	}
	return targets
}

// anyControlPlane is the node for an API request that may go to any control plane first.
const anyControlPlane = ""

// queryAPI sends a report to the control planes in turn, until one succeeds, and decodes the answer into result. Each
// control plane uses only its own API server. If node is a control plane, it goes first, so that a change to an API
// server is tested through that server.
func (t *Tester) queryAPI[T any, R resource.ReportOf[T]](ctx context.Context, node string, limit time.Duration,
	result *T,
	report func(kubeapi.API) R) error {
	t.mu.Lock()
	hosts := slices.Clone(t.controlPlanes)
	t.mu.Unlock()
	if slices.Contains(hosts, node) {
		hosts = append([]string{node}, without(hosts, node)...)
	}
	err := errors.New("no control plane is reachable")

	for _, host := range hosts {
		api := kubeapi.API{Servers: []string{t.cluster.APIServer(*t.cluster.Host(host))}}
		err = t.query(ctx, host, limit, report(api), result)
		if err == nil || ctx.Err() != nil {
			return err
		}
		// Later requests try this host last.
		t.mu.Lock()
		t.controlPlanes = append(without(t.controlPlanes, host), host)
		t.mu.Unlock()
	}
	return fmt.Errorf("the API is unavailable: %w", err)
}

func (t *Tester) query[T any](ctx context.Context, host string, limit time.Duration, r resource.ReportOf[T],
	result *T) error {
	return within(ctx, t.fleet, limit,
		func(ctx context.Context) error { return t.fleet.Exchange(ctx, host, r, result) })
}

// within makes a request with a time limit, and makes it again if it failed during a pause.
func within(ctx context.Context, n run.Network, limit time.Duration, request func(context.Context) error) error {
	return run.AcrossPauses(ctx, n, func() error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return request(ctx)
	})
}

// acrossPauses repeats a test that failed during a pause, in which its Pods and time limits may have expired.
func (t *Tester) acrossPauses(ctx context.Context, test func() Verdict) Verdict {
	for resumed := t.fleet.WatchPauses(); ; {
		if v := test(); !v.Failed() || !resumed(ctx) {
			return v
		}
	}
}

func without(names []string, name string) []string {
	return slices.DeleteFunc(names, func(other string) bool { return other == name })
}

func notChecked(err error) condition.Condition {
	return condition.New(condition.NotChecked, "", err.Error())
}
