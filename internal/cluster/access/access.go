// Package access models the credentials that "kubewright kubeconfig" issues. It does no I/O.
//
// Kubernetes cannot revoke a certificate, but it can delete a role binding. So each certificate has a group of its own,
// and gets its permissions from bindings for that group. The records of credentials are kept on the control plane
// nodes, outside etcd and backups, so that a restore does not undo a revocation.
package access

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/random"
)

// Prefix starts the name of each credential's group and bindings.
const Prefix = "kubewright:credential:"

// AdminRole is the ClusterRole that allows everything.
const AdminRole = "cluster-admin"

// MaxCredentials limits the number of credentials that have not expired.
const MaxCredentials = 10_000

const idBytes = 8

// NewID returns a random credential ID.
func NewID() string { return random.Hex(idBytes) }

// ParseName returns the credential ID in the name of a group or binding, and reports whether the name has one.
func ParseName(name string) (id string, ok bool) {
	id, hasPrefix := strings.CutPrefix(name, Prefix)
	return id, hasPrefix && isID(id)
}

func isID(text string) bool {
	return len(text) == 2*idBytes && strings.Trim(text, "0123456789abcdef") == ""
}

// Credential is the record of one certificate. It holds no secret. Its JSON form is stored, so fields may only be
// added.
type Credential struct {
	ID   string `json:"id"`
	User string `json:"user"`
	// Role is granted in Namespaces, or in the whole cluster if there are none. It is empty if Groups is set.
	Role       string   `json:"role,omitempty"`
	Namespaces []string `json:"namespaces,omitempty"`
	// Groups holds the groups that the user chose instead of a role. Their bindings are not Kubewright's.
	Groups []string `json:"groups,omitempty"`

	Issued   time.Time `json:"issued"`
	IssuedBy string    `json:"issuedBy"`
	Expires  time.Time `json:"expires"`
	// CA is the digest of the CA that signed the certificate, if that is known.
	CA string `json:"ca,omitempty"`

	// Revoked is zero unless the credential was revoked.
	Revoked   time.Time `json:"revoked,omitzero"`
	RevokedBy string    `json:"revokedBy,omitempty"`
}

// Name returns the name of the credential's group and bindings.
func (c Credential) Name() string { return Prefix + c.ID }

// Revocable reports whether the credential gets its permissions from bindings of its own.
func (c Credential) Revocable() bool { return c.Role != "" }

// IsRevoked reports whether the credential was revoked.
func (c Credential) IsRevoked() bool { return !c.Revoked.IsZero() }

// ExpiredAt reports whether the certificate has expired at the given time.
func (c Credential) ExpiredAt(now time.Time) bool { return now.After(c.Expires) }

// CertificateGroups returns the groups that the certificate must name.
func (c Credential) CertificateGroups() []string {
	if c.Revocable() {
		return []string{c.Name()}
	}
	return c.Groups
}

// Scopes returns the namespace of each binding that the credential needs. "" stands for a ClusterRoleBinding.
func (c Credential) Scopes() []string {
	if c.Revocable() && len(c.Namespaces) == 0 {
		return []string{""}
	}
	return c.Namespaces
}

// Rights describes the permissions, for example "edit in shop".
func (c Credential) Rights() string {
	switch {
	case !c.Revocable():
		return "group " + strings.Join(c.Groups, ", ")
	case len(c.Namespaces) == 0:
		return c.Role + " in the whole cluster"
	}
	return c.Role + " in " + strings.Join(c.Namespaces, ", ")
}

// Revoke returns the credential as revoked. An earlier revocation is kept.
func (c Credential) Revoke(by string, now time.Time) Credential {
	if !c.IsRevoked() {
		c.Revoked = now.UTC().Truncate(time.Second)
		c.RevokedBy = by
	}
	return c
}

// Merge combines copies of the records, and sorts the result by the time of issue. A credential that any copy has as
// revoked is revoked, so an outdated copy cannot undo a revocation.
func Merge(copies ...[]Credential) []Credential {
	byID := map[string]Credential{}
	for _, c := range slices.Concat(copies...) {
		known, exists := byID[c.ID]
		if !exists || (c.IsRevoked() && !known.IsRevoked()) {
			byID[c.ID] = c
		}
	}
	return slices.SortedFunc(maps.Values(byID), func(a, b Credential) int {
		return cmp.Or(a.Issued.Compare(b.Issued), cmp.Compare(a.ID, b.ID))
	})
}

// File is the stored form of the records.
type File struct {
	Credentials []Credential `json:"credentials"`
}

// Parse decodes a stored File, and returns its records.
func Parse(content []byte) ([]Credential, error) {
	var f File
	if err := json.Unmarshal(content, &f); err != nil {
		return nil, err
	}
	for _, c := range f.Credentials {
		if !isID(c.ID) || c.Expires.IsZero() {
			return nil, errors.New("a credential has no valid ID or expiry time")
		}
	}
	return f.Credentials, nil
}
