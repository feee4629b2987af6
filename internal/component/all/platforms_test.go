package all_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// digestOf returns the digest that every part and blob of an architecture's test bundles has.
func digestOf(arch string) v1.Hash {
	return v1.Hash{Algorithm: "sha256", Hex: strings.Repeat(map[string]string{"amd64": "86", "arm64": "a4"}[arch], 32)}
}

// bundlesFor returns bundles of v1.37.1 and v1.36.8 for each architecture, with all optional components but Calico.
func bundlesFor(archs ...string) (list []*bundle.Bundle) {
	for _, version := range []string{"v1.37.1", "v1.36.8"} {
		for _, arch := range archs {
			b := clustertest.WithOptional(clustertest.EverythingOf(version))
			b.Platform = "linux/" + arch
			for i := range b.Parts {
				p := &b.Parts[i]
				p.Digest = digestOf(arch).String()
				if p.Kind == bundle.Image {
					p.Blobs = []bundle.Blob{{}}
				}
				for j := range p.Blobs {
					p.Blobs[j].Digest = digestOf(arch)
				}
			}

			list = append(list, b)
		}
	}
	return list
}

// planOn returns the steps and findings if the named hosts are arm64 and the others amd64. The first bundle is the
// reference.
func planOn(w all.Input, bundles []*bundle.Bundle, arm64 ...string) ([]plan.Step, []plan.Finding) {
	for name, f := range w.Hosts {
		f.Arch = "amd64"
		if slices.Contains(arm64, name) {
			f.Arch = "arm64"
		}
		w.Hosts[name] = f
	}
	w.Bundles = bundles
	return all.Standard(bundles[0])(w)
}

func stepsOn(steps []plan.Step, host string) []plan.Step {
	return slices.DeleteFunc(slices.Clone(steps), func(s plan.Step) bool { return s.Host != host })
}

