package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// outagePatience limits how long a step waits for the other replicas of a service, such as etcd, to become healthy.
	outagePatience = time.Minute
	// A replica that was healthy during planning counts as down once it has failed its probe for downAfter. During a
	// leader election, all etcd members fail their probes for a few seconds.
	downAfter = 15 * time.Second
	// probeTimeout limits one health probe of a service replica, including a new connection to its host.
	probeTimeout = 15 * time.Second
	probePause   = 500 * time.Millisecond
)

// ErrUnsafe is the error of a step that did not start because it would stop a replica of a service, such as etcd, and
// leave too few healthy replicas.
var ErrUnsafe = errors.New("nothing was changed")

// gate decides whether a step may stop one replica of a service, such as an etcd member. Disruption groups decide from
// the plan, which may be minutes old when a step starts; the gate decides from probes made immediately before the step.
type gate struct {
	mu       sync.Mutex
	services map[string]*service
	// generation counts how often a step was allowed to stop a healthy replica. Probe results from before the latest
	// such stop are out of date.
	generation int
}

// service is the state of a replicated service, such as etcd, during a run. Its replicas are identified by name.
type service struct {
	// holder names the previously healthy replica that a step is currently disrupting. There is at most one.
	holder string
	// steps maps each unfinished step that was allowed to interrupt this service to the name of the replica that the
	// step stops.
	steps map[*task]string
	// stopped holds the service's replicas that were healthy until this run disrupted them.
	stopped map[string]bool
}

// survey is the result of probing all replicas of a service just before one of them is stopped.
type survey struct {
	// unhealthy holds the reason for each replica that failed its probe.
	unhealthy map[string]string
	// downSince is the time at which the replica to be stopped first failed its probe. It is zero if the probe passes.
	downSince time.Time
	// expected reports whether the replica to be stopped was already unhealthy during planning.
	expected bool
}

// admit waits until every replicated service that a step interrupts has enough other healthy replicas. It then
// registers the step with the gate. It fails with ErrUnsafe if that takes longer than outagePatience while no other
// step works on these services, or if another program holds its lock for longer than foreignLockPatience.
func (e *execution) admit(ctx context.Context, step *task, outages []plan.Outage) error {
	surveys := make([]survey, len(outages))
	deadline := time.Now().Add(outagePatience)
	lastMessage := ""
	lockDeadline := time.Now().Add(foreignLockPatience)
	for len(outages) > 0 { // loops until a return, unless the step interrupts nothing
		generation, refusal, othersWorking := e.gate.inspect(outages)
		locked := false
		if refusal == "" {
			for i, o := range outages {
				surveys[i] = e.survey(step, o, surveys[i])
			}
			refusal = e.heldForeignLock(step, outages, surveys)
			locked = refusal != ""
		}
		outdated := false
		if refusal == "" {
			refusal, outdated = e.gate.enter(step, generation, outages, surveys)
		}

		pause := probePause
		switch {
		case locked && time.Now().After(lockDeadline):
			return fmt.Errorf("%w: after %s, %s. Then run the command again", ErrUnsafe, foreignLockPatience, refusal)
		case locked: // the replica that the other program stops gets the full time to return
			deadline = time.Now().Add(outagePatience)
			pause = foreignLockPause
		case outdated: // another step has stopped a replica since the probes, so repeat them
			continue
		case refusal == "":
			return nil
		case othersWorking: // running steps will finish, and may bring the missing replicas back
			deadline = time.Now().Add(outagePatience)
		case time.Now().After(deadline):
			return fmt.Errorf("%w: %s. Repair the unhealthy hosts (\"kubewright doctor\" shows why they fail), then "+
				"apply again", ErrUnsafe, refusal)
		}

		if refusal != lastMessage {
			lastMessage = refusal
			e.event(event.Event{Kind: event.StepWaiting, Host: step.Host, Step: step.Name, Message: refusal})
		}
		if !e.pause(ctx, pause) {
			return errInterrupted
		}
	}
	return nil
}

// survey probes all replicas of a service concurrently. A replica that cannot be probed counts as neither healthy nor
// down. If the replica to be stopped (outage.Instance) is down, the result also tells since when, which it carries over
// from the previous survey, and whether the plan had already found it down.
func (e *execution) survey(n *task, outage plan.Outage, previous survey) survey {
	ctx, cancel := context.WithTimeout(e.connecting, probeTimeout)
	defer cancel()

	result := survey{unhealthy: map[string]string{}}
	ownReplicaDown := false
	var mu sync.Mutex
	var probing sync.WaitGroup
	for _, instance := range append([]plan.Instance{outage.Instance}, outage.Others...) {
		probing.Go(func() {
			if why, answered := e.probe(ctx, instance); why != "" {
				mu.Lock()
				defer mu.Unlock()
				result.unhealthy[instance.Name] = why
				ownReplicaDown = ownReplicaDown || (answered && instance.Name == outage.Instance.Name)
			}
		})
	}

	probing.Wait()
	if !ownReplicaDown {
		return result
	}

	result.downSince = previous.downSince
	if result.downSince.IsZero() {
		result.downSince = time.Now()
	}
	// The plan records the failing probe in this step, or in a step whose service this one interrupts.
	relatedSteps := append([]*task{n}, n.affects...)
	result.expected = slices.ContainsFunc(relatedSteps, func(step *task) bool {
		return step.change != nil && step.change.Fails(outage.Instance.Probe)
	})
	return result
}

