package facts

import "time"

// Checkpoints are what the CPU manager and the memory manager of a kubelet keep across its restarts, and what decides
// whether it starts with them.
type Checkpoints struct {
	// CPU and Memory are zero where there is none.
	CPU    Checkpoint `json:"cpu,omitzero"`
	Memory Checkpoint `json:"memory,omitzero"`
	// Configured is what the kubelet's configuration on the machine says.
	Configured Managers `json:"configured,omitzero"`
	// Started is when the kubelet was started last. Down says that it is stopped, or crash-loops.
	Started time.Time `json:"started,omitzero"`
	Down    bool      `json:"down,omitempty"`
	// Refused is what a kubelet that is down logged of a checkpoint that it does not start with.
	Refused string `json:"refused,omitempty"`
}

// Checkpoint is that of one manager.
type Checkpoint struct {
	// Policy that wrote it: "static"; "unreadable" if the file is damaged.
	Policy string `json:"policy"`
	// Exclusive are the CPUs that containers have for themselves: "2-3,6".
	Exclusive string `json:"exclusive,omitempty"`
}

// Managers are the settings of a kubelet that its checkpoints depend on. Those that mean the same are equal.
type Managers struct {
	CPUPolicy string `json:"cpuPolicy,omitempty"` // "none", "static"
	// Strict is the option strict-cpu-reservation.
	Strict bool `json:"strict,omitempty"`
	// ReservedCPUs is reservedSystemCPUs: "0-1". Without it the kubelet chooses ReservedCount CPUs itself.
	ReservedCPUs  string `json:"reservedCPUs,omitempty"`
	ReservedCount int64  `json:"reservedCount,omitempty"`

	MemoryPolicy string `json:"memoryPolicy,omitempty"` // "None", "Static"
	// ReservedMemory is reservedMemory as the kubelet's flag has it: "0:memory=1Gi".
	ReservedMemory string `json:"reservedMemory,omitempty"`
}
