package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// checkUserAccess uses the cluster as a user would: status, logs and kubeconfigs.
func (o operator) checkUserAccess(t *testing.T) {
	t.Helper()
	if got := o.must(t, "status"); !strings.Contains(got, "3 of 3 members are healthy; 1 may fail") {
		t.Errorf("status says:\n%s", got)
	}

	o.checkLogsFollow(t)
	o.must(t, "kubeconfig", "--merge")
	mentions(t, must(t, "cat", filepath.Join(o.home, ".kube", "config")), "https://127.0.0.1:1") // the other cluster
	o.copyTo(t, "m5", filepath.Join(o.home, ".kube"), "/root/merged")
	if got := o.on(t, "m5",
		"kubectl --kubeconfig=/root/merged/config get nodes --output name && rm -r /root/merged /root/.kube"); strings.Count(got, "node/") != 5 {
		t.Errorf("with the merged kubeconfig, the nodes are %s", got)
	}

	issued := o.run(t, "kubeconfig", "--user", "jane", "--role", "view", "--ttl", "1h")
	mentions(t, issued.stderr, "User jane has the role view in the whole cluster")
	dir := t.TempDir()
	o.write(t, filepath.Join(dir, "jane"), issued.stdout)
	o.copyTo(t, "m5", dir, "/root/jane")
	if got := o.on(t, "m5",
		"kubectl --kubeconfig=/root/jane/jane auth whoami -o jsonpath='{.status.userInfo.username} "+
			"{.status.userInfo.groups}' && rm -r /root/jane"); !strings.HasPrefix(got, "jane ") ||
		!strings.Contains(got, "kubewright:credential:") {
		t.Errorf("the user's kubeconfig authenticates as %s", got)
	}
	mentions(t, o.must(t, "access", "list"), "jane view in the whole cluster")
	mentions(t, o.must(t, "access", "revoke", "jane"), "Revoked credential")
	o.checkReadOnlyAccess(t)
}

// checkReadOnlyAccess grants and ends a colleague's access with --group and a binding of the operator's.
func (o operator) checkReadOnlyAccess(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	o.must(t, "kubeconfig", "--user", "jane", "--group", "staff", "--ttl", "8h", "--out", filepath.Join(dir, "config"))
	o.copyTo(t, "m5", dir, "/root/reader")
	waitUntilAllowed := func(action, want string) {
		wait(t, "jane's permission to "+action, func(context.Context) error {
			got := o.on(t, "m5", "kubectl --kubeconfig=/root/reader/config auth can-i "+action+" || true")
			if strings.TrimSpace(got) != want {
				return fmt.Errorf("kubectl auth can-i %s = %q; want %q", action, got, want)
			}
			return nil
		})
	}

	o.kube(t, "create clusterrolebinding jane-view --clusterrole=view --user=jane")
	waitUntilAllowed("list pods", "yes")
	waitUntilAllowed("delete pods", "no")
	waitUntilAllowed("list secrets", "no")

	o.kube(t, "delete clusterrolebinding jane-view")
	waitUntilAllowed("list pods", "no")
	o.on(t, "m5", "rm -rf /root/reader /root/.kube")
}

// checkPlanHidesSecrets previews a secret in a flag, which also reaches the ConfigMap kubeadm-config, and in a file.
func (o operator) checkPlanHidesSecrets(t *testing.T) {
	t.Helper()
	o.writeFile(t, "login", "password: marker-1\n")
	o.writeFile(t, "secrets.yaml", must(t, "cat", filepath.Join(o.dir, "cluster.yaml"))+`
files: [{source: login, path: /etc/login}]
apiServer: {extraArgs: {service-account-jwks-uri: "https://me:marker-2@example.com/keys"}}
`)

	for _, format := range []string{"text", "json", "markdown"} {
		shown := o.must(t, "plan", "secrets.yaml", "--full", "--output", format)
		mentions(t, shown, "kubeadm-config", "name: service-account-jwks-uri", "password: (not shown)")
		if strings.Contains(shown, "marker-") {
			t.Errorf("the plan in %s shows a secret:\n%s", format, shown)
		}
	}
}
