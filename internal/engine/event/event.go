// Package event defines the events of a run. The terminal display, the JSON output and the journal all consume the same
// stream. The package does not depend on any producer or consumer.
package event

import (
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
)

// Kind is the type of an event.
type Kind string

// The kinds of events.
const (
	RunStarted     Kind = "run-started"
	RoundStarted   Kind = "round-started"   // a plan's steps start; Total is their number
	HostConnecting Kind = "host-connecting" // Message describes the progress of connecting to a host
	HostConnected  Kind = "host-connected"  // the host is connected
	HostFailed     Kind = "host-failed"     // the host cannot be used; other hosts continue
	HostLost       Kind = "host-lost"       // the connection was lost and is being reopened
	// HostWaiting reports a host that has been idle for a while. Step is its next step, and Message names what that
	// step waits for.
	HostWaiting      Kind = "host-waiting"
	LockWaiting      Kind = "lock-waiting"      // Message names the run that holds the lock
	LockTaken        Kind = "lock-taken"        // the run holds its locks
	StepWaiting      Kind = "step-waiting"      // Message explains what the step waits for
	StepStarted      Kind = "step-started"      // After names the prerequisite step that finished last
	ResourceStarted  Kind = "resource-started"  // work on a resource starts
	ResourceProgress Kind = "resource-progress" // Message describes the progress on a resource
	ResourceDone     Kind = "resource-done"     // a resource was changed
	StepDone         Kind = "step-done"         // a step succeeded
	StepFailed       Kind = "step-failed"       // a step failed; Error is the cause
	StepRetried      Kind = "step-retried"      // a step is retried; Message is the cause
	StepSkipped      Kind = "step-skipped"      // a step did not run; Message explains why
	Note             Kind = "note"              // a notice for the user
	Warning          Kind = "warning"           // Message describes a loss, a disruption or a problem
	RunInterrupted   Kind = "run-interrupted"   // running steps finish, and no new ones start
	RunDeclined      Kind = "run-declined"      // the user declined the plan; nothing was changed
	RunDone          Kind = "run-done"          // Error is empty if the run succeeded
)

// Event is one occurrence during a run.
type Event struct {
	Time time.Time `json:"time"`
	Kind Kind      `json:"kind"`
	Host string    `json:"host,omitempty"`
	Step string    `json:"step,omitempty"`
	// About is set if the step acts on a Node or on the cluster, for which Host only sends the requests.
	About stepname.About `json:"about,omitzero"`
	// Resource identifies a resource of the step, for example "file /etc/hosts".
	Resource string `json:"resource,omitempty"`
	// After names the prerequisite step that finished last, as a host name and a step name separated by a space.
	After   string `json:"after,omitempty"`
	Message string `json:"message,omitempty"`
	Error   string `json:"error,omitempty"`
	// Elapsed is the duration of the operation that finished.
	Elapsed time.Duration `json:"elapsed,omitempty"`
	// Planned marks a warning that is part of a plan. Text output shows the plan instead.
	Planned bool `json:"planned,omitempty"`
	// Skipped lists the workers that a finished run left out.
	Skipped facts.Skipped `json:"skipped,omitempty"`
	// Total is the number of steps in a round.
	Total int `json:"total,omitempty"`
	// Awaited names the services whose failing probes Message describes. Text output shows only this at first.
	Awaited string `json:"-"`
	// Summary, if not empty, is a short form of such a Message. Text output adds the rest only if the wait stalls.
	Summary string `json:"-"`
}

// Subject returns the host that the event is about. It is empty if the event concerns the whole cluster.
func (v Event) Subject() string { return v.About.Subject(v.Host) }

// Title names the event's step with its subject: "m1: kubelet", "drain m5" or "CoreDNS".
func (v Event) Title() string { return v.About.Title(v.Host, v.Step) }

// Sink receives events. It must be safe for concurrent use and must not block for long.
type Sink func(Event)
