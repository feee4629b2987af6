package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/resource"
)

// GrantAccess gives a signed certificate its permissions, and records it. wanted needs only the ID, the user and the
// rights. It returns the complete record. After an error, the caller must discard the certificate's key.
func GrantAccess(ctx context.Context, s *engine.Session, wanted access.Credential, issued Issued) (
	access.Credential, error,
) {
	records, err := readAccessRecords(ctx, s)
	if err != nil {
		return access.Credential{}, err
	}
	if len(records.List()) >= access.MaxCredentials {
		return access.Credential{}, fmt.Errorf("%d credentials have not expired yet, which is the limit; use "+
			"\"kubewright kubectl\" until some expire, and then a shorter --ttl", access.MaxCredentials)
	}

	c := wanted
	c.Issued = records.Now.UTC().Truncate(time.Second)
	c.IssuedBy = s.Holder().Operator()
	_, c.Expires = pki.Validity(issued.Certificate)
	if pki.SignedByFirst(issued.Certificate, issued.CA) {
		c.CA = pki.Digests(issued.CA)[0]
	}

	err = records.bind(ctx, c)
	if err == nil {
		err = records.store(ctx, c)
	}
	if err != nil {
		// A binding that remains is harmless without the key, and is deleted when it expires.
		cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resource.AnswerTime)
		defer cancel()
		_ = records.unbind(cleanupCtx, lists.Map(c.Scopes(), func(namespace string) access.Binding {
			return access.Binding{ID: c.ID, Namespace: namespace}
		}))
		return access.Credential{}, err
	}

	if err := records.deleteObsolete(ctx); err != nil {
		records.warn(obsoleteBindingsRemain(err))
	}
	return c, nil
}

func obsoleteBindingsRemain(cause error) string {
	return fmt.Sprintf("cannot delete the role bindings of revoked or expired credentials: %v. The next apply tries "+
		"again", cause)
}

// ListAccess returns the credentials that have not expired. It changes nothing, and works while the API is down.
func ListAccess(ctx context.Context, s *engine.Session) ([]access.Listed, error) {
	records, err := readAccessRecords(ctx, s)
	if err != nil {
		return nil, err
	}
	if err := records.readBindings(ctx); err != nil {
		records.warn("the states are unknown, because the role bindings cannot be read: " + err.Error())
	}
	return records.List(), nil
}

// Revocation is the result of RevokeAccess.
type Revocation struct {
	// Revoked lists the credentials whose bindings are gone.
	Revoked []access.Credential `json:"revoked"`
	// NotRevocable lists the credentials that still work, because they get their permissions from groups.
	NotRevocable []access.Credential `json:"notRevocable,omitempty"`
	// OtherBindings names the bindings that still apply to the certificates, and that Kubewright did not create.
	OtherBindings []string `json:"otherBindings,omitempty"`
}

// Complete reports whether the certificates have no permissions left.
func (r Revocation) Complete() bool { return len(r.NotRevocable)+len(r.OtherBindings) == 0 }

// ErrNoCredential reports that RevokeAccess has found nothing to revoke.
var ErrNoCredential = errors.New("no unexpired credential has this user name or ID")

// RevokeAccess revokes the credential with an ID, or all credentials of a user. It can be repeated. If the API is down,
// it records the revocation, and fails.
func RevokeAccess(ctx context.Context, s *engine.Session, userOrID string) (Revocation, error) {
	records, err := readAccessRecords(ctx, s)
	if err != nil {
		return Revocation{}, err
	}
	apiErr := records.readBindings(ctx)
	selected := lists.Filter(records.List(),
		func(l access.Listed) bool { return l.User == userOrID || l.ID == userOrID })
	if len(selected) == 0 {
		return Revocation{}, errors.Join(ErrNoCredential, apiErr)
	}
	result := records.revocation(selected)

	// Record first, so that an apply finishes an interrupted revocation. A full disk must not keep the bindings.
	storeErr := records.store(ctx, result.Revoked...)
	if apiErr == nil {
		revoked := lists.Filter(records.Bindings, func(b access.Binding) bool {
			return slices.ContainsFunc(result.Revoked, func(c access.Credential) bool { return c.ID == b.ID })
		})
		apiErr = records.unbind(ctx, revoked)
	}

	switch {
	case apiErr != nil:
		return Revocation{}, fmt.Errorf("the credentials still work, because their role bindings were not deleted: "+
			"%w. Run this command again when the API accepts changes", errors.Join(apiErr, storeErr))
	case storeErr != nil:
		return Revocation{}, fmt.Errorf("the role bindings are deleted, but a restore would bring them back: %w. "+
			"Fix the cause, and run this command again", storeErr)
	case len(records.failures) > 0:
		records.warn(fmt.Sprintf("some control plane nodes lack the revocation until the next apply, so a restore "+
			"onto only those would undo it: %v", errors.Join(records.failures...)))
	}
	return result, nil
}

