package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestReservations enforces reservations in a running cluster, and lifts them again. No container is restarted for it.
func TestReservations(t *testing.T) {
	f := newFixture(t, "reserved")
	f.machines(t, "up", "--count", "1")
	o := newOperator(t, f, "")
	apply := func(enforced string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), strings.Replace(o.file(t, `
addons: {metricsServer: {disabled: true}}
kubelet:
  kubeReserved: {cpu: 250m, memory: 2Gi}
  systemReserved: {cpu: 250m, memory: 1Gi}
  enforceNodeAllocatable: [`+enforced+"]\n"), "[control-plane]", "[control-plane, worker]", 1))
		o.must(t, "apply", "--yes")
	}
	// The slices of kubelet and runtime, and those with a memory limit, in GiB, by either version of cgroups.
	const found = `for p in kubelet containerd; do grep -om1 '[a-z]*\.slice' /proc/$(pgrep -xo $p)/cgroup; done
for s in runtime system; do
	cat /sys/fs/cgroup/{$s.slice/memory.max,memory/$s.slice/memory.limit_in_bytes} 2>/dev/null |
		awk -v s=$s '/^[0-9]/ && $1 < 2^40 {print s "=" $1 / 2^30}'
done; true`
	has := func(when, want string) {
		if got := strings.Join(strings.Fields(o.on(t, "m1", found)), " "); got != want {
			t.Errorf("%s there is %q, not %q", when, got, want)
		}
	}
	const both = "runtime.slice runtime.slice runtime=2 system=1"
	apply("pods")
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
	has("after a boot", both)
	apply("pods, kube-reserved-compressible, system-reserved")
	has("with only the CPU of kube-reserved", "runtime.slice runtime.slice system=1")
	apply("pods")
	has("with neither", "system.slice runtime.slice") // its shims keep containerd there until a boot
	o.nothing(t, "with neither")
}
