package e2e

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestSecondReference builds the cluster in docs/examples/standalone.yaml, without IPIP and IPVS, which the test
// machines lack. It checks that API servers on hosts without Node objects can reach metrics-server and a webhook.
func TestSecondReference(t *testing.T) {
	f, o := newHosts(t, "standalone", 5)
	file := o.example(t, "standalone.yaml",
		"cp[1-3]", "m[1-3]", "192.0.2.[11-13]", o.addresses(t, "m1", "m3"),
		"worker[1-2]", "m[4-5]", "192.0.2.[21-22]", o.addresses(t, "m4", "m5"), "192.0.2.100", o.virtualIP(t),
		"encapsulation: ipip", "encapsulation: vxlan-cross-subnet", "mode: ipvs", "mode: nftables",
		"cpu: 500m", "cpu: 50m", "mirror.example.com", "127.0.0.1:5001",
		"# metricsAddress", "metricsAddress", "clientPort: 4001", "clientPort: 4001, metricsAddress: 0.0.0.0")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)
	o.staged(t)
	o.planEmpty(t)

	if got := o.must(t, "apply", "--yes"); !strings.Contains(got, "nothing to do") {
		t.Errorf("a second apply was not a no-op:\n%s", got)
	}
	if got := o.kube(t, "get nodes -o jsonpath='{.items[*].metadata.name}'"); got != "m4 m5" {
		t.Errorf("the nodes are %q; want m4 m5", got)
	}
	if got := o.must(t, "status"); !strings.Contains(got, " is healthy.") {
		t.Errorf("status is not healthy:\n%s", got)
	}

	o.eventually(t, "kubectl top to list all nodes", kubectl+"top nodes --no-headers | wc -l", "2")
	o.connected(t, "m4", "m5")
	mentions(t, o.kube(t, "get ippools -o yaml"), "cidr: 172.18.0.0/16", "vxlanMode: CrossSubnet")
	mentions(t, o.kube(t, "get service kubernetes"), " 10.96.128.1 ")
	mentions(t, o.on(t, "m1", "grep etcd-servers /etc/kubernetes/manifests/kube-apiserver.yaml"), ":4001")
	mentions(t, o.on(t, "m4", "cat /var/lib/kubelet/config.yaml"), "pki/kubelet-ca.crt", "serializeImagePulls: false")
	mentions(t, o.on(t, "m4", "cat /proc/$(pgrep -o testserver)/root/etc/resolv.conf"), "nameserver "+cacheAddress)
	mentions(t, o.kube(t, "-n kube-system get service kube-dns"), " 10.96.128.2 ")
	mentions(t, o.on(t, "m4", "pgrep -ax kubelet"), " --v=2")

	mentions(t, o.fetch(t, "m4", "m1", "2381", "/metrics"), "etcd_server_has_leader 1")
	mentions(t, o.fetch(t, "m1", "m4", "10249", "/metrics"), "kubeproxy_sync_proxy_rules")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), strings.Replace(file, "10.96.128.2", "10.96.128.3", 1))
	mentions(t, o.run(t, "plan").stdout, "addons.coreDNS.serviceAddress")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)
	o.checkAllocatable(t, "m4", 2*50, 2*512+300)
	o.checkWebhook(t, "m4")
	if got := o.must(t, "logs", "m1", "kube-apiserver"); got == "" {
		t.Error("no logs for the API server on m1")
	}

	// The virtual IP fails over, and a standalone kubelet is still standalone after a reboot.
	holder := o.holder(t, "m1", "m2", "m3")
	f.machines(t, "kill", holder)
	o.eventuallyOn(t, "m4", "the API at the virtual IP", "kubectl --kubeconfig=/etc/kubernetes/kubelet.conf "+
		"--request-timeout=5s --server=https://"+o.virtualIP(t)+":7443 get --raw /readyz", "ok")
	f.machines(t, "start", holder)
	o.eventuallyOn(t, holder, "the API server of "+holder, kubectl+"--server=https://"+o.address(t, holder)+
		":7443 get --raw /readyz", "ok")
	o.planEmpty(t)

	// Turning standalone off makes the control plane hosts nodes.
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), strings.Replace(file, "controlPlane: {standalone: true}\n", "", 1))
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	if got := o.kube(t, "get nodes -o jsonpath='{.items[*].metadata.name}'"); got != "m1 m2 m3 m4 m5" {
		t.Errorf("the nodes are %q; want all five", got)
	}
	o.must(t, "reset", "--all", "--yes")

	for _, m := range o.names(t) {
		if got := o.on(t, m, "ls /etc/kubernetes /var/lib/etcd /var/lib/kubelet 2>/dev/null; true"); got != "" {
			t.Errorf("reset left on %s:\n%s", m, got)
		}
	}
}

