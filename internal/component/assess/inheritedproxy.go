package assess

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// InheritedProxies reports the services that keep a proxy from systemd's environment until the user decides.
func InheritedProxies(c *cluster.Cluster, hosts map[string]facts.Host) (list []plan.Finding) {
	for _, h := range c.Hosts {
		f := hosts[h.Name]
		kept := component.KeptProxy(c, h, f)
		if kept.Runtime {
			unit := facts.RuntimeNamed(f.Kubernetes.Runtime).PullingUnit()
			list = append(list, undecidedProxy(h.Name, unit, "image pulls", "runtime.proxy"))
		}
		if kept.Kubelet {
			list = append(list, undecidedProxy(h.Name, systemd.KubeletUnit, "its image credential providers",
				"HTTPS_PROXY and NO_PROXY in a drop-in of the unit"))
		}
		if kept.Backups {
			field := "proxy in each entry of backup.s3"
			if c.Backup.HeartbeatURL.Wanted() { // the cluster file has no proxy for the heartbeat
				field = "HTTPS_PROXY in a drop-in of the unit"
			}
			list = append(list, undecidedProxy(h.Name, facts.BackupUnit, "uploads and heartbeats", field))
		}
	}
	return list
}

func undecidedProxy(host, unit, requests, setting string) plan.Finding {
	return plan.Finding{Host: host, Reason: condition.ProxyUndecided, Subject: unit,
		Message: fmt.Sprintf("%s inherits an HTTP proxy from systemd that the cluster file does not set: ignoring it "+
			"is held back, because that could cut off %s", unit, requests),
		Remedy: fmt.Sprintf(`"systemctl show-environment" on the host shows the proxy. To keep it, set %s. To drop `+
			`it, add Environment=HTTPS_PROXY= with "systemctl edit %s". Then apply`, setting, unit)}
}
