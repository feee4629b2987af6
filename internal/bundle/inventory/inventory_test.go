package inventory

import (
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/inventory/inventorytest"
)

func TestModulesGetTheirRealVersions(t *testing.T) {
	etcd := Component{"etcd", "v3.7.4"}
	kubernetes := Component{"kubernetes", "v1.37.3"}
	for name, c := range map[string]struct {
		of          Component
		lines, want string
	}{
		"built with a wrapper": {etcd, "mod kubewright.dev/distro/etcd (devel); dep go.etcd.io/etcd/server/v3 v3.7.4",
			"[{kubewright.dev/distro/etcd  false} {go.etcd.io/etcd/server/v3 v3.7.4 true}]"},
		"built in a checkout": {etcd,
			"mod go.etcd.io/etcd/server/v3 (devel); dep go.etcd.io/etcd/api/v3 v3.7.0-alpha.0; => ../api (devel)",
			"[{go.etcd.io/etcd/server/v3 v3.7.4 true} {go.etcd.io/etcd/api/v3 v3.7.4 true}]"},
		"version from Git without tags": {Component{"runc", "v1.5.3"},
			"mod github.com/opencontainers/runc v0.0.0-20261112073435-0123456789ab+dirty",
			"[{github.com/opencontainers/runc v1.5.3 true}]"},
		"workspace": {kubernetes, "mod k8s.io/kubernetes (devel); dep k8s.io/api (devel); dep k8s.io/utils v0.1.0",
			"[{k8s.io/kubernetes v1.37.3 true} {k8s.io/api v0.37.3 true} {k8s.io/utils v0.1.0 false}]"},
		"replaced version": {kubernetes, "dep k8s.io/api v0.0.0; => k8s.io/api v0.37.3", "[{k8s.io/api v0.37.3 true}]"},
		"another program in the image": {kubernetes, "mod k8s.io/release/go-runner (devel)",
			"[{k8s.io/release/go-runner  false}]"},
		"another component as a library": {kubernetes, "dep go.etcd.io/etcd/api/v3 v3.7.0",
			"[{go.etcd.io/etcd/api/v3 v3.7.0 false}]"},
		"fork":       {etcd, "dep a.example/m v1.8.1; => b.example/m v0.2.0", "[{b.example/m v0.2.0 false}]"},
		"local copy": {etcd, "dep a.example/m v1.8.1; => ./m (devel)", "[{a.example/m  false}]"},
	} {
		info, err := buildinfo.Read(strings.NewReader(inventorytest.GoBinary(strings.Split(c.lines, "; ")...)))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := fmt.Sprint(c.of.Modules(Binary{Info: info})[1:]); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestGoVersionIsSemantic(t *testing.T) {
	for toolchain, want := range map[string]string{"go1.26.8": "v1.26.8", "go1.20": "v1.20.0", "devel +abc": "",
		"go1.27rc2": "v1.27.0-rc.2", "go1.22.3 X:boringcrypto": "v1.22.3", "go1.26.1-X:nodwarf5": "v1.26.1"} {
		if got := GoVersion(toolchain); got != want {
			t.Errorf("%s: got %q, want %q", toolchain, got, want)
		}
	}
}

func TestEveryUpstreamComponentHasAProjectModule(t *testing.T) {
	exceptions := map[string]string{"approver": "", "policy": "", "pause": "", "etcd": "go.etcd.io/etcd/v3",
		"calico": "github.com/projectcalico/calico/v3"}
	recipes, _ := filepath.Glob("../../../distro/*/component.yaml")
	if len(recipes) < len(projectModules) {
		t.Fatalf("found only %q", recipes)
	}

	for _, file := range recipes {
		recipe, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Base(filepath.Dir(file))
		want, exception := exceptions[name]
		if !exception {
			want = regexp.MustCompile(`(?m)^module: (\S+)`).FindStringSubmatch(string(recipe))[1]
		}
		if projectModules[name] != want {
			t.Errorf("projectModules[%q] is %q, want %q", name, projectModules[name], want)
		}
	}
}

const dpkgStatus = "Package: libc6\nStatus: install ok installed\nSource: glibc (2.36-8)\nVersion: 2.36-9\n\n" +
	"Package: removed\nStatus: deinstall ok config-files\nVersion: 1\n"

func TestSBOMListsBinariesAndPackagesOfAllKindsOfBlobs(t *testing.T) {
	runc := inventorytest.GoBinary("mod github.com/opencontainers/runc (devel)", "dep example.com/m v1.0.0")
	store, b := inventorytest.Store(t,
		inventorytest.Image{Component: "runc", Version: "v1.5.3", MediaType: types.DockerLayer,
			Files: map[string]string{"bin/runc": runc, "sbin/runc": runc, "bin/script": "#!/bin/sh", "empty": "",
				"bin/sh": inventorytest.ELF(".data", []byte("C")), "bin/truncated": runc[:70],
				"var/lib/dpkg/status":          dpkgStatus,
				"usr/lib/os-release":           "VERSION_ID=\"12\"\nID=debian\n",
				"var/lib/dpkg/status.d/tzdata": "Package: tzdata\nVersion: 2026a-1\n"}},
		inventorytest.Image{Component: "tools", Version: "1",
			Annotations: map[string]string{bundle.SourceAnnotation: bundle.PackagesSource + "a 1:2+b1, libc6 2.36-9"}},
		inventorytest.Image{Component: "debian-12", Version: "1", MediaType: bundle.DebianPackageLayer,
			Annotations: map[string]string{bundle.TitleAnnotation: "g++_3_all.deb", bundle.VersionAnnotation: "3",
				bundle.SourceAnnotation: "Debian source package gcc 4"}})
	contents, err := Read(t.Context(), store, b)
	if err != nil {
		t.Fatal(err)
	}

	text, err := contents.SBOM()
	if err != nil {
		t.Fatal(err)
	}

	var document struct {
		Components   []struct{}
		Dependencies []struct {
			Ref       string
			DependsOn []string
		}
	}
	if err := json.Unmarshal(regexp.MustCompile(`@sha256:\w{64}`).ReplaceAll(text, nil), &document); err != nil {
		t.Fatal(err)
	}

	const project, libc = "pkg:golang/github.com/opencontainers/runc@v1.5.3", "pkg:deb/debian/libc6@2.36-9"
	const image = "image:example.com/"
	want := fmt.Sprint([]string{
		"{runc [pkg:golang/example.com/m@v1.0.0 " + project + " pkg:golang/stdlib@1.26.8]}",
		"{" + image + "runc:v1.5.3 [" + libc + "?distro=debian-12&upstream=glibc%402.36-8 " +
			"pkg:deb/debian/tzdata@2026a-1?distro=debian-12&upstream=tzdata%402026a-1 " + project + " runc truncated]}",
		"{" + image + "tools:1 [pkg:deb/debian/a@1%3A2%2Bb1 " + libc + "]}",
		"{" + image + "debian-12:1 [pkg:deb/debian/g%2B%2B@3?distro=debian-12&upstream=gcc%404]}",
		"{kubewright-bundle_linux_amd64 [debian-12 " + image + "debian-12:1 " + image + "runc:v1.5.3 " +
			image + "tools:1]}",
	})
	if got := fmt.Sprint(document.Dependencies); got != want || len(document.Components) != 14 {
		t.Errorf("got %d components and\n%s\nwant 14 and\n%s", len(document.Components), got, want)
	}
}

func TestDamagedLayerIsAnError(t *testing.T) {
	store, b := inventorytest.Store(t, inventorytest.Image{Component: "runc", Version: "v1.5.3"})
	if err := os.Truncate(store.BlobPath(b.Parts[0].Blobs[0].Digest), 0); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(t.Context(), store, b); err == nil || !strings.Contains(err.Error(), "bundle verify") {
		t.Errorf("got %v, want the advice to verify the store", err)
	}
}

func FuzzInstalledPackages(f *testing.F) {
	f.Add(dpkgStatus)
	f.Fuzz(func(t *testing.T, status string) {
		lines := strings.Split(status, "\n")
		for _, p := range installedPackages(status) {
			if !slices.Contains(lines, "Package: "+p.Name) || !slices.Contains(lines, "Version: "+p.Version) {
				t.Errorf("%q does not list %v", status, p)
			}
		}
	})
}
