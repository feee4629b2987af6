package operation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

func (w *clusterModel) note(format string, args ...any) {
	w.log = append(w.log, fmt.Sprintf("%9s ", time.Since(w.start).Round(time.Millisecond))+fmt.Sprintf(format, args...))
}

func (w *clusterModel) history() string { return strings.Join(w.log, "\n") }

func (w *clusterModel) violation(format string, args ...any) {
	if !w.t.Failed() {
		w.t.Errorf("%s\nVIOLATION: %s", w.history(), fmt.Sprintf(format, args...))
	}
}

// checkPrerequisites fails the test if a step does something disruptive although one of its prerequisite steps has
// failed.
func (w *clusterModel) checkPrerequisites(step plan.StepID, harm string) {
	for id := range w.round.prerequisites(step) {
		if w.round.failed[id] {
			w.violation("%s %s, although its prerequisite %s did not succeed", step, harm, id)
		}
	}
}

// checkStop enforces that a ready service stops only if its quorum survives, and on one host at a time.
func (w *clusterModel) checkStop(step plan.StepID, service string) {
	host := step.Host
	if (!w.round.applies() && !w.round.reboots()) || !w.ready(host, service) {
		return
	}
	w.checkTurn(step, host)
	if !w.round.repairs[step] {
		w.checkPrerequisites(step, "stops "+service)
	}

	var peers []string
	needed := 0
	switch service {
	case facts.MainEtcd, facts.EventsEtcd:
		peers = w.voters(service)
		needed = min(len(peers)/2+1, len(peers)-1)
	case apiServer:
		peers = slices.Collect(maps.Keys(w.machines))
		needed = min(1, len(w.input.Cluster.With(v1alpha1.ControlPlane))-1)
	default:
		return
	}

	if n := countHosts(peers, func(peer string) bool { return peer != host && w.ready(peer, service) }); n < needed {
		w.violation("%s stops %s while it is ready on only %d other hosts", step, service, n)
	}
	for _, other := range w.round.disrupted[service] {
		if other != host && w.machines[other].restarting[service] {
			w.violation("%s stops %s while it is restarting on %s", step, service, other)
		}
	}
	w.round.disrupted[service] = append(w.round.disrupted[service], host)
}

// drains reports whether the plan drains a node that stays in the cluster.
func (w *clusterModel) drains(node string) bool { return w.round.drained[node] }

// checkDrained fails the test if a step runs on a node that the plan promised to drain first but that has not been
// drained.
func (w *clusterModel) checkDrained(step plan.StepID) {
	if w.drains(step.Host) && !w.machines[step.Host].drained {
		w.violation("%s runs, but the node is not drained", step)
	}
}

// checkDrain enforces that working nodes of one host group are drained a few at a time.
// A node that an earlier run finished only has to be uncordoned, and does not count.
func (w *clusterModel) checkDrain(step plan.StepID, node string) {
	w.checkPrerequisites(step, "drains a node")
	w.checkTurn(step, node)
	h := w.input.Cluster.Host(node)
	if h == nil || !w.round.applies() || !w.ready(node, systemd.KubeletUnit) {
		return
	}

	var others []string
	for _, other := range w.input.Cluster.Hosts {
		if other.Name != node && w.machines[other.Name].drained && cluster.GroupOf(other) == cluster.GroupOf(*h) &&
			w.ready(other.Name, systemd.KubeletUnit) && w.drains(other.Name) {
			others = append(others, other.Name)
		}
	}

	if len(others) >= w.atOnce(node) {
		w.violation("%s runs while %v are drained", step, others)
	}
}

// checkSkew fails the test if a node changes its minor version while a control plane is unreachable. That control plane
// may come back with an older API server.
func (w *clusterModel) checkSkew(step plan.StepID, from, to string) {
	c := w.input.Cluster
	if from == "" || upgrade.Minor(from) == upgrade.Minor(to) || !c.IsNode(*c.Host(step.Host)) {
		return
	}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		if w.round.missing.Has(h.Name) {
			w.violation("%s upgrades to %s while %s is unreachable", step, to, h.Name)
		}
	}
}

// checkDeletion enforces that an etcd member's manifest and data are deleted last, and only after the member's removal
// was confirmed.
func (w *clusterModel) checkDeletion(host, etcd string) {
	m := w.machines[host]
	switch {
	case w.member(etcd, host) >= 0:
		w.violation("%s is deleted on %s, whose member is still listed", etcd, host)
	case m.data[etcd] && !m.released[etcd]:
		w.violation("%s is deleted on %s without proof that its member is gone", etcd, host)
	}
}

// converge fails the test unless an apply without injected faults succeeded and reached the state in the cluster file.
func (w *clusterModel) converge(err error) {
	if err != nil {
		w.violation("apply does not converge: %v", err)
	}
	c := w.input.Cluster
	for _, e := range c.EtcdClusters() {
		if got := w.voters(e.Name); len(got) != len(e.Hosts) || countHosts(got, e.HasHost) != len(got) {
			w.violation("%s ends with the voters %v", e.Name, got)
		}
	}

	for _, h := range c.Hosts {
		m := w.machines[h.Name]
		if m.forced || m.facts.Kubernetes.Restoring != nil {
			w.violation("%s ends in the middle of a recovery or a restore", h.Name)
		}
		if m.drained || (c.IsNode(h) && !m.registered) || m.data[facts.MainEtcd] != c.HasMember(h) {
			w.violation("%s ends drained: %t, registered: %t, with data of %v", h.Name, m.drained, m.registered, m.data)
		}
		for _, service := range m.services() {
			if !w.ready(h.Name, service) {
				w.violation("%s ends with an unhealthy %s", h.Name, service)
			}
		}
	}
}
