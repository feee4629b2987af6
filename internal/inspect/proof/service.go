package proof

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/kubeproxy"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// maxSites limits the nodes that one test of the cluster considers.
const maxSites = 6

// site is a Ready node on which the cluster can be tested.
type site struct {
	node, image string
	maxPods     int64
	// patience is as in testpod.Start.
	patience time.Duration
}

// siteNames returns a sample of the reachable nodes, spread over the cluster file so that it covers several pools.
func (t *Tester) siteNames() []string { return lists.Spread(t.joinedNodes(), maxSites, 0 /* offset */) }

// joinedNodes returns the reachable nodes that have joined the cluster.
func (t *Tester) joinedNodes() []string {
	return lists.Filter(cluster.Names(t.cluster.Nodes()),
		func(node string) bool { return t.hosts[node].Kubernetes.Joined })
}

// onAnySite runs a test on one node after another until its verdict is conclusive. attempt is the number of the
// caller's earlier tries, and selects the first node, so that one broken node does not decide about the cluster.
func (t *Tester) onAnySite(ctx context.Context, attempt int, test func(site) Verdict) Verdict {
	verdict := inconclusive(condition.New(condition.NotChecked, "", "no node is reachable"))
	names := t.siteNames()
	for i := 0; i < len(names) && verdict.Inconclusive && ctx.Err() == nil; i++ {
		s := site{node: names[(attempt+i)%len(names)]}
		r := Result{}
		state := t.testNode(ctx, r, s.node, facts.PendingProof{}) // fills r with the checks of the node's conditions
		s.maxPods = state.MaxPods
		nodeVerdict := r.Verdict()
		if nodeVerdict.Inconclusive {
			return nodeVerdict // the API is down
		}
		if nodeVerdict.Failed() {
			verdict = inconclusive(nodeVerdict.Prefixed(s.node + ": "))
			continue
		}
		if err := t.query(ctx, s.node, queryTime, testpod.Image{}, &s.image); err != nil {
			verdict = inconclusive(notChecked(err))
			continue
		}

		verdict = t.acrossPauses(ctx, func() Verdict { return test(s) })
		if verdict.Inconclusive && !verdict.Is(condition.NodeFull, condition.NotChecked) {
			break // the obstacle, such as a policy, would be the same on every other node
		}
	}
	return verdict
}

// awaitConclusive repeats an inconclusive test on other nodes, at least once, because the API or a kubelet may be
// restarting. It gives up at once if a policy or a full cluster prevents the test.
func (t *Tester) awaitConclusive(ctx context.Context, patience time.Duration, test func(site) Verdict) Verdict {
	for attempt, start := 0, time.Now(); ; attempt++ {
		v := t.onAnySite(ctx, attempt, test)
		if !v.Inconclusive ||
			v.Is(condition.Denied, condition.PolicyBroken, condition.OverQuota, condition.NodeFull) ||
			(attempt > 0 && time.Since(start) >= patience) ||
			resource.Sleep(ctx, retryPause) != nil {
			return v
		}
	}
}

func inconclusive(c condition.Condition) Verdict { return Verdict{Condition: c, Inconclusive: true} }

// awaitService tests the cluster until the expected checks pass and the covered nodes reach a new Service, or until its
// patience ends. A failure is always retried once. If a policy or a full cluster prevents the test, it is not retried
// again. awaitService calls announceWait once, after the first failure.
func (t *Tester) awaitService(ctx context.Context, expected []facts.ProofCheck, covered *coverage,
	patience time.Duration, announceWait func(Verdict)) Verdict {
	resumed := t.fleet.WatchPauses()
	var startPatience time.Duration
	for attempt, start := 0, time.Now(); ; attempt++ {
		v := t.onAnySite(ctx, attempt, func(s site) Verdict {
			s.patience = startPatience
			return judge(t.testService(ctx, s, expected, covered), expectation{checks: expected})
		})
		if failure := covered.failure(); failure.Failed() && !v.isConclusiveFailure() {
			v = failure
		}
		if v.Failed() && resumed(ctx) { // the workstation was offline, so the deadline starts again
			start = time.Now()
		}
		mayRecover := !v.Inconclusive || v.Is(condition.NotChecked, condition.NotReady)
		worthWaiting := mayRecover && time.Since(start) < patience
		if !v.Failed() || (attempt > 0 && !worthWaiting) {
			return v
		}

		startPatience = min(patience, patienceAfter(v.Condition))
		if attempt == 0 {
			announceWait(v)
		}
		if resource.Sleep(ctx, retryPause) != nil {
			return v
		}
	}
}

