package plan

import (
	"cmp"
	"encoding/json"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// Severity ranks a finding, and decides its effect on a plan and on the cluster's health.
type Severity string

// The severities, the least serious first.
const (
	// Note has no effect. Status reports a note with a remedy as a warning.
	Note Severity = ""
	// Warning needs the user's attention, but leaves the cluster healthy.
	Warning Severity = "warning"
	// Risky warns about a destructive change in the plan itself. The message states what is or may be lost.
	Risky Severity = "risky"
	// Error makes the cluster unhealthy. In a plan, it blocks the changes of its application or host, or else all
	// changes, unless the user overrides it; see Finding.Override.
	Error Severity = "wrong"
)

// ErrorIf returns Error for a finding that blocks, and otherwise Note.
func ErrorIf(blocks bool) Severity {
	if blocks {
		return Error
	}
	return Note
}

// ErrorOrRisky returns Error for a finding that blocks, and otherwise Risky.
func ErrorOrRisky(blocks bool) Severity { return cmp.Or(ErrorIf(blocks), Risky) }

// Finding is a problem or an observation about a host or the cluster. The plan, "check", "status", "doctor" and the
// dashboard all show this type.
type Finding struct {
	Severity Severity       `json:"severity,omitempty"`
	Kind     condition.Kind `json:"kind,omitempty"` // derived from Reason
	Host     string         `json:"host,omitempty"` // empty if the finding concerns the whole cluster

	// These fields are those of condition.Condition. With a Loss, the reason is one of condition.Allowable.
	Reason  condition.Reason `json:"reason,omitempty"`
	Cause   condition.Reason `json:"cause,omitempty"`
	Subject string           `json:"subject,omitempty"`
	Peer    string           `json:"peer,omitempty"`
	Message string           `json:"message,omitempty"`
	// Brief, if set, replaces the host and the message in the text of status.
	Brief string `json:"-"`

	Remedy string `json:"remedy,omitempty"`
	// Application names the user's application that the finding concerns, if any. Such a finding blocks only the
	// steps of that entry.
	Application string `json:"application,omitempty"`

	Standing Standing `json:"-"`
	// OnlyWithNewImages marks a finding that Make drops unless the plan gives a workload a new image.
	OnlyWithNewImages bool `json:"-"`
	// Loss states what is lost if a blocking finding is overridden with --allow, as a sentence without a final period.
	// It is empty if the finding cannot be overridden, which is the usual case: the steps could not succeed, or their
	// effect is unknown.
	Loss string `json:"-"`
}

// Blocks reports whether the finding keeps a plan from running.
func (f Finding) Blocks() bool { return f.Severity == Error }

// Findings lists the findings of a plan.
type Findings []Finding

// encodedFinding is a finding in the JSON of a plan, which states its effect instead of its severity.
type encodedFinding struct {
	Finding
	Careful bool   `json:"careful,omitempty"`
	Loss    string `json:"loss,omitempty"`
	Blocks  bool   `json:"blocks"`
}

// MarshalJSON gives every finding its reason, kind and effect.
func (list Findings) MarshalJSON() ([]byte, error) {
	encoded := make([]encodedFinding, len(list))
	for i, f := range list {
		encoded[i] = encodedFinding{Finding: f.classified(), Careful: f.Severity == Risky, Blocks: f.Blocks()}
		encoded[i].Loss = f.Loss
		encoded[i].Severity = Note
	}
	return json.Marshal(encoded)
}

// UnmarshalJSON reads what MarshalJSON wrote.
func (list *Findings) UnmarshalJSON(content []byte) error {
	var encoded []encodedFinding
	err := json.Unmarshal(content, &encoded)
	*list = lists.Map(encoded, func(e encodedFinding) Finding {
		e.Finding.Loss = e.Loss
		if e.Blocks || e.Careful {
			e.Severity = ErrorOrRisky(e.Blocks)
		}
		return e.Finding
	})
	return err
}

// NewFinding returns the finding that reports a condition.
func NewFinding(severity Severity, host string, c condition.Condition, remedy string) Finding {
	return Finding{Severity: severity, Kind: condition.KindOf(c.Reason), Host: host, Reason: c.Reason, Cause: c.Cause,
		Subject: c.Subject, Peer: c.Peer, Message: c.Message, Remedy: remedy}
}

// Condition returns the condition that the finding reports.
func (f Finding) Condition() condition.Condition {
	return condition.Condition{Reason: f.Reason, Cause: f.Cause, Subject: f.Subject, Peer: f.Peer, Message: f.Message}
}

// Is reports whether the finding's reason or cause is one of the given reasons.
func (f Finding) Is(reasons ...condition.Reason) bool { return f.Condition().Is(reasons...) }

// classified returns the finding with its kind, and with a general reason if it has no specific one.
func (f Finding) classified() Finding {
	switch {
	case f.Reason != "":
		f.Kind = condition.KindOf(f.Reason)
	case f.Blocks():
		f.Reason = condition.Blocked
	case f.Severity == Risky:
		f.Reason = condition.Risky
	default:
		f.Reason = condition.Advisory
	}
	return f
}

// ForStatus converts a plan's finding into a finding about the cluster's health: an error if it blocks, and a warning
// if it has a remedy.
func (f Finding) ForStatus() Finding {
	f = f.classified()
	f.Loss = "" // there is no plan whose refusal could be overridden
	switch {
	case f.Severity == Error || f.Severity == Warning:
	case f.Remedy != "":
		f.Severity = Warning
	default:
		f.Severity = Note
	}
	return f
}

// Overridable reports whether the finding blocks, but states what is lost if the user overrides it. The flag for that
// follows from the reason; see condition.Allowed.
func (f Finding) Overridable() bool { return f.Blocks() && f.Loss != "" }

// Override lowers the severity of an overridable finding, as --allow does. It returns other findings unchanged.
func (f Finding) Override() Finding {
	if f.Overridable() {
		f.Severity = Risky
		f.Remedy = ""
	}
	return f
}

// Overridden reports whether the finding would block the plan without --allow.
func (f Finding) Overridden() bool { return f.Severity == Risky && f.Loss != "" }

// Harmless reports whether the finding is purely informational: it neither blocks nor warns, and has no remedy.
func (f Finding) Harmless() bool { return f.Severity == Note && f.Remedy == "" }

// String formats the finding as "host: message. remedy". If the finding can be overridden, the flag for that and the
// loss follow.
func (f Finding) String() string {
	s := f.Message
	if f.Host != "" {
		s = f.Host + ": " + s
	}
	if f.Remedy != "" {
		s += ". " + f.Remedy
	}

	switch {
	case f.Overridden():
		s += ". Overridden (" + f.Reason.Flag() + "): " + f.Loss
	case f.Overridable():
		s += ". \"kubewright apply " + f.Reason.Flag() + "\" overrides this: " + f.Loss
	}
	return s
}
