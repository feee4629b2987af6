package replicas

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// maxUnstable is the number of unstable Pods beyond which a workload counts as broken before the drain.
const maxUnstable = 20

// Resident is a workload that has Pods on a node which is about to be drained.
type Resident struct {
	facts.Evicted
	// Nodes lists the nodes of the ready replicas. It is nil if the workload wants one replica, or has too many to
	// list.
	Nodes []string `json:"nodes,omitempty"`
	// LastReplica describes the other replicas if the drain would have to wait for one of them, because the node has
	// the only ready one. The drain cannot succeed if the workload is also Degraded.
	LastReplica string `json:"lastReplica,omitempty"`

	// others holds the progress of those replicas if the workload is Degraded.
	others Progress
}

// Survey returns the baselines of the workloads whose Pods a drain will evict, without Jobs and Pods that have no
// controller. A Pod that has been unready for longer than the timeout no longer counts as starting.
func Survey(leaving []Pod, read Reader, timeout time.Duration, now time.Time) ([]Resident, error) {
	var residents []Resident
	for _, pod := range leaving {
		owner := metav1.GetControllerOfNoCopy(pod.Pod)
		surveyed := slices.ContainsFunc(residents, func(r Resident) bool { return owns(r.Evicted, pod.Pod) })
		runsToCompletion := pod.Spec.RestartPolicy != corev1.RestartPolicyAlways // as a Job's Pod does
		if owner == nil || runsToCompletion || surveyed {
			continue
		}

		baseline := facts.Evicted{Workload: capacity.Workload(pod.Pod), APIVersion: owner.APIVersion, Kind: owner.Kind,
			Namespace: pod.Namespace, Name: owner.Name, UID: string(owner.UID)}
		w, err := read(baseline)
		if err != nil {
			return nil, err
		}

		r := w.resident(baseline, leaving, now)
		r.noteLastReplica(w, leaving, timeout, now)
		residents = append(residents, r)
	}
	return residents, nil
}

// resident completes the baseline of a workload that is about to lose the leaving Pods. The result has Ready 0, so that
// the drain waits for no recovery, if no stable Pod leaves or more than maxUnstable Pods are already unstable.
func (w Workload) resident(baseline facts.Evicted, leaving []Pod, now time.Time) Resident {
	r := Resident{Evicted: baseline}
	r.Revision = w.Revision
	r.Replicated = w.Total > 1 && lists.Count(w.Pods, isReady) > 1

	for _, p := range w.Pods {
		if w.wantsSeveral(r.Evicted) && isReady(p) {
			r.Nodes = lists.AppendNew(r.Nodes, p.Spec.NodeName)
		}
		// The list stops at one Pod more than maxUnstable, which is enough to show that the limit is exceeded.
		if !isStable(p, now) && len(r.Unstable) <= maxUnstable {
			r.Unstable = append(r.Unstable, string(p.UID))
		}
	}

	stable := func(p *corev1.Pod) bool { return owns(baseline, p) && isReady(p) && isStable(p, now) }
	r.Leaving = lists.Count(leaving, func(p Pod) bool { return stable(p.Pod) })
	if r.Leaving > 0 && len(r.Unstable) <= maxUnstable {
		r.Ready = w.Unlisted + lists.Count(w.Pods, stable)
	}
	return r
}

// noteLastReplica sets LastReplica if the node has the only ready Pod of a workload that wants several. It also sets
// Degraded if no other replica is starting.
func (r *Resident) noteLastReplica(w Workload, leaving []Pod, timeout time.Duration, now time.Time) {
	severalReady := r.Replicated || w.Unlisted > 0
	stablePodLeaves := r.Leaving > 0 // a Pod that is ready only between two crashes is not worth keeping
	if !w.wantsSeveral(r.Evicted) || severalReady || !stablePodLeaves {
		return
	}
	if w.cannotMove(readyPodsOf(r.Workload, leaving)) != "" { // waiting would not help
		return
	}

	r.LastReplica = w.startingReplica(timeout, now)
	r.Degraded = r.LastReplica == ""
	if r.Degraded {
		r.others = w.bestReplacement(r.Evicted, now)
		r.LastReplica = r.others.Why
	}
}

func readyPodsOf(workload string, pods []Pod) []Pod {
	return lists.Filter(pods, func(p Pod) bool { return isReady(p.Pod) && capacity.Workload(p.Pod) == workload })
}

// Merge adds the residents of a node to the record of an unfinished drain. The earlier entries stay as they are,
// because the drain may have harmed their workloads since.
func Merge(earlier []facts.Evicted, residents []Resident) []facts.Evicted {
	all := slices.Clone(earlier)
	for _, r := range residents {
		if !slices.ContainsFunc(earlier, func(e facts.Evicted) bool { return e.UID == r.UID }) {
			all = append(all, r.Evicted)
		}
	}
	return all
}
