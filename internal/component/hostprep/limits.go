package hostprep

import (
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// processes is the per-user limit of processes and threads, as in guide B. The kernel's own limit depends on memory and
// may be lower.
const processes = 655_350

// limits returns the files that set resource limits for login sessions and for services. Session limits apply at the
// next login, and service limits after a systemd reload or a reboot. Kubewright's own units set their limits
// explicitly. Guides B and C set the same three limits, but only for sessions, and give all users unlimited locked
// memory, which would let any user pin all memory.
//
// Sessions and services start with a soft limit of cluster.SoftFiles open files, and may raise it.
//
// On hosts that cannot raise limits, no session limits are written: every login would log a failure to set them, and
// lower limits do no harm.
func limits(p v1alpha1.HostPreparation, f facts.Host) []resource.Resource {
	services := files.NewFile("/etc/systemd/system.conf.d/90-kubewright.conf", header("hostPreparation.openFiles")+
		"[Manager]\nDefault"+cluster.LimitFiles(p))
	if !f.RaisePriority {
		return []resource.Resource{services}
	}
	text := header("hostPreparation.openFiles")
	for _, who := range []string{"*", "root"} { // * matches every user except root
		text += fmt.Sprintf("%-4s soft nofile  %d\n", who, cluster.SoftFiles)
		text += fmt.Sprintf("%-4s hard nofile  %d\n", who, p.OpenFiles)
		text += fmt.Sprintf("%-4s -    nproc   %d\n", who, processes)
	}
	text += "root -    memlock unlimited\n"
	return []resource.Resource{files.NewFile("/etc/security/limits.d/90-kubewright.conf", text), services}
}
