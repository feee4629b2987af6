package files_test

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// An API server is stopped before its etcd member's manifest changes, and only then.
func TestAnotherPodEndsFirst(t *testing.T) {
	m := hosttest.New("m", nil)
	var did []string
	m.Before = func(op string) error {
		did = append(did, op)
		return nil
	}

	m.SetRuntime(&hosttest.Runtime{
		Pods: []*cri.PodSandbox{{
			Id: "api", State: cri.PodSandboxState_SANDBOX_READY,
			Metadata:    &cri.PodSandboxMetadata{Name: "kube-apiserver-m"},
			Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
			Annotations: map[string]string{"kubernetes.io/config.source": "file"},
		}},
		Containers: []*cri.Container{{
			Id: "c1", PodSandboxId: "api", State: cri.ContainerState_CONTAINER_RUNNING,
			Metadata: &cri.ContainerMetadata{Name: "kube-apiserver"},
		}},
	})

	apply := func(content string) []string {
		t.Helper()
		did = nil
		f := files.NewFile("/etc/kubernetes/manifests/etcd.yaml", content)
		f.EndsFirst = resource.StaticPod{Name: "kube-apiserver"}
		env := m.Env(func(context.Context, string) (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader(content)), nil
		})
		if err := resource.Ensure(t.Context(), env, f); err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(did,
			func(op string) bool { return !strings.HasPrefix(op, "stop") && !strings.HasPrefix(op, "write") })
	}

	for _, c := range []struct {
		what, content string
		stops         bool
	}{{"new manifest", "old", false}, {"changed manifest", "new", true}, {"unchanged manifest", "new", false}} {
		got := apply(c.content)
		if stops := len(got) > 0 && got[0] == "stop container c1"; stops != c.stops {
			t.Errorf("%s: got operations %q", c.what, got)
		}
	}
}
