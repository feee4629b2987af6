package plan

import (
	"encoding/json"

	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// Severity ranks a finding.
type Severity string

// The severities. An informational finding has none.
const (
	SeverityError   Severity = "wrong"
	SeverityWarning Severity = "warning"
)

// Finding is a problem or an observation about a host or the cluster. "status" and "doctor" print it unchanged, and
// "check" adds the measured value. In a plan, it also states the effect on the planned change.
type Finding struct {
	Severity Severity       `json:"severity,omitempty"` // set by Finding.Judged for a plan's findings
	Kind     condition.Kind `json:"kind,omitempty"`     // derived from Reason
	Host     string         `json:"host,omitempty"`     // empty if the finding concerns the whole cluster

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

	// OnlyWithNewImages marks a finding that Make drops unless the plan gives a workload a new image.
	OnlyWithNewImages bool `json:"-"`

	// Blocks, if true, prevents the plan from changing the host, or from changing anything if the finding concerns the
	// whole cluster.
	Blocks bool `json:"blocks,omitempty"`
	// Warning marks a warning about a destructive change in the plan itself. The message states what is or may be lost.
	Warning bool `json:"careful,omitempty"`
	// Loss states what is lost if a blocking finding is overridden with --allow, as a sentence without a final period.
	// It is empty if the finding cannot be overridden, which is the usual case: the steps could not succeed, or their
	// effect is unknown.
	Loss string `json:"loss,omitempty"`
}

// Findings lists the findings of a plan.
type Findings []Finding

// MarshalJSON gives every finding its reason and kind.
func (list Findings) MarshalJSON() ([]byte, error) {
	classified := make([]Finding, len(list))
	for i, f := range list {
		classified[i] = f.Classified()
	}
	return json.Marshal(classified)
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

// Classified returns the finding with its kind, and with a general reason if it has no specific one.
func (f Finding) Classified() Finding {
	switch {
	case f.Reason != "":
		f.Kind = condition.KindOf(f.Reason)
	case f.Blocks:
		f.Reason = condition.Blocked
	case f.Warning:
		f.Reason = condition.Risky
	default:
		f.Reason = condition.Advisory
	}
	return f
}

// WithSeverity converts a plan's finding into a finding about the cluster's health: an error if it blocks, and a
// warning if it has a remedy.
func (f Finding) WithSeverity() Finding {
	f = f.Classified()
	switch {
	case f.Severity != "": // keep the severity that is already set
	case f.Blocks:
		f.Severity = SeverityError
	case f.Remedy != "":
		f.Severity = SeverityWarning
	}

	// These fields describe the effect on a plan, and mean nothing without one.
	f.Blocks = false
	f.Warning = false
	f.Loss = ""
	return f
}

// Override turns a blocking finding into a warning, as --allow does, if the finding states what would be lost. It
// returns other findings unchanged.
func (f Finding) Override() Finding {
	if f.Blocks && f.Loss != "" {
		f.Blocks = false
		f.Warning = true
		f.Remedy = ""
	}
	return f
}

// Overridden reports whether the finding would block the plan without --allow.
func (f Finding) Overridden() bool { return f.Warning && f.Loss != "" }

// Harmless reports whether the finding is purely informational: it neither blocks nor warns, and has no remedy.
func (f Finding) Harmless() bool { return !f.Blocks && !f.Warning && f.Remedy == "" }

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
	case f.Blocks && f.Loss != "":
		s += ". \"kubewright apply " + f.Reason.Flag() + "\" overrides this: " + f.Loss
	}
	return s
}
