// Package checkpoint is about the files in which the CPU manager and the memory manager of a kubelet keep their state.
// A kubelet does not start with a checkpoint that contradicts its settings. The package finds such checkpoints and
// removes them. It knows nothing of nodes or drains.
package checkpoint

import (
	"cmp"
	"fmt"

	"k8s.io/utils/cpuset"

	"github.com/kubewright/kubewright/internal/facts"
)

// The checkpoints, by their paths.
const (
	CPU    = "/var/lib/kubelet/cpu_manager_state"
	Memory = "/var/lib/kubelet/memory_manager_state"
)

// Stale are the checkpoints that a kubelet with some settings would not start with: why, by path. The rules are those
// of restoreState and validateState in pkg/kubelet/cm/cpumanager and memorymanager of Kubernetes v1.37.
//
// A kubelet that runs proves its checkpoints right for the configuration that it has, whatever they say: flags of the
// user's may override it.
func Stale(is facts.Checkpoints, wanted facts.Managers) map[string]string {
	stale := map[string]string{}
	if why := cmp.Or(staleCPU(is, wanted), refused(is)); why != "" && is.CPU.Policy != "" {
		stale[CPU] = why
	}
	if why := cmp.Or(staleMemory(is, wanted), refused(is)); why != "" && is.Memory.Policy != "" {
		stale[Memory] = why
	}
	return stale
}

// refused covers what no setting explains: a damaged file, a machine with other CPUs or memory than before. It counts
// for both checkpoints, since a kubelet names only the first that it refuses.
func refused(is facts.Checkpoints) string {
	if is.Refused == "" {
		return ""
	}
	return "the kubelet does not start: " + is.Refused
}

func staleCPU(is facts.Checkpoints, wanted facts.Managers) string {
	was := is.Configured
	switch {
	case is.CPU.Policy != wanted.CPUPolicy && (is.Down || was.CPUPolicy != wanted.CPUPolicy):
		return fmt.Sprintf("cpuManagerPolicy changes from %s to %s", is.CPU.Policy, wanted.CPUPolicy)
	case wanted.CPUPolicy != StaticCPUs || was.CPUPolicy != StaticCPUs:
		return ""
	case was.Strict != wanted.Strict:
		return fmt.Sprintf("strict-cpu-reservation changes to %t", wanted.Strict)
	case reserved(was) == reserved(wanted):
		return ""
	}
	change := fmt.Sprintf("the reservation changes from %s to %s", reserved(was), reserved(wanted))
	if wanted.Strict {
		return change + " under strict-cpu-reservation"
	}
	// Reserved CPUs stay in the shared pool, so only an exclusive one conflicts. Which CPUs a kubelet chooses by itself
	// is not known here: it may be any.
	taken, _ := cpuset.Parse(is.CPU.Exclusive)
	if set, err := cpuset.Parse(wanted.ReservedCPUs); err == nil && !set.IsEmpty() {
		taken = taken.Intersection(set)
	}
	if taken.IsEmpty() {
		return ""
	}
	return change + ", and containers have CPU " + taken.String() + " for themselves"
}

func reserved(m facts.Managers) string {
	if m.ReservedCPUs != "" {
		return "CPU set " + m.ReservedCPUs
	}
	return fmt.Sprintf("cpu=%d", m.ReservedCount)
}

func staleMemory(is facts.Checkpoints, wanted facts.Managers) string {
	was := is.Configured
	switch {
	case is.Memory.Policy != wanted.MemoryPolicy && (is.Down || was.MemoryPolicy != wanted.MemoryPolicy):
		return fmt.Sprintf("memoryManagerPolicy changes from %s to %s", is.Memory.Policy, wanted.MemoryPolicy)
	case wanted.MemoryPolicy == staticMemory && was.MemoryPolicy == staticMemory &&
		was.ReservedMemory != wanted.ReservedMemory:
		return fmt.Sprintf("reservedMemory changes from %s to %s", was.ReservedMemory, wanted.ReservedMemory)
	}
	return ""
}
