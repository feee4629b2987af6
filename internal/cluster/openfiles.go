package cluster

import (
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// SoftFiles is the soft limit on open files, which matches systemd's default (LimitNOFILE= in systemd.exec(5)). A
// higher limit breaks programs that use select(2), and slows down those that close or allocate up to the limit.
const SoftFiles = 1024

// LimitFiles returns the systemd directive for open files, with SoftFiles as the soft limit and the cluster file's
// value as the hard limit. A single number would set both limits, and containers inherit the limits of their runtime.
func LimitFiles(p v1alpha1.HostPreparation) string {
	return fmt.Sprintf("LimitNOFILE=%d:%d\n", SoftFiles, p.OpenFiles)
}
