package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestRollback undoes bad changes to a cluster of one host, automatically and while its API is down.
func TestRollback(t *testing.T) {
	_, o := newHosts(t, "back", 1)
	good := o.fileWith(t, map[string]string{"control-plane, worker": "m1"}) + "include: [site.yaml]\n"
	key, err := os.ReadFile(o.IdentityFile())
	noError(t, err)
	noError(t, os.WriteFile(filepath.Join(o.dir, "old-key"), key, 0o600))
	good = strings.Replace(good, "user: admin", "user: admin, key: old-key", 1)
	const site = "files: [{source: note, path: /etc/site-note}]\n"
	o.writeFile(t, "note", "first\n")
	o.writeFile(t, "site.yaml", site)
	o.writeFile(t, "cluster.yaml", good)
	o.must(t, "apply", "--yes")
	expect := func(t *testing.T, command string, code int, parts ...string) {
		t.Helper()
		r := o.run(t, strings.Fields(command)...)
		testlog.Print(t, r.stdout+r.stderr)
		if r.code != code || !mentionsAll(r, parts...) {
			t.Errorf("%s exits with %d, want %d and %q", command, r.code, code, parts)
		}
	}
	expect(t, "rollback --yes", 0, "already has the last healthy file, revision 1")

	t.Run("on failure", func(t *testing.T) {
		before := filepath.Join(o.dir, "old-key")
		after := filepath.Join(o.dir, "new-key")
		noError(t, os.Rename(before, after))
		defer func() { noError(t, os.Rename(after, before)) }()
		o.writeFile(t, "cluster.yaml",
			strings.Replace(good, "old-key", "new-key", 1)+"kubelet: {clusterDNS: [10.96.0.99]}\n")
		start := time.Now()
		expect(t, "apply --yes --rollback-on-failure", 1, "cannot resolve kubernetes.default",
			"was rolled back to revision 1", "+kubelet:")
		testlog.Printf(t, "from the bad apply to health: %.0f s", time.Since(start).Seconds())
		o.on(t, "m1", "! grep -F 10.96.0.99 /var/lib/kubelet/config.yaml")
	})
	t.Run("API down", func(t *testing.T) {
		const ready = kubectl + "get --raw /readyz --request-timeout=5s"
		o.writeFile(t, "cluster.yaml", good)
		o.writeFile(t, "site.yaml", site+"apiServer: {extraArgs: {event-ttl: often}}\n")
		expect(t, "apply --yes", 1, "--event-ttl", `run "kubewright rollback`)
		if o.try(t, "m1", ready).ExitCode == 0 {
			t.Error("the API is still up")
		}
		o.writeFile(t, "note", "second\n")
		expect(t, "rollback --yes", 1, "note has changed", "Nothing was changed")
		o.writeFile(t, "note", "first\n")

		start := time.Now()
		expect(t, "rollback --yes", 0, "cluster.yaml still differs", "+apiServer:")
		o.on(t, "m1", ready)
		testlog.Printf(t, "from the command to health: %.0f s", time.Since(start).Seconds())
		o.writeFile(t, "site.yaml", site)
		o.planEmpty(t)
	})
	t.Run("failing hook", func(t *testing.T) {
		const hook = "rollout: {afterReady: [test, '!', -e, alert]}\n"
		o.writeFile(t, "cluster.yaml", good+hook)
		o.must(t, "apply", "--yes")
		o.writeFile(t, "alert", "")
		o.writeFile(t, "cluster.yaml", good+hook+"kubelet: {maxPods: 50}\n")
		expect(t, "apply --yes", 1, "rollout.afterReady failed")

		o.writeFile(t, "cluster.yaml", good)
		expect(t, "rollback --yes", 0)
		o.on(t, "m1", "! grep -x 'maxPods: 50' /var/lib/kubelet/config.yaml")
	})
}
