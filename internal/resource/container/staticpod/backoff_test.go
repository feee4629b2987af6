package staticpod_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestBackOffEndsAfterARepair(t *testing.T) {
	const manifest = `{apiVersion: v1, kind: Pod, metadata: {name: server},
  spec: {containers: [{name: server, command: [server, --key=/key, --audit-log-path=/log]}]}}`
	const exited, running = cri.ContainerState_CONTAINER_EXITED, cri.ContainerState_CONTAINER_RUNNING
	for name, c := range map[string]struct {
		written string
		state   cri.ContainerState
		attempt uint32
		removed bool
	}{
		"its key was repaired":   {"/key", exited, 4, true},
		"it wrote its own log":   {"/log", exited, 4, false},
		"another file changed":   {"/other", exited, 4, false},
		"it runs":                {"/key", running, 4, false},
		"it exited a first time": {"/key", exited, 0, false},
	} {
		m := hosttest.New("m1", nil)
		env := m.Env(nil)
		resourcetest.WriteFile(t, env, "/etc/kubernetes/manifests/server.yaml", manifest)
		resourcetest.WriteFile(t, env, "/key", "wrong")
		m.SetClock(time.Minute)
		m.SetRuntime(&hosttest.Runtime{
			Pods: []*cri.PodSandbox{{Id: "p", Metadata: &cri.PodSandboxMetadata{Name: "server-m1"},
				Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
				Annotations: map[string]string{"kubernetes.io/config.source": "file"}}},
			Containers: []*cri.Container{{Id: "c", PodSandboxId: "p", State: c.state,
				Metadata: &cri.ContainerMetadata{Attempt: c.attempt}, CreatedAt: env.Kernel.Now().UnixNano()}},
		})

		m.SetClock(2 * time.Minute)
		resourcetest.WriteFile(t, env, c.written, "right")
		removed := false
		m.SetProgram("crictl", func(_ context.Context, c resource.Command) (resource.Output, error) {
			removed = slices.Contains(c.Args, "rmp") && slices.Contains(c.Args, "p")
			return resource.Output{}, nil
		})

		fix := staticpod.Runs{Name: "server"}.Escalation(condition.Condition{Reason: condition.Crashed}).Fix
		if err := resource.Ensure(t.Context(), env, fix); err != nil || removed != c.removed {
			t.Errorf("%s: the sandbox was removed: %t, %v", name, removed, err)
		}
	}
}

// probedPod is a manifest, given the Pod's name, and the port and path of its readiness probe.
const probedPod = `{apiVersion: v1, kind: Pod, metadata: {name: %s}, spec: {containers: [{
  ports: [{containerPort: %d}], readinessProbe: {httpGet: {scheme: HTTPS, host: 127.0.0.1, path: %s}}}]}}`

// serveReadiness starts a server on which only the path /ready succeeds.
func serveReadiness(t *testing.T) (port int) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/ready" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().(*net.TCPAddr).Port
}

func sandboxOf(name string) *cri.PodSandbox {
	return &cri.PodSandbox{Id: name, Metadata: &cri.PodSandboxMetadata{Name: name + "-m1"},
		Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
		Annotations: map[string]string{"kubernetes.io/config.source": "file"}}
}

func TestBackOffEndsOnceTheAPIServerIsBack(t *testing.T) {
	const name = "kube-controller-manager"
	const exited, running = cri.ContainerState_CONTAINER_EXITED, cri.ContainerState_CONTAINER_RUNNING
	port := serveReadiness(t)
	for _, c := range []struct {
		apiServer string
		state     cri.ContainerState
		created   int64
		path      string
		retried   bool
	}{
		{"started after the last attempt", running, 200, "/ready", true},
		{"is not ready yet", running, 200, "/unready", false},
		{"already ran during the last attempt", running, 50, "/ready", false},
		{"crashes too", exited, 200, "/ready", false},
	} {
		m := hosttest.New("m1", nil)
		env := m.Env(nil)
		resourcetest.WriteFile(t, env, "/etc/kubernetes/manifests/"+name+".yaml",
			"{apiVersion: v1, kind: Pod, metadata: {name: "+name+"}, spec: {containers: [{name: "+name+"}]}}")
		resourcetest.WriteFile(t, env, "/etc/kubernetes/manifests/kube-apiserver.yaml",
			fmt.Sprintf(probedPod, "kube-apiserver", port, c.path))
		m.SetRuntime(&hosttest.Runtime{Pods: []*cri.PodSandbox{sandboxOf(name), sandboxOf("kube-apiserver")},
			Containers: []*cri.Container{
				{Id: "a", PodSandboxId: "kube-apiserver", State: c.state, CreatedAt: c.created},
				{Id: "c", PodSandboxId: name, State: exited, CreatedAt: 100,
					Metadata: &cri.ContainerMetadata{Attempt: 4}}}})

		fix := staticpod.BackOffEnded{Name: name}
		o, err := fix.Observe(t.Context(), env)
		if retried := len(fix.Diff(o)) > 0; err != nil || retried != c.retried {
			t.Errorf("the API server %s: retried = %t, %v; want %t", c.apiServer, retried, err, c.retried)
		}
	}
}

func TestOnlyASchedulerThatMissedTheAPIServerRestarts(t *testing.T) {
	const name, server, running = "kube-scheduler", "kube-apiserver", cri.ContainerState_CONTAINER_RUNNING
	port := serveReadiness(t)
	for _, c := range []struct {
		name             string
		created          int64
		path, serverPath string
		restarted        bool
	}{
		{"it started during the outage", 100, "/unready", "/ready", true},
		{"a patch has removed its probe", 100, "", "/ready", false},
		{"it has reconnected", 100, "/ready", "/ready", false},
		{"the API server is not ready", 100, "/unready", "/unready", false},
		{"it started after the API server", 300, "/unready", "/ready", false},
	} {
		m := hosttest.New("m1", nil)
		env := m.Env(nil)
		for pod, path := range map[string]string{name: c.path, server: c.serverPath} {
			manifest := fmt.Sprintf(probedPod, pod, port, path)
			if path == "" {
				manifest = "{apiVersion: v1, kind: Pod, metadata: {name: " + pod + "}, spec: {containers: [{name: a}]}}"
			}
			resourcetest.WriteFile(t, env, staticpod.Dir+"/"+pod+".yaml", manifest)
		}
		m.SetRuntime(&hosttest.Runtime{Pods: []*cri.PodSandbox{sandboxOf(name), sandboxOf(server)},
			Containers: []*cri.Container{{Id: "a", PodSandboxId: server, State: running, CreatedAt: 200},
				{Id: "s", PodSandboxId: name, State: running, CreatedAt: c.created}}})
		restarted := false
		m.SetProgram("crictl", func(_ context.Context, c resource.Command) (resource.Output, error) {
			restarted = slices.Contains(c.Args, name) && !slices.Contains(c.Args, server)
			return resource.Output{}, nil
		})

		probe := staticpod.CaughtUp{Name: name}
		why, err := probe.Check(t.Context(), env)
		if err == nil {
			err = resource.Ensure(t.Context(), env, probe.Escalation(why).Fix)
		}
		if err != nil || why.Failed() != c.restarted || restarted != c.restarted {
			t.Errorf("%s: the check says %q, restarted = %t, %v", c.name, why.Message, restarted, err)
		}
	}
}
