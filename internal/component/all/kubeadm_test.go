package all_test

import (
	"slices"
	"testing"
)

// A Kubewright cluster equals the one that kubeadm of the same version builds from the same input, except for the
// differences in the table.
func TestLikeKubeadm(t *testing.T) {
	for _, r := range releases() {
		t.Run(r.minor, func(t *testing.T) {
			table := slices.DeleteFunc(deliberate(), func(d difference) bool {
				onlyInOlder := d.why == flexVolume && r.minor > "1.35"
				onlyInNewer := d.why == keyUsage && r.minor < "1.38"
				return onlyInOlder || onlyInNewer
			})
			for _, wrong := range unexplained(leftByKubeadm(t, r), leftByKubewright(t, r), table) {
				t.Errorf("comparison with kubeadm %s: %s", r.minor, wrong)
			}
		})
	}
}
