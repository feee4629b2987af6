package checkpoint

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	quantity "k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/cpuset"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// The policies under which the CPU and memory managers store assignments.
const (
	StaticCPUs   = "static"
	staticMemory = "Static"
)

// configuration is the part of a KubeletConfiguration that checkpoints depend on.
type configuration struct {
	CPUManagerPolicy             string
	CPUManagerPolicyOptions      map[string]string
	ReservedSystemCPUs           string
	KubeReserved, SystemReserved map[string]quantity.Quantity
	MemoryManagerPolicy          string
	ReservedMemory               []struct {
		NUMANode int
		Limits   map[string]quantity.Quantity
	}
}

// ManagersOf reads the manager settings from layers of KubeletConfiguration fields, where later layers override earlier
// ones. An invalid value counts as unset, because the kubelet rejects it with an explanation before it reads a
// checkpoint.
func ManagersOf(layers ...map[string]any) facts.Managers {
	var config configuration
	for _, fields := range layers {
		if b, err := json.Marshal(fields); err == nil {
			_ = json.Unmarshal(b, &config)
		}
	}

	managers := facts.Managers{CPUPolicy: cmp.Or(config.CPUManagerPolicy, "none"),
		MemoryPolicy: cmp.Or(config.MemoryManagerPolicy, "None")}
	managers.Strict, _ = strconv.ParseBool(config.CPUManagerPolicyOptions["strict-cpu-reservation"])
	if set, err := cpuset.Parse(config.ReservedSystemCPUs); err == nil && !set.IsEmpty() {
		managers.ReservedCPUs = set.String()
	} else {
		sum := config.KubeReserved["cpu"]
		sum.Add(config.SystemReserved["cpu"])
		managers.ReservedCount = sum.Value() // rounded up, as the kubelet does
	}

	var limits []string
	for _, r := range config.ReservedMemory {
		for name, amount := range r.Limits {
			limits = append(limits,
				fmt.Sprintf("%d:%s=%s", r.NUMANode, name, quantity.NewQuantity(amount.Value(), quantity.BinarySI)))
		}
	}

	slices.Sort(limits)
	managers.ReservedMemory = strings.Join(limits, ";")
	return managers
}
