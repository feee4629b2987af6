package e2e

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

const (
	bgpRouter, bgpClient = "m4", "m5"
	bgpPassword          = "correct-horse-179"
	// The addresses of the Services with externalTrafficPolicy Cluster and Local. They are in neither subnet.
	clusterPolicyAddress, localPolicyAddress = "198.19.253.1", "198.19.253.2"
	// bgpHoldTime is the default that the manual states.
	bgpHoldTime = 9 * time.Second
)

// bgpSite is a cluster with the control plane node m1, and the workers m2 and m3 in the pool edge. BIRD on m4 routes
// between their subnet and that of the client m5, which is a VXLAN.
type bgpSite struct{ operator }

// TestBGP adds a router to a layer 2 cluster, takes nodes and the router out of service, and removes the router again.
func TestBGP(t *testing.T) {
	f := newFixture(t, "bgp")
	f.machines(t, "up", "--count", "5")
	s := bgpSite{newOperator(t, f, "")}
	s.connectSubnets(t)
	s.installFromRelease(t, "bookworm", "bird2", bgpRouter)
	s.configureRouter(t)

	s.writeCluster(t, "")
	s.must(t, "apply", "--yes")
	s.deployServices(t)
	if s.runParts(t, part{"add the router", s.addRouter}) {
		s.runParts(t, part{"drain", s.drainWorker}, part{"rolling reboot", s.rebootWorkers},
			part{"one session is down", s.loseOneSession},
			part{"silent router", s.freezeRouter}, part{"Calico", s.refuseCalicoPeer},
			part{"power failure", s.killWorker}, part{"remove the router", s.removeRouter})
	}
}

func (s bgpSite) connectSubnets(t *testing.T) {
	const subnet, gateway = "198.19.252.0/24", "198.19.252.1"
	router := s.address(t, bgpRouter)
	s.on(t, bgpRouter, vxlanScript("eth1", 1, 1450, s.address(t, bgpClient))+"; ip address add "+gateway+
		"/24 dev eth1; sysctl -qw net.ipv4.ip_forward=1 net.ipv4.fib_multipath_hash_policy=1")
	s.on(t, bgpClient, vxlanScript("eth1", 1, 1450, router)+"; ip address add 198.19.252.15/24 dev eth1; "+
		"ip route add 198.19.253.0/24 via "+gateway)

	for _, m := range []string{"m2", "m3"} { // this route must be back after a reboot
		s.on(t, m, fmt.Sprintf(`printf '\n[Route]\nDestination=%[1]s\nGateway=%[2]s\n' `+
			">>/etc/systemd/network/eth0.network && ip route add %[1]s via %[2]s", subnet, router))
	}
}

// writeCluster writes the cluster file, with more fields for addons.loadBalancer.
func (s bgpSite) writeCluster(t *testing.T, more string) {
	hosts := strings.ReplaceAll(s.fileOf(t, "m1", "m2 m3"), "roles: [worker]", "roles: [worker], pool: edge")
	s.write(t, filepath.Join(s.dir, "cluster.yaml"), hosts+"pools: [{name: edge}]\naddons:\n"+
		"  metricsServer: {disabled: true}\n  loadBalancer:\n    addresses: [198.19.253.1-198.19.253.6]\n"+more)
}

func (s bgpSite) writeClusterWithRouter(t *testing.T) {
	router := s.address(t, bgpRouter)
	s.write(t, filepath.Join(s.dir, "bgp-password"), bgpPassword+"\n")
	s.writeCluster(t, "    bgpPeers:\n    - {address: "+router+", routerASN: 64500, clusterASN: 4200000000, "+
		"pool: edge, passwordFile: bgp-password}\n")
}

// configureRouter runs before the cluster exists.
func (s bgpSite) configureRouter(t *testing.T) {
	s.writeClusterWithRouter(t)
	printed := s.must(t, "network", "bgp")
	s.on(t, bgpRouter, fmt.Sprintf(`cat >/etc/bird/bird.conf <<'EOF'
log syslog all;
debug protocols {states, routes};
protocol device {}
protocol kernel { ipv4 { export all; }; merge paths on; }
define KUBERNETES_BGP_PASSWORD = %q;
%sEOF
bird -p && systemctl restart bird`, bgpPassword, printed))
}

func (s bgpSite) deployServices(t *testing.T) {
	manifest := strings.ReplaceAll(served, "IMAGE", s.testserver(t, "m2", "m3"))
	for policy, address := range map[string]string{"Cluster": clusterPolicyAddress, "Local": localPolicyAddress} {
		manifest += fmt.Sprintf("---\n{apiVersion: v1, kind: Service, metadata: {name: %s}, spec: {"+
			"type: LoadBalancer, loadBalancerIP: %s, externalTrafficPolicy: %s, selector: {app: served}, "+
			"ports: [{port: 80, targetPort: 8080}]}}\n", strings.ToLower(policy), address, policy)
	}
	s.kube(t, "apply -f - <<'EOF'\n"+manifest+"EOF")
	s.kube(t, "rollout status deployment/served --timeout=5m")
}

