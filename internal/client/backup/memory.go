package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/base/limited"
)

const (
	// leastMemory is enough for the temporary etcd and API server of a small cluster.
	leastMemory = 384 * limited.MiB
	// memoryReserve is the available memory that a control plane needs. With much less, the kernel evicts the code of
	// running programs, and they miss their deadlines long before any is killed.
	memoryReserve = 512 * limited.MiB
)

// memoryLimit returns the memory that a temporary cluster may use, given the memory that is available on the host. A
// small host gives up a part of its reserve, because its backups could otherwise never be tested.
func memoryLimit(available limited.Size) (limited.Size, error) {
	if err := checkReserve(available); err != nil {
		return 0, fmt.Errorf("cannot open a backup: %w", err)
	}
	limit := max(leastMemory, available-max(memoryReserve, available/4))
	return limit - limit%limited.MiB, nil
}

// CheckMemory returns an error if this host has too little available memory to give its control plane more work.
func CheckMemory() error {
	available, err := availableMemory(os.DirFS("/"))
	if err != nil {
		return err
	}
	return checkReserve(available)
}

func checkReserve(available limited.Size) error {
	if available < memoryReserve {
		return fmt.Errorf("this host has only %d MiB of available memory, and its control plane needs a reserve of %s; "+
			"free or add memory, and try again", available/limited.MiB, memoryReserve)
	}
	return nil
}

// availableMemory returns the memory that programs can get without swapping. root is the host's file system.
func availableMemory(root fs.FS) (limited.Size, error) {
	kibibytes, found := kernelValue(root, "proc/meminfo", "MemAvailable:")
	if !found {
		return 0, errors.New("cannot read MemAvailable in /proc/meminfo")
	}
	available := kibibytes * limited.KiB

	// If the host is a container, /proc/meminfo may describe the computer around it. Its root cgroup has the limit.
	for _, cgroup := range []struct{ dir, limitFile, limitKey, usedKey string }{
		{"sys/fs/cgroup/", "memory.max", "", "anon"},
		{"sys/fs/cgroup/memory/", "memory.stat", "hierarchical_memory_limit", "total_rss"},
	} {
		if limit, isLimited := kernelValue(root, cgroup.dir+cgroup.limitFile, cgroup.limitKey); isLimited {
			used, _ := kernelValue(root, cgroup.dir+"memory.stat", cgroup.usedKey)
			available = min(available, max(0, limit-used))
		}
	}
	return available, nil
}

// kernelValue returns the number after key in a file of the kernel, or the file's only number if key is empty.
func kernelValue(root fs.FS, path, key string) (value limited.Size, found bool) {
	content, err := fs.ReadFile(root, path)
	if err != nil {
		return 0, false
	}
	for line := range strings.Lines(string(content)) {
		rest, hasKey := strings.CutPrefix(line, key)
		if fields := strings.Fields(rest); hasKey && len(fields) > 0 {
			if n, err := strconv.ParseInt(fields[0], 10, 64); err == nil {
				return limited.Size(n), true
			}
		}
	}
	return 0, false
}
