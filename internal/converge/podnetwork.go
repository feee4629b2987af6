package converge

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/agent"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/event"
	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// tried is what is known of the Pod network.
type tried struct {
	targets kubeapi.PodTargets
	// nodes are those whose agents were asked, and found is what each said.
	nodes []string
	found map[string]resource.Found
	// why nobody was asked.
	why string
}

// askPodTargets asks the API for Pods to try the network with, and for NetworkPolicies.
func (s *Session) askPodTargets(ctx context.Context) (targets kubeapi.PodTargets, err error) {
	err = s.asking(ctx, func(client *agent.Client, _ v1alpha1.Host, api kubeapi.API) error {
		report := kubeapi.PodTargetsReport{API: api}
		found, err := client.Look(ctx, []resource.Report{report})
		if err != nil {
			return err
		}
		if why := found.Get(report.ID(), &targets); why != "" {
			return errors.New(why)
		}
		return nil
	})
	return targets, err
}

// tryPodNetwork has agents try from Pods on their nodes what Pods have to reach. Of many nodes it is a sample, in which
// those come first that are named.
func (s *Session) tryPodNetwork(ctx context.Context, v *seen, first map[string]bool) error {
	limited, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	v.tried = tried{found: map[string]resource.Found{}}
	var err error
	if v.tried.targets, err = s.askPodTargets(limited); err != nil {
		v.tried.why = fmt.Sprintf("the API does not say which Pods there are: %v", err)
		if _, unreachable := errors.AsType[*kube.UnreachableError](err); unreachable { // findings say why
			v.tried.why = "no API server is ready"
		}
		return ctx.Err()
	}
	var nodes []string
	for _, h := range v.cluster.Nodes() {
		if v.unreachable(h.Name) == "" {
			nodes = append(nodes, h.Name)
		}
	}
	v.tried.nodes = sampled(nodes, first, int(v.now.Unix()))
	asked := map[string]bool{}
	for _, name := range v.tried.nodes {
		asked[name] = true
	}
	var mu sync.Mutex
	return s.fleet.each(ctx, func(m *member) {
		name := m.host.Name
		if !asked[name] {
			return
		}
		report := container.PodReachReport{Restricted: v.tried.targets.Restricted}
		for _, t := range v.podTargets(name) {
			report.Targets = append(report.Targets, t.Target)
		}
		client, err := s.fleet.connected(limited, name)
		var found resource.Found
		if err == nil {
			found, err = client.Look(limited, []resource.Report{report})
		}
		if err != nil {
			found.Add(report.ID(), nil, err)
		}
		mu.Lock()
		defer mu.Unlock()
		v.tried.found[name] = found
	})
}

const (
	// settleTime is how long after everything is in place Pods may take to reach each other: kube-proxy and network
	// plugins hear of new nodes within seconds.
	settleTime = time.Minute
	// settleRetry is how long after a failed attempt it is tried again; the attempt itself takes seconds.
	settleRetry = 300 * time.Millisecond
)

// PodNetworkError is that all is in place, and Pods do not reach what they have to, or nobody can say whether they do.
type PodNetworkError struct {
	Findings []plan.Finding
	// Why nobody can; empty if there are findings.
	Why string
	// WayBack says that control planes remember another cluster file, by which all was healthy.
	WayBack bool
}

func (e *PodNetworkError) Error() string {
	if len(e.Findings) == 0 {
		return fmt.Sprintf(
			"everything is in place, but whether the Pod network works is still not known after %s: %s\n"+
				"  \"kubewright status\" shows how API servers are; run it again when they answer", settleTime, e.Why)
	}
	head := fmt.Sprintf("everything is in place, but the Pod network does not work after %s:", settleTime)
	lines := []string{head}
	const most = 10
	for i, f := range e.Findings {
		if more := len(e.Findings) - i; i >= most && more > 1 {
			lines = append(lines, fmt.Sprintf("and %d more", more))
			break
		}
		lines = append(lines, fmt.Sprintf("%s: %s\n    %s", f.Host, f.Message, f.Remedy))
	}
	return strings.Join(lines, "\n  ")
}

// awaitPodNetwork waits until Pods reach what they have to, as far as there are Pods to try it from.
func (s *Session) awaitPodNetwork(ctx context.Context, changed map[string]bool) error {
	v := seen{lost: map[string]string{}}
	v.hosts, v.missing = s.here()
	v.cluster = complete(s.o.Cluster, v.hosts)
	serving := map[string]bool{}
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		if component.Serves(v.hosts[h.Name]) {
			serving[h.Name] = true
		}
	}
	if len(serving) == 0 { // hosts without a cluster, or none in reach that could tell of Pods
		return nil
	}
	err := v.awaitPods(ctx, changed, func(first map[string]bool) error {
		if err := s.tryPodNetwork(ctx, &v, first); err != nil || v.tried.why == "" {
			return err
		}
		// Which API servers are ready is known from before.
		return s.fleet.each(ctx, func(m *member) {
			if serving[m.host.Name] {
				s.fleet.lookAt(ctx, m)
			}
		})
	}, func(host, message string) {
		s.fleet.event(event.Event{Kind: event.Note, Host: host, Message: "waiting for the Pod network: " + message})
	})
	if broken, ok := errors.AsType[*PodNetworkError](err); ok {
		broken.WayBack = s.wayBack
	}
	return err
}

// awaitPods tries until all is healthy that was ever found wrong, or settleTime is over. What it waits for is told
// once.
func (v *seen) awaitPods(ctx context.Context, first map[string]bool, try func(first map[string]bool) error,
	tell func(host, message string),
) error {
	missed := map[string][]plan.Finding{}
	told := false
	for start := time.Now(); ; {
		v.now = time.Now()
		if err := try(first); err != nil {
			return err
		}
		v.stillMissed(missed)
		var wrong []plan.Finding
		for _, h := range v.cluster.Nodes() {
			wrong = append(wrong, missed[h.Name]...)
		}
		if len(wrong) > 0 { // of many nodes, the next attempt would take others
			first = map[string]bool{}
			for name := range missed {
				first[name] = true
			}
		}
		switch {
		case len(wrong) == 0 && v.tried.why == "":
			return nil
		case v.now.Sub(start) > settleTime:
			return &PodNetworkError{Findings: wrong, Why: v.tried.why}
		case !told && len(wrong) > 0:
			told = true
			tell(wrong[0].Host, wrong[0].Message)
		case !told:
			told = true
			tell("", v.tried.why)
		}
		timer := time.NewTimer(settleRetry)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		}
	}
}

// stillMissed brings up to date what Pods miss, by their nodes. A node that could not be asked this time misses what it
// did before.
func (v *seen) stillMissed(missed map[string][]plan.Finding) {
	s := v.podNetwork()
	for _, n := range s.From {
		if n.State != Unknown || n.empty {
			delete(missed, n.Node)
		}
	}
	f := &found{}
	v.ofPodNetwork(f, s)
	for _, w := range f.of(plan.SeverityError) {
		missed[w.Host] = append(missed[w.Host], w)
	}
}
