// Package checkpoint handles the state files of the kubelet's CPU manager and memory manager. A kubelet does not start
// if a checkpoint contradicts its settings. The package finds and removes such checkpoints. It knows nothing about
// nodes or drains.
package checkpoint

import (
	"cmp"
	"fmt"
	"path"

	"k8s.io/utils/cpuset"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Paths of the checkpoints in the default root directory. See inRoot.
const (
	CPU    = "/var/lib/kubelet/cpu_manager_state"
	Memory = "/var/lib/kubelet/memory_manager_state"
)

// inRoot returns the path of a checkpoint in a root directory of the kubelet.
func inRoot(root, checkpoint string) string { return path.Join(root, path.Base(checkpoint)) }

// Stale returns the checkpoints that a kubelet with the wanted settings would reject, as a map from path to reason. The
// rules are those of restoreState and validateState in pkg/kubelet/cm/cpumanager and memorymanager, Kubernetes v1.37.
//
// A running kubelet proves that its checkpoints match its current configuration, regardless of their content, because
// user-supplied flags may override the configuration file.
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

// refused returns the reason for a rejection that no setting explains, such as a damaged file or changed CPUs or
// memory. It applies to both checkpoints, because a kubelet names only the first one that it rejects.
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

	// Reserved CPUs stay in the shared pool, so only exclusively assigned CPUs conflict. If the kubelet chooses the
	// reserved CPUs itself, any CPU may conflict.
	taken, _ := cpuset.Parse(is.CPU.Exclusive)
	if set, err := cpuset.Parse(wanted.ReservedCPUs); err == nil && !set.IsEmpty() {
		taken = taken.Intersection(set)
	}
	if taken.IsEmpty() {
		return ""
	}
	return change + ", and containers use CPU " + taken.String() + " exclusively"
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
