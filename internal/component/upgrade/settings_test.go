package upgrade_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/semver"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

var (
	store  = flag.String("store", "", "also check the components' settings against the bundles in this store")
	update = flag.Bool("update", false, "write testdata/settings from the bundles in -store")
)

// recordedSettings holds the settings that a bundle's programs accept, by component, without types and defaults.
type recordedSettings struct {
	Kubernetes, Etcd *bundle.Settings
}

// bundle returns a Kubernetes v1.37.1 bundle with these settings.
func (r recordedSettings) bundle() *bundle.Bundle {
	b := clustertest.Everything()
	b.Parts = append(b.Parts,
		bundle.Part{Kind: bundle.Programs, Component: "kubernetes", Version: "v1.37.1", Settings: r.Kubernetes},
		bundle.Part{Kind: bundle.Programs, Component: "etcd", Version: "v3.7.3", Settings: r.Etcd})
	return b
}

func readSettings(t *testing.T, file string) (r recordedSettings) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, &r); err != nil {
		t.Fatal(err)
	}
	return r
}

// settingsOf returns the findings about the settings in the cluster file for one bundle.
func settingsOf(w all.Input, b *bundle.Bundle) []plan.Finding {
	return upgrade.CheckSettings(contextOf(w, b), b)
}

func TestSettings(t *testing.T) {
	b := readSettings(t, "testdata/settings/v1.37.json").bundle()
	for _, c := range []struct {
		name, file string
		want       []string // a substring of each problem, in order
		blocks     bool
	}{
		{name: "nothing", file: ""},
		{name: "valid settings", file: `
apiServer: {extraArgs: {event-ttl: 2h, v: "2", feature-gates: "kube:AllAlpha=false,CPUManagerPolicyOptions=true"}}
etcd: {extraArgs: {feature-gates: "AllBeta=false,CompactHashCheck=true"}}
kubelet: {config: {featureGates: {AllBeta: false}, evictionSoft: {memory.available: 1Gi}, logging: {format: json}}}
kubeProxy: {config: {conntrack: {min: 1}}}
`},
		{name: "unknown flags", blocks: true, file: `
apiServer: {extraArgs: {cloud-provider: external}}
controllerManager: {extraArgs: {event-ttl: 2h}}
scheduler: {extraArgs: {nosuch: "1"}}
etcd: {extraArgs: {experimental-initial-corrupt-check: "true"}}
`, want: []string{
			"etcd v3.7.3 has no flag --experimental-initial-corrupt-check",
			"apiServer.extraArgs.cloud-provider in the cluster file: kube-apiserver v1.37.1 has no flag --cloud",
			"kube-controller-manager v1.37.1 has no flag --event-ttl", "kube-scheduler v1.37.1 has no flag --nosuch",
		}},
		{name: "a removed kubelet flag", blocks: true,
			file: "kubelet: {extraArgs: {v: 2}}\npools: [{name: a, kubelet: {extraArgs: {containerd: a}}}]\n",
			want: []string{"pools[0].kubelet.extraArgs.containerd in the cluster file: kubelet v1.37.1 has no flag"}},
		{name: "a hidden flag", file: "apiServer: {extraArgs: {default-watch-cache-size: \"50\"}}\n",
			want: []string{"--default-watch-cache-size of kube-apiserver v1.37.1 is deprecated"}},
		{name: "unknown gates", blocks: true, file: `
scheduler: {extraArgs: {feature-gates: "AllBeta=true,GangScheduling=true"}}
kubelet: {config: {featureGates: {allBeta: true}}}
kubeProxy: {config: {featureGates: {NoSuch: false}}}
`, want: []string{
			"scheduler.extraArgs.feature-gates in the cluster file: kube-scheduler v1.37.1 has no feature gate Gang",
			"kubelet.config.featureGates.allBeta in the cluster file: kubelet v1.37.1 has no feature gate allBeta",
			"kube-proxy v1.37.1 has no feature gate NoSuch",
		}},
		{name: "a locked gate", blocks: true,
			file: "kubelet: {config: {featureGates: {CPUManagerPolicyOptions: false}}}\n",
			want: []string{"kubelet v1.37.1 has the feature gate CPUManagerPolicyOptions locked to true"}},
		{name: "unknown fields", blocks: true, file: `
kubelet: {config: {memorySwap: {swap: true}, registerWithTaint: []}}
`, want: []string{
			"kubelet.config.memorySwap.swap in the cluster file: unknown field: kubelet v1.37.1",
			"kubelet.config.registerWithTaint in",
		}},
		{name: "no kube-proxy", file: "kubeProxy: {disabled: true, config: {nosuch: 1}}\n"},
	} {
		w := alltest.InputFor(t, clustertest.PlanesFile+c.file, func(string, *facts.Host) {})
		got := settingsOf(w, b)
		if len(got) != len(c.want) {
			t.Errorf("%s: got %v; want %q", c.name, got, c.want)
			continue
		}

		for i, p := range got {
			if !strings.Contains(p.Message, c.want[i]) || p.Blocks() != c.blocks {
				t.Errorf("%s: got %+v; want %q", c.name, p, c.want[i])
			}
		}

		if said := settingsOf(w, clustertest.Everything()); len(said) > 0 {
			t.Errorf("%s: a bundle without recorded settings gives %v", c.name, said)
		}
	}
}

