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
// applies the step a second time by itself, because the outage checks would be out of date by then. The function
// resumed waits while the workstation's network is down, and reports whether the network has been down.
func (e *execution) reboot(ctx context.Context, h Host, step *task, r plan.Reboot, resumed Resumed) (Host, error) {
	err := h.Apply(ctx, *step.Step, e.progress(step))
	// The shutdown can end the call before the agent replies. The probe shows whether that is what happened.
	_, connectionLost := errors.AsType[*agent.LostError](err)
	mayBeShutdown := connectionLost || errors.Is(err, context.Canceled)
	if err != nil && !mayBeShutdown {
		return nil, err
	}

	e.event(event.Event{Kind: event.StepWaiting, Host: step.Host, Step: step.Name,
		Message: fmt.Sprintf("the host is rebooting (time limit %s)", r.Timeout)})
	requestUnconfirmed := err != nil
	networkWasDown := false
	deadline := time.Now().Add(r.Timeout)
	interval := bootPause
	for e.pause(ctx, interval) {
		h, notBack, err := e.checkBooted(step, r)
		if resumed(e.connecting) { // the workstation's network was down, so the time limit starts again
			deadline = time.Now().Add(r.Timeout)
			networkWasDown = true
			continue
		}

		// A login that fails before it reaches the host says nothing about the reboot. Neither does a failed login to
		// another host, which occurs when the run has lost its locks and tries to take them back.
		loginErr, _ := errors.AsType[*ssh.Error](notBack)
		stateUnknown := loginErr != nil && (ssh.FailedBeforeHost(loginErr) || loginErr.Host != step.Host)
		// checkBooted returns both a host and an error only if the probe has found that no reboot has started.
		neverStarted := err != nil && h != nil
		switch {
		case e.connecting.Err() != nil:
			return nil, errInterrupted
		case neverStarted && requestUnconfirmed && networkWasDown:
			return nil, resource.TransientError{Err: errors.New("the request to reboot was lost with the network")}
		case err != nil || notBack == nil: // waiting will not help, or the host is back
			return h, err
		case time.Now().After(deadline) && stateUnknown:
			return nil, fmt.Errorf("it is unknown whether the host is back from its reboot: %v", notBack)
		case time.Now().After(deadline):
			return nil, fmt.Errorf("the host did not come back within %s of its reboot: %v", r.Timeout, notBack)
		case stateUnknown && interval == bootPause: // the first such failure: slow down, and tell the user
			interval = loginPause
			e.event(event.Event{Kind: event.Note, Host: step.Host,
				Message: "the reboot continues when this workstation can log in again: " + notBack.Error()})
		}
	}
	return nil, errInterrupted
}

// checkBooted checks once whether the host of a step is back from its reboot. The result notBack explains why it is not
// back yet, and err means that waiting will not help. If both are nil, h is the booted and locked host.
func (e *execution) checkBooted(n *task, r plan.Reboot) (h Host, notBack, err error) {
	h, err = e.o.Host(e.connecting, n.Host)
	_, superseded := errors.AsType[*SupersededError](err)
	_, lockedByOtherRun := errors.AsType[*BusyError](err)
	if lockedByOtherRun || superseded || errors.Is(err, ErrOffline) {
		return nil, nil, err
	}
	if loginErr, ok := errors.AsType[*ssh.Error](err); ok {
		return nil, loginErr, nil // omit the wrapping error about the lost connection, which a reboot always causes
	}
	if err != nil {
		return nil, err, nil
	}

	// Check returns an error together with results if the probe has failed in a way that waiting cannot fix.
	unhealthy, err := h.Check(e.connecting, []resource.Probe{r.Booted})
	if err != nil && unhealthy == nil { // the call failed, not the probe
		return nil, err, nil
	}
	if message := unhealthy[r.Booted.ID().String()].Message; message != "" {
		notBack = errors.New(message)
	}
	return h, notBack, err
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