// nextHops returns the workers through which the router's kernel forwards to an address: "m2 m3".
func (s bgpSite) nextHops(t *testing.T, address string) string {
	route := s.try(t, bgpRouter, "ip route show "+address).Stdout
	return strings.Join(lists.Filter([]string{"m2", "m3"},
		func(m string) bool { return strings.Contains(route, "via "+s.address(t, m)+" ") }), " ")
}

func (s bgpSite) awaitNextHops(t *testing.T, address, want string) {
	t.Helper()
	wait(t, fmt.Sprintf("the route to %s through %q", address, want), func(context.Context) error {
		if got := s.nextHops(t, address); got != want {
			return fmt.Errorf("it leads through %q", got)
		}
		return nil
	})
}

func (s bgpSite) addRouter(t *testing.T) {
	router := s.address(t, bgpRouter)
	s.writeClusterWithRouter(t)
	s.exits(t, 1, "status", "no node announces "+clusterPolicyAddress+" (Service default/cluster) over BGP")

	const speakers = "-n metallb-system get pods -o jsonpath='{..metadata.uid} {..restartCount}'"
	before := s.kube(t, speakers)
	printed := s.must(t, "plan") + s.must(t, "apply", "--yes")
	if after := s.kube(t, speakers); after != before {
		t.Errorf("MetalLB's Pods were restarted: %s, and before: %s", after, before)
	}
	s.nothing(t, "with the router")

	s.awaitNextHops(t, clusterPolicyAddress, "m2 m3")
	s.awaitNextHops(t, localPolicyAddress, "m2 m3")
	// With externalTrafficPolicy Local, each Pod is reached only through its own node.
	pods := s.on(t, bgpClient, `bash -c 'for i in {1..40}; do exec 3<>/dev/tcp/`+localPolicyAddress+`/80; `+
		`printf "GET /hostname HTTP/1.0\r\n\r\n" >&3; grep -o "served-.*" <&3; done' | sort -u`)
	if len(strings.Fields(pods)) != 2 {
		t.Errorf("the client reached the Pods %q; want two", pods)
	}
	s.exits(t, 0, "status", "m2 to "+router+" healthy", "m3 to "+router+" healthy",
		clusterPolicyAddress+" healthy default/cluster m")

	printed += s.must(t, "logs", "m2", "speaker")
	printed += s.must(t, "network", "bgp") + s.must(t, "network", "bgp", "--format", "frr")
	encoded := base64.StdEncoding.EncodeToString([]byte(bgpPassword))
	if strings.Contains(printed, bgpPassword) || strings.Contains(printed, encoded) {
		t.Errorf("the password was printed:\n%s", printed)
	}
	s.on(t, "m1", "grep -rlF -e "+bgpPassword+" -e "+encoded+" /var/lib/kubewright /var/log/pods; test $? = 1")
}

func (s bgpSite) drainWorker(t *testing.T) {
	s.exits(t, 0, "node drain m2 --yes", "BGP routes")
	if got := s.nextHops(t, clusterPolicyAddress); got != "m3" {
		t.Errorf("after the drain of m2, the route leads through %q; want m3", got)
	}

	s.kube(t, "uncordon m2")
	s.exits(t, 0, "status", "its BGP routes are still withdrawn")
	s.must(t, "node", "uncordon", "m2")
	s.awaitNextHops(t, clusterPolicyAddress, "m2 m3")
}

// rebootWorkers counts TCP handshakes. It does not count requests, because Linux moves some open connections to another
// next hop whenever a route changes.
func (s bgpSite) rebootWorkers(t *testing.T) {
	// One lost packet exceeds the first limit. With externalTrafficPolicy Local, a speaker announces a node's first Pod
	// up to a second before kube-proxy forwards to it, so a client may have to repeat its SYN.
	limits := map[string]string{clusterPolicyAddress: "900ms", localPolicyAddress: "5s"}
	s.copyTo(t, bgpClient, filepath.Dir(buildProgram(t, "../testserver")), "/root")
	for address, limit := range limits {
		s.on(t, bgpClient, fmt.Sprintf("systemd-run --unit connect-%[1]s sh -c 'while sleep 0.1; do "+
			"/root/testserver connect %[1]s:80 %[2]s && echo >>/root/made-%[1]s || date -Ins >&2; "+
			"done 2>/root/failed-%[1]s'", address, limit))
	}
	s.on(t, bgpRouter, "journalctl -q -u bird -n 1 --cursor-file /root/cursor")

	s.exits(t, 0, "node reboot m2 m3 --yes")
	s.awaitNextHops(t, clusterPolicyAddress, "m2 m3")
	for address := range limits {
		made := s.on(t, bgpClient, "systemctl stop connect-"+address+" && wc -l </root/made-"+address)
		testlog.Printf(t, "%s connections to %s were made during the reboots", made, address)
		if failed := s.on(t, bgpClient, "cat /root/failed-"+address); failed != "" {
			t.Errorf("connections failed during the reboots:\n%s", failed)
		}
	}

	// A speaker that stops also ends its routes, so only the order shows that the drain has withdrawn them.
	log := s.on(t, bgpRouter, "journalctl -q -u bird -o short-precise --cursor-file /root/cursor")
	testlog.Print(t, log)
	for _, m := range []string{"m2", "m3"} {
		protocol := "kubernetes_" + strings.ReplaceAll(s.address(t, m), ".", "_")
		whileUp, _, closed := strings.Cut(log, protocol+": State changed to stop")
		withdrawal := regexp.MustCompile(protocol + `\S* > removed .*` + clusterPolicyAddress)
		if !closed || !withdrawal.MatchString(whileUp) {
			t.Errorf("%s did not withdraw its route before its session ended", m)
		}
	}
}