// checkWebhook checks that API servers reach a host-network admission webhook through its Service, by making it deny a
// request.
func (o operator) checkWebhook(t *testing.T, on string) {
	t.Helper()
	const name = "hook.default.svc"
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	template := x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}

	raw, err := x509.CreateCertificate(rand.Reader, &template, &template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	rawKey, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}

	encode := func(kind string, der []byte) string {
		return base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	manifest := strings.NewReplacer("IMAGE", o.testserver(t, on), "NODE", on, "CERTIFICATE", encode("CERTIFICATE", raw),
		"KEY", encode("EC PRIVATE KEY", rawKey)).Replace(hook)
	o.on(t, "m1", "cat <<'END' | "+kubectl+"apply -f -\n"+manifest+"END\n"+kubectl+
		"wait --for=condition=Ready pod/hook --timeout=10m")
	o.eventually(t, "the webhook to refuse", kubectl+"create configmap refused --dry-run=server -o name 2>&1; true",
		"denied the request")
	o.kube(t, "delete validatingwebhookconfiguration hook")
}

const hook = `apiVersion: v1
kind: Secret
metadata: {name: hook, namespace: default}
type: kubernetes.io/tls
data: {tls.crt: CERTIFICATE, tls.key: KEY}
---
apiVersion: v1
kind: Pod
metadata: {name: hook, namespace: default, labels: {app: hook}}
spec:
  nodeName: NODE
  hostNetwork: true
  containers:
  - name: hook
    image: IMAGE
    imagePullPolicy: Never
    args: [deny, "8444", /tls/tls.crt, /tls/tls.key]
    readinessProbe: {tcpSocket: {port: 8444}, periodSeconds: 1}
    volumeMounts: [{name: tls, mountPath: /tls}]
  volumes: [{name: tls, secret: {secretName: hook}}]
---
apiVersion: v1
kind: Service
metadata: {name: hook, namespace: default}
spec: {selector: {app: hook}, ports: [{port: 443, targetPort: 8444}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: hook}
webhooks:
- name: hook.example.org
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  clientConfig: {service: {name: hook, namespace: default, path: /always-deny}, caBundle: CERTIFICATE}
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]
  matchConditions: [{name: this-one, expression: "object.metadata.name == 'refused'"}]
`