// testService creates a Deployment and a Service, and uses them from a second Pod and from the covered nodes. Existing
// Services prove little, because their rules and DNS records outlive the components that maintain them. It tests
// NetworkPolicies only if that check is wanted, because a denial takes time.
func (t *Tester) testService(ctx context.Context, s site, wanted []facts.ProofCheck, covered *coverage) Result {
	policy := t.policyMode()
	if t.provesPolicies() && slices.Contains(wanted, facts.CheckPolicy) {
		policy = testpod.PolicyAlways
	}

	name := newName()
	defer func() {
		// Ignore the error, because objects that are left behind expire.
		undeploy := func(api kubeapi.API) testpod.Undeploy { return testpod.Undeploy{API: api, Name: name} }
		_ = t.queryAPI(context.WithoutCancel(ctx), anyControlPlane, queryTime, new(bool), undeploy)
		t.awaitDeletions(ctx)
	}()

	var server testpod.Started
	limit := 2*podTime + s.patience
	if err := t.queryAPI(ctx, anyControlPlane, limit, &server, func(api kubeapi.API) testpod.Deploy {
		return testpod.Deploy{API: api, Name: name, Node: s.node, Image: s.image, MaxPods: s.maxPods,
			NodePort: !t.cluster.KubeProxy.Disabled, Policy: policy, Patience: s.patience}
	}); err != nil {
		server.Failure = notChecked(err)
	}
	if server.Failure.Failed() {
		return Result{facts.CheckStart: server.Failure}
	}

	client, stop := t.startPod(ctx,
		testpod.Start{Name: name + "-client", Node: s.node, Image: s.image, Patience: s.patience})
	defer stop()
	if client.Failure.Failed() {
		return Result{facts.CheckStart: client.Failure}
	}

	connect := testpod.Connect{Name: name, Server: server, Client: client.UID, Resolve: hasClusterDNS(t.cluster),
		NodePorts: t.nodePorts(s.node, server)}
	var connected testpod.Connected
	if err := t.query(ctx, s.node, podTime, connect, &connected); err != nil {
		return Result{facts.CheckStart: notChecked(err)}
	}

	r := t.serviceResult(ctx, s, connect, connected)
	t.cover(ctx, covered, name, server)
	if policy == testpod.PolicyAlways {
		r[facts.CheckPolicy] = t.testPolicy(ctx, s.node, client, server)
	}
	return r
}

// serviceResult returns the checks of the connections to a new Service.
func (t *Tester) serviceResult(ctx context.Context, s site, connect testpod.Connect, connected testpod.Connected,
) Result {
	// Each string in connected says why a connection failed, and is empty if it worked. If even the direct connection
	// to the server Pod failed, a network policy may be the cause.
	mayBeFiltered := connected.Direct != "" && t.mayFilter(ctx)
	outcome := func(reason condition.Reason, action, why string) condition.Condition {
		if why == "" {
			return condition.Condition{}
		}
		if mayBeFiltered {
			reason = condition.Denied
			why += "; a network policy may forbid that"
		}
		return condition.Newf(reason, "", "a Pod on %s cannot %s a new Service: %s", s.node, action, why)
	}

	r := Result{facts.CheckStart: {},
		facts.CheckService: outcome(condition.ServicesUnreachable, "reach", connected.Service)}
	if connect.Resolve {
		r[facts.CheckDNS] = outcome(condition.LookupFailed, "resolve the name of", connected.Lookup)
	}
	if failure := r[facts.CheckDNS]; failure.Failed() {
		peers, _ := t.systemTargets(ctx, anyControlPlane) // the policies only add detail
		r[facts.CheckDNS] = t.explainLookup(failure, peers.DNS)
	}
	if len(connect.NodePorts) > 0 && connected.Service == "" {
		r[facts.CheckNodePort] = outcome(condition.ServicesUnreachable, "reach the NodePort of", connected.NodePort)
	}
	return r
}

// nodePorts returns the addresses of a node at which kube-proxy should serve the Service's NodePort, if it has one.
func (t *Tester) nodePorts(node string, server testpod.Started) []netip.AddrPort {
	port := server.NodePort.Port
	if port == 0 {
		return nil
	}
	addresses := kubeproxy.NodePortAddresses(server.NodePort.Proxy, *t.cluster.Host(node), t.hosts[node],
		server.Service.Is6())
	return lists.Map(addresses, func(a netip.Addr) netip.AddrPort { return netip.AddrPortFrom(a, port) })
}

// mayFilter reports whether a NetworkPolicy, or a network plugin's own kind of policy, may isolate the test Pods.
func (t *Tester) mayFilter(ctx context.Context) bool {
	peers, err := t.systemTargets(ctx, anyControlPlane)
	return err != nil || restrictsTestPods(peers) || t.cluster.UsesCalico() ||
		t.cluster.Network.Plugin == v1alpha1.NoPlugin
}
