package e2e

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// subnets is a cluster with the control plane node m1 and the worker m2 in one subnet, and the worker m3 in another. m4
// routes between them and has no routes to Pods. Each subnet is a separate VXLAN, so all traffic between them passes
// through the router.
type subnets struct{ operator }

func (subnets) internal(machine string) string {
	return map[string]string{"m1": "198.19.251.11", "m2": "198.19.251.12", "m3": "198.19.252.13"}[machine]
}

// vxlanScript returns a script that creates a VXLAN interface whose frames are sent to the given addresses.
func vxlanScript(name string, id, mtu int, to ...string) string {
	script := fmt.Sprintf("set -e; ip link add %s mtu %d up type vxlan id %d dstport %d", name, mtu, id, 5000+id)
	for _, address := range to {
		script += "; bridge fdb append 00:00:00:00:00:00 dev " + name + " dst " + address
	}
	return script
}

func newSubnets(t *testing.T, name string) subnets {
	t.Helper()
	f := newFixture(t, name)
	f.machines(t, "up", "--count", "4")
	s := subnets{newOperator(t, f, "")}
	for n, members := range map[int][]string{1: {"m1", "m2", "m4"}, 2: {"m3", "m4"}} {
		link := fmt.Sprint("eth", n)
		router := fmt.Sprintf("198.19.25%d.1", n)
		for _, m := range members {
			var others []string
			for _, other := range members {
				if other != m {
					others = append(others, s.address(t, other))
				}
			}
			s.on(t, m, vxlanScript(link, n, 1450, others...)+"; ip address add "+cmp.Or(s.internal(m),
				router)+"/24 dev "+link)
			if m != "m4" {
				s.on(t, m, fmt.Sprintf("ip route add 198.19.25%d.0/24 via %s", 3-n, router))
			}
		}
	}

	s.on(t, "m4", "sysctl -qw net.ipv4.ip_forward=1")
	return s
}

// writeNetwork writes the cluster file with the given network section. It enables the DNS cache, which status queries
// from Pods.
func (s subnets) writeNetwork(t *testing.T, network string) {
	t.Helper()
	file := s.fileOf(t, "m1", "m2 m3")
	for _, m := range []string{"m1", "m2", "m3"} {
		file = strings.Replace(file, "name: "+m+",", "name: "+m+", internalAddresses: ["+s.internal(m)+"],", 1)
	}
	s.write(t, filepath.Join(s.dir, "cluster.yaml"),
		file+"kubeProxy: {config: {nodePortAddresses: [0.0.0.0/0]}}\naddons: {nodeLocalDNS: {enabled: true}}\n"+
			"network: {"+network+"}\n")
}

// startServiceTraffic deploys a Service with a Pod on each worker and a PodDisruptionBudget, and starts a client that
// sends it five requests per second.
func (s subnets) startServiceTraffic(t *testing.T) *client {
	t.Helper()
	budget, _, _ := strings.Cut(guarded, "---")
	s.kube(t, "apply -f - <<'EOF'\n"+strings.ReplaceAll(served, "IMAGE", s.testserver(t, "m2", "m3"))+"---\n"+
		budget+"EOF")
	s.kube(t, "rollout status deployment/served --timeout=5m")
	return s.queriesService(t, "m2")
}

// applyNetwork applies a network section. It checks that no request failed unless the plan warned of an outage, that
// the cluster is healthy, and that the next plan is empty.
func (s subnets) applyNetwork(t *testing.T, c *client, network string) {
	t.Helper()
	s.writeNetwork(t, network)
	warned := strings.Contains(s.must(t, "plan"), "Pods cannot reach other nodes for a few seconds")
	c.begin()
	start := time.Now()
	s.staged(t)
	testlog.Printf(t, "%s: %.0f s; Service: %s", network, time.Since(start).Seconds(), c.end())
	if _, failed := c.counts(); failed > 0 && !warned {
		t.Errorf("%s: %d requests failed", network, failed)
	}
	s.must(t, "status")
	s.must(t, "plan", "--detailed-exitcode")
}

// probes is the manifest of a probe Pod on each node, with a NetworkPolicy that admits only Pods labeled friend=yes.
const probes = `apiVersion: apps/v1
kind: DaemonSet
metadata: {name: probe}
spec:
  selector: {matchLabels: {app: probe}}
  template:
    metadata: {labels: {app: probe}}
    spec:
      tolerations: [{key: node-role.kubernetes.io/control-plane}]
      containers: [{name: web, image: "` + testImage + `", imagePullPolicy: Never, args: [serve, "8080"]}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: friends}
spec:
  podSelector: {matchLabels: {app: probe}}
  ingress: [{from: [{podSelector: {matchLabels: {friend: "yes"}}}]}]
`

func (o operator) deployProbePods(t *testing.T, nodes ...string) {
	t.Helper()
	o.testserver(t, nodes...)
	o.kube(t, "apply -f - <<'EOF'\n"+probes+"EOF")
}

// probePod returns the name and address of the probe Pod on a node.
func (o operator) probePod(t *testing.T, node string) (name, address string) {
	t.Helper()
	o.kube(t, "rollout status daemonset/probe --timeout=3m")
	name, address, _ = strings.Cut(strings.TrimSpace(o.kube(t, "get pods -l app=probe --field-selector spec.nodeName="+
		node+" -o jsonpath='{.items[0].metadata.name} {.items[0].status.podIP}'")), " ")
	return name, address
}

// checkPolicy checks that the probe Pod on one node reaches the one on another when it has the friend label. Without
// the label, the connection must time out if enforced is true, and succeed otherwise.
func (o operator) checkPolicy(t *testing.T, from, to string, enforced bool) {
	t.Helper()
	pod, _ := o.probePod(t, from)
	target, _ := o.probePod(t, to)
	address := "$(" + kubectl + "get pod " + target + " -o jsonpath={.status.podIP})"
	connect := kubectl + "exec " + pod + " -- /testserver connect " + address + ":8080 2>&1 && echo reached; true"
	o.kube(t, "label --overwrite pod "+pod+" friend=no")
	o.eventually(t, "the expected result without the friend label", connect,
		map[bool]string{true: "8080: i/o timeout", false: "reached"}[enforced])
	o.kube(t, "label --overwrite pod "+pod+" friend=yes")
	o.eventually(t, "the connection with the friend label to succeed", connect, "reached")
}
