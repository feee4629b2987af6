package run

import (
	"errors"
	"fmt"

	"github.com/kubewright/kubewright/internal/cluster/stepname"
)

// ErrUnknown is the error of a step that did not start because one of its resources could not be observed.
var ErrUnknown = errors.New("current state is unknown")

// BlockedForNowError is the error of a step that is blocked by a fault that other steps may repair, such as an
// admission webhook whose node is down.
type BlockedForNowError struct{ error }

func (e BlockedForNowError) Unwrap() error { return e.error }

// ErrHostLost is the error of a step that waits for a host with which the run has lost contact.
var ErrHostLost = errors.New("became unreachable")

// ErrHostSkipped is the error of a request to a worker that the run leaves out.
var ErrHostSkipped = errors.New("this run skips the host")

// errStillUnhealthy is the error of a step whose probes did not pass in time.
var errStillUnhealthy = errors.New("the configuration is applied, but still unhealthy")

// errInterrupted is the error of a step that still had work left when the run was interrupted.
var errInterrupted = errors.New("interrupted")

// becauseError is the error of a skipped step. It refers to the prerequisite step that caused the skip: either a failed
// step, whose error was already reported, or another skipped step.
type becauseError struct{ failed *task }

func (b *becauseError) Error() string {
	name := stepname.Display(b.failed.Name)
	onHost := b.failed.About().On(b.failed.Host)
	switch {
	case b.failed.reportedByPlan, b.failed.state == skipped:
		return b.failed.err.Error()
	case errors.Is(b.failed.err, ErrUnknown):
		return fmt.Sprintf("step %q could not be observed%s", name, onHost)
	}
	return fmt.Sprintf("step %q failed%s", name, onHost)
}

func (b *becauseError) Unwrap() error { return b.failed.err }

// hostLostError is the error of a step that waits for a host with which the run has lost contact.
type hostLostError struct{ host string }

func (g *hostLostError) Error() string { return g.host + " " + ErrHostLost.Error() }

func (g *hostLostError) Unwrap() error { return ErrHostLost }
