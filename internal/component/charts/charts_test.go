package charts

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
)

const hosts = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts: [{name: cp1, address: 10.0.0.11, roles: [control-plane, worker]}]
`

const file = hosts + "charts: [{name: db, chart: ./db}, {name: web, chart: ./web, namespace: shop, after: [db]}]\n"

func input(t *testing.T, text string) component.Context {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster.Cluster{Cluster: spec, Applications: application.Declared(spec)}
	for i := range c.Applications.Charts {
		c.Applications.Charts[i].Archive, c.Applications.Charts[i].Err = []byte("archive"), nil
	}
	return component.Context{Cluster: c, Executor: "cp1", Bundle: bundle.NewSet(&bundle.Bundle{Kubernetes: "v1.37.1",
		Platform: "linux/amd64", Parts: []bundle.Part{{Kind: bundle.Programs, Name: "helm",
			Blobs: []bundle.Blob{{MediaType: bundle.ProgramLayer, Title: "helm"}}}}})}
}

func TestSteps(t *testing.T) {
	withoutHelm := func(in component.Context) { in.BundleOf(v1alpha1.Host{}).Parts = nil }
	for name, c := range map[string]struct {
		file    string
		change  func(component.Context)
		steps   string // an unavailable step ends in "!"
		keep    map[string]string
		finding string
	}{
		"no charts":          {hosts, nil, "removed charts", nil, ""},
		"no charts, no helm": {hosts, withoutHelm, "removed charts", nil, ""},
		"charts": {file, nil, "removed charts, helm program, chart db, chart web",
			map[string]string{"db": "default", "web": "shop"}, ""},
		"unreadable": {file, func(in component.Context) { in.Cluster.Applications.Charts[1].Err = errors.New("bad") },
			"removed charts, helm program, chart db, chart web!", map[string]string{"db": "default", "web": ""},
			"chart web: bad"},
		"not loaded": {file, func(in component.Context) { in.Cluster.Applications = application.Set{} },
			"removed charts, helm program", map[string]string{"db": "", "web": ""}, ""},
		"no helm": {file, withoutHelm, "removed charts, chart db!, chart web!", map[string]string{"db": "", "web": ""},
			`Add it with "kubewright bundle build --kubernetes v1.37.1 --with helm --platform linux/amd64"`},
	} {
		in := input(t, c.file)
		if c.change != nil {
			c.change(in)
		}
		steps, findings := Steps(in)
		if err := plan.Check(plan.Wire(steps), nil); err != nil {
			t.Errorf("%s: %v", name, err)
		}

		var names []string
		for _, s := range steps {
			names = append(names, s.Name)
			if s.Unavailable() {
				names[len(names)-1] += "!"
			}
			if len(s.Ensures) > 0 && s.Timeout != s.Ensures[0].(helm.Ready).Timeout {
				t.Errorf("%s: step %s has the timeout %s, want that of its chart", name, s.Name, s.Timeout)
			}
			if s.Application == "" {
				t.Errorf("%s: step %s could block the cluster", name, s.Name)
			}
		}

		if got := strings.Join(names, ", "); got != c.steps {
			t.Errorf("%s: got the steps %s, want %s", name, got, c.steps)
		}
		if keep := steps[0].Resources[0].(helm.Removed).Keep; !maps.Equal(keep, c.keep) {
			t.Errorf("%s: keeps %v, want %v", name, keep, c.keep)
		}
		if !strings.Contains(fmt.Sprint(findings), c.finding) ||
			(c.finding == "" && len(findings) > 0) ||
			slices.ContainsFunc(findings, func(f plan.Finding) bool { return f.Application == "" || !f.Blocks() }) {
			t.Errorf("%s: got the findings %v, want %q for one chart", name, findings, c.finding)
		}
	}
}

func TestOrder(t *testing.T) {
	steps, _ := Steps(input(t, file))
	var got []string
	for _, c := range plan.Wire(steps)[3].Requires {
		got = append(got, fmt.Sprint(c.Of, c.Ended))
	}
	if want := "[[cp1 removed charts] true [cp1 helm program] false [cp1 chart db] false]"; fmt.Sprint(got) != want {
		t.Errorf("chart web waits for %v, want %s", got, want)
	}
}

func TestProviderAndItsPrerequisitesNeedNoNetwork(t *testing.T) {
	steps, _ := Steps(input(t, hosts+`network: {plugin: none}
charts: [{name: crds, chart: a}, {name: cni, chart: b, provides: network, after: [crds]}, {name: web, chart: c}]`))
	if !slices.ContainsFunc(steps, func(s plan.Step) bool { return s.Application == "web" }) {
		t.Fatalf("Steps() = %v; want a step for the chart web", steps)
	}
	for _, s := range steps {
		got := slices.Contains(slices.Concat(s.Needs, s.NeedsToInstall), component.Networked)
		if got != (s.Application == "web") {
			t.Errorf("%s needs the network: %t", s.Name, got)
		}
	}
}

func TestUsersHelmIsLeftAlone(t *testing.T) {
	steps, _ := Steps(input(t, file))
	spare := steps[0].Resources[0].(helm.Removed).Spare
	for _, p := range []files.Program{steps[1].Resources[0].(files.Program), *spare} {
		if p.From != "/usr/local/bin/helm" || slices.Contains(p.Keeps(), p.From) {
			t.Errorf("%s is installed from %s to %v", p.Name, p.From, p.Keeps())
		}
	}
}

func TestRemovalKnowsUnreadableEntries(t *testing.T) {
	in := input(t, file+"manifests: [{name: fine, path: a}, {name: typo, path: b}]")
	all := in.Cluster.Applications
	all.Charts[1].Err, all.Manifests[0].Err, all.Manifests[1].Err = errors.New("bad"), nil, errors.New("bad")
	steps, _ := Steps(in)
	if got := steps[0].Resources[0].(helm.Removed).Unreadable; fmt.Sprint(got) != "[chart web manifest typo]" {
		t.Errorf("the removal lists %q as unreadable; want chart web and manifest typo", got)
	}
}

func TestReleasesAreInheritedFromTheStoredFileOnly(t *testing.T) {
	in := input(t, file)
	in.Stored.Inherited = input(t, hosts+"charts: [{name: old, chart: ./old}]").Cluster.Cluster
	steps, _ := Steps(in)
	for _, got := range [][]helm.Entry{steps[0].Resources[0].(helm.Removed).Inherited,
		steps[2].Resources[0].(helm.Release).Inherited} {
		if !slices.Equal(got, []helm.Entry{{Name: "old", Namespace: "default"}}) {
			t.Errorf("the inherited releases are %v; want only old in the namespace default", got)
		}
	}
}

func TestOnlyOrdinaryPrerequisitesAwaitCustomResources(t *testing.T) {
	provided := strings.Replace(file, "after:", "provides: network, after:", 1) + "network: {plugin: none}\n"
	for text, want := range map[string][]string{file: {"db"}, provided: nil} {
		steps, _ := Steps(input(t, text))
		var got []string
		for _, s := range steps {
			for _, p := range s.Ensures {
				if ready, _ := p.(helm.Ready); ready.Scope.CustomResources {
					got = append(got, ready.Name)
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
