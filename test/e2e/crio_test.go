package e2e

import (
	"encoding/pem"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestFirstReference builds the cluster in docs/examples/large.yaml with one machine per host range: m1 is the control
// plane node, m2 runs etcd, m3 runs the events etcd, and m4 is the worker.
func TestFirstReference(t *testing.T) {
	f, o := newHosts(t, "first", 4)
	file := o.largeExample(t)
	o.on(t, "m4", "mkdir -p /var/lib/containers/storage && echo mine >/var/lib/containers/storage/podman")
	before := map[string][]string{"m2": o.snapshot(t, "m2"), "m4": o.snapshot(t, "m4")}
	wants := func(t *testing.T, file string) { o.write(t, filepath.Join(o.dir, "cluster.yaml"), file) }
	wants(t, file)
	o.staged(t)

	t.Run("two etcd clusters", func(t *testing.T) {
		o.must(t, "plan", "--detailed-exitcode")
		mentions(t, o.on(t, "m1", "grep etcd-servers /etc/kubernetes/manifests/kube-apiserver.yaml"),
			"servers=https://"+o.address(t, "m2"), "/events#https://"+o.address(t, "m3"))
		mentions(t, o.kube(t, "get events"), "RegisteredNode")
		mentions(t, o.kube(t, "get ippools -o yaml"), "vxlanMode: CrossSubnet", "blockSize: 26", "natOutgoing: true")
		mentions(t, o.kube(t, "get node m4 -o wide"), "cri-o://")
		mentions(t, o.must(t, "logs", "m2", "etcd"), `"caller"`)
	})
	t.Run("Pods", o.crioPods)
	t.Run("a restart of CRI-O", func(t *testing.T) {
		was := o.containers(t, "m4")
		o.on(t, "m4", "systemctl restart crio && systemctl kill -s KILL crio && systemctl restart crio")
		if is := o.containers(t, "m4"); is != was {
			t.Errorf("containers were restarted:\n%s\n\n%s", was, is)
		}
	})
	t.Run("another mirror, and drift", func(t *testing.T) {
		const process = "systemctl show -p MainPID crio"
		was := o.on(t, "m1", process)
		pause := o.on(t, "m1", `sed -n 's/^pause_image = "\(.*\)"/\1/p' /etc/crio/crio.conf`)
		o.on(t, "m1", "/root/test/testserver image >/root/test/tar && crio-import docker-archive:/root/test/tar "+pause)
		const approver = " $(crictl images | awk '/approver/ {print $3}')"
		o.on(t, "m4", "crictl rmi"+approver)
		o.on(t, "m1", "rm /etc/kubernetes/scheduler.conf")
		o.on(t, "m4", "sed -i /api/d $(grep -l 'host network' /var/lib/kubelet/pods/*/etc-hosts)")

		file += `- {host: far.test, mirrors: ["https://registry.example.com:5000"]}` + "\n"
		wants(t, file)
		o.staged(t)
		o.on(t, "m1", "crictl pull far.test/hub/token")
		mentions(t, o.on(t, "m1", "crictl inspecti "+pause), `"/pause"`)
		for m, restarted := range map[string]string{"m1": "kube-scheduler", "m4": "kube-proxy"} {
			mentions(t, o.on(t, m, "crictl inspecti"+approver), `"pinned": true`, "approver")
			mentions(t, o.on(t, m, "crictl ps --state exited"), restarted)
		}

		if o.on(t, "m1", process) != was {
			t.Error("CRI-O was restarted")
		}
	})
	t.Run("another root", func(t *testing.T) {
		defer wants(t, file)
		wants(t, strings.Replace(file, "name: cri-o", "name: cri-o, root: /var/lib/images", 1))
		mentions(t, o.run(t, "plan").stdout, "cannot be moved")
	})
	t.Run("a power failure without a registry", func(t *testing.T) {
		o.must(t, "plan", "--detailed-exitcode")
		o.on(t, "m1", "systemctl stop registry")
		f.machines(t, "kill", "m4")
		f.machines(t, "start", "m4")
		o.eventually(t, "the Service to answer", kubectl+"exec team -- /testserver connect web:8080", "")
		o.kube(t, "wait pod -A --all --for=condition=Ready --timeout=2m")
		o.planEmpty(t)
		status := o.must(t, "status")
		testlog.Print(t, status)
		mentions(t, status, " is healthy")
	})

	o.must(t, "reset", "--all", "--yes")
	for m, was := range before {
		for _, line := range difference(was, o.snapshot(t, m)) {
			// the kubelet pulled it in, and targets stay active
			if !strings.Contains(line, "unit network-online.target") {
				t.Errorf("%s after reset: %s", m, line)
			}
		}
	}
}

// largeExample returns the example adapted to the test machines. It writes the files that the example refers to, and
// starts its registry on m1.
func (o operator) largeExample(t *testing.T) string {
	t.Helper()
	o.machines(t, "kill", "m4") // reboot, because the first boot runs units that later boots do not
	o.machines(t, "start", "m4")
	o.servesRegistry(t)
	same := httptest.NewTLSServer(nil) // all httptest servers share one certificate for *.example.com
	same.Close()
	o.write(t, filepath.Join(o.dir, "registry-ca.pem"),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: same.Certificate().Raw})))
	o.write(t, filepath.Join(o.dir, "registry-password"), loginPassword)

	for _, m := range o.names(t) { // keep all pulls on the test machines
		o.on(t, m, "echo "+o.address(t, "m1")+
			" registry.example.com far.test docker.io registry-1.docker.io registry.k8s.io kubewright.dev >>/etc/hosts")
	}

	return o.example(t, "large.yaml", "{kind: external, address: 192.0.2.10}", "{kind: local}",
		"cp[1-3]", "m1", "192.0.2.[11-13]", o.address(t, "m1"),
		"etcd[1-3]", "m2", "192.0.2.[21-23]", o.address(t, "m2"),
		"events[1-3]", "m3", "192.0.2.[31-33]", o.address(t, "m3"),
		"worker[1-200]", "m4", "192.0.2.[51-250]", o.address(t, "m4"))
}

