package staticpod_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestStaticPodStarted(t *testing.T) {
	runs := staticpod.Runs{Name: "etcd", Digest: "now"}
	pod := func(digest string, state cri.PodSandboxState) *cri.PodSandbox {
		return &cri.PodSandbox{Id: digest, State: state, Metadata: &cri.PodSandboxMetadata{Name: "etcd-m"},
			Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
			Annotations: map[string]string{"kubernetes.io/config.source": "file", resource.ManifestAnnotation: digest}}
	}

	const ready, notReady = cri.PodSandboxState_SANDBOX_READY, cri.PodSandboxState_SANDBOX_NOTREADY
	aContainer := &cri.Container{Id: "c1", PodSandboxId: "before", State: cri.ContainerState_CONTAINER_RUNNING,
		Metadata: &cri.ContainerMetadata{Name: "etcd"}}
	started := &hosttest.Runtime{Pods: []*cri.PodSandbox{pod("before", notReady), pod("now", ready)}}
	for _, c := range []struct {
		name    string
		is      *hosttest.Runtime
		after   *hosttest.Runtime // the runtime's state 5 s after the kubelet restart
		differs bool
		did     []string
		failed  string
	}{
		{"running", started, nil, false, nil, ""},
		{"never started", &hosttest.Runtime{Pods: []*cri.PodSandbox{pod("before", notReady)}}, started, true,
			[]string{"restart kubelet.service"}, ""},
		{"sandbox stopped", &hosttest.Runtime{Pods: []*cri.PodSandbox{pod("now", notReady)}}, started, true,
			[]string{"restart kubelet.service"}, ""},
		{"older Pod running", &hosttest.Runtime{Pods: []*cri.PodSandbox{pod("before", ready)},
			Containers: []*cri.Container{aContainer}}, started, true, []string{"stop container c1",
			"restart kubelet.service"}, ""},
		{"restart does not help", &hosttest.Runtime{}, &hosttest.Runtime{}, true, []string{"restart kubelet.service"},
			"still has not started etcd, 2m30s after"},
		{"runtime stops", &hosttest.Runtime{}, nil, true, []string{"restart kubelet.service"},
			"still has not started etcd, 2m30s after"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := hosttest.New("m", nil)
				env := m.Env(nil)
				m.DeclareUnit("kubelet.service", true, true)
				m.SetRuntime(c.is)
				p := runs.Escalation(condition.Condition{}).Fix
				differs := func() bool {
					t.Helper()
					o, err := p.Observe(t.Context(), env)
					if err != nil {
						t.Fatal(err)
					}
					return len(p.Diff(o)) > 0
				}
				if differs() != c.differs {
					t.Errorf("has a diff: %v", !c.differs)
				}
				if !c.differs {
					return
				}

				var did []string
				m.Before = func(op string) error {
					if strings.HasPrefix(op, "stop container ") || strings.HasPrefix(op, "restart ") {
						did = append(did, op)
					}
					if strings.HasPrefix(op, "restart ") {
						time.AfterFunc(5*time.Second, func() { m.SetRuntime(c.after) })
					}
					return nil
				}

				err := p.Apply(t.Context(), env, resource.Observed{})
				if !slices.Equal(did, c.did) {
					t.Errorf("got operations %q", did)
				}
				switch {
				case c.failed == "" && (err != nil || differs()):
					t.Errorf("got error %v, or a diff remains", err)
				case c.failed != "" && (err == nil || !strings.Contains(err.Error(), c.failed)):
					t.Errorf("Apply returned the error %v; want one with %q", err, c.failed)
				}
			})
		})
	}
}

func TestStartedFailsWithoutRuntime(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	if o, err := (staticpod.Started{Name: "etcd", Digest: "now"}).Observe(
		t.Context(), env); err == nil {
		t.Errorf("without a runtime: got %+v", o)
	}
}

func TestEtcdThatBlocksItsAPIServerIsStartedWithoutWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sandbox := func(name string) *cri.PodSandbox {
			return &cri.PodSandbox{Id: name, State: cri.PodSandboxState_SANDBOX_READY,
				Metadata: &cri.PodSandboxMetadata{Name: name + "-m"},
				Labels:   map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
				Annotations: map[string]string{"kubernetes.io/config.source": "file",
					resource.ManifestAnnotation: "now"}}
		}
		m := hosttest.New("m", nil)
		m.DeclareUnit("kubelet.service", true, true)
		m.SetRuntime(&hosttest.Runtime{Pods: []*cri.PodSandbox{sandbox("kube-apiserver")},
			Containers: []*cri.Container{{Id: "api", PodSandboxId: "kube-apiserver",
				State: cri.ContainerState_CONTAINER_RUNNING}}})
		var did []string
		m.Before = func(op string) error {
			if strings.HasPrefix(op, "stop container ") || strings.HasPrefix(op, "restart ") {
				did = append(did, op)
			}
			if strings.HasPrefix(op, "restart ") {
				m.SetRuntime(&hosttest.Runtime{Pods: []*cri.PodSandbox{sandbox("etcd")}})
			}
			return nil
		}

		runs := staticpod.Runs{Name: "etcd", Digest: "now", BlocksAPIServer: true}
		escalation := runs.Escalation(condition.Condition{Reason: condition.NotStarted})
		err := resource.Ensure(t.Context(), m.Env(nil), escalation.Fix)

		if want := []string{"stop container api", "restart kubelet.service"}; err != nil || !slices.Equal(did, want) {
			t.Errorf("the fix did %q, and returned %v; want %q", did, err, want)
		}
		if escalation.After > 10*time.Second {
			t.Errorf("the fix is due after %s; want at most 10s", escalation.After)
		}
		if e := runs.Escalation(condition.Condition{Reason: condition.RuntimeDown}); e.After < time.Minute {
			t.Errorf("while the runtime is down, the fix is due after %s; want at least 1m", e.After)
		}
	})
}

func TestKubeletWithUntriedSettingsIsNotRestartedToSaveTime(t *testing.T) {
	for _, edited := range []string{"/etc/unrelated", resource.KubeletFlags,
		"/etc/systemd/system/kubelet.service.d/mine.conf"} {
		m := hosttest.New("m", nil)
		env := m.Env(nil)
		m.SetRuntime(&hosttest.Runtime{})
		m.DeclareUnit("kubelet.service", true, true)
		m.SetClock(time.Minute)
		resourcetest.WriteFile(t, env, edited, "a=1")

		runs := staticpod.Runs{Name: "etcd", BlocksAPIServer: true, KubeletInputs: systemd.KubeletInputs()}
		fix := runs.Escalation(condition.Condition{Reason: condition.NotStarted}).Fix
		observed, err := fix.Observe(t.Context(), env)
		restarts := len(fix.Diff(observed)) > 0
		if want := edited == "/etc/unrelated"; err != nil || restarts != want {
			t.Errorf("after an edit of %s: restart = %v, %v; want %v", edited, restarts, err, want)
		}
	}
}
