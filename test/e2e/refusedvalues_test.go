package e2e

import (
	"strings"
	"testing"
)

// TestRefusalOutlastsARepair checks that a refused value is not applied by the plan that follows the repair of a sick
// worker.
func TestRefusalOutlastsARepair(t *testing.T) {
	f := newFixture(t, "refusal")
	f.machines(t, "up", "--count", "2")
	o := newOperator(t, f, "")
	file := o.fileOf(t, "m1", "m2") + "rollout: {maxSkipped: 1}\n"
	o.writeFile(t, "cluster.yaml", file)
	o.must(t, "apply", "--yes")

	o.on(t, "m2", "systemctl stop kubelet")
	o.eventually(t, "the worker to be NotReady", kubectl+"get node m2 --no-headers", " NotReady ")
	o.writeFile(t, "cluster.yaml", file+"kubelet: {config: {readOnlyPort: 10255}}\n")
	if r := o.run(t, "apply", "--yes"); r.code == 0 || !strings.Contains(r.stdout+r.stderr, "KubeletReadOnlyPort") {
		t.Errorf("apply exits with %d and prints\n%s%s\nwant a refusal", r.code, r.stdout, r.stderr)
	}
	for _, m := range []string{"m1", "m2"} {
		o.on(t, m, "! grep 10255 /var/lib/kubelet/config.yaml")
	}
}
