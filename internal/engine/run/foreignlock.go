package run

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// foreignLockPatience limits the wait for another program's lock. It allows for the drain and reboot of a node.
	foreignLockPatience = 15 * time.Minute
	foreignLockPause    = 2 * time.Second
)

// heldForeignLock describes the lock of another program that keeps a step from stopping a healthy replica, or returns
// "". A step that has begun is never held, because its replica may be half changed.
func (e *execution) heldForeignLock(step *task, outages []plan.Outage, surveys []survey) string {
	if step.admitted {
		return ""
	}
	for i, o := range outages {
		if o.ForeignLock.Probe != nil && !surveys[i].isRepair() {
			return e.readForeignLock(o.ForeignLock) // all outages of a step have the same lock
		}
	}
	return ""
}

// isRepair reports whether the replica to be stopped is down, and not just because of a leader election.
func (s survey) isRepair() bool {
	return !s.downSince.IsZero() && (s.expected || time.Since(s.downSince) >= downAfter)
}

// readForeignLock describes a lock that is held. It returns "" if the lock is free or cannot be read, which leaves the
// decision to the probes of the replicas.
func (e *execution) readForeignLock(lock plan.ForeignLock) string {
	ctx, cancel := context.WithTimeout(e.connecting, probeTimeout)
	defer cancel()

	h, err := e.o.Host(ctx, lock.Host)
	if err != nil {
		return ""
	}
	held, err := h.Check(ctx, []resource.Probe{lock.Probe})
	if err != nil {
		return ""
	}
	return held[lock.Probe.ID().String()].Message
}
