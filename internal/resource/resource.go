// Package resource defines resources: units of desired state on a host or in a cluster's API. A resource observes the
// actual state, describes the difference in terms that users understand, applies the change, and can undo it. The
// subpackages contain the kinds of resources, grouped by subject. Resources run in the agent on a host and act through
// an Env. They know nothing about clusters, host names, ordering or connections.
package resource

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// ID identifies a resource. It is unique on a host.
type ID struct {
	Kind string `json:"kind"` // "file"
	Name string `json:"name"` // "/etc/hosts"
}

// String returns the form for keys, records and JSON. Text for users takes kinds.Display instead.
func (id ID) String() string { return id.Kind + " " + id.Name }

// ParseID returns the ID whose string form is s.
func ParseID(s string) ID {
	kind, name, _ := strings.Cut(s, " ")
	return ID{Kind: kind, Name: name}
}

// Resource is one piece of a host's desired state, described by its exported fields. The fields are sent to the agent
// as JSON, except for content, which is referenced by digest.
type Resource interface {
	ID() ID
	// Observe reads the actual state and never writes. An error means that the state is unknown, not that it is absent.
	Observe(ctx context.Context, env *Env) (Observed, error)
	// Diff returns the changes that Apply would make, or none if o matches the desired state. It has no side effects,
	// and its result contains no secrets.
	Diff(o Observed) []Change
	// Apply establishes the desired state. The argument before is a fresh observation that differs from the desired
	// state and is not blocked. Apply must be safe to interrupt at any point and to run again afterwards.
	Apply(ctx context.Context, env *Env, before Observed) error
}

// Ensure applies a resource if it differs from its desired state.
func Ensure(ctx context.Context, env *Env, r Resource) error {
	before, err := r.Observe(ctx, env)
	switch {
	case err != nil:
		return err
	case before.Blocked != "":
		return before.Refusal()
	case len(r.Diff(before)) == 0:
		return nil
	}
	return r.Apply(ctx, env, before)
}

// Undoer is a resource whose changes can be reverted. Resources that only stop or start something, and resources that
// belong to the cluster, do not implement it.
type Undoer interface {
	// Undo restores the state that was observed before the first Apply. It does nothing if that state already holds.
	Undo(ctx context.Context, env *Env, previous Observed) error
}

// Keeper is a resource that replaces files whose original content must be saved. Undo reads it with Env.Kept.
type Keeper interface {
	// Keeps returns the paths of the files to save.
	Keeps() []string
}

// Filler is a resource, such as a directory, that running programs fill with data. It must be emptied even if it
// already existed and was never changed.
type Filler interface {
	// Empty removes what was added since the observation before the first Apply.
	Empty(ctx context.Context, env *Env, previous Observed) error
}

// Downstream is a RiskRestart resource whose process keeps what it read at its start, from files or services that
// earlier steps on its host change. Its restart can be observed only after those steps have run, so the plan predicts
// it.
type Downstream interface {
	// Upstream returns the unit or manifest that defines the process, and the resources that write the files or
	// restart the services.
	Upstream() (process ID, sources []ID)
}

// Bounded is a resource that finds the objects to delete by observing them, and may find more than the plan showed.
type Bounded interface {
	// Bound returns a copy that makes no deletions other than those among the planned changes.
	Bound(planned []Change) Resource
}

// Configurable is a resource that can name the setting behind a property that was changed manually.
type Configurable interface {
	// HowToKeep completes the sentence "To keep it, " for a Change.What.
	HowToKeep(what string) string
}

// Remembered reports whether a host records a resource, either to undo it or to apply it again when one of its inputs
// is removed.
func Remembered(r Resource) bool {
	_, undone := r.(Undoer)
	_, triggered := r.(Triggered)
	return undone || triggered
}

// Rechecked is a resource whose Observe does not suit a comparison with the host's record between runs, because it
// depends on the API or on the release of Kubewright, or reports differences that end by themselves.
type Rechecked interface {
	// Recheck is like Observe, but leaves out such differences. Its result is valid only for Diff.
	Recheck(ctx context.Context, env *Env) (Observed, error)
}

// Triggered is a resource that must be applied again for changes to other resources to take effect, such as a unit that
// reads a file at startup.
type Triggered interface {
	// TriggeredBy returns the resources of the same step whose changes trigger this resource.
	TriggeredBy() []ID
	// Trigger returns the change that a trigger causes, such as a restart. It has no side effects.
	Trigger(o Observed, by []ID) Change
	// Fire is like Apply, and also makes the changes to the resources in by take effect.
	Fire(ctx context.Context, env *Env, by []ID) error
	// Ran reports whether the resource was running when it was observed before the first Apply. A zero Observed means
	// that it was already in the desired state.
	Ran(previous Observed) bool
	// Refire makes a running resource pick up its current inputs, for example by restarting. The agent calls it when it
	// removes the resource, if the resource has triggers and Ran reports true.
	Refire(ctx context.Context, env *Env) error
}

