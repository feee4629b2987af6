package container_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

func TestContainerdIsReplacedOnlyWithoutContainers(t *testing.T) {
	for restarts, ending := range [][]string{{"a"}, {"a", "b"}} {
		m, env := podHost(t, nil)
		m.SetProgram("crictl", removes(env, ending...))
		err := container.Replaced{From: "1.7", Pods: pods}.Apply(t.Context(), env, resource.Observed{})
		if got := m.Restarts(pods.Runtime); got != restarts || (err == nil) != (restarts == 1) {
			t.Errorf("after %v ended: %d restarts, %v", ending, got, err)
		}
		if s, err := env.Systemd.Unit(t.Context(), pods.Kubelet); err != nil || !s.Runs() {
			t.Errorf("after %v ended, the kubelet is %+v: %v", ending, s, err)
		}
	}
}

func TestMinorOfReadsPackageVersions(t *testing.T) {
	for version, want := range map[string]string{"containerd 1.7.24~ds1": "1.7", "v2.4.2": "2.4", "": ""} {
		if got := container.MinorOf(version); got != want {
			t.Errorf("MinorOf(%q) = %q; want %q", version, got, want)
		}
	}
}
