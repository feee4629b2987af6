package facts

import "time"

// Checkpoints describes the state files that the kubelet's CPU manager and memory manager keep across restarts, and the
// information needed to tell whether the kubelet can start with them.
type Checkpoints struct {
	// CPU and Memory are zero if the manager has no checkpoint.
	CPU    Checkpoint `json:"cpu,omitzero"`
	Memory Checkpoint `json:"memory,omitzero"`
	// Configured holds the settings in the host's current kubelet configuration.
	Configured Managers `json:"configured,omitzero"`
	// Started is when the kubelet last started. Down reports whether it is stopped or crash-looping.
	Started time.Time `json:"started,omitzero"`
	Down    bool      `json:"down,omitempty"`
	// Refused is the log message with which a kubelet that is down rejected a checkpoint.
	Refused string `json:"refused,omitempty"`
	// Damaged lists, separated by commas, the other state files that a kubelet that is down cannot read.
	Damaged string `json:"damaged,omitempty"`
}

// Checkpoint describes the state file of one manager.
type Checkpoint struct {
	// Policy is the policy that wrote the file, such as "static", or "unreadable" if the file is damaged.
	Policy string `json:"policy"`
	// Exclusive lists the CPUs that are assigned exclusively to containers, for example "2-3,6".
	Exclusive string `json:"exclusive,omitempty"`
}

// Managers holds the kubelet settings that checkpoints depend on. They are normalized, so equivalent settings compare
// equal.
type Managers struct {
	CPUPolicy string `json:"cpuPolicy,omitempty"` // "none", "static"
	// Strict is the option strict-cpu-reservation.
	Strict bool `json:"strict,omitempty"`
	// ReservedCPUs is reservedSystemCPUs, for example "0-1". If it is empty, the kubelet picks ReservedCount CPUs
	// itself.
	ReservedCPUs  string `json:"reservedCPUs,omitempty"`
	ReservedCount int64  `json:"reservedCount,omitempty"`

	MemoryPolicy string `json:"memoryPolicy,omitempty"` // "None", "Static"
	// ReservedMemory is reservedMemory in the syntax of the kubelet's flag, for example "0:memory=1Gi".
	ReservedMemory string `json:"reservedMemory,omitempty"`
}
