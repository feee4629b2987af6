package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// virtualIP returns an unused address in the network of the test machines.
func (o operator) virtualIP(t testing.TB) string {
	t.Helper()
	return inSameSubnet(o.address(t, "m1"), 100)
}

// TestDistributions creates one cluster from Debian 12 (m1), Debian 13 (m2, m4) and simulated unknown distributions
// (m3, m5), logging in with sudo. Each kind runs a control plane node and holds the virtual IP for a while. No package
// may be installed, and a reset must leave nothing behind.
func TestDistributions(t *testing.T) {
	f := newFixture(t, "distributions", "firewalld", "netbase")
	f.machines(t, "up", "--count", "1")
	for _, count := range []int{2, 4} { // only machines created by f.Up get the fixture's packages
		f.machines(t, "up", "--count", fmt.Sprint(count), "--debian", "13")
		more := machines.UpOptions{Count: count + 1, NamePrefix: "m", Hardware: machines.DefaultHardware()}
		if err := f.Up(t.Context(), more); err != nil {
			t.Fatal(err)
		}
	}
	o := newOperator(t, f, "")
	for _, m := range []string{"m3", "m5"} {
		o.on(t, m, must(t, "cat", "testdata/stranger.sh"))
	}
	for _, m := range o.names(t) {
		o.on(t, m, "sync")
	}
	f.machines(t, "kill", "--all") // the first boot runs units that later boots do not
	f.machines(t, "start", "--all")
	for _, m := range []string{"m3", "m5"} {
		o.eventuallyOn(t, m, "firewalld to run", "firewall-cmd --state && echo runs", "runs")
	}
	cluster := func(priority int) {
		file := o.fileWith(t, map[string]string{"control-plane": "m1 m2 m3", "worker": "m4 m5"})
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), file+
			"addons: {nodeLocalDNS: {enabled: true}}\n"+
			fmt.Sprintf("endpoint: {kind: keepalived, address: %s, keepalived: {priorities: {m3: %d}}}\n",
				o.virtualIP(t), priority))
	}
	const packages = "cat /var/lib/dpkg/status 2>&1 | md5sum"
	before := map[string][]string{}
	had := map[string]string{}
	for _, m := range o.names(t) {
		before[m], had[m] = o.snapshot(t, m), o.on(t, m, packages)
	}
	cluster(50)
	start := time.Now()
	o.must(t, "apply", "--yes")
	testlog.Printf(t, "up in %.0f s:\n%s", time.Since(start).Seconds(), o.kube(t, "get nodes -o wide"))
	o.ready(t)
	for m, was := range had {
		if o.on(t, m, packages) != was {
			t.Errorf("the packages of %s changed", m)
		}
	}
	o.connected(t, "m4", "m5")
	for _, m := range []string{"m4", "m5"} { // the CNI plugin calls iptables, which neither host has
		o.hostPort(t, m, testImage)
	}
	t.Run("old nftables set", func(t *testing.T) { o.replacesOldSet(t, "m4") })
	o.reloadedWithinImages(t, func() { cluster(51) })
	o.heldByEach(t)

	o.on(t, "m3", "rm /opt/kubewright/images/haproxy-*/usr/sbin/haproxy")
	mentions(t, o.must(t, "apply", "--yes"), "usr/sbin/haproxy has changed since Kubewright unpacked")
	f.machines(t, "kill", "--all")
	f.machines(t, "start", "--all")
	o.ready(t)

	o.must(t, "reset", "--all", "--yes")
	o.on(t, "m1", "rm -r /root/.kube /root/workload.yaml") // created by the test
	for m, was := range before {
		for _, line := range difference(was, o.snapshot(t, m)) {
			// Ignore network-online.target, which a unit pulled in, and firewalld's copies of changed zones.
			if !strings.Contains(line, "network-online.target") && !strings.Contains(line, "/etc/firewalld/zones/") {
				t.Errorf("%s after reset: %s", m, line)
			}
		}
	}
}

// replacesOldSet gives a Debian 13 machine the DNS cache's set as earlier releases declared it. That must crash the nft
// in kube-proxy's image, doctor must name the cause, and apply must repair it.
func (o operator) replacesOldSet(t *testing.T, m string) {
	pod := o.kube(t, "-n kube-system get pods -l k8s-app=kube-proxy -o name --field-selector spec.nodeName="+m)
	nftExitsWith := func(want int, when string) {
		t.Helper()
		if r := o.try(t, "m1", kubectl+"-n kube-system exec "+pod+" -- nft list tables"); r.ExitCode != want {
			t.Errorf("%s, nft exits with %d, want %d: %s\n%s", when, r.ExitCode, want, r.Stderr,
				o.on(t, m, "nft --version; nft list sets"))
		}
	}

	nftExitsWith(0, "with the current set")
	o.on(t, m, "sed -i 's/typeof udp dport/type inet_service/' /etc/kubewright/dns-cache.nft && "+
		"systemctl reload kubewright-dns-rules")
	nftExitsWith(128+int(syscall.SIGSEGV), "with the old set")
	mentions(t, o.run(t, "doctor", "--output", "json").stdout, "nft crashes in kube-proxy and flannel")
	o.must(t, "apply", "--yes")
	nftExitsWith(0, "after the apply")
}

