package facts

import "strings"

// Unreachable explains why a run has no connection to a host. Only Detail is always set.
type Unreachable struct {
	// Host is the name that starts the message. It is empty if the message starts otherwise, for example with the name
	// of a bastion that failed.
	Host string
	// Address is the address that was dialed. It is set only together with Host.
	Address string
	// Reason classifies an SSH failure, such as "login refused".
	Reason         string
	Detail, Remedy string
}

// NewUnreachable returns the Unreachable for a message that has no further structure. The message may start with the
// host's name and a colon.
func NewUnreachable(host, message string) Unreachable {
	if detail, named := strings.CutPrefix(message, host+": "); named {
		return Unreachable{Host: host, Detail: detail}
	}
	return Unreachable{Detail: message}
}

// String returns the whole message, such as "m1 (10.0.0.1:22): login refused: DETAIL. REMEDY".
func (u Unreachable) String() string {
	switch {
	case u.Host == "":
		return u.explanation()
	case u.Address == "":
		return u.Host + ": " + u.explanation()
	}
	return u.Host + " (" + u.Address + "): " + u.explanation()
}

// Cause returns the message for output that already names the host: "10.0.0.1:22: login refused: DETAIL. REMEDY".
func (u Unreachable) Cause() string {
	if u.Address == "" {
		return u.explanation()
	}
	return u.Address + ": " + u.explanation()
}

// WithoutRemedy returns u for output that shows the remedy in a place of its own.
func (u Unreachable) WithoutRemedy() Unreachable {
	u.Remedy = ""
	return u
}

func (u Unreachable) explanation() string {
	text := u.Detail
	if u.Reason != "" {
		text = u.Reason + ": " + text
	}
	if u.Remedy != "" {
		text += ". " + u.Remedy
	}
	return text
}

// UnreachableHosts holds the reason why each host is unreachable, by the host's name.
type UnreachableHosts map[string]Unreachable

// Has reports whether a host is unreachable.
func (all UnreachableHosts) Has(host string) bool {
	_, unreachable := all[host]
	return unreachable
}

// WithoutRemedies returns a copy in which no reason has a remedy.
func (all UnreachableHosts) WithoutRemedies() UnreachableHosts {
	causes := make(UnreachableHosts, len(all))
	for host, why := range all {
		causes[host] = why.WithoutRemedy()
	}
	return causes
}

// Messages returns the whole message for each host, in a new map that is never nil.
func (all UnreachableHosts) Messages() map[string]string {
	messages := make(map[string]string, len(all))
	for host, why := range all {
		messages[host] = why.String()
	}
	return messages
}
