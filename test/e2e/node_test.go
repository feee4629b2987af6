package e2e

import (
	"encoding/json"
	"strings"
	"testing"
)

// protectedPods is a manifest with one Pod on each worker, and a PodDisruptionBudget that allows no evictions.
const protectedPods = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: kept}
spec:
  replicas: 2
  selector: {matchLabels: {app: kept}}
  template:
    metadata: {labels: {app: kept}}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor, labelSelector: {matchLabels: {app: kept}}}
      containers:
      - {name: kept, image: IMAGE, imagePullPolicy: Never}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: kept}
spec: {minAvailable: 2, selector: {matchLabels: {app: kept}}}
`

// checkDrain cordons, drains and uncordons a worker, as for maintenance.
func (o operator) checkDrain(t *testing.T) {
	t.Helper()
	image := o.on(t, "m4", `crictl images | awk '$1 ~ /\/pause$/ {print $1 ":" $2; exit}'`)
	o.on(t, "m1", "cat >/root/kept.yaml <<'END'\n"+strings.ReplaceAll(protectedPods, "IMAGE", image)+"END\n"+kubectl+
		"apply -f /root/kept.yaml")
	o.kube(t, "rollout status deployment/kept --timeout=10m")
	o.eventually(t, "the PodDisruptionBudget to count its Pods",
		kubectl+"get poddisruptionbudget kept -o jsonpath={.status.currentHealthy}", "2")

	cordoned := func() bool {
		t.Helper()
		var nodes []struct {
			Name     string `json:"name"`
			Cordoned bool   `json:"cordoned"`
		}
		out := o.must(t, "node", "list", "--output", "json")
		if err := json.Unmarshal([]byte(out), &nodes); err != nil || len(nodes) != len(o.names(t)) {
			t.Fatalf("node list printed %s, %v", out, err)
		}

		for _, n := range nodes {
			if n.Cordoned && n.Name != "m4" {
				t.Errorf("%s is cordoned", n.Name)
			}
		}
		return strings.Contains(o.must(t, "node", "list"), "m4") && nodes[3].Cordoned
	}
	// Even with an overlay network, each node has a Pod CIDR that a router could route to.
	if out := o.must(t, "network", "routes", "--format", "ip"); strings.Count(out,
		"ip route replace ") != len(o.names(t)) {
		t.Errorf("network routes printed\n%s", out)
	}
	o.must(t, "node", "cordon", "m4")
	if !cordoned() {
		t.Error("m4 is not cordoned")
	}
	o.nothing(t, "after the user cordoned m4") // apply must not uncordon it
	o.must(t, "node", "uncordon", "m4")
	if cordoned() {
		t.Error("m4 is still cordoned")
	}

	if r := o.run(t, "node", "drain", "m9", "--yes"); r.code != 2 || !strings.Contains(r.stderr, "m1, m2, m3, m4, m5") {
		t.Errorf("draining an unknown node: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	r := o.run(t, "node", "drain", "m4", "--yes", "--timeout", "10s")
	if r.code != 1 || !strings.Contains(r.stderr,
		"PodDisruptionBudget default/kept needs 2 healthy Pods and has 2") ||
		!strings.Contains(r.stdout, "PodDisruptionBudget default/kept: blocks eviction") {
		t.Errorf("a drain blocked by a PodDisruptionBudget exited with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	if !cordoned() {
		t.Error("m4 is not cordoned after a failed drain")
	}
	o.kube(t, "delete poddisruptionbudget kept")
	o.must(t, "node", "drain", "m4", "--yes")
	if got := o.kube(t,
		`get pods --all-namespaces --field-selector spec.nodeName=m4,status.phase=Running -o jsonpath='{range .items[*]}{.metadata.ownerReferences[0].kind}{"\n"}{end}' | sort -u`); got != "DaemonSet" {
		t.Errorf("the drained node m4 still runs Pods owned by %q", got)
	}
	if got := o.must(t, "node", "drain", "m4", "--yes"); !strings.Contains(got, "has no Pods to evict") {
		t.Errorf("a second drain printed:\n%s", got)
	}
	o.must(t, "node", "uncordon", "m4")
	o.kube(t, "delete -f /root/kept.yaml --ignore-not-found --wait=false")
	o.on(t, "m1", "rm /root/kept.yaml")
	o.ready(t)
}
