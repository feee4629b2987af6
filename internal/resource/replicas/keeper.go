package replicas

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// startTime is the age up to which a Pod that was unready before the drain is expected to become ready.
const startTime = 2 * time.Minute

// Keeper holds back the eviction of each replicated workload's last ready Pod, until another one is ready. It serves
// one drain.
type Keeper struct {
	// Evicted lists the node's workloads as they were before the drain.
	Evicted []facts.Evicted
	// StopsAt lists the states of replacements that stop the drain. In others, the keeper gives way with a warning.
	StopsAt []State
	// Deadline ends the wait for replacements that are still starting.
	Deadline time.Time
	Warn     func(message string)

	// waits holds, by the name of a workload, the latest state of its replacements.
	waits map[string]*wait
}

type wait struct {
	state    State
	since    time.Time
	released bool
}

// Kept is a Pod that must not be evicted yet.
type Kept struct {
	Pod *corev1.Pod
	Why string
}

// StuckError reports that a workload's evicted Pods do not run elsewhere.
type StuckError struct {
	Workload string
	Recovery
}

func (e *StuckError) Error() string { return e.Workload + " cannot move to another node: " + e.Why }

// Keep returns the Pods that must stay, of those that could be evicted now. The error may be a *StuckError.
func (k *Keeper) Keep(leaving []*corev1.Pod, read Reader, now time.Time) (kept []Kept, err error) {
	for i := range k.Evicted {
		e := &k.Evicted[i]
		here := lists.Filter(leaving,
			func(p *corev1.Pod) bool { return isReady(p) && capacity.Workload(p) == e.Workload })
		if len(here) == 0 || !owns(*e, here[0]) || k.waitFor(*e).released {
			continue
		}
		w, err := read(*e)
		if err != nil {
			return nil, err
		}
		e.Replicated = e.Replicated || len(here) > 1
		why, err := k.decide(*e, w, here, now)
		if err != nil {
			return nil, err
		}
		if why != "" { // a StatefulSet re-creates a Pod only while those before it are ready, so the first stays
			kept = append(kept, Kept{here[0], "is the last ready replica of " + e.Workload + " (" + why + ")"})
		}
	}
	return kept, nil
}

// decide returns why one of a workload's ready Pods on the node must stay, or "" if all may go.
func (k *Keeper) decide(e facts.Evicted, w Workload, here []*corev1.Pod, now time.Time) (why string, err error) {
	takesOver := func(p *corev1.Pod) bool {
		return serves(p, now) && !slices.ContainsFunc(here, func(h *corev1.Pod) bool { return h.UID == p.UID })
	}
	if w.Total < 2 || w.Unlisted > 0 || slices.ContainsFunc(w.Pods, takesOver) {
		return "", nil
	}
	r := w.replacements(e, now)
	if young, found := lists.Find(w.Pods, func(p *corev1.Pod) bool {
		return p.UID != here[0].UID && p.DeletionTimestamp == nil && !serves(p, now) &&
			now.Sub(p.CreationTimestamp.Time) < startTime && progressOf(p).State == Starting
	}); found {
		r = progressOf(young)
	} else if !e.Replicated {
		return "", nil
	}
	if !k.waitFor(e).lasts(r.State, now) && now.Before(k.Deadline) {
		return r.Why, nil
	}
	if own := w.recovery(e, now); slices.Contains(k.StopsAt, own.State) {
		return "", &StuckError{e.Workload, own}
	}
	k.waitFor(e).released = true
	k.Warn(fmt.Sprintf("%s is interrupted: its last ready replica, %s, is evicted before another is ready (%s)",
		e.Workload, kube.NameOf(here[0]), r.Why))
	return "", nil
}

// Missing returns the evicted workloads that are not back, without those for which the keeper has given way.
func (k *Keeper) Missing(read Reader, now time.Time) (missing []*StuckError, err error) {
	awaited := lists.Filter(k.Evicted, func(e facts.Evicted) bool { return e.Ready > 0 && !k.waitFor(e).released })
	all, err := Recoveries(awaited, read, now)
	for i, r := range all {
		if r.State != Back {
			missing = append(missing, &StuckError{awaited[i].Workload, r})
		}
	}
	return missing, err
}

// IsSingle reports whether a Pod belongs to a workload that had one ready replica.
func (k *Keeper) IsSingle(p *corev1.Pod) bool {
	return slices.ContainsFunc(k.Evicted, func(e facts.Evicted) bool { return owns(e, p) && !e.Replicated })
}

func (k *Keeper) waitFor(e facts.Evicted) *wait {
	if k.waits == nil {
		k.waits = map[string]*wait{}
	}
	k.waits[e.Workload] = cmp.Or(k.waits[e.Workload], &wait{})
	return k.waits[e.Workload]
}

// lasts records a state, and reports whether it has lasted too long to end by itself. Pulls fail now and then, and
// applications crash until their database is back.
func (w *wait) lasts(s State, now time.Time) bool {
	if w.state != s {
		w.state, w.since = s, now
	}
	if s == Unschedulable {
		return now.Sub(w.since) >= timing.Hold
	}
	return s != Starting && now.Sub(w.since) >= timing.Recovery
}
