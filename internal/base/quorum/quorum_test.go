package quorum

import "testing"

func TestMajorityAndToleranceByGroupSize(t *testing.T) {
	for n, want := range [][2]int{{1, 0}, {1, 0}, {2, 0}, {2, 1}, {3, 1}, {3, 2}, {4, 2}, {4, 3}} {
		if got := [2]int{Majority(n), Tolerance(n)}; got != want {
			t.Errorf("%d members: majority and tolerance are %v, want %v", n, got, want)
		}
	}
}
