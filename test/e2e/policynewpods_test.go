package e2e

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// isolatingPolicies cut off the Pods with the label kind=isolated. Those with kind=dns may only query CoreDNS.
const isolatingPolicies = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: isolated}
spec: {podSelector: {matchLabels: {kind: isolated}}, policyTypes: [Ingress, Egress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: dns}
spec:
  podSelector: {matchLabels: {kind: dns}}
  policyTypes: [Egress]
  egress: [{to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]}]
`

// TestNewPodsAreProtected checks that policies apply to a Pod's first packet. The cluster has the DNS cache, kube-proxy
// in iptables mode, and ufw on m2.
func TestNewPodsAreProtected(t *testing.T) {
	f := newFixture(t, "newpods", "ufw")
	up := machines.UpOptions{Count: 3, NamePrefix: "m", Hardware: machines.DefaultHardware()}
	if err := f.Up(t.Context(), up); err != nil {
		t.Fatal(err)
	}
	o := newOperator(t, f, "")
	o.on(t, "m2", "ufw allow 22/tcp && ufw logging off && ufw --force enable")
	const settings = "kubeProxy: {mode: iptables}\naddons: {nodeLocalDNS: {enabled: true}}\n"
	o.writeFile(t, "cluster.yaml", o.fileOf(t, "m1", "m2")+settings)
	o.must(t, "apply", "--yes")
	o.deployProbePods(t, "m1", "m2")
	o.checkPolicy(t, "m1", "m2", true)

	t.Run("outgoing", func(t *testing.T) { o.checkFirstPackets(t, "m2") })
	t.Run("incoming", o.checkFirstIncomingPackets)
	t.Run("timing", o.measureNewPods)
	t.Run("DNS cache", o.checkDNSCacheUnderPolicy)
	t.Run("deleted rules", func(t *testing.T) {
		o.on(t, "m2", "nft delete table ip kubewright_policy")
		o.eventuallyOn(t, "m2", "the rules to return", "nft list table ip kubewright_policy", "default/friends")
	})
	t.Run("stopped enforcer", func(t *testing.T) {
		const enforcer = " $(pidof kubewright-policy)"
		o.on(t, "m2", "kill -STOP"+enforcer)
		defer o.on(t, "m2", "kill -CONT"+enforcer)
		if o.firstPacketsPass(t, "m2", "kind: other", 1) > 0 {
			t.Error("a Pod that the enforcer has never seen reached the network")
		}
	})
	t.Run("ufw", o.checkFirewallStaysClosed)
	t.Run("joining node", func(t *testing.T) {
		o.kube(t, "delete daemonset probe") // m3 lacks its image
		o.writeFile(t, "cluster.yaml", o.fileOf(t, "m1", "m2 m3")+settings)
		o.on(t, "m3", "systemd-run --quiet --unit=save-rules sh -c "+
			"'until systemctl is-active -q kubelet; do sleep 0.05; done; nft list ruleset >/tmp/rules'")
		o.must(t, "apply", "--yes")
		mentions(t, o.on(t, "m3", "cat /tmp/rules"), `oifname "cni0" drop`)
		o.testserver(t, "m3")
		o.checkFirstPackets(t, "m3")
	})
}

// runPods starts Pods of the test server on a node. fields holds further fields of their container.
func (o operator) runPods(t *testing.T, node, labels string, count int, args, fields string) {
	t.Helper()
	var manifest strings.Builder
	for range count {
		fmt.Fprintf(&manifest, `---
{apiVersion: v1, kind: Pod, metadata: {generateName: new-, labels: {new: "yes", %s}},
 spec: {nodeName: %s, restartPolicy: Never, terminationGracePeriodSeconds: 10,
  containers: [{name: main, image: "%s", imagePullPolicy: Never, args: [%s], %s}]}}
