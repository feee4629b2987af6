package operation_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/useraccess"
)

const rbac = "apiVersion: rbac.authorization.k8s.io/v1"

// newShop returns a cluster with the namespace shop, the ClusterRole edit, and the Role deployer in shop.
func newShop(t *testing.T) *singleHost {
	t.Helper()
	c := newSingleHost(t)
	c.api.Put(`{apiVersion: v1, kind: Namespace, metadata: {name: shop}}`)
	c.api.Put(`{` + rbac + `, kind: ClusterRole, metadata: {name: edit}}`)
	c.api.Put(`{` + rbac + `, kind: Role, metadata: {name: deployer, namespace: shop}}`)
	return c
}

func (c *singleHost) tryGrant(t *testing.T, wanted access.Credential) (access.Credential, error) {
	wanted.ID = access.NewID()
	certificate := []byte(c.authority) // only its validity matters
	return operation.GrantAccess(t.Context(), c.Session, wanted,
		operation.Issued{Certificate: certificate, CA: certificate})
}

func (c *singleHost) grant(t *testing.T, user, role string, namespaces ...string) access.Credential {
	t.Helper()
	granted, err := c.tryGrant(t, access.Credential{User: user, Role: role, Namespaces: namespaces})
	if err != nil {
		t.Fatal(err)
	}
	return granted
}

func (c *singleHost) revoke(t *testing.T, userOrID string) operation.Revocation {
	t.Helper()
	result, err := operation.RevokeAccess(t.Context(), c.Session, userOrID)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// wantAccess checks the sorted list of credentials, such as "jane active".
func (c *singleHost) wantAccess(t *testing.T, want ...string) {
	t.Helper()
	list, err := operation.ListAccess(t.Context(), c.Session)
	var got []string
	for _, l := range list {
		got = append(got, l.User+" "+string(l.State))
	}
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("ListAccess() = %q, %v; want %q", got, err, want)
	}
}

// backUp returns a function that restores the API's current objects.
func (c *singleHost) backUp(t *testing.T) (restore func()) {
	saved := c.api.Objects()
	taken := c.machine.Env(nil).Kernel.Now()
	return func() {
		t.Helper()
		for _, object := range c.api.Objects() {
			c.api.Remove(kube.RefOf(object))
		}
		for _, object := range saved {
			text, _ := json.Marshal(object.Object) // it was decoded from JSON
			c.api.Put(string(text))
		}
		if err := operation.RestoreAccess(t.Context(), c.Session, taken.Add(-time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRevocationOutlivesRestore(t *testing.T) {
	c := newShop(t)
	c.grant(t, "jane", "edit")
	c.grant(t, "jane", "edit", "shop")
	c.grant(t, "ci", "deployer", "shop")
	restore := c.backUp(t)
	c.grant(t, "later", "edit", "shop")

	if result := c.revoke(t, "jane"); len(result.Revoked) != 2 || !result.Complete() {
		t.Errorf("RevokeAccess() = %+v; want both of jane's credentials", result)
	}
	c.wantAccess(t, "ci active", "jane revoked", "jane revoked", "later active")
	restore()
	c.wantAccess(t, "ci active", "jane revoked", "jane revoked", "later active")
}

func TestRestoreWithoutRecordsRevokesAllCredentials(t *testing.T) {
	c := newShop(t)
	c.grant(t, "jane", "edit")
	foreign := kube.Ref{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "ClusterRoleBinding",
		Name: access.Prefix + access.NewID()}
	c.api.Put(`{` + rbac + `, kind: ClusterRoleBinding, metadata: {name: "` + foreign.Name + `"}}`)
	restore := c.backUp(t)
	if err := c.machine.Env(nil).Files.Remove(useraccess.RecordsFile); err != nil {
		t.Fatal(err)
	}
	c.wantAccess(t, "jane active")

	restore()
	c.wantAccess(t, "jane revoked")
	if warnings := strings.Join(c.eventTexts(event.Warning), "\n"); !strings.Contains(warnings, "kubeconfigs of jane") {
		t.Errorf("the warnings do not name jane: %s", warnings)
	}
	if c.api.Object(foreign) == nil {
		t.Error("a binding that Kubewright did not create was deleted")
	}
}

func TestApplyFinishesRevocationThatTheAPIMissed(t *testing.T) {
	c := newShop(t)
	granted := c.grant(t, "jane", "edit")
	c.api.SetFailure(func(*http.Request) *kubetest.Failure {
		return &kubetest.Failure{Code: http.StatusForbidden, Message: "broken"}
	})
	if _, err := operation.RevokeAccess(t.Context(), c.Session, granted.ID); err == nil {
		t.Error("RevokeAccess() succeeded without the API")
	}
	c.wantAccess(t, "jane unknown")

	c.api.SetFailure(nil)
	c.wantAccess(t, "jane revoking")
	operation.MaintainAccess(t.Context(), c.Session)
	c.wantAccess(t, "jane revoked")
}

func TestExpiredBindingsAreDeleted(t *testing.T) {
	c := newShop(t)
	before := len(c.api.Objects())
	expired := c.grant(t, "jane", "edit", "shop")
	expired.Expires = time.Unix(1, 0)
	content, _ := json.Marshal(access.File{Credentials: []access.Credential{expired}})
	err := c.machine.Env(nil).Files.Write(useraccess.RecordsFile, resource.Attributes{}, bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}

	operation.MaintainAccess(t.Context(), c.Session)
	if left := len(c.api.Objects()) - before; left != 0 {
		t.Errorf("%d bindings are left", left)
	}
	c.wantAccess(t)
}

func TestGrantRefusesMissingRoleOrNamespace(t *testing.T) {
	c := newShop(t)
	for want, wanted := range map[string]access.Credential{
		"no ClusterRole deployer":        {Role: "deployer"},
		"no such Role in namespace shop": {Role: "editor", Namespaces: []string{"shop"}},
		"namespace shpo does not exist":  {Role: "edit", Namespaces: []string{"shop", "shpo"}},
	} {
		if _, err := c.tryGrant(t, wanted); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("GrantAccess(%+v) = %v; want %q", wanted, err, want)
		}
	}
	c.wantAccess(t)
}

func TestRevocationReportsRemainingPermissions(t *testing.T) {
	c := newShop(t)
	if _, err := c.tryGrant(t, access.Credential{User: "jane", Groups: []string{"staff"}}); err != nil {
		t.Fatal(err)
	}
	c.api.Put(`{` + rbac + `, kind: RoleBinding, metadata: {name: own, namespace: shop},
  subjects: [{kind: User, name: jane}]}`)

	result := c.revoke(t, "jane")
	if len(result.Revoked) != 0 || len(result.NotRevocable) != 1 ||
		!slices.Equal(result.OtherBindings, []string{"RoleBinding shop/own"}) {
		t.Errorf("RevokeAccess() = %+v; want the credential as not revocable, and the binding shop/own", result)
	}
	if _, err := operation.RevokeAccess(t.Context(), c.Session, "john"); !errors.Is(err, operation.ErrNoCredential) {
		t.Errorf("revoking an unknown user returned %v", err)
	}
}

func TestAPIRequestsNameTheOperator(t *testing.T) {
	c := newShop(t)
	var userAgent atomic.Value
	c.api.SetFailure(func(r *http.Request) *kubetest.Failure {
		userAgent.Store(r.UserAgent())
		return nil
	})
	c.grant(t, "jane", "edit")
	if got, want := userAgent.Load(), "kubewright/"+c.Holder().Operator(); got != want {
		t.Errorf("User-Agent = %q; want %q", got, want)
	}
}