// A downloaded bundle records only the settings that appear in the binaries' help texts, but the binaries accept more.
func TestPartialSettings(t *testing.T) {
	b := readSettings(t, "testdata/settings/v1.37.json").bundle()
	known, _ := b.Settings("kubernetes")
	known.Partial = true
	file := clustertest.PlanesFile + "apiServer: {extraArgs: {nosuch: x, feature-gates: NoSuch=true}}\n"
	got := settingsOf(alltest.InputFor(t, file, func(string, *facts.Host) {}), b)
	if len(got) != 2 || got[0].Blocks() || got[1].Blocks() {
		t.Errorf("got %+v; want two warnings", got)
	}
}

// A bundle that was pulled for another platform records no settings, and the plan must not suggest that it checked any.
func TestUnrecordedSettings(t *testing.T) {
	b := clustertest.Everything()
	b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs, Component: "kubernetes", Verified: "checksum"})
	check := func(file string) []plan.Finding {
		return settingsOf(alltest.InputFor(t, clustertest.PlanesFile+file, func(string, *facts.Host) {}), b)
	}
	if got := check(""); len(got) > 0 {
		t.Errorf("without extraArgs: got %+v", got)
	}
	got := check("apiServer: {extraArgs: {nosuch: x}}\nscheduler: {extraArgs: {nosuch: x}}\n")
	if len(got) != 1 || got[0].Blocks() ||
		!strings.Contains(got[0].Message, "apiServer.extraArgs, scheduler.extraArgs in the cluster file: not checked") {
		t.Errorf("got %+v; want one warning", got)
	}
}

// A field that a program ignores blocks an upgrade, but not a cluster that already runs with it.
func TestFieldsOfARunningCluster(t *testing.T) {
	b := readSettings(t, "testdata/settings/v1.37.json").bundle()
	for runs, blocks := range map[string]bool{"v1.37.1": false, "v1.37.0": true} {
		w := alltest.InputFor(t, clustertest.PlanesFile+"kubelet: {config: {nosuch: 1}}\n",
			func(_ string, f *facts.Host) {
				image := "registry.k8s.io/kube-apiserver:" + runs
				f.Kubernetes = facts.Kubernetes{Formed: true,
					Manifests: map[string]string{"kube-apiserver.yaml": image}}
			})
		if got := settingsOf(w, b); len(got) != 1 || got[0].Blocks() != blocks {
			t.Errorf("cluster at %s: got %+v; want one problem with Blocks = %t", runs, got, blocks)
		}
	}
}

