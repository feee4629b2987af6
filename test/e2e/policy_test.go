package e2e

import (
	"strings"
	"testing"
)

// foreignTable is an nftables table of the user's, with a name like the enforcer's.
const foreignTable = "table ip kubewright_policy_mine"

// TestPolicy checks the built-in enforcer of NetworkPolicies.
func TestPolicy(t *testing.T) {
	t.Run("off and on", turnPoliciesOffAndOn)
	t.Run("reboot and reset", rebootAndResetWithPolicy)
}

// turnPoliciesOffAndOn changes network.policy and then the plugin, while a client sends requests.
func turnPoliciesOffAndOn(t *testing.T) {
	nodes := []string{"m1", "m2", "m3"}
	s := newSubnets(t, "policy")
	s.writeNetwork(t, "")
	s.staged(t)
	s.deployProbePods(t, nodes...)
	c := s.startServiceTraffic(t)
	s.checkPolicy(t, "m2", "m3", true)
	s.checkAdmissionWarning(t, false)
	s.on(t, "m2", "nft add "+foreignTable)
	pods := s.podInstances(t)

	s.applyNetwork(t, c, "policy: false")
	s.checkPolicy(t, "m2", "m3", false)
	s.checkEnforcerGone(t, nodes...)
	s.on(t, "m2", "nft list "+foreignTable)
	s.checkAdmissionWarning(t, true)
	s.prints(t, "are not enforced, because network.policy is false", "status")

	s.writeNetwork(t, "")
	s.checkHeldBack(t, "m2", "m3")
	s.enforceDormant(t, c, "m2", "m3")
	if after := s.podInstances(t); after != pods {
		t.Errorf("Pods were replaced or restarted; before:\n%s\nafter:\n%s", pods, after)
	}

	s.on(t, "m4", s.must(t, "network", "routes", "--format", "ip"))
	s.applyNetwork(t, c, "plugin: routed")
	for m, router := range map[string]string{"m1": "198.19.251.1", "m2": "198.19.251.1", "m3": "198.19.252.1"} {
		s.on(t, m, "ip route add 10.244.0.0/16 via "+router+" && ip link delete flannel.1")
	}
	s.checkPolicy(t, "m2", "m3", true)
}

// rebootAndResetWithPolicy checks that a node loads its boot rules before the runtime starts, and that a reset removes
// only the enforcer's rules.
func rebootAndResetWithPolicy(t *testing.T) {
	s := newSmall(t, "policyreboot")
	s.applyWith(t, "")
	s.deployProbePods(t, "m1", "m2")
	s.checkPolicy(t, "m1", "m2", true)

	s.must(t, "node", "reboot", "m2", "--yes")
	const unit = "kubewright-policy-boot.service"
	mentions(t, s.on(t, "m2", "systemctl show -p ConditionResult -p ExecMainStatus "+unit),
		"ConditionResult=yes", "ExecMainStatus=0")
	s.on(t, "m2", "test $(systemctl show --value -p ExecMainExitTimestampMonotonic "+unit+") -lt "+
		"$(systemctl show --value -p ExecMainStartTimestampMonotonic containerd.service)")
	s.checkPolicy(t, "m1", "m2", true)
	s.planEmpty(t)

	s.on(t, "m2", "nft add "+foreignTable)
	s.must(t, "reset", "--all", "--yes")
	for _, m := range []string{"m1", "m2"} {
		s.checkNoPolicyRules(t, m)
	}
	s.on(t, "m2", "nft list "+foreignTable)
}

// TestDormantPolicies updates a cluster of the release that accepted NetworkPolicies without enforcing them.
func TestDormantPolicies(t *testing.T) {
	_, export := exportNewest(t)
	old, o := releasedOperators(t, sixthRelease, "3")
	o.writeFile(t, "cluster.yaml", "kubernetesVersion: "+newestIn(t, store(t)).Kubernetes+"\n"+
		o.fileOf(t, "m1", "m2 m3"))
	old.must(t, "apply", "--yes")
	o.deployProbePods(t, "m1", "m2", "m3")
	o.checkPolicy(t, "m2", "m3", false)

	// With the release's bundle, not even the flag enforces.
	o.prints(t, "does not contain the kubewright-policy image", "plan")
	o.must(t, "apply", "--yes", "--allow", "DormantPolicies", "--cluster", "e2e")
	o.checkEnforcerGone(t, "m1", "m2", "m3")
	o.checkAdmissionWarning(t, true)

	c := subnets{o}.startServiceTraffic(t)
	pods := o.podInstances(t)
	o.must(t, "bundle", "import", export)
	o.checkHeldBack(t, "m2", "m3")
	o.enforceDormant(t, c, "m2", "m3")
	if after := o.podInstances(t); after != pods {
		t.Errorf("Pods were replaced or restarted; before:\n%s\nafter:\n%s", pods, after)
	}
}

