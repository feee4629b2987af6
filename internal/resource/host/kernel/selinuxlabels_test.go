package kernel_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestSELinuxLabels(t *testing.T) {
	const old, defined = "system_u:object_r:bin_t:s0", "system_u:object_r:kubelet_exec_t:s0"
	m := hosttest.New("m", nil)
	var commands []string
	m.SetProgram("restorecon", func(_ context.Context, c resource.Command) (resource.Output, error) {
		commands = append(commands, strings.Join(c.Args, " "))
		return resource.Output{Stdout: "/data not reset as customized by admin to " + old + "\n" +
			"Would relabel /bin/kubelet from " + old + " to " + defined + "\n"}, nil
	})

	env := m.Env(nil)
	labels := kernel.SELinuxLabels{Paths: []string{"/data", "/bin/kubelet"}}
	o, err := labels.Observe(t.Context(), env)
	changes := labels.Diff(o)
	if err != nil || len(changes) != 1 || changes[0].What != "/bin/kubelet" || changes[0].Old != old ||
		changes[0].New != defined {
		t.Errorf("Diff() = %+v, error %v; want only /bin/kubelet to change, from %s to %s", changes, err, old, defined)
	}

	// Observe must not write, and Apply must not descend into volumes.
	want := []string{"-n -v -i /data /bin/kubelet", "-i /data /bin/kubelet"}
	if err := labels.Apply(t.Context(), env, o); err != nil || !slices.Equal(commands, want) {
		t.Errorf("ran %q, %v; want %q", commands, err, want)
	}
}
