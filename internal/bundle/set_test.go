package bundle

import (
	"strings"
	"testing"
)

func TestSetComparesVersions(t *testing.T) {
	sample := func(platform string) *Bundle {
		program := func(name string) []Blob { return []Blob{{Title: name, MediaType: ProgramLayer}} }
		return &Bundle{Kubernetes: "v1.37.1", Platform: platform, Optional: []string{"cri-o"}, Parts: []Part{
			{Kind: Programs, Component: "runc", Version: "v1.5.2", Blobs: program("runc")},
			{Kind: Image, Component: "debian-12", Name: "kubewright.dev/host-tools:debian-12", Version: "1.0.6-2"},
			{Kind: Programs, Component: "cni", Version: "v1.9.1", Blobs: program("cni+bridge")},
			{Kind: Programs, Component: "cri-o", Version: "v1.37.0", Blobs: program("crio")},
			{Kind: Image, Component: "debian-12-cri-o", Name: "kubewright.dev/host-conmon:debian-12"},
		}}
	}

	for name, c := range map[string]struct {
		change func(*Bundle)
		want   string
	}{
		"the same":              {func(*Bundle) {}, ""},
		"rebuilt by Debian":     {func(b *Bundle) { b.Parts[1].Version += "+b1" }, ""},
		"built, not pulled":     {func(b *Bundle) { b.Parts[2].Blobs = nil }, ""},
		"no optional component": {func(b *Bundle) { b.Optional, b.Parts = nil, b.Parts[:3] }, ""},
		"other Kubernetes":      {func(b *Bundle) { b.Kubernetes = "v1.37.3" }, "no bundle for Kubernetes v1.37.1"},
		"missing binary": {func(b *Bundle) { b.Parts = b.Parts[1:] },
			"the runc binary is missing on linux/arm64"},
		"other optional binary": {func(b *Bundle) { b.Parts[3].Version = "v1.36.0" }, "the crio binary is v1.36.0"},
		"other binary": {func(b *Bundle) { b.Parts[0].Version = "v1.5.3" },
			"the runc binary is v1.5.3 on linux/arm64, but v1.5.2 on linux/amd64"},
	} {
		other := sample("linux/arm64")
		c.change(other)
		got, why := NewSet(sample("linux/amd64"), other).For("linux/arm64")
		if (got == other) != (c.want == "") ||
			(why == nil) != (c.want == "") ||
			(why != nil && !strings.Contains(why.Reason, c.want)) {
			t.Errorf("%s: got %s and %+v, want %q", name, got.Name(), why, c.want)
		}
	}
}
