package owned

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// bootFile holds the kernel's random boot ID. Containers share it with their host, so BootID adds the start time of
// process 1.
const bootFile = "/proc/sys/kernel/random/boot_id"

// BootID returns an ID that changes whenever the host restarts.
func BootID(env *resource.Env) (string, error) {
	boot, err := ReadFile(env.Files, bootFile)
	if err != nil {
		return "", fmt.Errorf("reading the boot ID: %w", err)
	}
	id := strings.TrimSpace(string(boot))
	// The start time is field 22 in proc(5). The name in field 2 may contain anything, but is in parentheses.
	if stat, err := ReadFile(env.Files, "/proc/1/stat"); err == nil {
		if _, rest, ok := strings.Cut(string(stat), ") "); ok {
			if fields := strings.Fields(rest); len(fields) > 19 {
				id += "-" + fields[19]
			}
		}
	}
	return id, nil
}
