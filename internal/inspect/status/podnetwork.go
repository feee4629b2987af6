package status

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// podProbes holds the raw results of probing the Pod network.
type podProbes struct {
	targets kubeapi.PodTargets
	// The nodes field lists the nodes that were probed, and the found field holds each node's result.
	nodes []string
	found map[string]resource.Found
	// The why field holds the reason if no node was probed.
	why string
}

// probeAllNodes tests the Pod network on every reachable node, and stores the results in v.probes. A failed probe is
// not an error.
func probeAllNodes(ctx context.Context, s *engine.Session, v *statusData) error {
	err := probeCurrentTargets(ctx, s, v)
	if err != nil || !slices.ContainsFunc(v.podNetwork().From, NodeReachStatus.missedAny) {
		return err
	}

	// A target may have stopped meanwhile, as it does during a rollout. That is no fault of the network.
	limited, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()
	current, err := s.QueryPodTargets(limited)
	if err != nil || reflect.DeepEqual(current, v.probes.targets) {
		return ctx.Err()
	}
	return probeCurrentTargets(ctx, s, v)
}

// probeCurrentTargets probes from a sample of the nodes, and then from the others. It omits those if most of the sample
// fails, because thousands of timeouts would take minutes and show nothing new.
func probeCurrentTargets(ctx context.Context, s *engine.Session, v *statusData) error {
	if err := probeSample(ctx, s, v, nil); err != nil || v.probes.why != "" {
		return err
	}

	sample := v.probes.nodes
	others := lists.Filter(v.probedNodes(), func(name string) bool { return !slices.Contains(sample, name) })
	mostFail := 2*lists.Count(v.podNetwork().From, NodeReachStatus.missedAny) > len(sample)
	if len(others) == 0 || mostFail {
		return nil
	}
	v.probes.nodes = v.probedNodes()
	return probeNodes(ctx, s, v, others)
}

// probedNodes returns the nodes that are reachable and have joined the cluster.
func (v *statusData) probedNodes() []string {
	return lists.Filter(cluster.Names(v.cluster.Nodes()),
		func(name string) bool { return v.unreachable(name) == "" && v.hosts[name].Kubernetes.Joined })
}

// probeSample lists the targets that Pods must be able to reach, tests them on a sample of the nodes, and replaces
// v.probes. The sample prefers the control plane nodes and those in probeFirst. A failed probe is not an error.
func probeSample(ctx context.Context, s *engine.Session, v *statusData, probeFirst map[string]bool) error {
	limited, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()

	v.probes = podProbes{found: map[string]resource.Found{}}
	var err error
	if v.probes.targets, err = s.QueryPodTargets(limited); err != nil {
		v.probes.why = fmt.Sprintf("cannot list Pods: %v", err)
		// Keep the message short: other findings explain why the API is unreachable.
		if _, unreachable := errors.AsType[*kube.UnreachableError](err); unreachable {
			v.probes.why = "no API server is ready"
		}
		return ctx.Err() // nil unless the caller's context has ended
	}

	nodes := v.probedNodes()
	preferred := map[string]bool{}
	for _, name := range nodes {
		preferred[name] = probeFirst[name] || v.runsAPIServer(name)
	}
	offset := int(v.now.Unix()) // varies the sample from run to run
	v.probes.nodes = sampleNodes(nodes, preferred, offset)
	return probeNodes(ctx, s, v, v.probes.nodes)
}

// probeNodes tests the targets from a Pod and from the host of each node, and adds the results to v.probes.found.
func probeNodes(ctx context.Context, s *engine.Session, v *statusData, nodes []string) error {
	address := func(t target) measure.Target { return t.Target }
	reports := map[string][]resource.Report{}
	for _, name := range nodes {
		reports[name] = []resource.Report{podnetwork.PodReachReport{Restricted: v.probes.targets.Restricted,
			Targets: lists.Map(v.podTargets(name), address), HostTargets: lists.Map(v.hostTargets(name), address)}}
	}

	maps.Copy(v.probes.found, collectFromHosts(ctx, s, reports))
	return ctx.Err()
}

const (
	// settleTime is how long Pods may take to reach each other after all changes are applied. kube-proxy and network
	// plugins learn of new nodes within seconds.
	settleTime = time.Minute
	// resyncTime replaces settleTime if kube-proxy may still be recovering from an outage of the API. client-go backs
	// off for up to a minute before it watches again, and for up to another minute if that watch has expired.
	resyncTime = 2*time.Minute + 15*time.Second
	// settleRetry is the delay after a failed probe. The probe itself takes seconds.
	settleRetry = 300 * time.Millisecond
)

// PodNetworkError reports that all changes were applied, but the Pod network does not work or could not be tested.
type PodNetworkError struct {
	Findings []plan.Finding
	// Why is the reason why the network could not be tested. It is empty if there are findings.
	Why string
	// Waited is how long the network had to start working.
	Waited time.Duration
}

