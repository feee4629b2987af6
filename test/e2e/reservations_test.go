package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// TestFifthReference builds the cluster of docs/examples/reserved.yaml, with one control plane node and one worker. A
// third machine is the load balancer. The test starts with only Pods limited, then enforces the reservations and
// lifts them again, without restarting any container.
func TestFifthReference(t *testing.T) {
	f, o := newHosts(t, "reserved", 3)
	write := func(enforced string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.example(t, "reserved.yaml",
			"cp[1-3]", "m1", "192.0.2.[11-13]", o.address(t, "m1"),
			"worker[1-4]", "m2", "192.0.2.[21-24]", o.address(t, "m2"),
			"192.0.2.10", o.address(t, "m3"),
			"cpu: 1,", "cpu: 250m,", "[pods, kube-reserved, system-reserved]", "["+enforced+"]"))
	}

	apply := func(enforced string) {
		write(enforced)
		o.must(t, "apply", "--yes")
	}

	// This script prints the slices of the kubelet and the runtime, and the memory limits of slices in GiB. It works
	// with cgroup v1 and v2.
	const found = `
for p in kubelet dockerd containerd; do grep -om1 '[a-z]*\.slice' /proc/$(pgrep -xo $p)/cgroup; done
for s in runtime system; do
	cat /sys/fs/cgroup/{$s.slice/memory.max,memory/$s.slice/memory.limit_in_bytes} 2>/dev/null |
		awk -v s=$s '/^[0-9]/ && $1 < 2^40 {print s "=" $1 / 2^30}'
done; true`
	has := func(when, want string) {
		if got := strings.Join(strings.Fields(o.on(t, "m1", found)), " "); got != want {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}

	const both = "runtime.slice runtime.slice runtime.slice runtime=2 system=1"
	write("pods")
	o.installFromRelease(t, "bookworm", "nginx libnginx-mod-stream", "m3")
	o.runNginx(t, "m3", fmt.Sprintf(fifthGuideNginx, o.address(t, "m1")))
	apply("pods")
	mentions(t, o.kube(t, "get node m2 -o wide"), "docker://")
	balancer := "https://" + o.address(t, "m3") + ":6443"
	mentions(t, o.must(t, "kubeconfig"), balancer)
	o.eventually(t, "the API at the load balancer", kubectl+"--server="+balancer+" get --raw /readyz", "ok")
	o.keepsIdleWatches(t, balancer)
	o.checkAllocatable(t, "m2", 500, 3<<10+500)
	mentions(t, o.on(t, "m2", "kubectl --kubeconfig=/etc/kubernetes/kubelet.conf --server=https://127.0.0.1:6443 "+
		"--tls-server-name=k8s.example.com get --raw /readyz"), "ok") // through the worker's local load balancer
	o.must(t, "backup", "now")
	mentions(t, o.on(t, "m1", "ls /srv/snapshots"), "-m1.backup")

	before := o.containers(t, "m1")
	apply("pods, kube-reserved, system-reserved")
	has("with both enforced", both)
	if now := o.containers(t, "m1"); now != before {
		t.Errorf("containers were restarted:\n%s\n%s", before, now)
	}

	f.machines(t, "kill", "m1")
	f.machines(t, "start", "m1")
	o.eventually(t, "the API", kubectl+"get --raw /readyz", "ok")
	o.planEmpty(t)
	has("after a reboot", both)
	apply("pods, kube-reserved-compressible, system-reserved")
	has("with only the CPU of kube-reserved enforced", "runtime.slice runtime.slice runtime.slice system=1")
	apply("pods")
	has("with neither", "system.slice system.slice runtime.slice") // its shims keep containerd there until a reboot
	o.nothing(t, "with neither")
}

// checkAllocatable checks that a node's allocatable resources are its capacity minus milliCPU and minus memory MiB.
func (o operator) checkAllocatable(t *testing.T, node string, milliCPU, memory int) {
	t.Helper()
	got := o.kube(t, "get node "+node+" -o jsonpath='{.status.capacity.cpu} {.status.allocatable.cpu} "+
		"{.status.capacity.memory} {.status.allocatable.memory}'")
	var cpu, milli, capacity, allocatable int
	if _, err := fmt.Sscanf(got, "%d %dm %dKi %dKi", &cpu, &milli, &capacity, &allocatable); err != nil {
		t.Fatalf("%s has %q: %v", node, got, err)
	}
	if cpu*1000-milli != milliCPU || capacity-allocatable != memory<<10 {
		t.Errorf("%s has unexpected capacity and allocatable resources: %q", node, got)
	}
}

// fifthGuideNginx has the settings of the fifth guide's load balancer, for one API server.
const fifthGuideNginx = `stream {
    upstream apiserver { server %s:6443 weight=5 max_fails=3 fail_timeout=60s; }
    server { listen 6443; proxy_connect_timeout 1s; proxy_timeout 10s; proxy_pass apiserver; }
}
`

// runNginx restarts nginx on a machine with the given stream section.
func (o operator) runNginx(t *testing.T, machine, stream string) {
	t.Helper()
	o.on(t, machine, "cat >/etc/nginx/nginx.conf <<'END'\npid /run/nginx.pid;\n"+
		"include /etc/nginx/modules-enabled/*.conf;\nevents {}\n"+stream+"END\nnginx -t && systemctl restart nginx")
}

// keepsIdleWatches shows why the configuration that Kubewright prints differs from the guide's, which cuts a watch
// after ten quiet seconds.
func (o operator) keepsIdleWatches(t *testing.T, balancer string) {
	t.Helper()
	const endedByTimeout = 124
	watchSurvives := func() bool {
		return o.try(t, "m1", "timeout 14 env "+kubectl+"--server="+balancer+
			" get --raw '/api/v1/namespaces/default/configmaps?watch=1'").ExitCode == endedByTimeout
	}
	if watchSurvives() {
		t.Error("an idle watch survives the guide's proxy_timeout, so the test proves nothing")
	}
	o.runNginx(t, "m3", o.must(t, "endpoint", "config", "--format", "nginx"))
	if !watchSurvives() {
		t.Error("the printed configuration for nginx cuts an idle watch")
	}
}
