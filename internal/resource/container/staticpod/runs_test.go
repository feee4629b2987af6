package staticpod_test

import (
	"strings"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestStaticPodRuns(t *testing.T) {
	const (
		ready, notReady  = cri.PodSandboxState_SANDBOX_READY, cri.PodSandboxState_SANDBOX_NOTREADY
		created, running = cri.ContainerState_CONTAINER_CREATED, cri.ContainerState_CONTAINER_RUNNING
		exited           = cri.ContainerState_CONTAINER_EXITED
	)
	pod := func(id string, state cri.PodSandboxState, digest string, created int64) *cri.PodSandbox {
		return &cri.PodSandbox{
			Id: id, State: state, CreatedAt: created, Metadata: &cri.PodSandboxMetadata{Name: "etcd-m1"},
			Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
			Annotations: map[string]string{"kubernetes.io/config.source": "file", "kubewright.dev/manifest": digest},
		}
	}

	changed := func(p *cri.PodSandbox, change func(p *cri.PodSandbox)) *cri.PodSandbox {
		change(p)
		return p
	}

	aContainer := func(id string, state cri.ContainerState, attempt uint32) *cri.Container {
		return &cri.Container{Id: id, PodSandboxId: "p1", State: state, Metadata: &cri.ContainerMetadata{Name: "etcd",
			Attempt: attempt}}
	}
	just := func(c *cri.Container, ago time.Duration) *cri.Container {
		c.CreatedAt = time.Now().Add(-ago).UnixNano()
		return c
	}

	healthy := []*cri.Container{aContainer("c1", exited, 0), aContainer("c2", running, 1)}
	const notStarted = `the kubelet has not started etcd; see "journalctl -u kubelet"`
	for _, c := range []struct {
		name       string
		pods       []*cri.PodSandbox
		containers []*cri.Container
		why        string
	}{
		{"no Pod", nil, nil, notStarted},
		{"Pod from the API", []*cri.PodSandbox{changed(pod("p1", ready, "now", 1),
			func(p *cri.PodSandbox) { p.Annotations["kubernetes.io/config.source"] = "api" })}, healthy, notStarted},
		{"Pod with another name", []*cri.PodSandbox{changed(pod("p1", ready, "now", 1),
			func(p *cri.PodSandbox) { p.Metadata.Name = "etcdctl-m1" })}, healthy, notStarted},
		{"Pod in another namespace", []*cri.PodSandbox{changed(pod("p1", ready, "now", 1),
			func(p *cri.PodSandbox) { p.Labels = nil })}, healthy, notStarted},
		{"well", []*cri.PodSandbox{pod("p1", ready, "now", 1)}, healthy, ""},
		{"old Pod running", []*cri.PodSandbox{pod("p1", ready, "before", 1)}, healthy,
			"etcd is still running with an older manifest"},
		{"old Pod stopped", []*cri.PodSandbox{pod("p1", notReady, "before", 1)}, healthy, notStarted},
		{"old and new Pod running",
			[]*cri.PodSandbox{pod("p0", ready, "before", 1), pod("p1", ready, "now", 2)}, healthy, ""},
		{"after a reboot", []*cri.PodSandbox{pod("p1", ready, "now", 10), pod("p0", notReady, "now", 9)}, healthy, ""},
		{"stopped", []*cri.PodSandbox{pod("p1", notReady, "now", 1)}, healthy,
			"the etcd Pod stopped, and the kubelet has not restarted it"},
		{"no container", []*cri.PodSandbox{pod("p1", ready, "now", 1)}, nil,
			`no container of etcd has started yet; its image may be missing; see "journalctl -u kubelet"`},
		{"starting", []*cri.PodSandbox{pod("p1", ready, "now", 1)}, []*cri.Container{aContainer("c3", created, 0)},
			"container etcd of etcd is starting"},
		{"crash", []*cri.PodSandbox{pod("p1", ready, "now", 1)}, []*cri.Container{aContainer("c2", exited, 1),
			aContainer("c1", exited, 0)},
			"container etcd of etcd exited with code 2 on attempt 2: b | a long line | no such flag"},
		{"restarted just now", []*cri.PodSandbox{pod("p1", ready, "now", 1)},
			[]*cri.Container{aContainer("c2", exited, 1), just(aContainer("c3", running, 2), time.Second)},
			"container etcd of etcd exited with code 2 on attempt 2, and has just been restarted: b | a long " +
				"line | no such flag"},
		{"being restarted", []*cri.PodSandbox{pod("p1", ready, "now", 1)},
			[]*cri.Container{just(aContainer("c3", created, 2), time.Second), aContainer("c2", exited, 1)},
			"container etcd of etcd exited with code 2 on attempt 2, and has just been restarted: b | a long " +
				"line | no such flag"},
		{"restarted a while ago", []*cri.PodSandbox{pod("p1", ready, "now", 1)},
			[]*cri.Container{aContainer("c2", exited, 1), just(aContainer("c3", running, 2), 11*time.Second)}, ""},
		{"first container after a reboot", []*cri.PodSandbox{pod("p1", ready, "now", 1)},
			[]*cri.Container{just(aContainer("c3", running, 2), time.Second)}, ""},
		{"clock set back", []*cri.PodSandbox{pod("p1", ready, "now", 1)},
			[]*cri.Container{aContainer("c2", exited, 1), just(aContainer("c3", running, 2), -time.Hour)}, ""},
		{"out of memory", []*cri.PodSandbox{pod("p1", ready, "now", 1)}, []*cri.Container{aContainer("c4", exited, 0)},
			"container etcd of etcd exited with code 137 (OOMKilled)"},
		{"forgotten", []*cri.PodSandbox{pod("p1", ready, "now", 1)}, []*cri.Container{aContainer("c5", exited, 0)},
			"container etcd of etcd exited"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := hosttest.New("m", nil)
			env := m.Env(nil)
			log := "2026-01-02T03:04:05Z stdout F a\n2026-01-02T03:04:05Z stderr F b\n" +
				"2026-01-02T03:04:05Z stdout P a long\n2026-01-02T03:04:05Z stderr F \n" +
				"2026-01-02T03:04:05Z stdout F  line\n2026-01-02T03:04:06Z stderr P no such flag\n"
			if err := env.Files.Write("/var/log/pods/etcd/1.log", resource.Attributes{Mode: 0o640},
				strings.NewReader(log)); err != nil {
				t.Fatal(err)
			}

			m.SetRuntime(&hosttest.Runtime{Pods: c.pods, Containers: c.containers,
				Ended: map[string]*cri.ContainerStatus{
					"c2": {ExitCode: 2, Reason: "Error", LogPath: "/var/log/pods/etcd/1.log"},
					"c4": {ExitCode: 137, Reason: "OOMKilled", LogPath: "/var/log/pods/etcd/9.log"},
				}})
			if why, err := (staticpod.Runs{Name: "etcd", Digest: "now"}).Check(
				t.Context(), env); err != nil || why.Message != c.why {
				t.Errorf("got %q, %v; want %q", why, err, c.why)
			}
		})
	}
}

