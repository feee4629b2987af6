package staticpod_test

import (
	"reflect"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestStaticPodsReport(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	resourcetest.WriteFile(t, env, "/etc/kubernetes/manifests/kube-scheduler.yaml",
		`{apiVersion: v1, kind: Pod, metadata: {name: kube-scheduler, namespace: kube-system, annotations: {kubewright.dev/manifest: d1}},
		spec: {containers: [{name: kube-scheduler, image: "registry.k8s.io/kube-scheduler:v1.37.1"}]}}`)
	resourcetest.WriteFile(t, env, "/etc/kubernetes/manifests/broken.yaml", "a: [")
	resourcetest.WriteFile(t, env, "/etc/kubernetes/manifests/.kube-scheduler.yaml", "a copy")
	resourcetest.WriteFile(t, env, "/etc/kubernetes/manifests/kube-scheduler-old.json",
		`{apiVersion: v1, kind: Pod, metadata: {name: kube-scheduler, namespace: kube-system},
		spec: {containers: [{image: old}]}}`)

	for _, name := range []string{"proxy.yaml", "proxy.yaml.bak"} { // the user's own static Pod
		resourcetest.WriteFile(t, env, "/etc/kubernetes/manifests/"+name,
			`{apiVersion: v1, kind: Pod, metadata: {name: proxy, namespace: web}, spec: {containers: [{image: p}]}}`)
	}

	report := staticpod.Report{}
	if _, err := report.Look(t.Context(), env); err == nil {
		t.Error("Look succeeded without a container runtime")
	}

	m.SetRuntime(&hosttest.Runtime{
		Pods: []*cri.PodSandbox{{Id: "p", State: cri.PodSandboxState_SANDBOX_READY,
			Metadata:    &cri.PodSandboxMetadata{Name: "kube-scheduler-m"},
			Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
			Annotations: map[string]string{"kubernetes.io/config.source": "file", "kubewright.dev/manifest": "d1"}}},
		Containers: []*cri.Container{{Id: "c", PodSandboxId: "p", State: cri.ContainerState_CONTAINER_RUNNING,
			Metadata: &cri.ContainerMetadata{Name: "kube-scheduler"}, CreatedAt: 1e18}},
	})

	got, err := report.Look(t.Context(), env)
	want := []staticpod.Found{
		{Name: "broken", Unhealthy: condition.New(condition.NotStarted, "broken", "broken.yaml is not a Pod manifest"),
			File: "broken.yaml", None: true},
		{Name: "kube-scheduler", Image: "old", File: "kube-scheduler-old.json", Copy: true, Ours: true},
		{Name: "kube-scheduler", Image: "registry.k8s.io/kube-scheduler:v1.37.1", File: "kube-scheduler.yaml",
			Started: time.Unix(0, 1e18)},
		{Name: "proxy", Image: "p", File: "proxy.yaml",
			Unhealthy: condition.New(condition.NotStarted, "proxy",
				`the kubelet has not started proxy; see "journalctl -u kubelet"`)},
		{Name: "proxy", Image: "p", File: "proxy.yaml.bak", Copy: true},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Look() = %+v, %v; want %+v", got, err, want)
	}
}
