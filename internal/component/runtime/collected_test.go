package runtime

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
)

func TestCollectedSteps(t *testing.T) {
	amd64 := map[string]string{"linux/amd64": "sha256:1"}
	web := []string{"web"}
	all := &application.Collected{Images: []application.Image{
		{Name: "r/agent:1", Manifests: amd64, Users: web, ControlPlanes: true},
		{Name: "r/arm:1", Manifests: map[string]string{"linux/arm64": "sha256:2"}, Users: web},
		{Name: "r/web@sha256:3", Manifests: amd64, Users: web},
		{Name: "registry.k8s.io/etcd:3.7.3-0", Users: web}, // in the bundle, but not on workers
		{Name: "registry.k8s.io/pause:3.10.2", Users: web},
	}}
	for _, c := range []struct {
		name, runtime string
		collected     *application.Collected
		earlier       []string // on w1
		want, warning string
		pinned        int // on w1
	}{
		{"containerd", v1alpha1.Containerd, all, nil,
			"cp1 [r/agent:1] w1 [r/agent:1 r/web@sha256:3 registry.k8s.io/etcd:3.7.3-0] ", "must pull r/arm:1", 3},
		{"docker", v1alpha1.Docker, all, nil, "cp1 [r/agent:1] w1 [r/agent:1 registry.k8s.io/etcd:3.7.3-0] ",
			"must pull r/web@sha256:3, because Docker", 2},
		{"never collected", v1alpha1.CRIO, nil, nil, "", "", 0},
		{"collected elsewhere", v1alpha1.CRIO, nil, []string{"r/old:1"}, "w1 unchanged ", "", 1},
		{"unreadable", v1alpha1.CRIO, &application.Collected{Err: errors.New("damaged")}, []string{"r/old:1"},
			"w1 unchanged ", "unreadable: damaged", 1},
		{"no longer used", v1alpha1.CRIO, &application.Collected{Outdated: web}, []string{"r/old:1"}, "w1 [] ",
			"images of web", 0},
		{"earlier release", v1alpha1.CRIO, &application.Collected{Unverifiable: web}, nil, "",
			"cannot check whether web changed", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			worker := server
			worker.Kubernetes.CollectedImages = c.earlier
			in := component.Context{Cluster: load(t, "runtime: {name: "+c.runtime+"}\n"),
				Hosts:  map[string]facts.Host{"cp1": server, "w1": worker, "lb1": server},
				Bundle: bundle.NewSet(testBundle()), All: component.List{Component()}}
			in.Cluster.Applications = application.Set{Manifests: make([]application.Manifest, 1),
				Collected: c.collected}
			steps, findings := collectedSteps(in)
			got := ""
			for _, s := range steps {
				if r := s.Resources[0].(collected.Images); r.Containerd == nil && r.CRIO == nil && r.Docker == nil {
					got += s.Host + " unchanged "
				} else {
					got += fmt.Sprintf("%s %s ", s.Host, r.Names)
				}
			}

			if got != c.want ||
				!strings.Contains(fmt.Sprint(findings), c.warning) ||
				(c.warning == "" && findings != nil) {
				t.Errorf("got %q and %v; want %q and %q", got, findings, c.want, c.warning)
			}
			if pinned := collectedNames(in, *in.Cluster.Host("w1")); len(pinned) != c.pinned {
				t.Errorf("pinned: %q", pinned)
			}

			steps = append([]plan.Step{{Application: "web"}, {Application: "other"}, {}}, steps...)
			AwaitCollectedImages(steps)
			if slices.Contains(steps[0].Needs, component.ApplicationImages("web")) != (c.collected == all) ||
				len(steps[1].Needs)+len(steps[2].Needs) > 0 {
				t.Errorf("the steps need %v, %v and %v", steps[0].Needs, steps[1].Needs, steps[2].Needs)
			}
		})
	}
}

func TestRuntimeChangeLoadsAProvidersImagesBeforeTheSwitch(t *testing.T) {
	for provides, want := range map[v1alpha1.Capability]bool{"": false, v1alpha1.ProvidesNetwork: true} {
		worker := server
		worker.Kubernetes.Runtime = v1alpha1.CRIO
		in := component.Context{Cluster: load(t, ""), Hosts: map[string]facts.Host{"w1": worker},
			Bundle: bundle.NewSet(testBundle()), All: component.List{Component()}}
		in.Cluster.Manifests = []v1alpha1.Manifest{{Name: "cni", Provides: provides}}
		in.Cluster.Applications = application.Set{Manifests: make([]application.Manifest, 1),
			Collected: &application.Collected{Images: []application.Image{
				{Name: "r/cni:1", Manifests: map[string]string{"linux/amd64": "sha256:1"}, Users: []string{"cni"}}}}}
		resources := changeStep(in, *in.Cluster.Host("w1"), plan.Step{}).Resources
		images, _ := resources[len(resources)-2].(collected.Images)
		later, _ := collectedSteps(in)
		if early := images.Containerd != nil; early != want || (len(later) == 0) != want {
			t.Errorf("provides %q: loaded before the switch: %t, and in %d later steps", provides, early, len(later))
		}
	}
}
