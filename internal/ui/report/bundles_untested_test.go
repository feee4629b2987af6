package report

import (
	"errors"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/pull"
)

func TestUntestedBundle(t *testing.T) {
	for untested, want := range map[bool]int{true: 3, false: 0} {
		amd64 := bundle.Bundle{Kubernetes: "v1.37.99", Platform: "linux/amd64", Untested: untested,
			Digest: "sha256:0123456789abcdef"}
		arm64 := amd64
		arm64.Platform = "linux/arm64"
		var out strings.Builder
		err := errors.Join(Bundles(&out, []*bundle.Bundle{&amd64, &arm64}), Bundle(&out, &amd64, false),
			Pulled(&out, &pull.Result{Bundle: &amd64}, 0))
		if got := strings.Count(out.String(), "v1.37.99 is untested"); err != nil || got != want {
			t.Errorf("list, show and pull warn %d times, want %d: %v\n%s", got, want, err, &out)
		}
	}
}
