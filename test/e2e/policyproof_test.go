package e2e

import (
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// checkPolicyProof checks that the probe proves NetworkPolicies on all nodes, and leaves none of its own behind.
func (o operator) checkPolicyProof(t *testing.T, summary string) {
	t.Helper()
	mentions(t, o.must(t, "status", "--probe"), "Test Service: passed. NetworkPolicies: "+summary+".")
	if left := o.kube(t, "get networkpolicies --all-namespaces -l kubewright.dev/test -o name"); left != "" {
		t.Errorf("the probe left NetworkPolicies behind:\n%s", left)
	}
}

// TestPolicyProof checks that the probe finds an enforcer that hangs, and that the messages name a policy that breaks
// the add-ons.
func TestPolicyProof(t *testing.T) {
	_, o := newHosts(t, "polproof", 2)
	o.writeFile(t, "cluster.yaml", o.fileWith(t, map[string]string{"control-plane, worker": "m1", "worker": "m2"}))
	o.must(t, "apply", "--yes")
	const enforced = "enforced on 2 of 2 nodes"
	o.checkPolicyProof(t, enforced)

	fails := func(t *testing.T, args []string, parts ...string) {
		t.Helper()
		r := o.run(t, args...)
		testlog.Print(t, r.stdout+r.stderr)
		if r.code != 1 {
			t.Errorf("%q exits with %d, want 1", args, r.code)
		}
		mentions(t, r.stdout+r.stderr, parts...)
	}
	addPolicy := func(t *testing.T, name, spec string) {
		t.Helper()
		o.kube(t, "-n kube-system apply -f - <<'EOF'\napiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\n"+
			"metadata: {name: "+name+"}\nspec: {"+spec+"}\nEOF")
	}

	t.Run("frozen enforcer", func(t *testing.T) {
		const selector = "-l k8s-app=kubewright-policy --field-selector spec.nodeName=m2"
		pod := o.kube(t, "-n kube-system get pod "+selector+" -o jsonpath='{.items[0].metadata.name}'")
		o.on(t, "m2", "kill -STOP $(crictl inspect -o go-template --template '{{.info.pid}}' "+
			"$(crictl ps -q --label io.kubernetes.pod.name="+pod+"))")
		fails(t, []string{"status", "--probe"}, "NetworkPolicies: enforced on 1 of 2 nodes, 1 failed.",
			"a new NetworkPolicy is not enforced on m2", `"kubewright apply" restarts it`)

		mentions(t, o.must(t, "apply", "--yes"), pod+" is suspended")
		o.kube(t, "-n kube-system rollout status daemonset/kubewright-policy --timeout=2m")
		o.checkPolicyProof(t, enforced)
	})

	t.Run("default deny", func(t *testing.T) {
		addPolicy(t, "deny-all", "podSelector: {}, policyTypes: [Ingress, Egress]")
		const denied = "all queries to CoreDNS are denied by NetworkPolicy kube-system/deny-all"
		fails(t, []string{"status", "--probe"}, denied, "NetworkPolicies: "+enforced+".")
		fails(t, []string{"doctor"}, denied)

		// Established connections survive a new policy, so only a new Pod fails.
		o.kube(t, "-n kube-system delete pod -l k8s-app=metrics-server")
		o.eventually(t, "the new metrics-server to start",
			kubectl+"-n kube-system get pod -l k8s-app=metrics-server -o jsonpath='{.items[*].status.phase}'",
			"Running")
		fails(t, []string{"status"}, "the outgoing traffic of Pod metrics-server-",
			"is restricted by NetworkPolicy kube-system/deny-all")
	})

	t.Run("default deny with exceptions", func(t *testing.T) {
		addPolicy(t, "dns", "podSelector: {matchLabels: {k8s-app: kube-dns}}, egress: [{}], "+
			"ingress: [{from: [{namespaceSelector: {}}], ports: [{protocol: UDP, port: 53}]}]")
		addPolicy(t, "metrics", "podSelector: {matchLabels: {k8s-app: metrics-server}}, egress: [{}], ingress: [{}]")
		o.kube(t, "-n kube-system delete pod -l k8s-app=metrics-server") // skips the crash loop's delay
		o.eventually(t, "metrics", kubectl+"top nodes", "m2")
		o.kube(t, "-n kube-system rollout status deployment/metrics-server --timeout=2m")
		o.checkPolicyProof(t, enforced)
	})
}
