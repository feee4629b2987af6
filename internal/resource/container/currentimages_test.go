package container_test

import (
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestOnlyContainersThatMissedTheirImageRestart(t *testing.T) {
	const running, exited = cri.ContainerState_CONTAINER_RUNNING, cri.ContainerState_CONTAINER_EXITED
	for _, c := range []struct {
		name, marks, image string
		state              cri.ContainerState
		restarts           bool
	}{
		{"a new Pod with the old image", "init=other,proxy=new", "sha256:old", running, true},
		{"a new Pod with the new image", "proxy=new", "sha256:new", running, false},
		{"the same with CRI-O", "proxy=new", "new", running, false},
		{"an old Pod, which its workload replaces", "proxy=old", "sha256:old", running, false},
		{"a Pod without marks", "", "sha256:old", running, false},
		{"a sidecar from elsewhere", "other=new", "sha256:old", running, false},
		{"a runtime that reports no ID", "proxy=new", "", running, false},
		{"a Pod that a webhook has changed", "proxy=renamed", "sha256:old", running, false},
		{"an exited container", "proxy=new", "sha256:old", exited, false},
	} {
		m := hosttest.New("w1", nil)
		m.SetRuntime(&hosttest.Runtime{
			Pods: []*cri.PodSandbox{{Id: "p1", Annotations: map[string]string{resource.ImagesAnnotation: c.marks}}},
			Containers: []*cri.Container{{Id: "c1", PodSandboxId: "p1", State: c.state, ImageId: c.image,
				Metadata: &cri.ContainerMetadata{Name: "proxy"},
				Image:    &cri.ImageSpec{UserSpecifiedImage: "proxy:v1"}}},
		})
		stopped := false
		m.Before = func(op string) error {
			stopped = stopped || strings.HasPrefix(op, "stop container c1")
			return nil
		}

		r := container.CurrentImages{Images: map[string]container.MarkedImage{
			"new": {Name: "proxy:v1", ID: "sha256:new"}, "renamed": {Name: "other:v1", ID: "sha256:new"}}}
		observed, err := r.Observe(t.Context(), m.Env(nil))
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Apply(t.Context(), m.Env(nil), observed); err != nil {
			t.Fatal(err)
		}
		if announced := len(r.Diff(observed)) > 0; announced != c.restarts || stopped != c.restarts {
			t.Errorf("%s: announced: %t, stopped: %t; want %t", c.name, announced, stopped, c.restarts)
		}
	}
}
