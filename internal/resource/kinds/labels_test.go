package kinds

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestUsersSeeNoInternalKinds(t *testing.T) {
	ordinaryWords := []string{"add-on", "add-ons"}
	for _, kind := range slices.AppendSeq(slices.Collect(maps.Keys(resourceKinds)), maps.Keys(probeKinds)) {
		id := resource.ID{Kind: kind, Name: "x"}
		isInternal := strings.Contains(kind, "-") && !slices.Contains(ordinaryWords, kind)
		for _, text := range []string{Display(id), DescribeFailure(id.String(), "failed")} {
			if isInternal && strings.Contains(text, kind) {
				t.Errorf("users see the kind %q in %q", kind, text)
			}
		}
	}
}
