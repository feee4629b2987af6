package e2e

import (
	"strings"
	"testing"
)

// drainOutageParts returns tests for a cluster with the workers m4 and m5. Each leaves the cluster healthy.
func (o operator) drainOutageParts() []part {
	return []part{{"reboot of the last worker", o.rebootLastWorker},
		{"reboot without a kubelet", o.rebootWithoutKubelet},
		{"drain of a powered-off node", o.drainPoweredOffNode}}
}

// deployEvictee starts the Deployment evictee on a worker. The other worker stays cordoned.
func (o operator) deployEvictee(t *testing.T, worker, other string) {
	t.Helper()
	o.kube(t, "cordon "+other)
	o.on(t, "m1", "cat <<'EOF' | "+kubectl+`apply -f -
apiVersion: apps/v1
kind: Deployment
metadata: {name: evictee, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: evictee}}
  template:
    metadata: {labels: {app: evictee}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: server, image: "`+o.testserver(t, worker, other)+`", imagePullPolicy: Never,
        args: [serve, "8080"]}]
EOF`)
	o.kube(t, "rollout status deployment/evictee --timeout=1m")
}

// failReboot starts a reboot of m4 whose command fails, checks that m4 is cordoned, and returns the output.
func (o operator) failReboot(t *testing.T) string {
	t.Helper()
	r := o.run(t, "node", "reboot", "m4", "--yes", "--timeout", "1m", "--run", "exit 7")
	if r.code != 1 || !mentionsAll(r, "exit code 7") {
		t.Errorf("the reboot exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	if o.kube(t, "get node m4 -o jsonpath={.spec.unschedulable}") != "true" {
		t.Error("m4 is not cordoned")
	}
	return r.stdout
}

// cancelFailedReboot undoes deployEvictee and failReboot.
func (o operator) cancelFailedReboot(t *testing.T) {
	t.Helper()
	o.kube(t, "delete deployment/evictee --cascade=foreground --timeout=1m")
	o.kube(t, "uncordon m5")
	o.must(t, "node", "reboot", "--cancel", "--yes")
	o.statusRecovers(t)
}

func (o operator) rebootLastWorker(t *testing.T) {
	o.deployEvictee(t, "m4", "m5")
	shown := o.failReboot(t)
	mentions(t, shown,
		"m4: outage of Deployment default/evictee: 2 Pods will be Pending (other nodes: 1 cordoned, 3 tainted)")
	if strings.Contains(shown, "default/evictee-") {
		t.Errorf("the plan lists the Pods among those that move:\n%s", shown)
	}
	o.eventually(t, "the announced outage", kubectl+"get pods -l app=evictee -o jsonpath='{.items[*].status.phase}'",
		"Pending Pending")
	o.cancelFailedReboot(t)
}

func (o operator) rebootWithoutKubelet(t *testing.T) {
	o.deployEvictee(t, "m4", "m5")
	o.on(t, "m4", "systemctl stop kubelet")
	o.reportSilent(t, "m4")
	mentions(t, o.failReboot(t), "the node is not drained, because its kubelet is down", "Deployment default/evictee")
	o.on(t, "m4", "systemctl start kubelet")
	o.cancelFailedReboot(t)
}

// reportSilent sets a node's Ready condition as the node controller would after 50 seconds without a heartbeat.
func (o operator) reportSilent(t *testing.T, node string) {
	t.Helper()
	o.kube(t, "patch node "+node+` --subresource=status -p '{"status": {"conditions": [{"type": "Ready", `+
		`"status": "Unknown", "reason": "NodeStatusUnknown", "message": "Kubelet stopped posting node status."}]}}'`)
}

func (o operator) drainPoweredOffNode(t *testing.T) {
	const taint = "taint node m5 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
	o.deployEvictee(t, "m5", "m4")
	o.kube(t, "uncordon m4")
	o.machines(t, "kill", "m5")
	o.reportSilent(t, "m5")
	r := o.run(t, "node", "drain", "m5", "--yes", "--timeout", "2h") // longer than the test may take
	said := strings.Join(strings.Fields(r.stdout+r.stderr), " ")
	if r.code != 1 || strings.Count(said, "kubectl "+taint) != 1 {
		t.Errorf("the drain exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}

	o.kube(t, taint)
	o.must(t, "node", "drain", "m5", "--yes", "--timeout", "90s")
	o.machines(t, "start", "m5")
	o.kube(t, taint+"-")
	o.kube(t, "uncordon m5")
	o.kube(t, "delete deployment/evictee --cascade=foreground --timeout=1m")
	o.statusRecovers(t)
}
