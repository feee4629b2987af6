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

func TestNewerPatchIsOfferedWithItsCommand(t *testing.T) {
	const command = "  kubewright bundle pull --kubernetes v1.37.4"
	for optional, want := range map[string]string{"calico": command + " --with calico --platform linux/arm64\n",
		"docker": ""} {
		var out strings.Builder
		b := &bundle.Bundle{Kubernetes: "v1.37.3", Platform: "linux/arm64", Optional: []string{optional}}
		err := Pulled(&out, &pull.Result{Bundle: b, NewerPatch: "v1.37.4"}, 0)
		offered := strings.Contains(out.String(), "v1.37.4")
		if err != nil || offered != (want != "") || !strings.Contains(out.String(), want) {
			t.Errorf("pull with %s printed %q, %v; want the offer %q", optional, &out, err, want)
		}
	}

	var out strings.Builder
	if err := (Version{NewerPatches: []string{"v1.37.4"}}).Show(&out); !strings.Contains(out.String(), command) {
		t.Errorf("version printed %q, %v; want %q", &out, err, command)
	}
}
