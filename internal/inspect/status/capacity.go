package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// CapacityStatus indicates whether the cluster needs more or fewer workers. It does not affect the cluster's health.
type CapacityStatus struct {
	// Why is the reason why the capacity is unknown, or empty if it is known.
	Why string `json:"why,omitempty"`
	kubenode.Capacity
	// Hints lists the scaling suggestions, each with its remedy.
	Hints []plan.Finding `json:"hints,omitempty"`
}

func capacityReport(c *cluster.Cluster, api kubeapi.API) kubenode.CapacityReport {
	r := kubenode.CapacityReport{API: api}
	for _, h := range c.With(v1alpha1.Worker) {
		r.Workers = append(r.Workers, h.Name)
		if len(h.Roles) > 1 {
			r.Staying = append(r.Staying, h.Name)
		}
	}
	return r
}

// capacity returns the capacity status, or nil if the API could not be queried.
func (v *statusData) capacity() *CapacityStatus {
	if v.apiHost == "" {
		return nil
	}
	var s CapacityStatus
	s.Why = v.api.Get(kubenode.CapacityReport{}, &s.Capacity)
	s.Hints = append(pendingHints(v.cluster, s.Pending, s.Workers), idleHints(s.Idle)...)
	return &s
}

// Text returns a one-line summary.
func (s CapacityStatus) Text() string {
	if s.Why != "" {
		return "unknown: " + s.Why
	}
	text := fmt.Sprintf("%s pending because of insufficient CPU or memory", numberOf(s.Pending.Count(), "Pod"))
	if s.Pending.Like == "" {
		text += "; " + numberOf(len(s.Idle), "idle worker")
	}
	if s.Pending.Like == "" && s.Examined < s.Workers {
		text += fmt.Sprintf(" among the %d of %d that were examined", s.Examined, s.Workers)
	}
	return text
}

func numberOf(n int, what string) string {
	if n == 0 {
		return "no " + what + "s"
	}
	return words.Count(n, what)
}

// pendingHints returns a scaling suggestion for each group of Pods that are pending for lack of CPU or memory. workers
// is the number of ready and schedulable workers.
func pendingHints(c *cluster.Cluster, pending capacity.Pending, workers int) []plan.Finding {
	const addCommand = "\"kubewright node add NAME ADDRESS\""
	addSimilarRemedy := addCommand + " adds one to the cluster file"
	// pending.Like names the worker whose copy would take the most Pods.
	if h := c.Host(pending.Like); h != nil && len(h.Labels)+len(h.Taints) > 0 {
		addSimilarRemedy = "Add one with \"kubewright node add NAME ADDRESS\", give it the labels and taints of " +
			pending.Like +
			" in the cluster file, and apply"
	}

	noWorkerMessage := "no new worker like the existing ones would help %s"
	noWorkerRemedy := "Free CPU or memory on the nodes that node affinity and tolerations allow, or lower the requests"
	if workers == 0 { // there is no worker to compare with
		noWorkerMessage = "no worker is ready and schedulable for %s"
		noWorkerRemedy = "Uncordon or repair workers, or add one: " + addCommand
	}

	var hints []plan.Finding
	for _, group := range []struct {
		pods            capacity.Pods
		message, remedy string
	}{
		{pending.OneWorker, "one more worker like " + pending.Like + " would fit %s", addSimilarRemedy},
		{pending.MoreWorkers, "additional workers would fit %s", ""},
		{pending.LargerWorker, "no worker is large enough, even when empty, for %s",
			"Lower the requests, or add a larger worker: " + addCommand},
		{pending.NoWorker, noWorkerMessage, noWorkerRemedy},
	} {
		if group.pods.Count == 0 {
			continue
		}
		const maxNames = 5
		names := slices.Clone(group.pods.Names[:min(maxNames, len(group.pods.Names))])
		if more := group.pods.Count - len(names); more > 0 {
			names = append(names, fmt.Sprintf("and %d more", more))
		}
		count := numberOf(group.pods.Count, "pending Pod")
		message := fmt.Sprintf(group.message, count) + ": " + strings.Join(names, ", ")
		hints = append(hints, plan.Finding{Reason: condition.TooFewWorkers, Message: message, Remedy: group.remedy})
	}
	return hints
}

// idleHints suggests the removal of each idle worker.
func idleHints(idle []capacity.Idle) []plan.Finding {
	var hints []plan.Finding
	for _, w := range idle {
		message := "the worker is idle: it runs only DaemonSet Pods"
		if w.Pods > 0 {
			message = fmt.Sprintf("the worker is idle: %d%% of its capacity is requested, and the other workers "+
				"have space for its %s",
				w.Percent, numberOf(w.Pods, "Pod"))
		}
		hints = append(hints, plan.Finding{Reason: condition.WorkerIdle, Host: w.Name, Message: message,
			Remedy: IdleRemedy(w.Name)})
	}
	return hints
}

// IdleRemedy returns the advice for an idle worker.
func IdleRemedy(host string) string {
	return fmt.Sprintf(`"kubectl describe node %s" lists its Pods. If you do not need it, run `+
		`"kubewright node remove %[1]s"`, host)
}
