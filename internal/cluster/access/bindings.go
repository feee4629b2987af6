package access

import (
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Binding is a role binding that is named after a credential.
type Binding struct {
	ID string `json:"id"`
	// Namespace is empty for a ClusterRoleBinding.
	Namespace string `json:"namespace,omitempty"`
	// Record is the copy of the record that Kubewright put on the binding, or nil if it has none. Its holder may have
	// edited it, so it counts only if no host has the record, and never grants anything.
	Record *Credential `json:"record,omitempty"`
}

// Unrecorded returns the credentials that only their bindings describe, because the hosts with their records are gone.
func Unrecorded(records []Credential, bindings []Binding) []Credential {
	recorded := indexByID(records)
	var found []Credential
	for _, b := range bindings {
		if _, known := recorded[b.ID]; !known && b.Record != nil {
			found = append(found, *b.Record)
		}
	}
	return Merge(found)
}

// Obsolete returns the bindings of revoked and expired credentials. It omits a binding that no record describes,
// because nothing proves that Kubewright created it.
func Obsolete(records []Credential, bindings []Binding, now time.Time) []Binding {
	all := indexByID(slices.Concat(records, Unrecorded(records, bindings)))
	return lists.Filter(bindings, func(b Binding) bool {
		c, known := all[b.ID]
		return known && (c.IsRevoked() || c.ExpiredAt(now))
	})
}

// backupMargin covers the time between creating a binding and taking a backup, as two clocks measure it.
const backupMargin = time.Minute

// IssuedSince returns the valid credentials that a backup of the given time lacks, because they were issued later.
func IssuedSince(records []Credential, bindings []Binding, backup, now time.Time) []Credential {
	bound := boundIDs(bindings)
	return lists.Filter(records, func(c Credential) bool {
		valid := c.Revocable() && !c.IsRevoked() && !c.ExpiredAt(now)
		return valid && !bound[c.ID] && c.Issued.After(backup.Add(-backupMargin))
	})
}

// State tells whether a credential works.
type State string

// The states.
const (
	Active   State = "active"
	Revoked  State = "revoked"
	Revoking State = "revoking" // revoked, but a binding still exists
	Unbound  State = "unbound"  // not revoked, but its bindings were deleted
	Rotated  State = "rotated"  // the cluster no longer trusts its CA
	Unknown  State = "unknown"  // the bindings cannot be read
)

// Listed is a credential as users see it.
type Listed struct {
	Credential
	CanRevoke bool  `json:"revocable"`
	State     State `json:"state"`
}

// Observation holds what is known about a cluster's credentials.
type Observation struct {
	Records []Credential
	// Bindings is valid only if BindingsKnown is true.
	Bindings      []Binding
	BindingsKnown bool
	// RetiredCAs holds the digests of the CAs that the cluster no longer trusts.
	RetiredCAs []string
	Now        time.Time
}

// List returns the credentials that have not expired, oldest first. It never returns nil.
func (o Observation) List() []Listed {
	bound := boundIDs(o.Bindings)
	list := []Listed{}
	for _, c := range Merge(o.Records, Unrecorded(o.Records, o.Bindings)) {
		if !c.ExpiredAt(o.Now) {
			list = append(list, Listed{Credential: c, CanRevoke: c.Revocable(), State: o.state(c, bound[c.ID])})
		}
	}
	return list
}

func (o Observation) state(c Credential, bound bool) State {
	switch {
	case slices.Contains(o.RetiredCAs, c.CA):
		return Rotated
	case !c.Revocable():
		return Active
	case !o.BindingsKnown:
		return Unknown
	case c.IsRevoked() && bound:
		return Revoking
	case c.IsRevoked():
		return Revoked
	case !bound:
		return Unbound
	}
	return Active
}

func indexByID(credentials []Credential) map[string]Credential {
	index := map[string]Credential{}
	for _, c := range credentials {
		index[c.ID] = c
	}
	return index
}

func boundIDs(bindings []Binding) map[string]bool {
	bound := map[string]bool{}
	for _, b := range bindings {
		bound[b.ID] = true
	}
	return bound
}
