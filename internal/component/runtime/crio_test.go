package runtime

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
)

func crioContext(t *testing.T, more string, worker facts.Host) component.Context {
	t.Helper()
	b := testBundle()
	p := bundle.Part{Kind: bundle.Programs, Name: "cri-o", Version: "v1.37.5"}
	for _, name := range []string{"crio", "crio-import", "pinns"} {
		p.Blobs = append(p.Blobs, bundle.Blob{Digest: hash("e"), MediaType: bundle.ProgramLayer, Title: name})
	}
	b.Optional = []string{"cri-o"}
	b.Parts = append(b.Parts, p, bundle.Part{Kind: bundle.Image, Digest: hash("f").String(),
		Name: "kubewright.dev/" + bundle.HostImagePrefix + "conmon:2"})
	return component.Context{Cluster: load(t, more), Hosts: map[string]facts.Host{"w1": worker},
		Bundle: bundle.NewSet(b),
		All:    component.List{Component()}}
}

func TestCRIOSteps(t *testing.T) {
	in := crioContext(t, strings.Replace(customized, "runtime: {",
		`runtime: {name: cri-o, proxy: {url: "http://proxy.example:3128"}, `, 1), server)
	in.Cluster.Registries[0].HostCAs = "/etc/kubernetes/pki/ca.crt"
	steps, problems := Steps(in)
	plantest.Golden(t, "cri-o", steps, problems)
}

func TestCRIORoot(t *testing.T) {
	for _, c := range []struct{ runtime, has, wants, blocker string }{
		{"", "", "/data/crio", ""},
		{"cri-o", "/data/crio", "/data/crio", ""},
		{"containerd", "/var/lib/containerd", "/data/crio", ""},
		{"cri-o", "/var/lib/crio", "/data/crio", "cannot be moved"},
		{"", "", "/var/lib/containers/storage", "podman"},
		{"", "", "/var/lib/containers", "podman"},
		{"", "", "/var/lib/containers/crio", ""},
	} {
		in := crioContext(t, "runtime: {name: cri-o, root: "+c.wants+"}",
			facts.Host{Kubernetes: facts.Kubernetes{Runtime: c.runtime, RuntimeRoot: c.has}})
		first := lists.First(crioFindings(in, v1alpha1.Host{Name: "w1"}), plan.Finding.Blocks)
		if first.Blocks() != (c.blocker != "") || !strings.Contains(first.Message, c.blocker) {
			t.Errorf("crioFindings() for %+v has the blocker %+v; want one with %q (none if empty)", c, first,
				c.blocker)
		}
	}
}

func TestCRIOOfAnotherMinorVersionIsReported(t *testing.T) {
	for kubernetes, want := range map[string]bool{"v1.36.8": true, "v1.37.3": false, "v1.38.0": true} {
		in := crioContext(t, "runtime: {name: cri-o}", facts.Host{})
		in.Bundle.Kubernetes = kubernetes
		findings := crioFindings(in, v1alpha1.Host{Name: "w1"})
		if got := strings.Contains(fmt.Sprint(findings), "upstream supports CRI-O v1.37.5 only"); got != want {
			t.Errorf("crioFindings() with Kubernetes %s = %+v; want a warning: %t", kubernetes, findings, want)
		}
	}
}

func TestCRIOUpgradeUpdatesOnlyAnExistingVersionFile(t *testing.T) {
	if got := crioKeepPods("v1.34.0"); got != "" {
		t.Errorf("crioKeepPods(v1.34.0) = %q; want nothing, so that the unit does not change", got)
	}

	path := filepath.Join(t.TempDir(), "version")
	_, command, _ := strings.Cut(crioKeepPods("v1.37.5"), "ExecStartPre=")
	start := func() (content []byte, err error) {
		out, err := exec.Command("sh", "-c", strings.ReplaceAll(command, crioVersionPath, path)).CombinedOutput()
		if err != nil {
			t.Fatalf("%s failed: %v: %s", command, err, out)
		}
		return os.ReadFile(path)
	}

	if got, err := start(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("after a boot, the version file holds %s, %v; want no file", got, err)
	}

	if err := os.WriteFile(path, []byte(`"1.34.0+5dd0877c"`), 0o644); err != nil {
		t.Fatal(err)
	}
	if got, err := start(); err != nil || string(got) != `"1.37.5+5dd0877c"` {
		t.Errorf(`after an upgrade, the version file holds %s, %v; want version 1.37.5`, got, err)
	}
}

func TestCRIOMirrors(t *testing.T) {
	for address, want := range map[string]string{
		"https://m.example/":          "[{m.example m.example false}]",
		"https://m.example/v2":        "[{m.example m.example false}]",
		"https://m.example/v2/a-b/c/": "[{m.example m.example/a-b/c false}]",
		"http://m:5000":               "[{m:5000 m:5000 true}]",
		"https://m":                   "[]",
		"https://m.example/prefix":    "[]",
		"https://m.example/v2/Hub":    "[]",
		"https://[2001:db8::1]:5000":  "[]",
	} {
		got, unusable := crioMirrors(cluster.Registry{Registry: v1alpha1.Registry{Mirrors: []string{address}}})
		if fmt.Sprint(got) != want || len(got)+len(unusable) != 1 {
			t.Errorf("%s: %v, unusable %q", address, got, unusable)
		}
	}
}

func TestCRIORunc(t *testing.T) {
	for asked, want := range map[string]string{
		`{"oomScoreAdj": -997,"a":1}`:                      `{"oomScoreAdj": 5,"a":1}`,
		`{"oomScoreAdj":1000}`:                             "",
		`{"args":["x","CAP_SYS_RESOURCE"]}`:                "",
		`{"bounding":["CAP_SYS_RESOURCE","CAP_SYS_NICE"]}`: `{"bounding":["CAP_SYS_NICE"]}`,
		`{"ambient":["CAP_SYS_RESOURCE","CAP_BPF"]}`:       `{"ambient":[]}`,
		"{\"effective\": [\"CAP_KILL\",\n\t\"CAP_BPF\"]}":  `{"effective": ["CAP_KILL"]}`,
	} {
		dir := t.TempDir()
		for name, content := range map[string]string{
			"wrapper": strings.ReplaceAll(crioRuncScript, "/proc/self", dir), "config.json": asked,
			"runc": "#!/bin/sh\ncat \"$3/config.json\"", "oom_score_adj": "5\n", "status": "CapBnd:\t17ffeffffff\n",
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
				t.Fatal(err)
			}
		}

		got, err := exec.Command("sh", filepath.Join(dir, "wrapper"), "create", "--bundle", dir).CombinedOutput()
		if err != nil || string(got) != cmp.Or(want, asked) {
			t.Errorf("%s became %s: %v", asked, got, err)
		}
	}
}