// TestEtcdClusters builds a small version of the example large.yaml: two control plane nodes, three hosts that run both
// the main etcd and the events etcd, and a worker. It checks that the events etcd holds all events and nothing else,
// and that the API keeps working when the events etcd is lost.
func TestEtcdClusters(t *testing.T) {
	_, o := newHosts(t, "etcd", 6)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileWith(t, map[string]string{"control-plane": "m1 m2",
		"etcd": "m3 m4 m5", "worker": "m6"})+"etcd: {events: {hosts: [m3, m4, m5]}}\n")
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	if got := o.kube(t, "get nodes -o jsonpath='{.items[*].metadata.name}'"); got != "m1 m2 m6" {
		t.Errorf("the nodes are %q; want m1 m2 m6", got)
	}
	if got := o.must(t, "status"); !strings.Contains(got, " is healthy.") {
		t.Errorf("status is not healthy:\n%s", got)
	}
	for _, m := range []string{"m3", "m4", "m5"} {
		if got := o.on(t, m,
			"find /etc/kubernetes -name 'ca.key' -o -name 'sa.*' -o -name '*.conf'; (ss -Hltn || true) | awk '$4 ~ "+
				"/:(10250|10255)$/ && $4 !~ /^127/'"); got != "" {
			t.Errorf("the dedicated etcd host %s has %s", m, got)
		}
	}
	kinds := func(etcd string) string {
		return o.etcdctl(t, "m3", etcd, "get --prefix --keys-only /registry/ | grep . | cut -d/ -f3 | sort -u")
	}
	o.eventually(t, "events", kubectl+"get events -A --no-headers | wc -l | grep -v '^0$' && echo some", "some")
	if got := kinds("etcd"); strings.Contains(got, "events") || !strings.Contains(got, "configmaps") {
		t.Errorf("the main etcd has %q", strings.Fields(got))
	}
	if got := kinds("etcd-events"); got != "events" {
		t.Errorf("the events etcd has %q", strings.Fields(got))
	}
	for _, m := range []string{"m3", "m4", "m5"} {
		o.on(t, m, "mv /etc/kubernetes/manifests/etcd-events.yaml /root/")
	}
	o.eventuallyOn(t, "m3", "the events etcd to stop",
		`pods=$(crictl pods -q --state ready --label component=etcd-events) && echo "${pods:-stopped}"`, "stopped")
	for i := range 30 {
		o.kube(t, fmt.Sprintf("create configmap without-events-%d", i))
	}
	if got := o.run(t, "status"); !strings.Contains(got.stdout, "events") || got.code == 0 {
		t.Errorf("without the events etcd, status exited with %d:\n%s", got.code, got.stdout)
	}
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	o.on(t, "m3", "rm /root/etcd-events.yaml")
	members := []string{"m3", "m4", "m5"}
	o.checkFollowerCrash(t, o.follower(t, members...))
	w := o.writes(t, "m6")
	o.checkMemberLoss(t, w, "follower", o.follower(t, members...))
	o.checkMemberLoss(t, w, "leader", o.leader(t, members...))
	w.stop()
	if lost := w.missing(t); len(lost) > 0 {
		t.Errorf("acknowledged writes are missing: %q", lost)
	}

	// Two of the three events members lose their data, and the events etcd is recovered from the third.
	o.event(t, "kept")
	for _, m := range []string{"m4", "m5"} {
		o.on(t, m, "mv /var/lib/etcd-events/member /root/ && crictl stop $(crictl ps -q --name '^etcd-events$')")
	}
	o.must(t, "etcd", "recover", "--events", "--from", "m3", "--yes", "--cluster", "e2e")
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	if got := o.kube(t, "get event kept -o name"); got != "event/kept" {
		t.Errorf("after the recovery, got event %q; want event/kept", got)
	}

	// The etcd hosts also become nodes, and their members keep running.
	before := o.runningContainerID(t, "m3", "etcd")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileWith(t, map[string]string{"control-plane": "m1 m2",
		"etcd, worker": "m3 m4 m5", "worker": "m6"})+"etcd: {events: {hosts: [m3, m4, m5]}}\n")
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	if got := o.kube(t, "get nodes -o jsonpath='{.items[*].metadata.name}'"); got != "m1 m2 m3 m4 m5 m6" {
		t.Errorf("the nodes are %q; want all six", got)
	}
	if now := o.runningContainerID(t, "m3", "etcd"); now != before {
		t.Error("the etcd member on m3 restarted when its host became a node")
	}
}

// follower returns a member that is not the etcd leader.
func (o operator) follower(t *testing.T, members ...string) string {
	t.Helper()
	if members[0] == o.leader(t, members...) {
		return members[1]
	}
	return members[0]
}

// checkFollowerCrash kills an etcd follower, which closes its connections. The next write must succeed.
func (o operator) checkFollowerCrash(t *testing.T, follower string) {
	t.Helper()
	o.on(t, follower, "systemctl stop kubelet && crictl stop --timeout 0 "+o.runningContainerID(t, follower, "etcd"))
	o.kube(t, "create configmap without-follower")
	o.on(t, follower, "systemctl start kubelet")
	o.planEmpty(t)
}

// checkMemberLoss cuts the power of an etcd host. Writes must resume after any election, and after the API servers
// have closed their connections to the host, which their keepalives ensure within 40 s.
func (o operator) checkMemberLoss(t *testing.T, w *writer, role, member string) {
	t.Helper()
	w.more(t, 10)
	w.begin()
	start := time.Now()
	noError(t, o.Kill(t.Context(), member)) // the command's startup would count as an outage

	// API servers use the members in turn, so successful writes prove nothing while an earlier one may still hang.
	const quiet = writeTimeout + 5*time.Second
	noError(t, poll(t, time.Minute+quiet, "all writes to succeed", func() error {
		if time.Since(start) < w.disturbedFor(start)+quiet {
			return errors.New(w.end())
		}
		return nil
	}))
	testlog.Printf(t, "the last failed or slow write ended %.1f s after the etcd %s lost power: %s",
		w.disturbedFor(start).Seconds(), role, w.end())
	w.more(t, 10)
	o.machines(t, "start", member)
	o.planEmpty(t)
}

