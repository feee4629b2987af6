package approver

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: w2, address: 10.0.0.22, roles: [worker]}
`

func input(t *testing.T, text string) component.Context {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return component.Context{
		Cluster: &cluster.Cluster{Cluster: spec}, Executor: "cp1",
		Bundle: bundle.NewSet(&bundle.Bundle{Kubernetes: "v1.37.1",
			Parts: []bundle.Part{{Kind: bundle.Image, Name: "kubewright.dev/kubewright-approver:v0.1.0"}}}),
		API: kubeapi.API{Servers: []string{"10.0.0.11:6443"}},
	}
}

func TestSteps(t *testing.T) {
	one, _, _ := strings.Cut(file, "- {name: cp2")
	for _, c := range []struct{ name, text string }{
		{"three", file},
		{"standalone", file + "controlPlane: {standalone: true}\n"},
		{"one", one + "apiServer: {port: 7443}\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			steps, problems := Steps(input(t, c.text))
			if err := plan.Check(steps, nil); err != nil {
				t.Error(err)
			}
			plantest.Golden(t, c.name, steps, problems)
		})
	}
}

func TestWithoutImage(t *testing.T) {
	in := input(t, file)
	in.BundleOf(v1alpha1.Host{}).Parts = nil
	steps, problems := Steps(in)
	if len(steps) != 0 || len(problems) != 1 || !problems[0].Blocks() {
		t.Errorf("got steps %v, findings %v; want only a blocking finding", steps, problems)
	}
}
