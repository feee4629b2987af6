package report

import (
	"fmt"
	"io"
	"strings"

	"github.com/kubewright/kubewright/internal/operation"
)

// AfterRecovery returns advice on which clients to restart after an etcd recovery. The surviving member may have
// lagged, and a watch that resumes at a revision that the member has not reached yet misses all changes until then.
func AfterRecovery(events bool) string {
	if events {
		return "\nThen restart clients that watch events, such as event exporters: their watches may miss events.\n"
	}
	return "\nThen restart your controllers and operators: if the surviving member lagged, their watches miss " +
		"changes.\n"
}

// RecoveryPreview prints what the recovery will do and what will be lost.
func RecoveryPreview(out io.Writer, r operation.EtcdRecovery) error {
	var b strings.Builder
	if r.Again {
		fmt.Fprintf(&b,
			"The etcd member on %s is already a single-member cluster; resuming the interrupted recovery.\n",
			r.Host)
	} else {
		fmt.Fprintf(&b,
			"etcd will be rebuilt from the data on %s. Writes that reached only other members will be lost.\n", r.Host)
	}

	if len(r.Ends) > 0 {
		fmt.Fprintf(&b, "On %s, etcd will be stopped and its data moved aside, not deleted.\n",
			strings.Join(r.Ends, ", "))
	}
	if len(r.Restarts) > 0 {
		fmt.Fprintf(&b, "The control plane components, the kubelet and kube-proxy will restart on %s.\n",
			strings.Join(r.Restarts, ", "))
	}

	if len(r.Unreachable) > 0 {
		fmt.Fprintf(&b,
			"Unreachable: %s. These hosts must not come back with their old data, because they could form a second "+
				"cluster. Reinstall them, or remove them from the cluster file.\n", strings.Join(r.Unreachable, ", "))
	}
	_, err := io.WriteString(out, b.String())
	return err
}
