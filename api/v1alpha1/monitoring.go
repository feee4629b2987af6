package v1alpha1

import (
	"cmp"
	"net"
)

// Monitoring lets Prometheus scrape metrics that are otherwise available only on loopback.
type Monitoring struct {
	// Credentials that Prometheus uses on port 10271 of each host (basic authentication over plain HTTP). They give
	// access only to metrics. Without them, the port is closed.
	Credentials Credentials `json:"credentials,omitempty"`
}

// MonitoringPort is the port on which hosts serve metrics.
const MonitoringPort = 10271

// ExporterPort is the loopback port of Kubewright's own metrics, on hosts that renew certificates.
const ExporterPort = 10276

// Wanted reports whether monitoring is enabled.
func (m Monitoring) Wanted() bool { return m.Credentials.Username != "" }

func (v *validation) checkMonitoring(c *Cluster) {
	const field = "monitoring.credentials"
	login := c.Monitoring.Credentials
	if login.Username+login.PasswordFile+login.PasswordEnv == "" && len(login.PasswordCommand) == 0 {
		return
	}
	v.checkCredentials(field, login)
	v.matches(field+".username", login.Username, userName, "a name such as prometheus")
	v.checkPortsFree(c, "monitoring", MonitoringPort, ExporterPort)
	v.checkMonitored("controllerManager.extraArgs", c.ControllerManager.ExtraArgs)
	v.checkMonitored("scheduler.extraArgs", c.Scheduler.ExtraArgs)
}

// checkMonitored rejects flags that conflict with monitoring. A monitored component serves metrics without
// authentication, so it must listen only on loopback.
func (v *validation) checkMonitored(field string, args map[string]string) {
	const bind, paths = "bind-address", "authorization-always-allow-paths"
	if a, given := args[bind]; given && a != "127.0.0.1" {
		v.reject(join(field, bind), "either this flag or monitoring, not both",
			"with monitoring, this component serves metrics without authentication, which is safe only on 127.0.0.1")
	}
	if _, given := args[paths]; given {
		v.reject(join(field, paths), "either this flag or monitoring, not both", "monitoring sets this flag")
	}
}

// MetricsBindAddress returns the address and port of kube-proxy's metrics. Without MetricsAddress, that is the default
// of an IPv4 cluster.
func (k KubeProxy) MetricsBindAddress() string {
	return net.JoinHostPort(cmp.Or(k.MetricsAddress, "127.0.0.1"), "10249")
}

// checkMetricsAddress accepts only wildcard addresses. They fit every host, and both include the loopback addresses of
// both IP families, which probes and monitoring use.
func (v *validation) checkMetricsAddress(field, address string) {
	oneOf(v, field, address, "0.0.0.0", "::")
}
