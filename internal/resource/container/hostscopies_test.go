package container_test

import (
	"context"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// TestHostsCopies checks that a Pod is restarted only if it reaches the API server by name, uses the host network, and
// has a stale address in its copy of /etc/hosts.
func TestHostsCopies(t *testing.T) {
	const shared, own = "# Kubernetes-managed hosts file (host network).\n", "# Kubernetes-managed hosts file.\n"
	block := func(name, lines string) string {
		return "# BEGIN kubewright " + name + "\n" + lines + "# END kubewright " + name + "\n"
	}
	const users = "127.0.1.1 w1\n10.9.9.9 api.test.internal\n"
	local := users + block("cluster", "10.0.0.21 w1\n") + block("endpoint",
		"127.0.0.1 api.test.internal\n::1 api.test.internal\n")
	without := users + block("cluster", "10.0.0.21 w1\n")
	want := func(pairs ...string) map[string]string {
		m := map[string]string{}
		for i := 0; i < len(pairs); i += 2 {
			m[pairs[i]] = pairs[i+1]
		}
		return m
	}

	for _, c := range []struct {
		name, copied, app string
		wanted            map[string]string
		ended             bool
		change            string
	}{
		{name: "up to date", copied: shared + local, app: "kube-proxy", wanted: want("api.test.internal", "127.0.0.1")},
		{name: "endpoint changed", copied: shared + local, app: "kube-proxy", wanted: want("api.test.internal",
			"10.0.0.10"),
			change: "restart of kube-proxy (it resolves api.test.internal to 127.0.0.1 ::1 (stale copy of /etc/hosts))"},
		{name: "name moves to DNS", copied: shared + local, app: "flannel", wanted: want("api.test.internal",
			""),
			change: "restart of flannel (it resolves api.test.internal to 127.0.0.1 ::1 (stale copy of /etc/hosts))"},
		{name: "name already in DNS", copied: shared + without, app: "flannel",
			wanted: want("api.test.internal", "")},
		{name: "name missing from the copy", copied: shared + without, app: "flannel", wanted: want("api.test.internal",
			"127.0.0.1"),
			change: "restart of flannel (it has no entry for api.test.internal (stale copy of /etc/hosts))"},
		{name: "node address changed", copied: shared + local, app: "flannel", wanted: want("w1", "10.0.0.22"),
			change: "restart of flannel (it resolves w1 to 10.0.0.21 (stale copy of /etc/hosts))"},
		{name: "user workload", copied: shared + local, app: "shop", wanted: want("w1", "10.0.0.22")},
		{name: "not on the host network", copied: own + local, app: "metrics-server", wanted: want("w1", "10.0.0.22")},
		{name: "exited container", copied: shared + local, app: "kube-proxy", wanted: want("w1", "10.0.0.22"),
			ended: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := hosttest.New("w1", nil)
			env := m.Env(nil)
			h := container.HostsCopies{Addresses: c.wanted}
			if o, err := h.Observe(t.Context(), env); err != nil || len(h.Diff(o)) > 0 {
				t.Errorf("without Pods and a runtime: %v, %v", h.Diff(o), err)
			}
			if err := env.Files.Write("/var/lib/kubelet/pods/u1/etc-hosts", resource.Attributes{Mode: 0o644},
				strings.NewReader(c.copied)); err != nil {
				t.Fatal(err)
			}
			if err := env.Files.Mkdir("/var/lib/kubelet/pods/u2", resource.Attributes{Mode: 0o750}); err != nil {
				t.Fatal(err)
			}

			state := cri.ContainerState_CONTAINER_RUNNING
			if c.ended {
				state = cri.ContainerState_CONTAINER_EXITED
			}

			m.SetRuntime(&hosttest.Runtime{
				Pods: []*cri.PodSandbox{
					{Id: "p1", Labels: map[string]string{"io.kubernetes.pod.uid": "u1", "k8s-app": c.app}},
					{Id: "p2", Labels: map[string]string{"io.kubernetes.pod.uid": "u2", "k8s-app": "kube-proxy"}},
				},
				Containers: []*cri.Container{
					{Id: "c1", PodSandboxId: "p1", State: state},
					{Id: "c2", PodSandboxId: "p2", State: cri.ContainerState_CONTAINER_RUNNING},
				},
			})

			var stopped []string
			m.Before = func(op string) error {
				if id, ok := strings.CutPrefix(op, "stop container "); ok {
					stopped = append(stopped, id)
				}
				return nil
			}

			o, err := h.Observe(t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}
			var changes, stops []string
			for _, d := range h.Diff(o) {
				changes = append(changes, d.String())
			}

			if c.change != "" {
				stops = []string{"c1"}
			}
			if strings.Join(changes, "; ") != c.change {
				t.Errorf("got changes %q; want %q", changes, c.change)
			}
			if err := h.Apply(t.Context(), env, resource.Observed{}); err != nil || !slices.Equal(stopped, stops) {
				t.Errorf("%v, stopped containers %q; want %q", err, stopped, stops)
			}
		})
	}
}

// startsMeanwhile is a runtime in which the kubelet starts a container just before containers are listed.
type startsMeanwhile struct {
	resource.CRI
	start func()
}

func (s startsMeanwhile) Containers(ctx context.Context, pod string) ([]*cri.Container, error) {
	s.start()
	return s.CRI.Containers(ctx, pod)
}

// losesFile simulates a file that is removed between Stat and Open.
type losesFile struct{ resource.Files }

func (losesFile) Open(string) (io.ReadCloser, error) { return nil, fs.ErrNotExist }

// A container that starts during Observe gets a fresh copy, so the stale copy read earlier must not count.
func TestHostsCopiesOfNewContainers(t *testing.T) {
	m := hosttest.New("w1", nil)
	env := m.Env(nil)
	write := func(address string) {
		text := "# Kubernetes-managed hosts file (host network).\n# BEGIN kubewright cluster\n" + address +
			" w1\n# END kubewright cluster\n"
		if err := env.Files.Write("/var/lib/kubelet/pods/u1/etc-hosts", resource.Attributes{Mode: 0o644},
			strings.NewReader(text)); err != nil {
			t.Fatal(err)
		}
	}

	write("10.0.0.21")
	m.SetRuntime(&hosttest.Runtime{
		Pods: []*cri.PodSandbox{
			{Id: "p1", Labels: map[string]string{"io.kubernetes.pod.uid": "u1", "k8s-app": "flannel"}},
		},
		Containers: []*cri.Container{resourcetest.RunningContainer("c1", "p1")},
	})

	h := container.HostsCopies{Addresses: map[string]string{"w1": "10.0.0.22"}}
	says := func(changes int) {
		t.Helper()
		if o, err := h.Observe(t.Context(), env); err != nil || len(h.Diff(o)) != changes {
			t.Errorf("got %v, %v; want %d changes", h.Diff(o), err, changes)
		}
	}

	says(1)
	runtime := env.CRI
	env.CRI = startsMeanwhile{runtime, func() { write("10.0.0.22") }}
	says(0)
	env.CRI = runtime
	write("10.0.0.21")
	env.Files = losesFile{env.Files}
	says(0) // the Pod was removed in the meantime
}
