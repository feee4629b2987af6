package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestClusterProof applies changes that leave all Pods ready, and break only lookups, new Services or image pulls.
func TestClusterProof(t *testing.T) {
	_, o := newHosts(t, "proof", 1)
	registry := o.address(t, "m1") + ":5000"
	o.writeFile(t, "password", loginPassword)
	base := o.fileWith(t, map[string]string{"control-plane, worker": "m1"})
	good := base + `registries: [{host: "` + registry + `", insecure: true,` +
		" credentials: {username: node, passwordFile: password}}]\n"
	o.writeFile(t, "cluster.yaml", good)
	o.must(t, "apply", "--yes")

	expect := func(t *testing.T, command string, code int, parts ...string) bool {
		t.Helper()
		r := o.run(t, strings.Fields(command)...)
		testlog.Print(t, r.stdout+r.stderr)
		if r.code != code || !mentionsAll(r, parts...) {
			t.Errorf("%s exits with %d, want %d and %q; Pods and events:\n%s", command, r.code, code, parts,
				o.kube(t, "-n kube-system get pods -o wide; "+kubectl+"-n kube-system events | tail -40"))
		}
		return r.code == code
	}
	apply := func(t *testing.T, file string, code int, parts ...string) bool {
		t.Helper()
		o.writeFile(t, "cluster.yaml", file)
		return expect(t, "apply --yes", code, parts...)
	}
	const passes = "a new Deployment and Service work"

	t.Run("Corefile", func(t *testing.T) {
		const hosts = `addons: {coreDNS: {extraLines: "hosts {\n192.0.2.7 db.site.test\n%s}"}}` + "\n"
		apply(t, good+fmt.Sprintf(hosts, ""), 1, "the new Corefile", "cannot resolve kubernetes.default")
		if got := o.kube(t, "-n kube-system get configmap coredns -o yaml"); strings.Contains(got, "db.site.test") {
			t.Errorf("the bad Corefile was applied:\n%s", got)
		}
		expect(t, "status --probe", 0, "Test Service: passed")
		if fixed := good + fmt.Sprintf(hosts, `fallthrough\n`); apply(t, fixed, 0, passes) {
			good = fixed
		}
	})
	t.Run("upstream", func(t *testing.T) {
		const section = "addons: {coreDNS: {"
		upstream := section + "upstream: [" + o.address(t, "m1") + "]" // the host runs no name server
		bad := good + upstream + "}}\n"
		if strings.Contains(good, section) {
			bad = strings.Replace(good, section, upstream+", ", 1)
		}
		o.writeFile(t, "cluster.yaml", bad)
		expect(t, "apply --yes --rollback-on-failure", 1, "status reports 1 new problem",
			"Pods cannot resolve external names", "was rolled back to")

		if healthy := o.must(t, "recover-config", "--last-healthy"); healthy != good {
			t.Errorf("the last healthy file is:\n%s", healthy)
		}
		apply(t, good, 0, "nothing to do")
		expect(t, "status", 0)
	})
	t.Run("NodePorts", func(t *testing.T) {
		o.writeFile(t, "cluster.yaml", good+"kubeProxy: {config: {nodePortAddresses: [192.0.2.0/24]}}\n")
		expect(t, "plan", 0, "NodePorts are closed on all nodes")
		o.writeFile(t, "cluster.yaml", good)

		o.on(t, "m1", "nft 'add table inet closed; "+
			"add chain inet closed early { type filter hook prerouting priority -300; }; "+
			"add rule inet closed early ip daddr "+o.address(t, "m1")+" tcp dport 30000-32767 tcp flags == syn drop'")
		expect(t, "status --probe", 1, "cannot reach the NodePort")
		o.kube(t, "-n kube-system create quota no-node-ports --hard=services.nodeports=0")
		o.eventually(t, "the quota to apply",
			kubectl+"-n kube-system create service nodeport x --tcp=80 --dry-run=server 2>&1; true", "exceeded quota")
		expect(t, "status --probe", 0, "Test Service: passed")
		o.kube(t, "-n kube-system delete quota no-node-ports")
		o.on(t, "m1", "nft delete table inet closed")
		expect(t, "status --probe", 0, "Test Service: passed")
	})
	t.Run("no kube-proxy", func(t *testing.T) {
		apply(t, good+"kubeProxy: {disabled: true}\nacceptRisks: [NoKubeProxy]\n", 1, "cannot reach a new Service")
		expect(t, "status --probe", 1, "the cluster failed its test", "Test Service: failed")
		if healthy := o.must(t, "recover-config", "--last-healthy"); healthy != good {
			t.Errorf("the last healthy file is:\n%s", healthy)
		}
		apply(t, good, 0, passes)
	})
	t.Run("registries", func(t *testing.T) {
		o.servesRegistry(t)
		o.on(t, "m1", "crictl pull "+registry+"/node/basic")
		lost := "can no longer pull images from " + registry
		apply(t, strings.Replace(good, "username: node", "username: team", 1), 1, lost)
		apply(t, good, 0)
		apply(t, strings.Replace(good, "registries:", "# registries:", 1), 0, "without its entry", lost)
	})
	const objects = "-n kube-system get all,configmaps -l kubewright.dev/test-pod -o name"
	o.eventually(t, "the test objects to be deleted", "echo [$("+kubectl+objects+" 2>&1)]", "[]")
}
