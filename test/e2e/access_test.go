package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/resource/kube/useraccess"
)

// accessCluster is a cluster on one host, which has each user's kubeconfig in /root/NAME.
type accessCluster struct{ operator }

// TestAccess issues and revokes credentials, and restores a backup from before the revocation.
func TestAccess(t *testing.T) {
	f := newFixture(t, "access")
	f.machines(t, "up", "--count", "1")
	c := accessCluster{newOperator(t, f, "")}
	c.writeFile(t, "cluster.yaml", c.oneNodeFile(t))
	c.must(t, "apply", "--yes")
	c.kube(t, "create namespace shop")

	mentions(t, c.run(t, "kubeconfig", "--user", "jane").stderr, "needs --role or --group")
	mentions(t, c.run(t, "kubeconfig", "--role", "edit", "-n", "shpo").stderr, "namespace shpo does not exist")
	c.issue(t, "boss", "--role", "cluster-admin")
	c.issue(t, "jane", "--role", "edit", "--namespace", "shop")
	c.checkNamespaceEditor(t)

	c.must(t, "backup", "now")
	c.must(t, "backup", "get", "newest", "--out", "old.backup")
	c.issue(t, "later", "--role", "view")
	c.must(t, "access", "revoke", "boss")
	c.waitFor(t, "boss", "get nodes", "is forbidden")

	c.writeFile(t, "wrong.yaml", c.oneNodeFile(t)+"apiServer: {extraArgs: {authorization-mode: AlwaysAllow}}\n")
	mentions(t, c.run(t, "restore", "old.backup", "--file", "wrong.yaml", "--yes", "--cluster", "e2e").stderr,
		"add NoAuthorization to acceptRisks")
	c.must(t, "restore", "old.backup", "--yes", "--cluster", "e2e")
	c.expect(t, "boss", "get nodes", "is forbidden")
	c.expect(t, "jane", "get configmap cart", "cart")
	c.expect(t, "later", "get namespaces", "kube-system")
	c.wantStates(t, map[string]access.State{"boss": access.Revoked, "jane": access.Active, "later": access.Active})

	// Without the records, as on new hosts, the backup's administrator must not return.
	c.on(t, "m1", "rm "+useraccess.RecordsFile)
	restored := c.run(t, "restore", "old.backup", "--yes", "--cluster", "e2e")
	mentions(t, restored.stdout+restored.stderr, "revoking the kubeconfigs of", "Restored e2e")
	c.expect(t, "boss", "get nodes", "is forbidden")
	c.wantStates(t, map[string]access.State{"boss": access.Revoked, "jane": access.Revoked})

	mentions(t, c.must(t, "exec", "m1", "--", "kubectl", "--kubeconfig", "/etc/kubernetes/super-admin.conf", "get",
		"nodes"), "Ready")
}

// issue issues a kubeconfig, and runs the kubectl command that Kubewright suggests for it.
func (c accessCluster) issue(t *testing.T, user string, flags ...string) {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "config")
	r := c.run(t, append([]string{"kubeconfig", "--user", user, "--out", file}, flags...)...)
	_, suggestion, found := strings.Cut(r.stderr, "Try: kubectl --kubeconfig "+file)
	if r.code != 0 || !found {
		t.Fatalf("kubeconfig for %s: exit code %d\n%s", user, r.code, r.stderr)
	}
	c.copyTo(t, "m1", dir, "/root/"+user)
	c.on(t, "m1", kubectlAs(user, strings.TrimSpace(suggestion)))
}

func (c accessCluster) checkNamespaceEditor(t *testing.T) {
	t.Helper()
	c.waitFor(t, "jane", "create configmap cart", "created")
	for _, request := range []string{"get namespaces", "get pods --all-namespaces", "get secrets -n kube-system",
		"create configmap cart -n default", "get nodes"} {
		c.expect(t, "jane", request, "is forbidden")
	}

	const auditLog = " /var/log/kubernetes/audit/audit.log"
	c.eventually(t, "the audit log to name the holder", `grep '"username":"jane"'`+auditLog, `"name":"cart"`)
	c.eventually(t, "the audit log to name the issuer", `grep '"userAgent":"kubewright/[^"]*@'`+auditLog+
		` | grep '"resource":"rolebindings"'`, access.Prefix)
}

func kubectlAs(user, args string) string {
	return "kubectl --request-timeout=20s --kubeconfig=/root/" + user + "/config " + args
}

// expect checks that the output of a user's kubectl command contains want.
func (c accessCluster) expect(t *testing.T, user, args, want string) {
	t.Helper()
	if err := c.checkOutput(t, user, args, want); err != nil {
		t.Error(err)
	}
}

// waitFor is like expect, but allows a few seconds for the authorizer to notice a change.
func (c accessCluster) waitFor(t *testing.T, user, args, want string) {
	t.Helper()
	start := time.Now()
	wait(t, user+"'s "+args, func(context.Context) error { return c.checkOutput(t, user, args, want) })
	if took := time.Since(start); took > 15*time.Second {
		t.Errorf("%s got %q only after %v", user, want, took)
	}
}

func (c accessCluster) checkOutput(t *testing.T, user, args, want string) error {
	t.Helper()
	r := c.try(t, "m1", kubectlAs(user, args))
	failed := r.ExitCode != 0
	if output := r.Stdout + r.Stderr; !strings.Contains(output, want) || failed != (want == "is forbidden") {
		return fmt.Errorf("%s's kubectl %s exits with %d and prints %q; want %q", user, args, r.ExitCode, output, want)
	}
	return nil
}

func (c accessCluster) wantStates(t *testing.T, want map[string]access.State) {
	t.Helper()
	var list []access.Listed
	noError(t, json.Unmarshal([]byte(c.must(t, "access", "list", "--output", "json")), &list))
	if len(list) != len(want) {
		t.Errorf("access list = %+v; want %v", list, want)
	}
	for _, l := range list {
		if l.State != want[l.User] {
			t.Errorf("%s is %s; want %s", l.User, l.State, want[l.User])
		}
	}
}