// The programs must accept every setting that the components generate. This is checked for each minor version in
// testdata and for the bundles in the directory given by the -store flag.
func TestOwnSettings(t *testing.T) {
	bundles := map[string]*bundle.Bundle{}
	names, err := filepath.Glob("testdata/settings/*.json")
	if err != nil || len(names) == 0 {
		t.Fatalf("no recorded settings: %v", err)
	}
	for _, f := range names {
		bundles[f] = readSettings(t, f).bundle()
	}

	for _, b := range bundlesIn(t, *store) {
		var r recordedSettings
		r.Kubernetes, _ = b.Settings("kubernetes")
		r.Etcd, _ = b.Settings("etcd")
		if r.Kubernetes == nil || r.Etcd == nil {
			t.Logf("the bundle of %s has no recorded settings", b.Kubernetes)
			continue
		}
		bundles["the bundle of "+b.Kubernetes] = r.bundle()
		if *update {
			writeSettings(t, path.Join("testdata/settings", semver.MajorMinor(b.Kubernetes)+".json"), r)
		}
	}

	checked := map[string]bool{}
	seen := map[string]bool{}
	for name, topology := range alltest.Topologies(t) {
		w := topology.Input(t)
		steps, _ := all.Standard(clustertest.Everything())(w)
		for _, step := range steps {
			for _, r := range step.Resources {
				f, is := r.(files.File)
				if !is || seen[f.Path+f.Digest] {
					continue
				}
				seen[f.Path+f.Digest] = true
				for of, b := range bundles {
					problems, is := ownProblems(t, f, b)
					checked[path.Base(f.Path)] = checked[path.Base(f.Path)] || is
					for _, p := range problems {
						t.Errorf("bundle %s does not accept %s of topology %s: %s", of, f.Path, name, p)
					}
				}
			}
		}
	}

	for _, name := range []string{
		"etcd.yaml", "kube-apiserver.yaml", "kube-controller-manager.yaml", "kube-scheduler.yaml", "kubeadm-flags.env",
		"10-kubeadm.conf", "config.yaml",
	} {
		if !checked[name] {
			t.Errorf("no setting in %s was checked", name)
		}
	}
}

var ownFlag = regexp.MustCompile(`(?:^|[\s"])--([a-z0-9-]+)=([^\s"]*)`)

// ownProblems returns the settings in a generated file that the programs reject, and whether the file has any settings.
func ownProblems(t *testing.T, f files.File, b *bundle.Bundle) (list []string, tells bool) {
	t.Helper()
	var findings []plan.Finding
	flags := map[string]string{}
	for _, m := range ownFlag.FindAllStringSubmatch(string(f.Content), -1) {
		flags[m[1]] = m[2]
	}

	tells = len(flags) > 0
	name := strings.TrimSuffix(path.Base(f.Path), ".yaml")
	switch {
	case path.Dir(f.Path) == staticpod.Dir && strings.HasPrefix(name, "etcd"):
		findings = upgrade.CheckFlags(b, "etcd", "etcd", name, flags)
	case path.Dir(f.Path) == staticpod.Dir:
		findings = upgrade.CheckFlags(b, "kubernetes", name, name, flags)
	case f.Path == "/var/lib/kubelet/config.yaml":
		var config map[string]any
		if err := yaml.Unmarshal(f.Content, &config); err != nil {
			t.Error(err)
		}
		findings = upgrade.CheckConfig(b, "kubelet", name, "KubeletConfiguration", config)
		tells = len(config) > 0
	case strings.Contains(f.Path, "kubelet"):
		findings = upgrade.CheckFlags(b, "kubernetes", "kubelet", name, flags)
	}

	for _, p := range findings {
		if p.Blocks() {
			list = append(list, p.Message)
		}
	}
	return list, tells
}

func bundlesIn(t *testing.T, dir string) []*bundle.Bundle {
	t.Helper()
	if dir == "" {
		return nil
	}

	s, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	list, err := s.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	slices.Reverse(list) // the newest patch of a minor is written last
	return list
}

func writeSettings(t *testing.T, file string, r recordedSettings) {
	t.Helper()
	for _, s := range []*bundle.Settings{r.Kubernetes, r.Etcd} {
		for _, flags := range s.Flags {
			for name, f := range flags {
				flags[name] = bundle.Flag{Deprecated: f.Deprecated}
			}
		}
	}

	b, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, append(b, '\n'), 0o644); err != nil {
		t.Fatal(err)
	}
}

