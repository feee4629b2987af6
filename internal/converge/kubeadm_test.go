package converge

import (
	"slices"
	"testing"
)

// A cluster of Kubewright's is what kubeadm of the same version makes of the same, but for what stands in the table,
// each with its reason.
func TestLikeKubeadm(t *testing.T) {
	for _, r := range releases() {
		t.Run(r.minor, func(t *testing.T) {
			table := slices.DeleteFunc(deliberate(),
				func(d difference) bool { return d.why == flexVolume && r.minor != "1.35" })
			for _, wrong := range unexplained(leftByKubeadm(t, r), leftByKubewright(t, r), table) {
				t.Error(wrong)
			}
		})
	}
}