// reloadedWithinImages checks that services with their own root directory pick up replaced files on a reload, without a
// restart.
func (o operator) reloadedWithinImages(t *testing.T, edit func()) {
	t.Helper()
	const main = "systemctl show -p MainPID kubewright-endpoint kubewright-endpoint-address"
	for _, m := range []string{"m2", "m3"} {
		o.on(t, m, "sed -i '$a listen more\\n bind 127.0.0.1:7777' /etc/kubewright/endpoint.cfg && "+
			"systemctl reload kubewright-endpoint kubewright-endpoint-address")
		o.eventuallyOn(t, m, "HAProxy to read its new file", "ss -ltn", ":7777")
	}

	before := o.on(t, "m3", main)
	edit()
	o.must(t, "apply", "--yes")
	o.eventuallyOn(t, "m3", "HAProxy to read the right file", "ss -ltn | grep -q :7777 || echo closed", "closed")
	if after := o.on(t, "m3", main); after != before {
		t.Errorf("a reload restarted something:\n%s\n%s", before, after)
	}
}

// heldByEach moves the virtual IP to each host in turn by stopping the other load balancers. It then kills keepalived
// on the last holder, which must not leave the address assigned.
func (o operator) heldByEach(t *testing.T) {
	t.Helper()
	holders := []string{"m1", "m2", "m3"}
	for _, m := range holders {
		o.on(t, m, "systemctl start kubewright-endpoint")
		for _, other := range holders {
			if other != m {
				o.on(t, other, "systemctl stop kubewright-endpoint")
			}
		}
		o.waitForVIP(t, m)
		o.eventuallyOn(t, "m5", "the API to answer by "+m,
			"kubectl --kubeconfig /etc/kubernetes/kubelet.conf --request-timeout 3s get --raw /readyz", "ok")
	}

	o.on(t, "m3", "ip address del "+o.virtualIP(t)+"/32 dev eth0") // as a restarting network manager would
	o.waitForVIP(t, "m3")
	// VRRP advertisements for another virtual router, from a host that is not a peer, must still reach a user's own
	// keepalived.
	const raw = `perl -MSocket -e 'socket(S, AF_INET, SOCK_RAW, 112) or die; `
	o.on(t, "m5", "systemd-run -p RuntimeMaxSec=30 "+raw+`while (1) { send(S, pack("C8", 49, 77, 100), 0, `+
		`sockaddr_in(0, inet_aton("`+o.address(t, "m3")+`"))); sleep 1 }'`)
	o.on(t, "m3", raw+`alarm 20; do { recv(S, $p, 99, 0) } until vec($p, 21, 8) == 77'`)
	left := o.on(t, "m3", "systemctl kill -s KILL kubewright-endpoint-address; "+
		"systemctl stop kubewright-endpoint-address; ip -brief address")
	if strings.Contains(left, o.virtualIP(t)) {
		t.Errorf("a killed keepalived left its address assigned:\n%s", left)
	}
}

// TestPackagesBecomeImages creates a cluster that runs HAProxy and keepalived from packages, as with bundles that lack
// host images. It then applies the current bundle while a client writes through the virtual IP.
func TestPackagesBecomeImages(t *testing.T) {
	store := copyOfStore(t)
	distro := t.TempDir()
	_, o := newHosts(t, "images", 4)
	must(t, "cp", "-r", "../../distro/.", distro)
	must(t, "sed", "-i", "/^hostImages:/,$d", filepath.Join(distro, "debian-12.yaml"))
	must(t, kubewright, "bundle", "build", "--distro", distro, "--store", store)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"),
		o.fileWith(t, map[string]string{"control-plane": "m1", "loadbalancer": "m2 m3", "worker": "m4"})+
			"endpoint: {kind: keepalived, address: "+o.virtualIP(t)+"}\n")
	before := o.snapshot(t, "m2")
	o.must(t, "apply", "--yes", "--store", store)
	o.on(t, "m2", "test -x /usr/sbin/haproxy -a -x /usr/sbin/keepalived")
	pods := o.containers(t, "m1") + o.containers(t, "m4")

	writer := o.writesTo(t, "m4", "api.e2e.internal:6443")
	o.staged(t)
	writer.more(t, 6)
	testlog.Printf(t, "API: %s", writer.end())
	writer.stop()
	// A request that is in flight when a load balancer restarts is lost, and there are two load balancers.
	if _, failed := writer.counts(); failed > 2 || len(writer.missing(t)) > 0 {
		t.Errorf("%d requests failed; missing writes: %q", failed, writer.missing(t))
	}
	o.nothing(t, "after packages became images")
	for _, m := range []string{"m2", "m3"} {
		o.on(t, m, "test ! -e /usr/sbin/haproxy -a ! -e /usr/sbin/keepalived -a -x /usr/sbin/iptables")
	}
	if now := o.containers(t, "m1") + o.containers(t, "m4"); now != pods {
		t.Errorf("containers restarted:\n%s\n%s", pods, now)
	}
	o.must(t, "reset", "--all", "--yes")
	for _, line := range difference(before, o.snapshot(t, "m2")) {
		if !strings.Contains(line, "network-online.target") {
			t.Errorf("m2 after reset: %s", line)
		}
	}
}

// hostPort runs a Pod with a host port on a machine and waits until the port responds. The returned function repeats
// that check.
func (o operator) hostPort(t *testing.T, m, image string) (answers func()) {
	t.Helper()
	o.kube(t, fmt.Sprintf(`run port-%s --image=%s --override-type=strategic --overrides='{"spec": {"nodeName": `+
		`"%[1]s", "containers": [{"name": "port-%[1]s", "ports": [{"containerPort": 8080, "hostPort": 8081}]}]}}' `+
		"-- serve 8080", m, image))
	answers = func() {
		o.eventually(t, "the host port of "+m, "timeout 3 bash -c 'echo >/dev/tcp/"+o.address(t, m)+
			"/8081' && echo reached", "reached")
	}
	answers()
	return answers
}
