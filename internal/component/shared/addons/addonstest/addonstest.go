// Package addonstest provides the input of the optional add-ons' tests.
package addonstest

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Lines of the hosts list.
const (
	ControlPlane = "- {name: cp1, address: 10.0.0.11, roles: [control-plane]}\n"
	OneWorker    = ControlPlane + "- {name: w1, address: 10.0.0.21, roles: [worker]}\n"
	TwoWorkers   = OneWorker + "- {name: w2, address: 10.0.0.22, roles: [worker]}\n"
)

// Input returns the context for a cluster file that begins after the line "hosts:". Its bundle has all add-ons.
func Input(t *testing.T, file string) component.Context {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml",
		[]byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\nhosts:\n"+file+"\n"))
	if err != nil {
		t.Fatal(err)
	}
	for i, h := range spec.Hosts {
		spec.Hosts[i].InternalAddresses = []string{h.Address}
	}

	b := &bundle.Bundle{Kubernetes: "v1.37.1", Optional: []string{"local-storage", "metallb", "traefik"}}
	for _, name := range []string{"docker.io/rancher/local-path-provisioner:v0.0.37",
		"docker.io/library/busybox:1.37.0", "quay.io/metallb/controller:v0.16.2", "quay.io/metallb/speaker:v0.16.2",
		"docker.io/library/traefik:v3.7.23", "registry.k8s.io/coredns/coredns:v1.13.1"} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: name})
	}
	return component.Context{Cluster: &cluster.Cluster{Cluster: spec}, Executor: "cp1", Bundle: bundle.NewSet(b),
		API: kubeapi.API{Servers: []string{"10.0.0.11:6443"}}}
}

// Golden is like plantest.Golden, but omits definitions and roles, which are copies of upstream's.
func Golden(t *testing.T, name string, steps []plan.Step, findings []plan.Finding) {
	t.Helper()
	if err := plan.Check(steps, nil); err != nil {
		t.Error(err)
	}
	for i := range steps {
		steps[i].Resources = slices.DeleteFunc(steps[i].Resources, func(r resource.Resource) bool {
			kind, _, _ := strings.Cut(r.ID().Name, " ")
			return kind == "CustomResourceDefinition" || kind == "Role" || kind == "ClusterRole"
		})
	}
	plantest.Golden(t, name, steps, findings)
}