`, labels, node, testImage, args, fields)
	}
	o.kube(t, "delete pod -l new")
	o.kube(t, "create -f - <<'EOF'\n"+manifest.String()+"EOF")
}

// awaitExitCodes returns the exit codes of the Pods from runPods.
func (o operator) awaitExitCodes(t *testing.T, count int) []string {
	t.Helper()
	const codes = "get pod -l new -o jsonpath='{.items[*].status.containerStatuses[0].state.terminated.exitCode}'"
	o.eventually(t, "the Pods to finish", "echo finished $("+kubectl+codes+" | wc -w).",
		fmt.Sprintf("finished %d.", count))
	return strings.Fields(o.kube(t, codes))
}

// firstPacketsPass returns how many new Pods can connect to m1 as their first action. Their postStart hook keeps the
// kubelet from publishing their addresses in that time.
func (o operator) firstPacketsPass(t *testing.T, node, labels string, count int) int {
	t.Helper()
	o.runPods(t, node, labels, count, `connect, "`+o.address(t, "m1")+`:22", 4s`,
		"lifecycle: {postStart: {sleep: {seconds: 6}}}")
	return len(slices.DeleteFunc(o.awaitExitCodes(t, count), func(code string) bool { return code != "0" }))
}

// checkFirstPackets checks that the first packets of new Pods pass only if no policy denies them.
func (o operator) checkFirstPackets(t *testing.T, node string) {
	t.Helper()
	const count = 5
	o.kube(t, "apply -f - <<'EOF'\n"+isolatingPolicies+"EOF")
	for labels, want := range map[string]int{"kind: isolated": 0, "kind: other": count} {
		if got := o.firstPacketsPass(t, node, labels, count); got != want {
			t.Errorf("%d of %d new Pods with %s could connect; want %d", got, count, labels, want)
		}
	}
	o.kube(t, "delete pod -l new")
}

// checkFirstIncomingPackets connects from m1 to the address of m2's next Pod, from before that Pod exists.
func (o operator) checkFirstIncomingPackets(t *testing.T) {
	for labels, want := range map[string]bool{"kind: isolated": false, "kind: other": true} {
		last := o.on(t, "m2", "cat /var/lib/cni/networks/cbr0/last_reserved_ip.0")
		next := netip.MustParseAddr(strings.TrimSpace(last)).Next().String()
		o.on(t, "m1", "rm -f /tmp/reached; systemd-run --quiet --collect --unit=knock bash -c "+
			"'until timeout 0.05 bash -c \"</dev/tcp/"+next+"/8080\"; do :; done; touch /tmp/reached; sleep infinity'")
		o.runPods(t, "m2", labels, 1, `serve, "8080"`, "")
		o.kube(t, "wait pod -l new --for=condition=Ready --timeout=1m")
		mentions(t, o.kube(t, "get pod -l new -o jsonpath={.items[0].status.podIP}"), next)

		if want {
			o.succeedsSoon(t, "m1", "test -e /tmp/reached")
		} else {
			o.on(t, "m1", "test ! -e /tmp/reached")
		}
		o.on(t, "m1", "systemctl stop knock")
	}
}

// measureNewPods logs how long new Pods need for their first connection: to a host, which waits for the Pod's own
// rules, and to a protected Pod on another node, which must first learn the client's address.
func (o operator) measureNewPods(t *testing.T) {
	_, protected := o.probePod(t, "m1")
	for what, target := range map[string]string{"a host": o.address(t, "m1") + ":22", "a Pod": protected + ":8080"} {
		var times []time.Duration
		for range 5 {
			o.runPods(t, "m2", `friend: "yes"`, 1, `connect, "`+target+`", 20s`, "")
			if codes := o.awaitExitCodes(t, 1); codes[0] != "0" {
				t.Errorf("a new Pod's allowed connection to %s failed", what)
			}
			id := o.kube(t, "get pod -l new -o jsonpath={.items[0].status.containerStatuses[0].containerID}")
			var started, finished time.Time
			stamps := strings.Fields(o.on(t, "m2", "crictl inspect -o go-template --template "+
				"'{{.status.startedAt}} {{.status.finishedAt}}' "+strings.TrimPrefix(id, "containerd://")))
			if started.UnmarshalText([]byte(stamps[0])) != nil || finished.UnmarshalText([]byte(stamps[1])) != nil {
				t.Fatalf("the container's times are %q", stamps)
			}
			times = append(times, finished.Sub(started).Round(time.Millisecond))
		}
		slices.Sort(times)
		testlog.Printf(t, "first connection to %s: %v", what, times)
	}
}

// checkDNSCacheUnderPolicy checks that a rule for the CoreDNS Pods opens the cache, but no other port of its host.
func (o operator) checkDNSCacheUnderPolicy(t *testing.T) {
	const name = "kubernetes.default.svc.cluster.local"
	for _, c := range []struct{ labels, args, code string }{
		{"kind: dns", "resolve, 169.254.20.10, " + name, "0"},
		{"kind: dns", `connect, "169.254.20.10:22", 2s`, "1"},
		{"kind: isolated", "resolve, 169.254.20.10, " + name, "1"},
	} {
		o.runPods(t, "m2", c.labels, 1, c.args, "")
		if got := o.awaitExitCodes(t, 1)[0]; got != c.code {
			t.Errorf("[%s] in a Pod with %s exits with %s; want %s", c.args, c.labels, got, c.code)
		}
	}
}

// checkFirewallStaysClosed checks that ufw can still refuse traffic that a policy allows.
func (o operator) checkFirewallStaysClosed(t *testing.T) {
	o.checkPolicy(t, "m1", "m2", true) // leaves the client allowed
	client, _ := o.probePod(t, "m1")
	_, server := o.probePod(t, "m2")
	o.on(t, "m2", "ufw route insert 1 deny proto tcp to any port 8080")
	o.on(t, "m1", "! "+kubectl+"exec "+client+" -- /testserver connect "+server+":8080 2s")
	o.on(t, "m2", "ufw route delete deny proto tcp to any port 8080")
	o.kube(t, "exec "+client+" -- /testserver connect "+server+":8080")
}