func encoded(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// A host of a mixed cluster gets exactly the steps that it gets in a cluster of only its own platform. That covers
// digests that are hashed into manifests, and shows that no host's platform changes another host or the API objects.
func TestHostsGetOnlyTheirOwnPlatform(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	t.Setenv("PASSWORD", "of the registry")
	clusters := alltest.Topologies(t)
	clusters["optional components"] = alltest.Recorded{File: clustertest.PlanesFile +
		`- {name: w1, address: 10.0.0.21, roles: [worker], runtime: {name: cri-o}}
- {name: w2, address: 10.0.0.22, roles: [worker], runtime: {name: docker}}
- {name: r1, address: 10.0.0.51, roles: [registry]}
timeSync: {mode: chrony}
hostPreparation: {packages: [curl]}
registry: {address: 10.0.0.51, users: [{username: admin, passwordEnv: PASSWORD}]}
monitoring: {credentials: {username: prometheus, passwordEnv: PASSWORD}}
`}

	for name, recorded := range clusters {
		t.Run(name, func(t *testing.T) {
			w := recorded.Input(t)
			var every, even, odd []string
			for i, h := range w.Cluster.Hosts {
				every = append(every, h.Name)
				if i%2 == 0 {
					even = append(even, h.Name)
				} else {
					odd = append(odd, h.Name)
				}
			}

			pure := map[string][]plan.Step{}
			var wantFindings []plan.Finding
			pure["amd64"], wantFindings = planOn(w, bundlesFor("amd64"))
			pure["arm64"], _ = planOn(w, bundlesFor("arm64"), every...)
			for _, arm64 := range [][]string{nil, even, odd} {
				steps, findings := planOn(w, bundlesFor("amd64", "arm64"), arm64...)
				if !slices.Equal(findings, wantFindings) {
					t.Errorf("with %v on arm64, the findings are\n%v, want\n%v", arm64, findings, wantFindings)
				}

				for _, host := range every {
					own := "amd64"
					other := "arm64"
					if slices.Contains(arm64, host) {
						own, other = other, own
					}

					got := stepsOn(steps, host)
					if text := encoded(t, got); !strings.Contains(text, digestOf(own).Hex) ||
						strings.Contains(text, digestOf(other).Hex) {
						t.Errorf("with %v on arm64, %s does not get only blobs for %s", arm64, host, own)
					}
					if !reflect.DeepEqual(got, stepsOn(pure[own], host)) {
						t.Errorf("with %v on arm64, %s has other steps than in an %s cluster", arm64, host, own)
					}
				}
			}
		})
	}
}

func TestUnusableBundleBlocksItsHosts(t *testing.T) {
	const build = `"kubewright bundle build --kubernetes `
	topologies := alltest.Topologies(t)
	running := topologies["running, nothing changes"]
	crio := running
	crio.File = strings.Replace(crio.File, "10.0.0.22, roles: [worker]",
		"10.0.0.22, roles: [worker], runtime: {name: cri-o}", 1)
	without := func(version string) func([]*bundle.Bundle) []*bundle.Bundle {
		return func(list []*bundle.Bundle) []*bundle.Bundle {
			return slices.DeleteFunc(list,
				func(b *bundle.Bundle) bool { return b.Name() == version+" for linux/arm64" })
		}
	}

	for name, c := range map[string]struct {
		cluster alltest.Recorded
		change  func([]*bundle.Bundle) []*bundle.Bundle
		host    string
		want    string // empty if the host is not blocked
	}{
		"missing": {running, without("v1.37.1"), "w2", "w2: the host is linux/arm64, but the store has no bundle " +
			"for Kubernetes v1.37.1 on that platform. Get it with " + build +
			`v1.37.1 --with cri-o,docker,registry --platform linux/arm64" (on Linux), or import it`},
		"other version": {running, func(list []*bundle.Bundle) []*bundle.Bundle {
			i := slices.IndexFunc(list[1].Parts, func(p bundle.Part) bool { return p.ShortName() == "pause" })
			list[1].Parts[i].Name = "registry.k8s.io/pause:3.9"
			return list
		}, "w2", "the pause image is registry.k8s.io/pause:3.9 on linux/arm64, but registry.k8s.io/pause:3.10.2 on " +
			"linux/amd64. Run " + build + `v1.37.1 --platform linux/arm64"`},
		"optional component": {crio, func(list []*bundle.Bundle) []*bundle.Bundle {
			list[1].Optional = nil
			return list
		}, "w2", "the host needs cri-o, which the bundle v1.37.1 for linux/arm64 does not contain. Add it with " +
			build + `v1.37.1 --with cri-o --platform linux/arm64"`},
		"target of an upgrade": {topologies["running, upgrade to another minor 1"], without("v1.37.1"), "w2",
			"no bundle for Kubernetes v1.37.1"},
		"old version on a control plane": {topologies["running, upgrade to another minor 2"], without("v1.36.8"),
			"cp2", "no bundle for Kubernetes v1.36.8"},
		"old version on a worker": {topologies["running, upgrade to another minor 2"], without("v1.36.8"), "w2", ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := c.cluster.Input(t)
			before, known := planOn(w, bundlesFor("amd64"))
			steps, findings := planOn(w, c.change(bundlesFor("amd64", "arm64")), c.host)
			added := slices.DeleteFunc(findings, func(f plan.Finding) bool { return slices.Contains(known, f) })
			if last := len(added) - 1; strings.HasPrefix(c.host, "cp") {
				if last < 0 || added[last].Host != "" || !added[last].Blocks() {
					t.Fatalf("the new findings do not block the cluster: %v", added)
				}
				added = added[:last]
			}

			if len(added) != min(len(c.want), 1) || (c.want != "" &&
				(added[0].Host != c.host || !added[0].Blocks() || !strings.Contains(added[0].String(), c.want))) {
				t.Fatalf("the new findings are %v, want %q", added, c.want)
			}
			if len(steps) != len(before) {
				t.Fatalf("got %d steps, want %d", len(steps), len(before))
			}

			for i, s := range steps {
				blocked := s.Host == c.host && c.want != ""
				switch {
				case s.Unavailable() != blocked, blocked && len(s.Resources) > 0:
					t.Errorf("%s: unavailable is %t, with %d resources", s, s.Unavailable(), len(s.Resources))
				case s.Host != c.host && !reflect.DeepEqual(s.Resources, before[i].Resources):
					t.Errorf("%s has changed", s)
				case !reflect.DeepEqual(s.Requires, before[i].Requires):
					// For example, kube-proxy must not be rolled out to nodes that lack its image.
					t.Errorf("%s waits for %v, want %v", s, s.Requires, before[i].Requires)
				}
			}
		})
	}
}

// The architecture of an unreachable host is unknown, so no bundle is missing for it.
func TestUnreachableHostNeedsNoBundle(t *testing.T) {
	w := alltest.Topologies(t)["running, nothing changes"].Input(t)
	delete(w.Hosts, "w2")
	want, _ := planOn(w, bundlesFor("amd64"))
	got, findings := planOn(w, bundlesFor("amd64", "arm64"))
	if blocking := clustertest.Blocking(findings); blocking != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("an unused bundle changes the plan; blocking findings: %v", blocking)
	}
}
