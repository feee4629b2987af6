package container_test

import (
	"errors"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestRuntimeThatDoesNotAnswer(t *testing.T) {
	for _, p := range []resource.Probe{
		staticpod.Runs{Name: "etcd", Digest: "now"},
		container.RuntimeAnswers{Name: "containerd", Socket: "unix:///cri"},
	} {
		m := hosttest.New("m", nil)
		if why, err := p.Check(t.Context(), m.Env(nil)); err != nil ||
			why.Message != "the container runtime: no such file or directory" {
			t.Errorf("%s: without a runtime: got %q, %v", p.ID(), why, err)
		}
		m.SetRuntime(&hosttest.Runtime{Refuses: errors.New("it starts")})
		if why, err := p.Check(t.Context(), m.Env(nil)); err != nil || why.Message != "it starts" {
			t.Errorf("%s: with a starting runtime: got %q, %v", p.ID(), why, err)
		}
	}

	m := hosttest.New("m", nil)
	m.SetRuntime(&hosttest.Runtime{})
	if why, err := (container.RuntimeAnswers{Name: "containerd", Socket: "unix:///cri"}).Check(t.Context(),
		m.Env(nil)); why.Failed() || err != nil {
		t.Errorf("with a healthy runtime: got %q, %v", why, err)
	}
}