// TestFourthReference builds the cluster in docs/examples/routed.yaml, with one control plane node and two workers. A
// fourth machine is the router.
func TestFourthReference(t *testing.T) {
	_, o := newHosts(t, "routed", 4)
	file := o.example(t, "routed.yaml", "cp[1-3]", "m1", "192.0.2.[11-13]", o.address(t, "m1"),
		"worker[01-20]", "m[2-3]", "192.0.2.[21-40]", o.addresses(t, "m2", "m3"))
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)
	router := o.address(t, "m4")
	for _, m := range []string{"m1", "m2", "m3"} {
		o.on(t, m, "ip route add 10.244.0.0/16 via "+router+
			"; echo 0 > /proc/sys/net/ipv4/conf/all/accept_redirects; echo 0 > "+
			"/proc/sys/net/ipv4/conf/eth0/accept_redirects")
	}

	o.on(t, "m4",
		"sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0")
	// CoreDNS becomes healthy only when the router has routes to the Pods, and apply waits for it.
	s := o.start(t, "apply", "--yes", "--output", "json")
	defer func() { _ = s.cmd.Process.Kill() }()
	if _, more := s.until(func(v event.Event) bool {
		return v.Step == "CoreDNS" && v.Kind == event.StepStarted
	}); !more {
		t.Fatalf("apply exited before the CoreDNS step:\n%s", s.stderr.String())
	}

	wait(t, "the routes", func(context.Context) error {
		r := o.run(t, "network", "routes", "--format", "ip")
		if r.code != 0 || strings.Count(r.stdout, "ip route replace") < 3 {
			return errors.New(r.stdout + r.stderr)
		}
		o.on(t, "m4", r.stdout)
		return nil
	})

	if code := s.end(); code != 0 {
		t.Fatalf("apply exits with %d:\n%s", code, s.stderr.String())
	}

	o.planEmpty(t)
	pods := o.connected(t, "m2", "m3")
	if got := o.kube(t, "exec "+pods[0]+" -- /testserver connect "+pods[4]+":8080 && echo reached"); !strings.Contains(
		got, "reached") {
		t.Errorf("one Pod cannot reach another: %s", got)
	}
	if got := o.on(t, "m2", "ip -brief link; ip route"); strings.Contains(got, "flannel") ||
		strings.Contains(got, "/26 via") {
		t.Errorf("unexpected overlay interface or Pod routes:\n%s", got)
	}

	mentions(t, o.on(t, "m2", "ip link"), "mtu 1460")
	mentions(t, o.on(t, "m4", "ip route"), "10.244.0.0/26 via", "10.244.0.64/26 via", "10.244.0.128/26 via")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), strings.Replace(file, "masquerade: false", "masquerade: true", 1))
	o.must(t, "apply", "--yes")
	o.on(t, "m2", "systemctl start nftables") // its configuration flushes all rules
	mentions(t, o.run(t, "status").stdout, "its nftables rules were flushed")
	o.succeedsSoon(t, "m2", "pgrep --older 31 kube-proxy")
	o.must(t, "apply", "--yes")
	mentions(t, o.on(t, "m2", "nft list tables"), "kubewright_pods")
	o.keepsDNSAddressWithoutAPI(t, file)
}

// keepsDNSAddressWithoutAPI stops the API server, and expects apply to refuse another address for the DNS Service.
func (o operator) keepsDNSAddressWithoutAPI(t *testing.T, file string) {
	address := strings.TrimSpace(o.kube(t, "-n kube-system get service kube-dns -o jsonpath={.spec.clusterIP}"))
	o.on(t, "m1", "rm /etc/kubernetes/manifests/kube-apiserver.yaml; pkill -KILL -x kube-apiserver")
	o.writeFile(t, "cluster.yaml", file+"addons: {coreDNS: {serviceAddress: "+address+"1}}\n")
	r := o.run(t, "apply", "--yes")
	mentions(t, r.stdout+r.stderr, "kube-dns cannot change from "+address)
	o.on(t, "m1", "! grep -F "+address+"1 /var/lib/kubelet/config.yaml")

	// A run that failed during a deliberate move has stored its file, and must be repairable.
	o.on(t, "m1", "echo 'addons: {coreDNS: {serviceAddress: "+address+"1}}' >>"+files.ClusterFilePath)
	r = o.run(t, "plan")
	if mentions(t, r.stdout, "kube-apiserver"); strings.Contains(r.stdout+r.stderr, "kube-dns cannot change") {
		t.Errorf("the last applied address was refused:\n%s%s", r.stdout, r.stderr)
	}
}