// State tells whether an observed resource exists.
type State string

// States of an observed resource.
const (
	Present State = "present"
	Absent  State = "absent"
	Unknown State = "unknown" // the observation failed; see Reason
)

// Observed is the actual state of a resource.
type Observed struct {
	State State `json:"state"`
	// Reason explains the state Unknown.
	Reason string `json:"reason,omitempty"`
	// Values are the observed properties, under names that each kind of resource defines. They contain no secrets.
	Values map[string]string `json:"values,omitempty"`
	// Details holds lists and records, in a type that each kind of resource defines (see WithDetails). It contains no
	// secrets. Remembered resources use only Values, because hosts store their observations for other releases to read.
	Details json.RawMessage `json:"details,omitempty"`
	// Text is the content, if users may see it and it is text of at most MaxText bytes.
	Text string `json:"text,omitempty"`
	// Note is information that needs no action, such as a parameter that this kernel cannot set and why that is
	// harmless.
	Note string `json:"note,omitempty"`
	// Warning describes a problem that only the user can fix. Remedy describes the fix.
	Warning string `json:"warning,omitempty"`
	Remedy  string `json:"remedy,omitempty"`
	// Blocked explains why the resource cannot be applied on this host, and what to do. Apply is not called.
	Blocked string `json:"blocked,omitempty"`
	// Temporary is set if the cause of Blocked may end by itself. A step that has already started then retries.
	Temporary bool `json:"temporary,omitempty"`
	// Pending lists the triggering resources that changed after this resource was last applied.
	Pending []ID `json:"pending,omitempty"`
}

// PresentIf returns the observation of a resource that is either present or absent, and has no other properties.
func PresentIf(present bool) Observed {
	if present {
		return Observed{State: Present}
	}
	return Observed{State: Absent}
}

// Refusal returns the error for a blocked resource, or nil if it is not blocked.
func (o Observed) Refusal() error {
	switch {
	case o.Blocked == "":
		return nil
	case o.Temporary:
		return TransientError{Err: errors.New(o.Blocked)}
	}
	return BlockedError{o.Blocked}
}

// MaxText is the size limit in bytes for text that is shown to users.
const MaxText = 64 << 10

// Value returns an observed property, or "" if it was not observed.
func (o Observed) Value(name string) string { return o.Values[name] }

// BlockedError reports that a resource cannot be applied on this host. Retrying at once does not help.
type BlockedError struct{ Reason string }

func (e BlockedError) Error() string { return e.Reason }

// TransientError is a failure that may resolve by itself, such as a lock held by another program.
type TransientError struct{ Err error }

func (e TransientError) Error() string { return e.Err.Error() }

func (e TransientError) Unwrap() error { return e.Err }

// Probe is a health check. Like a resource, it is sent to the agent as JSON.
type Probe interface {
	// ID identifies the check: {"answers", "containerd"}.
	ID() ID
	// Check returns the fault that keeps the subject from being healthy, or the zero condition. An error means that
	// waiting will not help; a condition that accompanies it classifies the error.
	Check(ctx context.Context, env *Env) (condition.Condition, error)
	// Escalation returns the response to a condition that Check reported, which is zero if the probe has not failed
	// yet. It runs on the workstation and has no side effects, so fields that only it reads are tagged `json:"-"`.
	Escalation(condition.Condition) Escalation
}

// Follower is a probe that cannot succeed until a certain resource is in its desired state. While that resource has
// pending changes, the probe does not show whether the running version is healthy.
type Follower interface {
	// Follows returns the ID of that resource.
	Follows() ID
}

// CustomResourceProbe is a probe that may also check custom resources, for which it reports condition.Unreconciled.
type CustomResourceProbe interface {
	// WithoutCustomResources returns a probe that makes only the other checks.
	WithoutCustomResources() Probe
}

// Slow is a probe that may need more than the default timeout to succeed.
type Slow interface {
	// Takes returns the probe's timeout. It applies only if it exceeds the default.
	Takes() time.Duration
}

// SelfVerifying is a resource whose Apply waits for its own result, which a new observation could not recognize.
type SelfVerifying interface {
	// VerifiesItself reports whether a successful Apply needs no further proof.
	VerifiesItself() bool
}

// Explained is a resource that can explain why it still differs after it was applied.
type Explained interface {
	// WhyNot returns the explanation, or "" if none is known.
	WhyNot(ctx context.Context, env *Env) string
}
