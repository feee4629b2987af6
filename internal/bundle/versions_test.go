package bundle

import (
	"maps"
	"strings"
	"testing"
)

func TestParseVersionsAcceptsOnlyReleases(t *testing.T) {
	for text, want := range map[string]string{
		"runc=1.5.4,etcd=v3.7.5": "etcd=v3.7.5,runc=v1.5.4",
		"etcd":                   "", "etcd=v3.7": "", "etcd=v3.7.5-rc.1": "", "etcd=v3.7.5+a": "", "\x1b=v1.0.0": "",
		"etcd=v3.7.5,etcd=v3.7.6": "",
	} {
		if got, err := ParseVersions(text); got.String() != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzParseVersions(f *testing.F) {
	f.Add("runc=1.5.4,etcd=v3.7.5")
	f.Fuzz(func(t *testing.T, text string) {
		first, _ := ParseVersions(text)
		second, err := ParseVersions(first.String())
		if err != nil || !maps.Equal(first, second) || checkPrintable(first.String()) != nil {
			t.Errorf("%q gives %q, and then %q, %v", text, first, second, err)
		}
	})
}

func TestVersionsIgnoreOtherSoftwareOfAComponent(t *testing.T) {
	shell := Part{Component: "local-storage", Version: "1.37.0-glibc"}
	b := Bundle{Parts: []Part{shell, {Component: "local-storage", Version: "v0.0.37"}, shell,
		{Kind: Image, Name: "kubewright.dev/host-haproxy:debian-12", Component: "debian-12", Version: "2.6.12-1"},
		{Kind: Packages, Component: "debian-12"}}}
	if got, want := b.Versions().String(), "host-haproxy=2.6.12-1,local-storage=v0.0.37"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOtherPlatformsAreRequestedWithTheSamePatches(t *testing.T) {
	patched := &Bundle{Platform: "linux/amd64", UntestedVersions: Versions{"etcd": "v3.7.5"},
		Parts: []Part{{Kind: Image, Name: "etcd:3.7.5-0"}}}
	older := &Bundle{Platform: "linux/arm64", Parts: []Part{{Kind: Image, Name: "etcd:3.7.4-0"}}}
	for _, set := range []*Set{NewSet(patched), NewSet(patched, older)} {
		_, why := set.For("linux/arm64")
		if why == nil || !strings.Contains(why.Remedy, "--versions etcd=v3.7.5 --platform linux/arm64") {
			t.Errorf("For(linux/arm64) fails with %v; want a remedy with --versions etcd=v3.7.5 and that platform", why)
		}
	}
}
