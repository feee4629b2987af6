package run

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// bootPause is the time between attempts to reach a host that reboots.
const bootPause = time.Second

// loginPause replaces bootPause while the workstation cannot log in, because sshd penalizes frequent failed logins.
const loginPause = 10 * time.Second

// reboot applies a step that reboots its host, and returns the host once it has booted and is locked again. It never
// applies the step a second time by itself, because the outage checks would be out of date by then.
func (e *execution) reboot(ctx context.Context, h Host, n *task, r plan.Reboot, resumed Resumed) (Host, error) {
	err := h.Apply(ctx, *n.Step, e.progress(n))
	// The shutdown can end the call before the agent replies. The probe shows whether that is what happened.
	if _, lost := errors.AsType[*agent.LostError](err); err != nil && !lost && !errors.Is(err, context.Canceled) {
		return nil, err
	}

	e.event(event.Event{Kind: event.StepWaiting, Host: n.Host, Step: n.Name,
		Message: fmt.Sprintf("the host is rebooting (time limit %s)", r.Timeout)})
	unconfirmed := err != nil
	paused := false
	for deadline, pause := time.Now().Add(r.Timeout), bootPause; e.pause(ctx, pause); {
		h, why, err := e.checkBooted(n, r)
		if resumed(e.connecting) {
			deadline = time.Now().Add(r.Timeout)
			paused = true
			continue
		}

		// Another host's failure means that the run has lost its locks, for example with the workstation's network.
		login, _ := errors.AsType[*ssh.Error](why)
		unknown := login != nil && (ssh.FailedBeforeHost(login) || login.Host != n.Host)
		switch {
		case e.connecting.Err() != nil:
			return nil, errInterrupted
		case err != nil && h != nil && unconfirmed && paused: // the probe found that no reboot has started
			return nil, resource.TransientError{Err: errors.New("the request to reboot was lost with the network")}
		case err != nil || why == nil:
			return h, err
		case time.Now().After(deadline) && unknown:
			return nil, fmt.Errorf("it is unknown whether the host is back from its reboot: %v", why)
		case time.Now().After(deadline):
			return nil, fmt.Errorf("the host did not come back within %s of its reboot: %v", r.Timeout, why)
		case unknown && pause == bootPause:
			pause = loginPause
			e.event(event.Event{Kind: event.Note, Host: n.Host,
				Message: "the reboot continues when this workstation can log in again: " + why.Error()})
		}
	}
	return nil, errInterrupted
}

// checkBooted returns the host of a step, or the reason why it is not back yet. The result err means that waiting will
// not help.
func (e *execution) checkBooted(n *task, r plan.Reboot) (h Host, why, err error) {
	h, err = e.o.Host(e.connecting, n.Host)
	_, superseded := errors.AsType[*SupersededError](err)
	if _, busy := errors.AsType[*BusyError](err); busy || superseded || errors.Is(err, ErrOffline) {
		return nil, nil, err
	}
	if failure, ok := errors.AsType[*ssh.Error](err); ok {
		return nil, failure, nil // without the lost connection, which is expected
	}
	if err != nil {
		return nil, err, nil
	}

	unhealthy, err := h.Check(e.connecting, []resource.Probe{r.Booted})
	if err != nil && unhealthy == nil { // the call failed, not the probe
		return nil, err, nil
	}
	if message := unhealthy[r.Booted.ID().String()].Message; message != "" {
		why = errors.New(message)
	}
	return h, why, err
}

// showOutput emits a note for each line of a command's output.
func (e *execution) showOutput(n *task, output string) {
	for line := range strings.SplitSeq(output, "\n") {
		line = strings.Map(func(r rune) rune {
			if unicode.IsControl(r) {
				return ' '
			}
			return r
		}, line)
		e.event(event.Event{Kind: event.Note, Host: n.Host, Step: n.Name, Message: "| " + line})
	}
}
