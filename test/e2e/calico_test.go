package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestCalico switches a cluster that spans two subnets through all encapsulations while a client sends requests.
func TestCalico(t *testing.T) {
	s := newSubnets(t, "calico")
	network := func(encapsulation string) string {
		return "plugin: calico, calico: {blockSize: 27, encapsulation: " + encapsulation + "}"
	}
	nodes := []string{"m1", "m2", "m3"}
	s.writeNetwork(t, network("vxlan-cross-subnet"))
	s.staged(t)
	s.must(t, "plan", "--detailed-exitcode")
	s.deployProbePods(t, nodes...)
	c := s.startServiceTraffic(t)
	checkRoutes := func(near, far string) {
		t.Helper()
		for to, by := range map[string]string{"m1": near, "m3": far} {
			_, address := s.probePod(t, to)
			s.eventuallyOn(t, "m2", "the route to "+to, "ip route get fibmatch "+address+" | grep /27", "dev "+by+" ")
			s.checkPolicy(t, "m2", to, true)
		}
	}
	checkRoutes("eth1", "vxlan.calico")
	pod, _ := s.probePod(t, "m2")
	// the router can reply only if the Pod's traffic is masqueraded
	s.kube(t, "exec "+pod+" -- /testserver connect 198.19.251.1:22")
	mentions(t, s.on(t, "m2", "sort -u /sys/class/net/cali*/mtu"), "1400")

	// With the rule from docs/network/dns.md, a Pod that may not query CoreDNS resolves names through the cache.
	s.kube(t, `create -f - <<<'apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: cache}
spec:
  podSelector: {matchLabels: {app: probe}}
  policyTypes: [Egress]
  egress:
  - ports: [{port: 8080}]
  - to: [{ipBlock: {cidr: 169.254.20.10/32}}]
    ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]'`)
	s.eventually(t, "the policy", kubectl+"exec "+pod+" -- /testserver connect 10.96.0.10:53 2>&1; true", "i/o timeout")
	s.kube(t, "exec "+pod+" -- /testserver connect served:80")
	s.kube(t, "delete networkpolicy cache")

	s.applyNetwork(t, c, network("vxlan"))
	checkRoutes("vxlan.calico", "vxlan.calico")

	// If the kernel lacks IPIP, a VXLAN interface takes the name tunl0. That tests BGP and the routes, but not IPIP
	// itself.
	for i, m := range nodes {
		s.on(t, m, "ip link show tunl0 || { "+vxlanScript("tunl0", 9, 1400, s.internal(nodes[(i+1)%3]),
			s.internal(nodes[(i+2)%3]))+"; }")
	}
	s.applyNetwork(t, c, network("ipip"))
	checkRoutes("tunl0", "tunl0")
	s.applyNetwork(t, c, network("ipip-cross-subnet, typha: 2"))
	checkRoutes("eth1", "tunl0")
	mentions(t, s.on(t, "m3", "ss -Htnp state established dport 5473"), "calico-node")

	for line := range strings.Lines(s.kube(t, "get blockaffinities --no-headers -o custom-columns=:spec.cidr,:spec.node")) {
		block := strings.Fields(line)
		s.on(t, "m4", "ip route add "+block[0]+" via "+s.internal(block[1]))
	}
	s.applyNetwork(t, c, network("none, typha: 2"))
	checkRoutes("eth1", "eth1")
	s.applyNetwork(t, c, network("vxlan-cross-subnet"))
	checkRoutes("eth1", "vxlan.calico")

	for refused, why := range map[string]string{"plugin: calico": "in /27 blocks", "": "cannot be changed to flannel"} {
		s.writeNetwork(t, refused)
		mentions(t, s.run(t, "plan").stdout, why)
	}
}

