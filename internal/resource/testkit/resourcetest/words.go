package resourcetest

import (
	"io"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// FormatChanges formats changes as they are shown to users, one per line.
func FormatChanges(changes []resource.Change) string {
	var lines []string
	for _, c := range changes {
		lines = append(lines, c.String())
		for _, l := range c.Lines {
			lines = append(lines, "  "+l)
		}
	}
	return strings.Join(lines, "\n")
}

// WriteFile writes a file that only root can read.
func WriteFile(t testing.TB, env *resource.Env, path, content string) {
	t.Helper()
	if err := env.Files.Write(path, resource.Attributes{Mode: 0o600}, strings.NewReader(content)); err != nil {
		t.Fatal(err)
	}
}

// Content returns the content of a file.
func Content(t *testing.T, env *resource.Env, path string) string {
	t.Helper()
	r, err := env.Files.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Sandbox returns a ready Pod sandbox.
func Sandbox(id, namespace, name string) *cri.PodSandbox {
	return &cri.PodSandbox{
		Id: id, State: cri.PodSandboxState_SANDBOX_READY,
		Metadata: &cri.PodSandboxMetadata{Name: name, Namespace: namespace},
		Labels:   map[string]string{"io.kubernetes.pod.namespace": namespace},
	}
}

// RunningContainer returns a running container in the given sandbox.
func RunningContainer(id, pod string) *cri.Container {
	return &cri.Container{
		Id: id, PodSandboxId: pod, State: cri.ContainerState_CONTAINER_RUNNING,
		Metadata: &cri.ContainerMetadata{Name: id},
	}
}
