package hostprep

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// defaultProcesses is the per-user limit of processes and threads, as manual installation guides set it. The kernel's
// own limit depends on memory and may be lower.
const defaultProcesses = 655_350

// limits returns the files that set resource limits for login sessions and for services. Session limits apply at the
// next login, and service limits after a systemd reload or a reboot. The units of container runtimes set their limits
// explicitly.
//
// On hosts that cannot raise limits, no session limits are written: every login would log a failure to set them, and
// lower limits do no harm.
func limits(p v1alpha1.HostPreparation, f facts.Host) []resource.Resource {
	head := header("hostPreparation.openFiles")
	if p.Ulimits != (v1alpha1.Ulimits{}) {
		head = header("hostPreparation.openFiles or hostPreparation.ulimits")
	}
	defaults := "[Manager]\n"
	for directive := range strings.Lines(cluster.LimitDirectives(p)) {
		defaults += "Default" + directive
	}

	services := files.NewFile(facts.ServiceLimitsFile, head+defaults)
	if !f.RaisePriority { // the host lacks CAP_SYS_RESOURCE
		return []resource.Resource{services}
	}
	sessions := files.NewFile("/etc/security/limits.d/90-kubewright.conf", head+sessionLimits(p))
	return []resource.Resource{sessions, services}
}

// sessionLimits returns the lines for limits.conf(5). By default only root may lock unlimited memory. Some installation
// guides allow it for all users, which lets any user pin all memory.
func sessionLimits(p v1alpha1.HostPreparation) string {
	const kibibyte = 1 << 10 // the unit of memlock and core
	var text strings.Builder
	u := p.Ulimits
	for _, who := range []string{"*", "root"} { // * matches every user except root
		fmt.Fprintf(&text, "%-4s soft nofile  %d\n", who, cluster.SoftFiles(p))
		fmt.Fprintf(&text, "%-4s hard nofile  %d\n", who, p.OpenFiles)
		fmt.Fprintf(&text, "%-4s -    nproc   %d\n", who, cmp.Or(u.Nproc, defaultProcesses))
		if u.Memlock != "" {
			fmt.Fprintf(&text, "%-4s -    memlock %s\n", who, cluster.FormatLimit(u.Memlock, kibibyte, "unlimited"))
		}
		if u.Core != "" {
			fmt.Fprintf(&text, "%-4s -    core    %s\n", who, cluster.FormatLimit(u.Core, kibibyte, "unlimited"))
		}
	}

	if u.Memlock == "" {
		text.WriteString("root -    memlock unlimited\n")
	}
	return text.String()
}