// TestCalicoIsKept takes a cluster with Calico through a restore, a service account key rotation and a reset.
func TestCalicoIsKept(t *testing.T) {
	f, o := newHosts(t, "calicokept", 2)
	before := o.snapshot(t, "m2")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2")+"network: {plugin: calico}\n")
	o.staged(t)
	o.must(t, "check")
	o.deployProbePods(t, "m1", "m2")
	o.checkPolicy(t, "m1", "m2", true)

	// After a reboot, Pods have addresses that are not in the backup.
	o.must(t, "backup", "now")
	_, old := o.probePod(t, "m2")
	f.machines(t, "stop", "m2")
	f.machines(t, "start", "m2")
	o.eventually(t, "the Pod to get a new address",
		kubectl+"get pods -l app=probe -o wide | grep -Fvw "+old+" | grep ' 1/1 '", " m2 ")
	o.checkPolicy(t, "m1", "m2", true)
	o.must(t, "restore", "newest", "--yes", "--cluster", "e2e")
	o.must(t, "plan", "--detailed-exitcode")
	o.checkPolicy(t, "m1", "m2", true)
	sandbox := strings.TrimSpace(o.on(t, "m2", "crictl pods -q --state ready --label app=probe"))
	o.kube(t, "get ipamhandle k8s-pod-network."+sandbox)

	// The CNI plugin has its own token, which the rotation must replace.
	o.must(t, "certificates", "rotate", "--service-accounts", "--distrust-old")
	o.staged(t)
	o.kube(t, "rollout restart daemonset/probe")
	o.checkPolicy(t, "m1", "m2", true)

	o.must(t, "reset", "--all", "--yes")
	for _, line := range difference(before, o.snapshot(t, "m2")) {
		if regexp.MustCompile(`cali|cni|10\.244\.|table`).MatchString(line) {
			t.Errorf("after reset: %s", line)
		}
	}
}

// TestCalicoPolicy enforces policies with Calico beside flannel, while a client sends requests. The cluster keeps
// Calico until network.policy is false.
func TestCalicoPolicy(t *testing.T) {
	s := newSubnets(t, "calicopolicy")
	s.writeNetwork(t, "")
	s.staged(t)
	s.deployProbePods(t, "m1", "m2", "m3")
	c := s.startServiceTraffic(t)
	s.kube(t, "run bare --image-pull-policy=Never --image="+testImage+" -- serve 8080")

	s.applyNetwork(t, c, "policy: true, calico: {typha: 1}")
	s.checkPolicy(t, "m2", "m3", true)
	s.checkEnforcerGone(t, "m1", "m2", "m3")
	mentions(t, s.on(t, "m2", "sort -u /sys/class/net/cali*/mtu"), "1400")
	mentions(t, s.must(t, "plan"), "default/bare: NetworkPolicies do not apply")

	s.applyNetwork(t, c, "")
	s.kube(t, "-n kube-system get daemonset calico-node")
	s.checkPolicy(t, "m2", "m3", true)
	s.applyNetwork(t, c, "policy: true") // as earlier releases selected Calico
	s.checkEnforcerGone(t, "m1", "m2", "m3")

	s.applyNetwork(t, c, "policy: false")
	s.checkPolicy(t, "m2", "m3", false)
	s.eventuallyOn(t, "m2", "Calico to be removed completely",
		"(nft list ruleset; ip link; ls /opt/cni/bin /etc/cni/net.d /var/lib) | grep cali || echo clean", "clean")
	s.eventuallyOn(t, "m2", "unused Pod addresses to be released",
		"[ $(ls /var/lib/cni/networks/cbr0/10.* | wc -l) = $(ls /sys/class/net/cni0/brif | wc -l) ] && echo same", "same")
}

// TestCalicoManifest switches to a user-supplied Calico release: the upstream manifest, with the same images under
// other names.
func TestCalicoManifest(t *testing.T) {
	s := newSmall(t, "calicomanifest")
	s.applyWith(t, "network: {plugin: calico}")
	for _, m := range s.names(t) {
		s.on(t, m, "for i in $(ctr -n k8s.io images ls -q | grep ^docker.io/calico/); do "+
			"ctr -n k8s.io images tag $i ${i/docker.io/registry.test}; done")
	}

	s.write(t, filepath.Join(s.dir, "release.yaml"),
		strings.ReplaceAll(calicoManifest(t, "calico-typha.yaml"), "docker.io/", "registry.test/"))
	s.applyWith(t, "network: {plugin: calico, calico: {manifest: release.yaml}}")
	mentions(t, s.kube(t, "-n kube-system get pods -o jsonpath={..spec..image}"),
		"registry.test/calico/node", "registry.test/calico/cni", "registry.test/calico/kube-controllers")
	// the bundled CRDs have no descriptions
	mentions(t, s.kube(t, "get crd ippools.crd.projectcalico.org -o yaml"), "description: ")
	s.deployProbePods(t, "m1", "m2")
	s.checkPolicy(t, "m1", "m2", true)
}
