package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
)

// virtualIP is an address in the network of the machines that none of them has.
func (o operator) virtualIP(t testing.TB) string {
	t.Helper()
	m1 := o.address(t, "m1")
	return m1[:strings.LastIndex(m1, ".")] + ".100"
}

// TestDistributions makes one cluster of Debian 12 (m1), Debian 13 (m2, m4) and strangers (m3, m5), by sudo. Each kind
// is a control plane and holds the virtual IP for a while. No package comes, and a reset leaves nothing.
func TestDistributions(t *testing.T) {
	f := newFixture(t, "distributions", "firewalld", "netbase")
	f.machines(t, "up", "--count", "1")
	for _, count := range []int{2, 4} { // only those that the fixture makes have its packages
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
	f.machines(t, "kill", "--all") // a first boot runs units that no other does
	f.machines(t, "start", "--all")
	for _, m := range []string{"m3", "m5"} {
		o.eventuallyOn(t, m, "firewalld to run", "firewall-cmd --state && echo runs", "runs")
	}
	cluster := func(priority int) {
		file := o.fileWith(t, map[string]string{"control-plane": "m1 m2 m3", "worker": "m4 m5"})
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), strings.Replace(file, "user: root", "user: admin", 1)+
			fmt.Sprintf("endpoint: {kind: keepalived, address: %s, keepalived: {priorities: {m3: %d}}}\n",
				o.virtualIP(t), priority))
	}
	const packages = "cat /var/lib/dpkg/status 2>&1 | md5sum"
	before, had := map[string][]string{}, map[string]string{}
	for _, m := range o.names(t) {
		o.on(t, m, "sudo -u admin sudo true") // which makes its directories
		before[m], had[m] = o.snapshot(t, m), o.on(t, m, packages)
	}
	cluster(50)
	start := time.Now()
	o.must(t, "apply", "--yes")
	t.Logf("up in %.0f s:\n%s", time.Since(start).Seconds(), o.kube(t, "get nodes -o wide"))
	o.ready(t)
	for m, was := range had {
		if o.on(t, m, packages) != was {
			t.Errorf("the packages of %s changed", m)
		}
	}
	o.connected(t, "m4", "m5")
	for _, m := range []string{"m4", "m5"} { // the CNI plugin calls iptables, which neither has
		o.hostPort(t, m, testImage)
	}
	o.reloadedWithinImages(t, func() { cluster(51) })
	o.heldByEach(t)

	o.on(t, "m3", "rm /opt/kubewright/images/haproxy-*/usr/sbin/haproxy")
	if got := o.must(t, "apply", "--yes"); !strings.Contains(got, "usr/sbin/haproxy in it is not") {
		t.Errorf("of a damaged image, apply says:\n%s", got)
	}
	f.machines(t, "kill", "--all")
	f.machines(t, "start", "--all")
	o.ready(t)

	o.must(t, "reset", "--all", "--yes")
	o.on(t, "m1", "rm -r /root/.kube /root/workload.yaml") // the test's own
	for m, was := range before {
		for _, line := range difference(was, o.snapshot(t, m)) {
			// a unit wanted the first; firewalld keeps a copy of each zone that was ever changed
			if !strings.Contains(line, "network-online.target") && !strings.Contains(line, "/etc/firewalld/zones/") {
				t.Errorf("%s after reset: %s", m, line)
			}
		}
	}
}

// reloadedWithinImages holds that programs with a root directory of their own see files that were replaced, and are
// not restarted for them.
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

// heldByEach stops the load balancer of whoever has the virtual IP until the last one has it, and kills the keepalived
// of that one, which must not leave the address behind.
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
		o.holds(t, m)
		o.eventuallyOn(t, "m5", "the API to answer by "+m,
			"kubectl --kubeconfig /etc/kubernetes/kubelet.conf --request-timeout 3s get --raw /readyz", "ok")
	}
	o.on(t, "m3", "ip address del "+o.virtualIP(t)+"/32 dev eth0") // as a network manager does that restarts
	o.holds(t, "m3")
	// Advertisements for another virtual router, from a host that is no peer of ours, reach a keepalived of the user's.
	const raw = `perl -MSocket -e 'socket(S, AF_INET, SOCK_RAW, 112) or die; `
	o.on(t, "m5", "systemd-run -p RuntimeMaxSec=30 "+raw+`while (1) { send(S, pack("C8", 49, 77, 100), 0, `+
		`sockaddr_in(0, inet_aton("`+o.address(t, "m3")+`"))); sleep 1 }'`)
	o.on(t, "m3", raw+`alarm 20; do { recv(S, $p, 99, 0) } until vec($p, 21, 8) == 77'`)
	left := o.on(t, "m3", "systemctl kill -s KILL kubewright-endpoint-address; "+
		"systemctl stop kubewright-endpoint-address; ip -brief address")
	if strings.Contains(left, o.virtualIP(t)) {
		t.Errorf("a keepalived that was killed left its address:\n%s", left)
	}
}

// TestPackagesBecomeImages has a cluster whose HAProxy and keepalived are packages, as bundles without host images
// bring them, and gives it today's bundle while a client writes by the virtual IP.
func TestPackagesBecomeImages(t *testing.T) {
	store, distro := copyOfStore(t), t.TempDir()
	f := newFixture(t, "images")
	f.machines(t, "up", "--count", "4")
	o := newOperator(t, f, "")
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
	t.Logf("API: %s", writer.end())
	writer.stop()
	// The request that is in flight when a load balancer restarts cannot be saved, and there are two of them.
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

// hostPort runs a Pod with a host port on a machine, and waits until that answers. What it returns does so again.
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
