package kernel_test

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestKernelLogReport(t *testing.T) {
	m := hosttest.New("m", nil)
	m.SetProgram("journalctl", func(_ context.Context, c resource.Command) (resource.Output, error) {
		if slices.ContainsFunc(c.Args, func(a string) bool { return strings.HasPrefix(a, "--priority") }) {
			return resource.Output{}, nil // the kernel logs many of these messages at info level
		}

		return resource.Output{
			Stdout: `2026-11-27T10:00:00+0000 m kernel: oom-kill:constraint=CONSTRAINT_MEMCG,nodemask=(null),task=stress
2026-11-27T10:00:00+0000 m kernel: Memory cgroup out of memory: Killed process 7 (stress)
2026-11-27T10:00:01+0000 m kernel: Out of memory: Killed process 9 (etcd) total-vm:1kB
2026-11-27T10:00:02+0000 m kernel: blk_update_request: I/O error, dev sda, sector 1
2026-11-27T10:00:03+0000 m kernel: I/O error, dev sda, sector 2
2026-11-27T10:00:03+0000 m kernel: I/O error, dev fd0, sector 0
2026-11-27T10:00:04+0000 m kernel: nf_conntrack: nf_conntrack: table full, dropping packet
2026-11-27T10:00:05+0000 m kernel: ACPI: bus type unregistered
2026-11-27T10:00:06+0000 m kernel: INFO: task etcd:9 blocked for more than 120 seconds.
`}, nil
	})

	got, err := kernel.LogReport{Hours: 6}.Look(t.Context(), m.Env(nil))
	const at = "2026-11-27T10:00:0"
	want := []kernel.Complaint{
		{Kind: kernel.OutOfMemory, Times: 1,
			Last: at + "1+0000 m kernel: Out of memory: Killed process 9 (etcd) total-vm:1kB"},
		{Kind: kernel.DiskErrors, Times: 2, Last: at + "3+0000 m kernel: I/O error, dev sda, sector 2"},
		{Kind: kernel.TooManyFlows, Times: 1,
			Last: at + "4+0000 m kernel: nf_conntrack: nf_conntrack: table full, dropping packet"},
		{Kind: kernel.Stalls, Times: 1,
			Last: at + "6+0000 m kernel: INFO: task etcd:9 blocked for more than 120 seconds."},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Look() = %+v, %v; want %+v", got, err, want)
	}

	m.SetProgram("journalctl", func(context.Context, resource.Command) (resource.Output, error) {
		return resource.Output{Code: 1, Stderr: "No journal files were found.\n"}, nil
	})
	if _, err := (kernel.LogReport{}).Look(t.Context(), m.Env(nil)); err == nil ||
		!strings.Contains(err.Error(), "No journal files") {
		t.Errorf("without a journal: %v", err)
	}
}
