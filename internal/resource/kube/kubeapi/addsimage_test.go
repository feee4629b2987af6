package kubeapi

import "testing"

func TestOtherImageContentCountsAsANewImage(t *testing.T) {
	const annotations = ".spec.template.metadata.annotations"
	for _, c := range []struct {
		diff fieldDiff
		want bool
	}{
		{fieldDiff{Path: annotations + ".kubewright.dev/images", Old: "dns=a", New: "dns=b", InNew: true}, true},
		{fieldDiff{Path: annotations, New: "kubewright.dev/images: dns=b\n", InNew: true}, true},
		{fieldDiff{Path: annotations, New: "kubewright.dev/keys: b\n", InNew: true}, false},
	} {
		if got := c.diff.addsImage(); got != c.want {
			t.Errorf("addsImage() of %+v = %t, want %t", c.diff, got, c.want)
		}
	}
}