// The first stage of an upgrade uses the older bundle, but must not start if the newer bundle is unsuitable.
func TestFirstStageChecksCalicoOfTargetBundle(t *testing.T) {
	upgrades := 0
	for name, r := range alltest.Topologies(t) {
		w := r.Input(t)
		if c := contextOf(w, clustertest.Everything()); c.NextBundle != nil {
			upgrades++
			w.Cluster.Network.Policy = new(true)
			w.Cluster.Network.Calico.Typha = 1
			_, problems := all.Standard(clustertest.Everything())(w)
			if got := fmt.Sprint(clustertest.Blocking(problems)); !strings.Contains(got,
				c.NextBundle.Kubernetes+" does not contain Calico") {
				t.Errorf("%s is blocked by %s; want that %s does not contain Calico", name, got,
					c.NextBundle.Kubernetes)
			}
		}
	}

	if upgrades == 0 {
		t.Error("no topology is in that stage")
	}
}

// A setting that only an intermediate Kubernetes version rejects must be reported in advance, because it would stop the
// upgrade halfway.
func TestSettingsOnTheWay(t *testing.T) {
	w := runningAt(t, "v1.35.12",
		"kubernetesVersion: v1.37.3\nscheduler: {extraArgs: {feature-gates: New=true, newer: x}}\n")
	for _, v := range []string{"v1.37.3", "v1.36.8", "v1.35.12"} {
		known := &bundle.Settings{Flags: map[string]map[string]bundle.Flag{"kube-scheduler": {"feature-gates": {}}}}
		if v != "v1.35.12" { // the 1.35 binary never sees this flag
			known.Flags["kube-scheduler"]["newer"] = bundle.Flag{}
		}
		if v != "v1.36.8" {
			known.Gates = map[string]bundle.Gate{"New": {Stage: "ALPHA"}}
		}
		w.Bundles = append(w.Bundles, &bundle.Bundle{Kubernetes: v,
			Parts: []bundle.Part{{Component: "kubernetes", Version: v, Settings: known}}})
	}

	c := contextOf(w, w.Bundles[0])
	got := stateOf(w).CheckSettingsOnUpgradePath(c, w.Bundles[0])
	if len(got) != 2 || !got[0].Blocks() || !strings.Contains(got[0].Message, "v1.36.8 has no feature gate New") ||
		got[1].Blocks() || !strings.Contains(got[1].Message, "alpha feature New while emulating v1.35.12") {
		t.Errorf("CheckSettingsOnUpgradePath() = %+v; want a blocker for v1.36.8 and a warning about emulation", got)
	}
}

// A patch that distro/ does not declare can be the target of an upgrade, with a warning.
func TestUntestedPatch(t *testing.T) {
	w := runningAt(t, "v1.37.3", "kubernetesVersion: v1.37.99\n")
	w.Bundles = []*bundle.Bundle{{Kubernetes: "v1.37.99", Untested: true}}
	got := stateOf(w).CheckSettingsOnUpgradePath(contextOf(w, w.Bundles[0]), w.Bundles[0])
	if len(got) != 1 || got[0].Blocks() || !strings.Contains(got[0].Message, "v1.37.99 is untested") {
		t.Errorf("got %+v; want one warning", got)
	}
}

func TestAlphaAPIsWhileEmulating(t *testing.T) {
	for config, want := range map[string]string{
		"storage.k8s.io/v1alpha1=true,apps/v1=true": "storage.k8s.io/v1alpha1",
		"a.io/v1beta1=true, a.io/v1alpha2/things":   "a.io/v1alpha2/things",
		"api/alpha=true":               "api/alpha",
		"api/all=true":                 "api/all",
		"api/all=true,api/alpha=false": "",
		"a.io/v1alpha1=false,alpha.io/v1=true,a.io/v1/alpha": "",
	} {
		for from, want := range map[string]string{"v1.36.8": want, "v1.37.3": ""} {
			w := runningAt(t, from,
				"kubernetesVersion: v1.37.3\napiServer: {extraArgs: {runtime-config: '"+config+"'}}\n")
			w.Bundles = []*bundle.Bundle{{Kubernetes: "v1.37.3"}, {Kubernetes: "v1.36.8"}}
			got := stateOf(w).CheckSettingsOnUpgradePath(contextOf(w, w.Bundles[0]), w.Bundles[0])
			if (want == "" && len(got) > 0) || (want != "" && (len(got) != 1 || got[0].Blocks() ||
				!strings.Contains(got[0].Message, "("+want+") while emulating v1.36.8"))) {
				t.Errorf("%s from %s: got %v, want a warning of %q", config, from, got, want)
			}
		}
	}
}