// revocation returns the effect of revoking the selected credentials.
func (r *accessRecords) revocation(selected []access.Listed) Revocation {
	result := Revocation{Revoked: []access.Credential{}}
	for _, l := range selected {
		if l.Revocable() {
			result.Revoked = append(result.Revoked, l.Revoke(r.session.Holder().Operator(), r.Now))
		}
		if l.State == access.Rotated { // the API server rejects the certificate
			continue
		}
		if !l.Revocable() {
			result.NotRevocable = append(result.NotRevocable, l.Credential)
		}
		result.OtherBindings = lists.AppendNew(result.OtherBindings,
			slices.Concat(r.otherBindings[l.User], r.otherBindings[l.Name()])...)
	}
	return result
}

// MaintainAccess ends an apply. It copies the records of credentials to the control plane nodes that lack some, and
// deletes the bindings of revoked and expired credentials. Failures are warnings, because the cluster is as wanted.
func MaintainAccess(ctx context.Context, s *engine.Session) {
	records, err := readAccessRecords(ctx, s)
	if err != nil || len(records.Records) == 0 { // the apply has reported unreachable hosts
		return
	}
	if err := records.deleteObsolete(ctx); err != nil {
		records.warn(obsoleteBindingsRemain(err))
	}
	if err := records.store(ctx); err != nil {
		records.warn(fmt.Sprintf("%v. The next apply tries again", err))
	}
}

// RestoreAccess makes the role bindings of a restored backup match the hosts' records. It can be repeated.
//
// A credential without a record is revoked: the lost hosts may have recorded its revocation after the backup.
func RestoreAccess(ctx context.Context, s *engine.Session, backupTime time.Time) error {
	records, err := readAccessRecords(ctx, s)
	if err != nil {
		return err
	}
	if err := records.readBindings(ctx); err != nil {
		return err
	}

	var unconfirmed []access.Credential
	var users []string
	for _, c := range access.Unrecorded(records.Records, records.Bindings) {
		if !c.ExpiredAt(records.Now) {
			unconfirmed = append(unconfirmed, c.Revoke(s.Holder().Operator(), records.Now))
			users = lists.AppendNew(users, c.User)
		}
	}
	var storeErr error
	if len(records.Records)+len(unconfirmed) > 0 {
		storeErr = records.store(ctx, unconfirmed...)
	}
	if len(users) > 0 {
		const maxUsers = 10
		records.warn("revoking the kubeconfigs of " + words.Join(users, maxUsers) + ": no control plane node " +
			`records whether they were revoked after the backup. Issue new ones with "kubewright kubeconfig"`)
	}
	if err := records.unbind(ctx, access.Obsolete(records.Records, records.Bindings, records.Now)); err != nil {
		return errors.Join(err, storeErr)
	}

	for _, c := range access.IssuedSince(records.Records, records.Bindings, backupTime, records.Now) {
		if err := records.bind(ctx, c); err != nil { // for example, the backup lacks the namespace
			s.Fleet().Event(event.Event{Kind: event.Note, Message: fmt.Sprintf("%s needs a new kubeconfig, because "+
				"credential %s is newer than the backup, and cannot be bound again: %v", c.User, c.ID, err)})
		}
	}
	return storeErr
}