func TestOnlyAQuickExitCountsAsACrash(t *testing.T) {
	started := time.Now().Add(-time.Hour)
	for name, c := range map[string]struct {
		status      *cri.ContainerStatus
		wantAttempt int
	}{
		"at once":       {&cri.ContainerStatus{StartedAt: started.UnixNano(), FinishedAt: started.UnixNano() + 1}, 3},
		"never started": {&cri.ContainerStatus{FinishedAt: started.UnixNano()}, 3},
		"after a wait": {&cri.ContainerStatus{StartedAt: started.UnixNano(),
			FinishedAt: started.Add(20 * time.Second).UnixNano()}, 0},
	} {
		m := hosttest.New("m", nil)
		m.SetRuntime(&hosttest.Runtime{
			Pods: []*cri.PodSandbox{{Id: "p1", Metadata: &cri.PodSandboxMetadata{Name: "etcd-m1"},
				Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
				Annotations: map[string]string{"kubernetes.io/config.source": "file"}}},
			Containers: []*cri.Container{{Id: "c1", PodSandboxId: "p1", State: cri.ContainerState_CONTAINER_EXITED,
				Metadata: &cri.ContainerMetadata{Name: "etcd", Attempt: 2}}},
			Ended: map[string]*cri.ContainerStatus{"c1": c.status},
		})

		why, err := staticpod.Runs{Name: "etcd"}.Check(t.Context(), m.Env(nil))
		if err != nil || !why.Is(condition.Crashed) || why.Crash.Attempt != c.wantAttempt {
			t.Errorf("%s: Check() = %#v, %v; want a crash on attempt %d", name, why, err, c.wantAttempt)
		}
	}
}
