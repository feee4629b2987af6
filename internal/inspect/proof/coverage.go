package proof

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

const (
	// sampleSize is the number of unchanged nodes that try a new Service, and of the nodes that do so at the same time.
	sampleSize = 64
	// learnTime is how long a node may take to learn of a Service that another node already serves.
	learnTime  = 6 * time.Second
	learnRetry = 500 * time.Millisecond
)

// coverage tracks which nodes have reached a new Service, over all attempts of a test. Each node has its own rules for
// Services, so one node says nothing about another. Each attempt has its Pod on another node, and a node passes once it
// reaches any of them, so that a broken node does not make the others fail.
type coverage struct {
	// nodes lists the nodes to test, in the order of the cluster file.
	nodes []string
	// excused holds those whose failure does not fail the test.
	excused map[string]bool

	mu      sync.Mutex
	results map[string]nodeReach // the latest result of each node that was tested
}

// nodeReach is the result of one node's connections to a new Service.
type nodeReach struct {
	Verdict
	// reachesPod is true if the node reaches the Service's Pod directly.
	reachesPod bool
	// hasEndpoint is true if the API listed that Pod as a ready endpoint. It is set only after a failure.
	hasEndpoint bool
}

// newCoverage returns the coverage of the changed nodes and a sample of the others, which offset selects.
func (t *Tester) newCoverage(changed func(node string) bool, offset int) *coverage {
	nodes := t.joinedNodes()
	sample := lists.Spread(nodes, sampleSize, offset)
	selected := lists.Filter(nodes, func(node string) bool { return changed(node) || slices.Contains(sample, node) })
	return &coverage{nodes: selected, results: map[string]nodeReach{}}
}

// passed reports whether a node has reached a new Service.
func (c *coverage) passed(node string) bool {
	result, tested := c.results[node]
	return tested && !result.Failed()
}

func (c *coverage) anyPassed() bool { return slices.ContainsFunc(c.nodes, c.passed) }

// remaining returns the nodes that have not passed yet.
func (c *coverage) remaining() []string { return slices.DeleteFunc(slices.Clone(c.nodes), c.passed) }

// failure returns the first conclusive failure that is not excused, or the zero Verdict.
func (c *coverage) failure() Verdict {
	failing := lists.Filter(c.nodes,
		func(node string) bool { return c.results[node].isConclusiveFailure() && !c.excused[node] })
	if len(failing) == 0 {
		return Verdict{}
	}
	v := c.results[failing[0]].Verdict
	v.Condition = v.Prefixed(hostrange.Format(failing) + " cannot reach a new Service: ")
	return v
}

// blamesProxy reports whether only the rules for Services on a node can explain its failure.
func (c *coverage) blamesProxy(node string) bool {
	r := c.results[node]
	return r.isConclusiveFailure() && r.reachesPod && r.hasEndpoint
}

// blamesNode reports whether a node's failure is its own, and not that of the Service or its Pod.
func (c *coverage) blamesNode(node string) bool { return c.anyPassed() || c.blamesProxy(node) }

// cover connects to the named Service from the remaining nodes. It leaves the rest untested once a whole
// batch has failed, because thousands of timeouts would take longer than the Pod lives.
func (t *Tester) cover(ctx context.Context, c *coverage, name string, server testpod.Started) {
	hasEndpoint := sync.OnceValue(func() bool { return t.hasEndpoint(ctx, name) })
	mayBeFiltered := sync.OnceValue(func() bool { return t.mayFilter(ctx) })
	var failures atomic.Int32
	var tests errgroup.Group
	tests.SetLimit(sampleSize)
	for _, node := range c.remaining() {
		if failures.Load() >= sampleSize {
			break
		}
		tests.Go(func() error {
			result := t.awaitReach(ctx, node, server)
			if result.isConclusiveFailure() && !result.reachesPod && mayBeFiltered() {
				result.Verdict = inconclusive(condition.New(condition.Denied, "",
					result.Message+"; a network policy may forbid that"))
			}
			if result.Failed() {
				failures.Add(1)
				result.hasEndpoint = hasEndpoint()
			}

			c.mu.Lock()
			defer c.mu.Unlock()
			c.results[node] = result
			return nil
		})
	}
	_ = tests.Wait() // the results hold the failures
}

// hasEndpoint reports whether the named test Service is known to have a ready endpoint.
func (t *Tester) hasEndpoint(ctx context.Context, name string) (ready bool) {
	err := t.queryAPI(ctx, anyControlPlane, queryTime, &ready, func(api kubeapi.API) kubehealth.ReadyReport {
		return kubehealth.ReadyReport{API: api,
			Service: kubehealth.Service{Namespace: metav1.NamespaceSystem, Name: name}}
	})
	return err == nil && ready
}

// awaitReach connects from a node until it reaches the Service, for at most learnTime.
func (t *Tester) awaitReach(ctx context.Context, node string, server testpod.Started) nodeReach {
	// A refused connection has arrived, so the Pod need not listen.
	targets := []measure.Target{{At: netip.AddrPortFrom(server.Service, testpod.Port), Once: true},
		{At: netip.AddrPortFrom(server.Address, testpod.Port), Once: true}}
	report := podnetwork.PodReachReport{Targets: targets, HostTargets: targets}
	for start := time.Now(); ; {
		var found podnetwork.PodReachFound
		if err := t.query(ctx, node, queryTime, report, &found); err != nil {
			return nodeReach{Verdict: inconclusive(notChecked(err))}
		}
		result := judgeReach(found)
		if !result.Failed() || time.Since(start) >= learnTime || resource.Sleep(ctx, learnRetry) != nil {
			return result
		}
	}
}

// judgeReach decides whether a node serves a Service. The results are for the Service and then its Pod. One success
// is enough, because a policy may restrict the node's Pod, and the host may lack a route to Services.
func judgeReach(found podnetwork.PodReachFound) nodeReach {
	var result nodeReach
	var service, direct measure.Reached
	for _, attempt := range [][]measure.Reached{found.HostReached, found.Reached} {
		if len(attempt) != 2 {
			continue // the node has no Pod
		}
		service, direct = attempt[0], attempt[1]
		if service.Obstacle == "" {
			return nodeReach{}
		}
		result.reachesPod = result.reachesPod || direct.Obstacle == ""
	}

	switch {
	case len(found.Reached) == 0 && (len(found.HostReached) == 0 || service.Route.Failure != ""):
		result.Verdict = inconclusive(condition.New(condition.NotChecked, "",
			"the node has no Pod to connect from, and its host has no route to Services"))
	case result.reachesPod:
		result.Verdict = Verdict{Check: facts.CheckService, Condition: condition.New(condition.ServicesUnreachable, "",
			service.Why+", although its Pod responds")}
	default:
		result.Verdict = Verdict{Check: facts.CheckService, Condition: condition.New(condition.ConnectionFailed, "",
			"its Pod ("+direct.At.String()+") is unreachable: "+direct.Why+direct.Route.Suffix())}
	}
	return result
}

// describeSample returns a suffix that states from how many nodes of a large cluster a Service was tested.
func describeSample(tested, nodes int) string {
	if nodes <= sampleSize || tested == nodes {
		return ""
	}
	return fmt.Sprintf(" (tested from %d of %d nodes)", tested, nodes)
}
