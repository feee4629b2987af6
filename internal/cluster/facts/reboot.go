package facts

import (
	"cmp"
	"time"
)

// Reboot describes whether a host needs a reboot, and the progress of a reboot that the user requested.
type Reboot struct {
	// Needed reports whether installed OS updates take effect only after a reboot.
	Needed bool `json:"needed,omitempty"`
	// UnderWay reports whether Kubewright is shutting the host down (see RebootingFile).
	UnderWay bool `json:"underWay,omitempty"`
	// Request is the last request that the host knows of, or nil. Only control plane and etcd hosts store one.
	Request *RebootRequest `json:"request,omitempty"`
	// Command describes the last command that succeeded on the host before a reboot.
	Command RebootCommand `json:"command,omitzero"`
}

// RebootScope tells how the hosts of a reboot were selected.
type RebootScope string

// The scopes. RebootAll and RebootNeeded are also the names of their flags.
const (
	RebootNamed  RebootScope = "named"
	RebootAll    RebootScope = "all"
	RebootNeeded RebootScope = "needed"
)

// RebootRequest records a run of "kubewright node reboot". It is written before the first change.
type RebootRequest struct {
	// ID is the ID of the run that made the request, and Serial is higher than that of all earlier requests.
	ID     string `json:"id"`
	Serial int    `json:"serial"`
	// Closed marks a request that has finished or was canceled. The record stays, without its hosts, so that it
	// outranks the copy on a host that was unreachable at that time.
	Closed bool        `json:"closed,omitempty"`
	Scope  RebootScope `json:"scope,omitempty"`
	// Hosts holds the boot ID of each host at the time of the request.
	Hosts map[string]string `json:"hosts,omitempty"`
	// Runs reports whether a command runs before each reboot. The command is not stored, because it may hold secrets.
	Runs bool `json:"runs,omitempty"`
}

// Supersedes reports whether r is more recent than another record.
func (r RebootRequest) Supersedes(other RebootRequest) bool {
	if r.ID == other.ID {
		return r.Closed
	}
	return cmp.Or(cmp.Compare(r.Serial, other.Serial), cmp.Compare(r.ID, other.ID)) > 0
}

// Includes reports whether a host is part of the request, which may be nil.
func (r *RebootRequest) Includes(host string) bool {
	if r == nil {
		return false
	}
	_, listed := r.Hosts[host]
	return listed
}

// Rebooted reports whether a host of the request has rebooted. If the request has a command, only a reboot after that
// command counts.
func (r RebootRequest) Rebooted(name string, h Host) bool {
	if r.Runs {
		return h.Reboot.Command.Request == r.ID && h.Reboot.Command.BootID != h.BootID
	}
	return r.Hosts[name] != h.BootID
}

// RebootCommand identifies a run of the user's command on a host.
type RebootCommand struct {
	// Request is the ID of the RebootRequest.
	Request string `json:"request"`
	// Digest is the digest of the command.
	Digest string `json:"digest"`
	// BootID identifies the boot during which the command ran.
	BootID string `json:"bootID"`
}

// RebootRequestFile and RebootCommandFile hold the JSON forms of RebootRequest and RebootCommand.
const (
	RebootRequestFile = "/var/lib/kubewright/reboot-request.json"
	RebootCommandFile = "/var/lib/kubewright/reboot-command.json"
)

// RebootingFile is written when Kubewright starts to shut a host down, and disappears with the reboot.
const RebootingFile = "/run/kubewright-rebooting"

// ShutdownTime is the age at which RebootingFile expires. A host that is still up by then has ignored the request.
const ShutdownTime = 10 * time.Minute
