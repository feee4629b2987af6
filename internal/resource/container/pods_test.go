package container_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

var pods = container.Pods{
	Kubelet: "kubelet.service", Runtime: "runtime.service", Remove: []string{"crictl", "rmp"},
	Tasks:  "/run/runtime/tasks",
	Mounts: []string{"/var/lib/kubelet", "/run/runtime"}, Namespaces: "/run/netns/cni-", Slice: "kubepods.slice",
}

// podHost returns a machine with two running containers and a mounted volume. crictl is the fake crictl command.
func podHost(t *testing.T, crictl hosttest.Program) (*hosttest.Machine, *resource.Env) {
	t.Helper()
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	resourcetest.All(resourcetest.Write("/etc/systemd/system/kubelet.service", resourcetest.UnitText),
		resourcetest.Write("/etc/systemd/system/runtime.service", resourcetest.UnitText),
		resourcetest.Write("/run/runtime/tasks/a/pid", "1"), resourcetest.Write("/run/runtime/tasks/b/pid", "2"),
		resourcetest.Write("/run/netns/cni-1", ""), resourcetest.Write("/run/netns/mine", ""))(t, m, env)
	for _, name := range []string{"kubelet.service", "runtime.service"} {
		if err := (systemd.Unit{Name: name, Active: true, Enabled: true}).Apply(t.Context(), env,
			resource.Observed{}); err != nil {
			t.Fatal(err)
		}
	}

	m.DeclareUnit("kubepods.slice", true, false)
	m.SetMounts("/", "/var/lib/kubelet", "/run/netns/mine", "/run/netns/cni-1", "/run/runtime/tasks/a/rootfs",
		"/var/lib/kubelet/pods/1/volume", "/var/lib/kubelet/pods/1/volume/sub",
		"/var/lib/kubelet2/x")
	m.SetCgroups("system.slice", "kubepods.slice", "kubepods.slice/a")
	m.SetProgram("crictl", crictl)
	return m, env
}

func removes(env *resource.Env, tasks ...string) hosttest.Program {
	return func(context.Context, resource.Command) (resource.Output, error) {
		for _, name := range tasks {
			if err := env.Files.RemoveAll("/run/runtime/tasks/" + name); err != nil {
				return resource.Output{}, err
			}
		}
		return resource.Output{}, nil
	}
}

func TestPodScenarios(t *testing.T) {
	resourcetest.TryScenarios(t, kinds.Decode, []resourcetest.Scenario{{Name: "no pods", Resource: pods}})
}

func TestPodsAreRemoved(t *testing.T) {
	m, env := podHost(t, nil)
	m.SetProgram("crictl", removes(env, "a", "b"))
	var ops []string
	m.Before = func(op string) error { ops = append(ops, op); return nil }
	if err := pods.Empty(t.Context(), env, resource.Observed{State: resource.Absent,
		Values: map[string]string{"/var/lib/kubelet/pods/1/volume": "mounted"}}); err != nil {
		t.Fatal(err)
	}

	want := []string{
		"disable kubelet.service", "stop kubelet.service", "run crictl rmp", "remove all /run/runtime/tasks/a",
		"remove all /run/runtime/tasks/b",
		"unmount /var/lib/kubelet/pods/1/volume/sub", "unmount /run/runtime/tasks/a/rootfs", "unmount /run/netns/cni-1",
		"remove /run/netns/cni-1",
		"stop kubepods.slice", "remove control group kubepods.slice",
	}
	if !slices.Equal(ops, want) {
		t.Errorf("got operations\n%s\nwant\n%s", strings.Join(ops, "\n"), strings.Join(want, "\n"))
	}

	if mounts, _ := env.Kernel.Mounts(); !slices.Equal(mounts, []string{"/", "/var/lib/kubelet", "/run/netns/mine",
		"/var/lib/kubelet/pods/1/volume", "/var/lib/kubelet2/x"}) {
		t.Errorf("remaining mounts: %q", mounts)
	}
	ops = nil
	if err := pods.Empty(t.Context(), env, resource.Observed{State: resource.Absent}); err != nil ||
		slices.Contains(ops, "stop kubelet.service") {
		t.Errorf("again: %q, %v", ops, err)
	}
}

