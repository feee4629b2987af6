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
func Stale(state facts.Checkpoints, wanted facts.Managers) map[string]string {
	stale := map[string]string{}
	if why := cmp.Or(staleCPU(state, wanted), refused(state)); why != "" && state.CPU.Policy != "" {
		stale[CPU] = why
	}
	if why := cmp.Or(staleMemory(state, wanted), refused(state)); why != "" && state.Memory.Policy != "" {
		stale[Memory] = why
	}
	return stale
}

// refused returns the reason for a rejection that no setting explains, such as a damaged file or changed CPUs or
// memory. It applies to both checkpoints, because a kubelet names only the first one that it rejects.
func refused(state facts.Checkpoints) string {
	if state.Refused == "" {
		return ""
	}
	return "the kubelet does not start: " + state.Refused
}

// staleCPU returns why a kubelet with the wanted settings would reject the CPU manager's checkpoint, or "" if it would
// not.
func staleCPU(state facts.Checkpoints, wanted facts.Managers) string {
	configured := state.Configured
	// A flag may override the configured policy. So if the kubelet runs and its configured policy stays the same, it
	// accepts its checkpoint, whatever policy that names.
	policyIsAccepted := !state.Down && configured.CPUPolicy == wanted.CPUPolicy
	switch {
	case state.CPU.Policy != wanted.CPUPolicy && !policyIsAccepted:
		return fmt.Sprintf("cpuManagerPolicy changes from %s to %s", state.CPU.Policy, wanted.CPUPolicy)
	case wanted.CPUPolicy != StaticCPUs || configured.CPUPolicy != StaticCPUs:
		return "" // only the static policy stores assignments
	case configured.Strict != wanted.Strict:
		return fmt.Sprintf("strict-cpu-reservation changes to %t", wanted.Strict)
	case reserved(configured) == reserved(wanted):
		return ""
	}

	change := fmt.Sprintf("the reservation changes from %s to %s", reserved(configured), reserved(wanted))
	if wanted.Strict {
		return change + " under strict-cpu-reservation"
	}

	// Reserved CPUs stay in the shared pool, so only exclusively assigned CPUs conflict. If the kubelet chooses the
	// reserved CPUs itself, any CPU may conflict.
	conflicting, _ := cpuset.Parse(state.CPU.Exclusive)
	if set, err := cpuset.Parse(wanted.ReservedCPUs); err == nil && !set.IsEmpty() {
		conflicting = conflicting.Intersection(set)
	}
	if conflicting.IsEmpty() {
		return ""
	}
	return change + ", and containers use CPU " + conflicting.String() + " exclusively"
}

func reserved(m facts.Managers) string {
	if m.ReservedCPUs != "" {
		return "CPU set " + m.ReservedCPUs
	}
	return fmt.Sprintf("cpu=%d", m.ReservedCount)
}

func staleMemory(state facts.Checkpoints, wanted facts.Managers) string {
	configured := state.Configured
	switch {
	case state.Memory.Policy != wanted.MemoryPolicy && (state.Down || configured.MemoryPolicy != wanted.MemoryPolicy):
		return fmt.Sprintf("memoryManagerPolicy changes from %s to %s", state.Memory.Policy, wanted.MemoryPolicy)
	case wanted.MemoryPolicy == staticMemory && configured.MemoryPolicy == staticMemory &&
		configured.ReservedMemory != wanted.ReservedMemory:
		return fmt.Sprintf("reservedMemory changes from %s to %s", configured.ReservedMemory, wanted.ReservedMemory)
	}
	return ""
}
