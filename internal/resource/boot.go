package resource

import (
	"fmt"
	"strings"
)

// KernelBootID returns the kernel's random boot ID, which kubelets report. Containers share it with their host.
func KernelBootID(env *Env) (string, error) {
	boot, err := ReadFile(env, "/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("reading the boot ID: %w", err)
	}
	return strings.TrimSpace(string(boot)), nil
}

// BootID returns an ID that changes whenever the host restarts, even if it is a container: the kernel's boot ID,
// followed by the start time of process 1.
func BootID(env *Env) (string, error) {
	id, err := KernelBootID(env)
	if err != nil {
		return "", err
	}

	// The start time is field 22 in proc(5). The name in field 2 may contain anything, but is in parentheses.
	if stat, err := ReadFile(env, "/proc/1/stat"); err == nil {
		if _, rest, ok := strings.Cut(string(stat), ") "); ok {
			if fields := strings.Fields(rest); len(fields) > 19 {
				id += "-" + fields[19]
			}
		}
	}
	return id, nil
}