// crioPods starts two Pods and leaves them running: web on m4, pulled by short name from the mirror, and team on m1,
// pulled with its own secret.
func (o operator) crioPods(t *testing.T) {
	const private = "registry.example.com:5000/team/token:1"
	o.on(t, "m1", "! crictl pull "+private)
	o.kube(t, "create secret docker-registry team --docker-server=registry.example.com:5000 --docker-username=team "+
		`--docker-password="$(cat /root/test/password)"`)
	o.kube(t, "run team --image="+private+
		` --overrides='{"spec":{"nodeName":"m1","imagePullSecrets":[{"name":"team"}]}}' -- serve 8080`)
	o.kube(t, `create -f - <<<'apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  shareProcessNamespace: true # only then CRI-O runs pause
  containers:
  - name: web
    image: nginx:1
    args: [serve, "8080"]
    ports: [{containerPort: 8080, hostPort: 8088}]
    readinessProbe: {exec: {command: [/testserver, connect, "127.0.0.1:8080"]}, periodSeconds: 3, timeoutSeconds: 5}'`)

	o.kube(t, "expose pod web")
	o.kube(t, "wait pod --all --for=condition=Ready --timeout=90s || ! "+kubectl+"events")
	o.eventually(t, "the Service to answer", kubectl+"exec team -- /testserver connect web:8080", "")
	mentions(t, o.kube(t, "-n kube-system logs deployment/coredns"), "CoreDNS")
	mentions(t, o.on(t, "m4", "cat /proc/$(pgrep -o testserver)/cgroup"), "kubepods-besteffort")
	o.on(t, "m4", "grep 10.96.0.10 /run/crio/storage/overlay-containers/$(crictl pods -q --name web)/userdata/resolv.conf")
	o.on(t, "m1", "/root/test/testserver connect "+o.address(t, "m4")+":8088")
}
