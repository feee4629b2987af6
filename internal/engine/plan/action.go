package plan

import (
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// Action is one of Command, Reboot, Reset, Incomplete and Unavailable.
type Action interface{ action() }

// Command applies resources whose progress messages are the output of a user's command. Each line becomes a note.
type Command struct{}

// Reboot applies resources that reboot the host, so that its connection is expected to drop.
type Reboot struct {
	// Booted passes once the host has booted again. It returns an error if no reboot is under way.
	Booted resource.Probe
	// Timeout limits the wait for Booted.
	Timeout time.Duration
}

// Reset removes everything that Kubewright installed on the host. The step has no resources.
type Reset struct {
	// WithData also deletes etcd data that was not released, and resets the host whatever was observed on it. Only
	// "kubewright reset" sets it.
	WithData bool
}

// Incomplete does nothing. The step is a placeholder for steps of its host that could not be computed.
type Incomplete struct{}

// Unavailable fails. The step's resources could not be computed, for a reason that a blocking finding reports.
type Unavailable struct{}

func (Command) action()     {}
func (Reboot) action()      {}
func (Reset) action()       {}
func (Incomplete) action()  {}
func (Unavailable) action() {}

// Resets reports whether the step's action is Reset.
func (s Step) Resets() bool { return s.Action == Reset{} || s.Action == Reset{WithData: true} }

// Unavailable reports whether the step's action is Unavailable.
func (s Step) Unavailable() bool { return s.Action == Unavailable{} }

// preventsCleanup reports whether resources of the step's host could not be computed. Resources that no step mentions
// are then not known to be orphaned.
func (s Step) preventsCleanup() bool {
	return s.Action == Incomplete{} || (s.Unavailable() && s.Application == "")
}
