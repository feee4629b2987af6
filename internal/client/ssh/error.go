package ssh

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Reason classifies a connection failure.
type Reason string

// The reasons for a connection failure.
const (
	Unreachable Reason = "unreachable" // no response, or not from sshd
	// HostKeyUnknown means that the host is new and its key has not been accepted.
	HostKeyUnknown Reason = "host key unknown"
	HostKeyChanged Reason = "host key changed" // the key differs from the known one, or is revoked
	LoginRefused   Reason = "login refused"
	Misconfigured  Reason = "misconfigured" // an error in the local configuration
	// WorkstationFailed means that ssh-agent did not sign, or that a key is missing or has expired.
	WorkstationFailed Reason = "the login failed on this workstation"
)

// Error describes a connection failure and its remedy.
type Error struct {
	Host, Address string
	Reason        Reason
	Err           error
	Remedy        string

	takesPassword bool // the host refused all keys but offers password authentication
	beforeHost    bool // a bastion or a ProxyCommand failed
}

// FailedBeforeHost reports whether a connection failed on the workstation, in a ProxyCommand or at a bastion. Such a
// failure says nothing about the host.
func FailedBeforeHost(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.Reason == WorkstationFailed || e.Reason == Misconfigured || e.beforeHost)
}

func (r *route) newError(reason Reason, err error, fix string) *Error {
	return &Error{Host: r.name, Address: r.address, Reason: reason, Err: err, Remedy: fix, beforeHost: r.isBastion}
}

func (e *Error) Error() string { return e.parts().String() }

// parts returns the parts of the message. It omits an address that the host's name already shows.
func (e *Error) parts() facts.Unreachable {
	u := facts.Unreachable{Host: e.Host, Reason: string(e.Reason), Detail: fmt.Sprint(e.Err), Remedy: e.Remedy}
	if !strings.HasPrefix(e.Host, e.Address) {
		u.Address = e.Address
	}
	return u
}

// WhyUnreachable converts any error of a connection to a host. The result's String method returns the error's text.
func WhyUnreachable(host string, err error) facts.Unreachable {
	// The name of a bastion, and the text that a wrapping error adds, are part of the cause.
	if e, ok := errors.AsType[*Error](err); ok && e.Host == host && e.Error() == err.Error() {
		return e.parts()
	}
	return facts.NewUnreachable(host, err.Error())
}

func (e *Error) Unwrap() error { return e.Err }