// probe returns why a service replica is unhealthy, or "" if it is healthy. It also reports whether the replica's host
// answered.
func (e *execution) probe(ctx context.Context, instance plan.Instance) (why string, answered bool) {
	if instance.Probe == nil {
		return "", true
	}

	h, err := e.o.Host(ctx, instance.Host)
	if err != nil {
		return err.Error(), false
	}
	unhealthy, err := h.Check(ctx, []resource.Probe{instance.Probe})
	if err != nil {
		_, lost := errors.AsType[*agent.LostError](err)
		return err.Error(), !lost && ctx.Err() == nil
	}
	return unhealthy[instance.Probe.ID().String()].Message, true
}

// service returns the state of a service. The caller holds the lock.
func (g *gate) service(name string) *service {
	if g.services[name] == nil {
		g.services[name] = &service{steps: map[*task]string{}, stopped: map[string]bool{}}
	}
	return g.services[name]
}

// inspect returns the number of stops of healthy replicas allowed so far and, if another replica of one of the services
// is being disrupted, the reason to wait. The result busy reports whether any step is working on another replica of
// these services.
func (g *gate) inspect(outages []plan.Outage) (generation int, why string, busy bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, o := range outages {
		s := g.service(o.Service)
		for _, instance := range s.steps {
			busy = busy || instance != o.Instance.Name
		}
		if s.holder != "" && s.holder != o.Instance.Name {
			why = fmt.Sprintf("%s is restarting on %s", o.Service, s.holder)
		}
	}
	return g.generation, why, busy
}

// enter allows a step to stop either all of the service replicas that it interrupts, or none. It returns the reason for
// a refusal, or reports that the probe results are outdated because another step has since been allowed to stop a
// replica.
func (g *gate) enter(n *task, generation int, outages []plan.Outage, surveys []survey) (refusal string, outdated bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if generation != g.generation {
		return "", true
	}

	stopsHealthy := make([]bool, len(outages))
	for i, o := range outages {
		stopsHealthy[i], refusal = g.service(o.Service).decide(o, surveys[i])
		if refusal != "" {
			return refusal, false
		}
	}

	for i, o := range outages {
		s := g.service(o.Service)
		s.steps[n] = o.Instance.Name
		if stopsHealthy[i] { // no other healthy replica may stop until this step has ended
			s.holder = o.Instance.Name
			s.stopped[o.Instance.Name] = true
			n.disrupts = true
			g.generation++
		}
	}
	n.admitted = true
	return "", false
}

// decide returns why the service cannot afford to lose a replica, or "" if it can. The result stopsHealthy is true if
// the stop is allowed and the replica may be healthy. Stopping a replica that is known to be down costs nothing.
func (s *service) decide(o plan.Outage, probed survey) (stopsHealthy bool, refusal string) {
	down := !probed.downSince.IsZero()
	if down && (probed.expected || s.stopped[o.Instance.Name]) {
		return false, ""
	}
	refusal = s.shortage(o, probed.unhealthy)
	// An unexpected failure counts only once it has lasted longer than a leader election.
	if refusal != "" && down && time.Since(probed.downSince) >= downAfter {
		return false, ""
	}
	return refusal == "", refusal
}

// shortage returns why too few of the service's other replicas are healthy, or "" if enough are.
func (s *service) shortage(o plan.Outage, unhealthy map[string]string) string {
	var missing []string
	for _, other := range o.Others {
		switch why := unhealthy[other.Name]; {
		case s.inProgress(other.Name):
			missing = append(missing, other.Name+": restarting")
		// This run may have broken that replica, so stop no other, however many are healthy.
		case why != "" && s.stopped[other.Name]:
			return fmt.Sprintf("%s has not recovered on %s since this run restarted it: %s", o.Service, other.Name, why)
		case why != "":
			missing = append(missing, other.Name+": "+why)
		}
	}

	if healthy := len(o.Others) - len(missing); healthy < o.Needed {
		return fmt.Sprintf("stopping it on %s requires %s to be healthy on %d other hosts, but it is healthy on %d (%s)", o.Instance.Name,
			o.Service, o.Needed, healthy, strings.Join(missing, "; "))
	}
	return ""
}

func (s *service) inProgress(instance string) bool {
	for _, name := range s.steps {
		if name == instance {
			return true
		}
	}
	return false
}

// leave records that a step has ended and no longer interrupts any replicated service.
func (g *gate) leave(n *task) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.services {
		delete(s.steps, n)
		if !s.inProgress(s.holder) {
			s.holder = ""
		}
	}
}
