package bundle

import (
	"strings"
	"testing"
)

func TestParseRevision(t *testing.T) {
	const invalid = 0
	for annotation, want := range map[string]int{"": 1, "1": 1, "12": 12, "0": invalid, "-2": invalid, "two": invalid,
		"1000001": invalid} {
		if got, err := parseRevision(annotation); got != want || (err != nil) != (want == invalid) {
			t.Errorf("parseRevision(%q) = %d, %v; want %d", annotation, got, err, want)
		}
	}
}

func TestPlatformsMustHaveTheSameRevision(t *testing.T) {
	reference := &Bundle{Kubernetes: "v1.37.3", Platform: "linux/amd64", Revision: 2}
	other := &Bundle{Kubernetes: "v1.37.3", Platform: "linux/arm64", Revision: 1}

	const want = "the revision is 1 on linux/arm64, but 2 on linux/amd64"
	if _, why := NewSet(reference, other).For(other.Platform); why == nil || !strings.Contains(why.Reason, want) {
		t.Errorf("For(%s) is unusable because of %+v; want %q", other.Platform, why, want)
	}
}