// Error lists the first findings with their remedies or, if there are none, explains why no test could run.
func (e *PodNetworkError) Error() string {
	if len(e.Findings) == 0 {
		return fmt.Sprintf(
			"all changes were applied, but the Pod network could not be tested within %s: %s\n  Check the API "+
				"servers with \"kubewright status\", and run the command again when they respond", e.Waited, e.Why)
	}

	head := fmt.Sprintf("all changes were applied, but the Pod network still does not work after %s:", e.Waited)
	lines := []string{head}
	const maxFindings = 10
	for i, f := range e.Findings {
		// A single remaining finding is shown, and not counted as "and 1 more".
		if more := len(e.Findings) - i; i >= maxFindings && more > 1 {
			lines = append(lines, fmt.Sprintf("and %d more", more))
			break
		}
		lines = append(lines, fmt.Sprintf("%s: %s\n    %s", f.Host, f.Message, f.Remedy))
	}
	return strings.Join(lines, "\n  ")
}

// AwaitPodNetwork waits until the nodes can reach the targets of their Pods.
func AwaitPodNetwork(ctx context.Context, s *engine.Session, changed map[string]bool) error {
	for resumed := s.Fleet().WatchPauses(); ; {
		if err := awaitPodNetwork(ctx, s, changed); !resumed(ctx) {
			return err
		}
	}
}

// awaitPodNetwork waits once, up to the time limit, until the Pod network works. In a large cluster, it prefers the
// changed hosts for its sample.
func awaitPodNetwork(ctx context.Context, s *engine.Session, changed map[string]bool) error {
	v := statusData{lost: map[string]string{}}
	v.hosts, v.missing = s.FileHosts()
	v.cluster = inventory.Resolve(s.Cluster(), v.hosts)
	apiServerHosts := map[string]bool{}
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		if component.HasAPIServer(v.hosts[h.Name]) {
			apiServerHosts[h.Name] = true
		}
	}

	if len(apiServerHosts) == 0 { // there is no cluster, or no reachable API server that could list Pods
		return nil
	}

	probe := func(probeFirst map[string]bool) error {
		if err := probeSample(ctx, s, &v, probeFirst); err != nil {
			return err
		}
		if v.probes.why == "" { // the probe ran
			return nil
		}
		// The Pods could not be listed. Refresh the facts: the list of ready API servers may be out of date.
		return s.Fleet().GatherFactsOf(ctx, apiServerHosts)
	}
	notify := func(host, message string) {
		s.Fleet().Event(event.Event{Kind: event.Note, Host: host, Message: "waiting for the Pod network: " + message})
	}
	return v.awaitPods(ctx, changed, probe, notify)
}

// awaitPods calls probe, which updates v.probes, until every node that ever failed passes, or until the time limit.
// probeFirst names the nodes to prefer in a sample. It calls notify once to tell the user what it is waiting for.
func (v *statusData) awaitPods(ctx context.Context, probeFirst map[string]bool,
	probe func(probeFirst map[string]bool) error, notify func(host, message string),
) error {
	failuresByNode := map[string][]plan.Finding{}
	notified := false
	limit := settleTime
	for start := time.Now(); ; {
		v.now = time.Now()
		if err := probe(probeFirst); err != nil {
			return err
		}

		probed := v.podNetwork()
		v.updateFailures(failuresByNode, probed)
		mayLackEndpoints := func(n NodeReachStatus) bool {
			return slices.ContainsFunc(slices.Concat(n.Missed, n.HostMissed), MissedTarget.mayLackEndpoints)
		}
		if slices.ContainsFunc(probed.From, mayLackEndpoints) {
			limit = resyncTime // kube-proxy may still be recovering from an outage of the API
		}

		var failures []plan.Finding
		for _, h := range v.cluster.Nodes() {
			failures = append(failures, failuresByNode[h.Name]...)
		}

		if len(failures) > 0 { // in a large cluster, the next probe would otherwise sample different nodes
			probeFirst = map[string]bool{}
			for name := range failuresByNode {
				probeFirst[name] = true
			}
		}

		switch {
		case len(failures) == 0 && v.probes.why == "": // the probe ran, and no node fails
			return nil
		case v.now.Sub(start) > limit:
			return &PodNetworkError{Findings: failures, Why: v.probes.why, Waited: limit}
		case !notified && len(failures) > 0:
			notified = true
			notify(failures[0].Host, failures[0].Message)
		case !notified: // the probe could not run
			notified = true
			notify("", v.probes.why)
		}

		if err := resource.Sleep(ctx, settleRetry); err != nil {
			return err
		}
	}
}

// updateFailures updates the probe failures, by node. A node that could not be probed this time keeps its earlier
// failures.
func (v *statusData) updateFailures(missed map[string][]plan.Finding, s PodNetworkStatus) {
	for _, n := range s.From {
		if n.State != Unknown {
			delete(missed, n.Node)
		}
	}
	c := checker{statusData: v}
	c.addPodNetworkFindings(s)
	for _, w := range c.withSeverity(plan.Error) {
		if w.Reason != condition.NoServiceRoute { // Pods work without that route, and waiting does not add it
			missed[w.Host] = append(missed[w.Host], w)
		}
	}
}
