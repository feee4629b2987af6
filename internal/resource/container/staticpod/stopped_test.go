package staticpod_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestStaticPodsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := staticpod.Stopped{Names: []string{"kube-apiserver", "kube-scheduler"},
			Dir: "/etc/kubernetes/manifests"}
		pod := func(name, source string) *cri.PodSandbox {
			return &cri.PodSandbox{Id: name, State: cri.PodSandboxState_SANDBOX_READY,
				Metadata:    &cri.PodSandboxMetadata{Name: name + "-m"},
				Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
				Annotations: map[string]string{"kubernetes.io/config.source": source}}
		}
		m := hosttest.New("m", nil)
		env := m.Env(nil)
		etcd := pod("etcd", "file")
		running := &hosttest.Runtime{
			Pods: []*cri.PodSandbox{pod("kube-apiserver", "file"), pod("kube-scheduler", "api"), etcd},
			Containers: []*cri.Container{{Id: "c1", PodSandboxId: "kube-apiserver",
				State: cri.ContainerState_CONTAINER_RUNNING, Metadata: &cri.ContainerMetadata{Name: "kube-apiserver"}}},
		}
		m.SetRuntime(running)
		for _, name := range []string{"kube-apiserver", "kube-scheduler", "etcd"} {
			resourcetest.Write(p.Dir+"/"+name+".yaml", "x")(t, m, env)
		}
		said := func() (list []string) {
			t.Helper()
			o, err := p.Observe(t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range p.Diff(o) {
				list = append(list, c.String())
			}
			return list
		}
		if got := said(); !slices.Equal(got, []string{"kube-apiserver: active \u2192 inactive",
			"kube-scheduler: not running \u2192 absent"}) {
			t.Errorf("Diff returned %q; want kube-apiserver to stop, and kube-scheduler to be removed", got)
		}

		// If the kubelet does nothing, Apply stops the Pod through the runtime and returns a transient error.
		var stopped []string
		m.Before = func(op string) error {
			if id, ok := strings.CutPrefix(op, "stop "); ok {
				stopped = append(stopped, id)
			}
			return nil
		}
		err := p.Apply(t.Context(), env, resource.Observed{})
		if _, passes := errors.AsType[resource.TransientError](err); !passes ||
			!slices.Equal(stopped, []string{"container c1", "pod kube-apiserver"}) {
			t.Errorf("%v, stopped %q", err, stopped)
		}
		if names, err := env.Files.List(p.Dir); err != nil || !slices.Equal(names, []string{"etcd.yaml"}) {
			t.Errorf("remaining manifests: %q, %v", names, err)
		}
		m.SetRuntime(&hosttest.Runtime{Pods: []*cri.PodSandbox{etcd}})
		if err := p.Apply(t.Context(), env, resource.Observed{}); err != nil || len(said()) > 0 {
			t.Errorf("%v, the diff is %q", err, said())
		}
		// Without a runtime, the Pods' state is unknown.
		m.SetRuntime(nil)
		if _, err := p.Observe(t.Context(), env); err == nil {
			t.Error("Observe succeeded without a runtime")
		}
	})
}