func TestForeignPodsAreKept(t *testing.T) {
	m, env := podHost(t, nil)
	found, err := pods.Observe(t.Context(), env)
	if err != nil || found.State != resource.Present || found.Value("/var/lib/kubelet/pods/1/volume") == "" ||
		found.Value("/") != "" {
		t.Fatalf("Observe() = %+v, %v; want Present, with the Pod's volume and without /", found, err)
	}

	before := m.State()
	if err := pods.Empty(t.Context(), env, found); err != nil {
		t.Error(err)
	}
	if d := (resourcetest.Scenario{}).Differences(before, m.State()); len(d) > 0 {
		t.Errorf("pre-existing state was changed: %q", d)
	}
}

func TestPodsThatDoNotGo(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(m *hosttest.Machine, env *resource.Env)
		crictl func(env *resource.Env) hosttest.Program
		wrong  string // expected error; empty for success
	}{
		{name: "network teardown fails", crictl: func(env *resource.Env) hosttest.Program {
			return func(ctx context.Context, c resource.Command) (resource.Output, error) {
				_, err := removes(env, "a", "b")(ctx, c)
				return resource.Output{Code: 1, Stderr: "failed to destroy network"}, err
			}
		}},
		{name: "a container does not stop", crictl: func(env *resource.Env) hosttest.Program {
			return func(ctx context.Context, c resource.Command) (resource.Output, error) {
				_, err := removes(env, "a")(ctx, c)
				return resource.Output{Code: 1, Stderr: "context deadline exceeded"}, err
			}
		},
			wrong: "1 containers are still running: crictl rmp failed with exit code 1: context deadline exceeded; " +
				"rebooting the machine also stops them"},
		{name: "a container belongs to no Pod",
			crictl: func(env *resource.Env) hosttest.Program { return removes(env, "a") },
			wrong:  "1 running containers belong to no Pod: b"},
		{name: "a container is frozen", crictl: func(env *resource.Env) hosttest.Program { return removes(env, "a") },
			change: func(m *hosttest.Machine, env *resource.Env) {
				m.SetCgroups("system.slice", "kubepods.slice", "kubepods.slice/frozen")
				m.Before = func(op string) error {
					if op == "restart runtime.service" {
						return env.Files.RemoveAll("/run/runtime/tasks/b")
					}
					return nil
				}
			}},
		{name: "the runtime was stopped", change: func(m *hosttest.Machine, _ *resource.Env) {
			m.SetUnit("runtime.service", "inactive")
		},
			crictl: func(env *resource.Env) hosttest.Program { return removes(env, "a", "b") }},
		{name: "the runtime does not start", change: func(m *hosttest.Machine, _ *resource.Env) {
			m.SetUnit("runtime.service", "failed")
			m.Before = func(op string) error {
				if op == "start runtime.service" {
					return errors.New("bad configuration")
				}
				return nil
			}
		}, wrong: "cannot stop 2 running containers, because the container runtime does not start: " +
			"bad configuration; rebooting"},
		{name: "the runtime failed and no container runs", change: func(m *hosttest.Machine, env *resource.Env) {
			m.SetUnit("runtime.service", "failed")
			_ = env.Files.RemoveAll("/run/runtime/tasks")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, env := podHost(t, nil)
			if c.crictl != nil {
				m.SetProgram("crictl", c.crictl(env))
			}
			if c.change != nil {
				c.change(m, env)
			}

			err := pods.Empty(t.Context(), env, resource.Observed{State: resource.Absent})
			if c.wrong == "" {
				if err != nil {
					t.Error(err)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), c.wrong) {
				t.Errorf("got error %v, want %q", err, c.wrong)
			}

			if mounts, _ := env.Kernel.Mounts(); len(mounts) != 8 {
				t.Errorf("mounts were removed while containers run: %q", mounts)
			}
			if s := m.State()["unit kubelet.service"]; s != "loaded inactive disabled" {
				t.Errorf("the kubelet is %s", s)
			}
		})
	}
}

func TestVolumesInAnotherKubeletRootAreUnmounted(t *testing.T) {
	m, env := podHost(t, nil)
	m.SetProgram("crictl", removes(env, "a", "b"))
	resourcetest.Write(resource.KubeletFlags, `KUBELET_KUBEADM_ARGS="--root-dir=/data/k"`)(t, m, env)
	m.SetMounts("/data/k", "/data/k/mine", "/data/k/pods/1/volume", "/data/k/plugins/csi/globalmount")
	err := pods.Empty(t.Context(), env, resource.Observed{State: resource.Absent})
	if left, _ := env.Kernel.Mounts(); err != nil || !slices.Equal(left, []string{"/data/k", "/data/k/mine"}) {
		t.Errorf("remaining mounts: %q, %v", left, err)
	}
}
