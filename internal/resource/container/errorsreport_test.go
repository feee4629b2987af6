package container_test

import (
	"reflect"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestErrorsReport(t *testing.T) {
	const klog = "E0109 03:00:01.000000     812 a.go:1] "
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	m.SetProgram("journalctl", hosttest.Prints(klog+"newer\n"+klog+"older\n"))

	runtime := &hosttest.Runtime{Ended: map[string]*cri.ContainerStatus{}}
	for i, c := range []struct{ id, namespace string }{
		{"earlier", "kube-system"}, {"current", "kube-system"}, {"tenant", "default"},
	} {
		runtime.Pods = append(runtime.Pods, &cri.PodSandbox{Id: c.id,
			Metadata: &cri.PodSandboxMetadata{Name: "kube-proxy-abcde", Namespace: c.namespace}})
		runtime.Containers = append(runtime.Containers, &cri.Container{Id: c.id, PodSandboxId: c.id,
			Metadata: &cri.ContainerMetadata{Name: "kube-proxy"}, CreatedAt: int64(i),
			State: cri.ContainerState_CONTAINER_RUNNING})
		runtime.Ended[c.id] = &cri.ContainerStatus{LogPath: "/var/log/" + c.id}
		resourcetest.WriteFile(t, env, "/var/log/"+c.id, "T stderr F "+klog+c.id+"\n")
	}
	m.SetRuntime(runtime)

	for name, want := range map[string][]container.LoggedErrors{
		"kubelet.service": {{Source: "unit kubelet.service", Errors: []string{"older", "newer"}}},
		"kube-system/kube-proxy": {{Errors: []string{"current"},
			Source: "container kube-proxy of Pod kube-system/kube-proxy-abcde (running, attempt 1)"}},
		"kube-system/coredns": nil,
	} {
		got, err := container.ErrorsReport{Name: name}.Look(t.Context(), env)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("Look(%s) = %+v, %v; want %+v", name, got, err, want)
		}
	}
}