// checkHeldBack checks that the plan lists the policy of the probe Pods, that an apply succeeds without enforcing it,
// even with --force, and that status then fails.
func (o operator) checkHeldBack(t *testing.T, from, to string) {
	t.Helper()
	pod, _ := o.probePod(t, to)
	plan := strings.Join(strings.Fields(o.must(t, "plan")), " ")
	mentions(t, plan, "default/friends (Pods ", pod, "--allow DormantPolicies", "network.policy: false")

	o.must(t, "apply", "--yes", "--force", "--cluster", "e2e")
	o.checkPolicy(t, from, to, false)
	o.checkAdmissionWarning(t, true)
	if r := o.run(t, "status"); r.code == 0 || !mentionsAll(r, "default/friends", "are not enforced") {
		t.Errorf("status with a dormant policy: want a failure that names it, got %+v", r)
	}
}

// enforceDormant lets the policy of the probe Pods take effect, and checks that none of the client's requests fails.
func (o operator) enforceDormant(t *testing.T, c *client, from, to string) {
	t.Helper()
	c.begin()
	o.must(t, "apply", "--yes", "--allow", "DormantPolicies", "--cluster", "e2e")
	o.checkPolicy(t, from, to, true)
	summary := c.end()
	if done, failed := c.counts(); done == 0 || failed > 0 {
		t.Errorf("while enforcement began: %s; want no failed request", summary)
	}
	o.checkAdmissionWarning(t, false)
	o.must(t, "status")
	o.planEmpty(t)
}

// checkAdmissionWarning checks whether kubectl warns that a new NetworkPolicy has no effect.
func (o operator) checkAdmissionWarning(t *testing.T, warns bool) {
	t.Helper()
	const create = kubectl + "create --dry-run=server -f - 2>&1 <<<'{apiVersion: networking.k8s.io/v1, " +
		"kind: NetworkPolicy, metadata: {name: new}, spec: {podSelector: {}}}'"
	o.eventually(t, "the expected admission warning",
		`out=$(`+create+`) && echo "warnings: $(grep -c 'has no effect' <<<"$out")"`,
		map[bool]string{true: "warnings: 1", false: "warnings: 0"}[warns])
}

// checkEnforcerGone checks that neither the API nor the given nodes have anything of the built-in enforcer.
func (o operator) checkEnforcerGone(t *testing.T, nodes ...string) {
	t.Helper()
	if got := o.kube(t, "-n kube-system get daemonsets,serviceaccounts,clusterroles -o name"); strings.Contains(got,
		"kubewright-policy") || strings.Contains(got, "kubewright:policy") {
		t.Errorf("objects of the enforcer exist:\n%s", got)
	}
	for _, m := range nodes {
		o.checkNoPolicyRules(t, m)
	}
}

// checkNoPolicyRules checks that a machine has no table, directory or unit of the built-in enforcer.
func (o operator) checkNoPolicyRules(t *testing.T, machine string) {
	t.Helper()
	left := o.on(t, machine, "{ nft list tables; ls /var/lib /etc/systemd/system; } | "+
		"grep -E 'kubewright_policy$|kubewright-policy' || true")
	if left != "" {
		t.Errorf("%s keeps parts of the enforcer:\n%s", machine, left)
	}
}

// podInstances returns the UIDs and container IDs of the Pods in the default namespace.
func (o operator) podInstances(t *testing.T) string {
	t.Helper()
	return o.kube(t, "get pods -n default -o custom-columns=:.metadata.uid,:.status.containerStatuses[*].containerID")
}

// checkUnprotectedNode checks that an apply succeeds with a node from "kubeadm join", which lacks the enforcer's image,
// and that status names the node while a policy exists.
func (o operator) checkUnprotectedNode(t *testing.T, node string) {
	t.Helper()
	o.must(t, "apply", "--yes")
	o.kube(t, "create -f - <<<'{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: none}, "+
		"spec: {podSelector: {matchLabels: {app: none}}}}'")
	if r := o.run(t, "status"); r.code == 0 || !mentionsAll(r, "NetworkPolicies do not apply to the Pods on "+node) {
		t.Errorf("status with a policy: want a failure that names %s, got %+v", node, r)
	}
	o.kube(t, "delete networkpolicy none")
}