// loseOneSession makes the router refuse m3, as it does a node that was just added.
func (s bgpSite) loseOneSession(t *testing.T) {
	protocol := "kubernetes_" + strings.ReplaceAll(s.address(t, "m3"), ".", "_")
	s.on(t, bgpRouter, "birdc disable "+protocol)
	s.awaitNextHops(t, clusterPolicyAddress, "m2")

	s.must(t, "node", "drain", "m2", "--yes")
	if got := s.nextHops(t, clusterPolicyAddress); got != "m2" {
		t.Errorf("after the drain of the only node with a session, the route leads through %q; want m2", got)
	}
	s.must(t, "node", "uncordon", "m2")
	s.must(t, "node", "reboot", "m3", "--yes", "--timeout", "3m")

	s.on(t, bgpRouter, "birdc enable "+protocol)
	s.awaitNextHops(t, clusterPolicyAddress, "m2 m3")
}

// freezeRouter stops BIRD without closing its connections. MetalLB does not notice that.
func (s bgpSite) freezeRouter(t *testing.T) {
	s.on(t, bgpRouter, fmt.Sprintf("systemctl kill --signal STOP bird && sleep %.0f", bgpHoldTime.Seconds()+1))
	s.exits(t, 1, "status", "no node announces "+clusterPolicyAddress, "the router has sent no keepalive")

	s.on(t, bgpRouter, "systemctl kill --signal KILL bird; systemctl restart bird")
	s.eventuallyOn(t, bgpRouter, "both sessions", "birdc show protocols | grep -c Established", "2")
}

func (s bgpSite) refuseCalicoPeer(t *testing.T) {
	release, err := os.ReadFile("../../internal/component/network/calico-release.yaml")
	noError(t, err)
	definition, _ := lists.Find(strings.Split(string(release), "\n---\n"),
		func(document string) bool { return strings.Contains(document, "name: bgppeers.crd.projectcalico.org") })
	s.kube(t, "apply -f - <<'EOF'\n"+definition+"\nEOF")
	defer s.kube(t, "delete crd bgppeers.crd.projectcalico.org")

	router := s.address(t, bgpRouter)
	s.eventually(t, "Calico's BGPPeer", kubectl+"apply -f - <<'EOF'\n{apiVersion: crd.projectcalico.org/v1, "+
		"kind: BGPPeer, metadata: {name: rack}, spec: {peerIP: "+router+", asNumber: 64500}}\nEOF", "rack")
	conflict := "Calico already peers with " + router + " (its BGPPeer rack)"
	s.exits(t, 1, "plan", conflict)
	s.exits(t, 1, "status", conflict)
}

func (s bgpSite) killWorker(t *testing.T) {
	s.awaitNextHops(t, clusterPolicyAddress, "m2 m3")
	start := time.Now()
	s.machines(t, "kill", "m3")
	s.on(t, bgpRouter, fmt.Sprintf("while ip route show %s | grep -qF 'via %s '; do sleep 0.1; done",
		clusterPolicyAddress, s.address(t, "m3")))
	took := time.Since(start)
	testlog.Printf(t, "the route through the killed node was gone after %.1f s", took.Seconds())

	// The hold time starts with the last keepalive. The margin covers the two commands.
	if limit := bgpHoldTime + 2*time.Second; took > limit {
		t.Errorf("the route was gone after %s; want at most %s", took, limit)
	}
	if got := s.nextHops(t, clusterPolicyAddress); got != "m2" {
		t.Errorf("the route leads through %q; want m2", got)
	}
	s.exits(t, 1, "status", "m3 to "+s.address(t, bgpRouter)+" unknown",
		clusterPolicyAddress+" healthy default/cluster m2 ")

	s.machines(t, "start", "m3")
	s.awaitNextHops(t, clusterPolicyAddress, "m2 m3")
}

func (s bgpSite) removeRouter(t *testing.T) {
	s.writeCluster(t, "")
	s.exits(t, 1, "apply --yes", "nodes have BGP sessions with", "--allow RouterRemoval")
	s.exits(t, 0, "apply --yes --allow RouterRemoval --cluster e2e")
	const kinds = "bgppeers.metallb.io,bgpadvertisements,l2advertisements,secrets"
	left := strings.Fields(s.kube(t, "-n metallb-system get -o name "+kinds))
	if want := []string{"l2advertisement.metallb.io/default", "secret/memberlist"}; !slices.Equal(left, want) {
		t.Errorf("MetalLB's objects are %q; want %q", left, want)
	}
	s.awaitNextHops(t, clusterPolicyAddress, "")
	s.nothing(t, "without the router")
}
