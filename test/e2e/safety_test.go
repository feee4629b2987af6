package e2e

import (
	"path/filepath"
	"testing"
)

// TestSafety puts one cluster into states in which apply could cause an outage or lose data.
func TestSafety(t *testing.T) {
	f := newFixture(t, "safety")
	f.machines(t, "up", "--count", "4")
	o := newOperator(t, f, "")
	file := o.fileOf(t, "m1 m2 m3", "m4") + "addons: {metricsServer: {disabled: true}}\n"
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)
	o.mountEtcdDisk(t)
	o.must(t, "apply", "--yes")

	t.Run("one member at a time", func(t *testing.T) { o.oneMemberAtATime(t, file) })
	t.Run("stale data", o.staleEtcdMember)
	t.Run("unmounted data", o.unmountedEtcdData) // last: it leaves m3 without a kubelet
}
