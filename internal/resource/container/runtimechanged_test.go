package container_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	dockerEndpoint     = "unix:///run/cri-dockerd.sock"
	containerdEndpoint = "unix:///run/containerd/containerd.sock"
)

// Whether or not a switch succeeds, the kubelet is running. It uses the new runtime only if the old one has no
// containers left.
func TestRuntimeChanges(t *testing.T) {
	for _, c := range []struct {
		name, err, uses string
		answers         bool
		end             []string
	}{
		{name: "success", uses: containerdEndpoint, answers: true, end: []string{"a", "b"}},
		{name: "the new runtime is down", err: "the Pods keep running in docker", uses: dockerEndpoint},
		{name: "a container does not stop", err: "1 running containers", uses: dockerEndpoint, answers: true,
			end: []string{"a"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, env := podHost(t, nil)
			m.SetProgram("crictl", removes(env, c.end...))
			if c.answers {
				m.SetRuntime(&hosttest.Runtime{})
			}

			const config = "/var/lib/kubelet/config.yaml"
			resourcetest.All(resourcetest.Write(facts.KubeletVersionFile, "v1.37.1\n"),
				resourcetest.Write(config, "containerRuntimeEndpoint: "+dockerEndpoint+"\n"))(t, m, env)
			err := resource.Ensure(t.Context(), env,
				container.RuntimeSwitch{From: "docker", To: "containerd", Pods: pods})
			if (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
				t.Errorf("the error is %v; want %q", err, c.err)
			}

			if got, _ := resource.ReadFile(env, config); string(got) != "containerRuntimeEndpoint: "+c.uses+"\n" {
				t.Errorf("the kubelet configuration is %q; want %s", got, c.uses)
			}
			if s, err := env.Systemd.Unit(t.Context(), pods.Kubelet); err != nil || !s.Runs() {
				t.Errorf("the kubelet is %+v: %v", s, err)
			}
		})
	}
}

func TestInUse(t *testing.T) {
	const ours = "# Kubewright wrote this\nruntime-endpoint: "
	for _, c := range []struct{ version, kubelet, crictl, want string }{
		{"", "", "", ""},
		{"", dockerEndpoint, dockerEndpoint, ""},
		{"", dockerEndpoint, ours + containerdEndpoint, "containerd"},
		{"v1.37.1", dockerEndpoint, ours + containerdEndpoint, "docker"},
		{"v1.37.1", "", ours + dockerEndpoint, "docker"},
	} {
		files := map[string]string{facts.KubeletVersionFile: c.version, "/var/lib/kubelet/config.yaml": c.kubelet,
			container.CrictlConfig: c.crictl}
		if got := container.InUse(func(path string) []byte { return []byte(files[path]) }); got != c.want {
			t.Errorf("InUse(%q) = %q; want %q", files, got, c.want)
		}
	}
}

func TestImagesThatContainerdLacks(t *testing.T) {
	m, env := podHost(t, nil)
	m.SetProgram("docker", hosttest.Prints(`[{"RepoTags":["nginx:1"]},{"RepoTags":["team/app:2","r.example:5000/app:2"]},{},`+
		`{"RepoDigests":["localhost/a@sha256:1"]},{"RepoTags":["registry.k8s.io/pause:3"]}]`))
	m.SetProgram("ctr", hosttest.Prints("docker.io/team/app:2\n"))
	o, err := container.ImagesCopied{Ctr: "ctr", Own: []string{"registry.k8s.io/pause:3"}}.Observe(t.Context(), env)
	want := []string{"docker.io/library/nginx:1", "localhost/a@sha256:1", "r.example:5000/app:2"}
	if got := slices.Sorted(maps.Keys(o.Values)); err != nil || !slices.Equal(got, want) {
		t.Errorf("missing images: %q, %v; want %q", got, err, want)
	}
}

func TestIndexDockerIOIsDockerHub(t *testing.T) {
	const images = `[{"RepoTags":["index.docker.io/nginx:1"]},{"RepoTags":["index.docker.io/team/app:2"]}]`
	m, env := podHost(t, nil)
	m.SetProgram("docker", hosttest.Prints(images))
	m.SetProgram("ctr", hosttest.Prints("docker.io/team/app:2\n"))

	o, err := container.ImagesCopied{Ctr: "ctr"}.Observe(t.Context(), env)
	want := []string{"docker.io/library/nginx:1"}
	if got := slices.Sorted(maps.Keys(o.Values)); err != nil || !slices.Equal(got, want) {
		t.Errorf("missing images of %s: %q, %v; want %q", images, got, err, want)
	}
}
