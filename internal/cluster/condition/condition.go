// Package condition describes faults in a form that code can decide on. Probes and checks return conditions, and
// rollouts, status and doctor read them. The package does no I/O and depends on nothing else in Kubewright.
package condition

import (
	"fmt"
	"slices"
	"strings"
)

// Condition describes one fault. The zero value means that there is none.
type Condition struct {
	// Reason states what Kubewright observed.
	Reason Reason `json:"reason,omitempty"`
	// Cause states what led to the fault, if that is known. It usually classifies an error that the message quotes.
	Cause Reason `json:"cause,omitempty"`
	// Subject names what is faulty: "kubelet.service", "etcd", "Deployment kube-system/coredns".
	Subject string `json:"subject,omitempty"`
	// Peer names the other parties, if any, such as a node that is not reached or a webhook that rejects the subject.
	// Commas separate several names.
	Peer string `json:"peer,omitempty"`
	// Progress, if not 0, grows as the subject gets closer to health. A wait does not time out while it does.
	Progress int `json:"progress,omitempty"`
	// Crash is the subject's latest crash, if any. A wait ends early if the same crash keeps recurring.
	Crash Crash `json:"crash,omitzero"`
	// Message is for users. Code never matches it, so it can be reworded freely.
	Message string `json:"message,omitempty"`
	// Summary, if not empty, is a short form of Message without the causes, for the lines that show a wait's progress.
	Summary string `json:"summary,omitempty"`
}

// New returns a condition, and classifies any error of another program that the message quotes.
func New(reason Reason, subject, message string) Condition {
	return Condition{Reason: reason, Cause: CauseOf(message), Subject: subject, Message: message}
}

// Newf is like New with a formatted message.
func Newf(reason Reason, subject, format string, args ...any) Condition {
	return New(reason, subject, fmt.Sprintf(format, args...))
}

// Failed reports whether there is a fault.
func (c Condition) Failed() bool { return c != Condition{} }

// Is reports whether the condition's reason or cause is one of the given reasons.
func (c Condition) Is(reasons ...Reason) bool {
	return slices.Contains(reasons, c.Reason) || slices.Contains(reasons, c.Cause)
}

// Prefixed returns the condition with text before its message.
func (c Condition) Prefixed(text string) Condition {
	c.Message = text + c.Message
	return c
}

// WithPeers returns the condition with more peers. It skips empty and repeated names.
func (c Condition) WithPeers(names ...string) Condition {
	peers := c.Peers()
	for _, name := range names {
		if name != "" && !slices.Contains(peers, name) {
			peers = append(peers, name)
		}
	}
	c.Peer = strings.Join(peers, ",")
	return c
}

// Peers returns the names in Peer.
func (c Condition) Peers() []string {
	return strings.FieldsFunc(c.Peer, func(r rune) bool { return r == ',' })
}

// String returns the message.
func (c Condition) String() string { return c.Message }

// Set holds the conditions of the probes that fail, by the string form of each probe's ID.
type Set map[string]Condition
