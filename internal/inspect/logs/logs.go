package logs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/addon/nodelocaldns"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/monitoring"
	"github.com/kubewright/kubewright/internal/component/registry"
	"github.com/kubewright/kubewright/internal/component/timesync"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Request selects the log of a component on a host.
type Request struct {
	Host string
	// Component is "kubelet", "containerd", "endpoint" (the load balancer in front of the API), "time", "kernel",
	// "audit", a systemd unit with its suffix ("sshd.service"), or a container name such as "etcd" or "coredns".
	Component string
	// Lines is the maximum number of lines, counted from the end.
	Lines int
	// Previous selects the container instance that exited last.
	Previous bool
	// After is the log position from which to continue, as returned by an earlier read.
	After string
}

// componentUnits maps the components that run as systemd units to their unit names.
func componentUnits(c *cluster.Cluster) map[string]string {
	units := map[string]string{"kubelet": systemd.KubeletUnit, "endpoint": loadbalancer.Unit, "time": timesync.Unit}
	for _, h := range c.Hosts {
		for _, unit := range facts.RuntimeNamed(c.RuntimeOf(h).Name).Units() {
			units[strings.TrimSuffix(unit, ".service")] = unit
		}
	}

	if c.Addons.NodeLocalDNS.Enabled {
		units["dns-cache"] = nodelocaldns.Unit
	}
	if c.Monitoring.Wanted() {
		units["metrics-proxy"] = monitoring.Unit
		units["metrics-exporter"] = monitoring.ExporterUnit
	}
	if c.HasRegistry() {
		units["registry"] = registry.Unit
	}
	return units
}

// packagedChrony is the distribution's chrony unit, for hosts that do not run Kubewright's chrony.
const packagedChrony = "chrony.service"

// Read reads the log of a component. It needs only the host's agent, not an API server or a kubelet.
func Read(ctx context.Context, s *engine.Session, req Request) (container.LogFound, error) {
	name := req.Component
	if unit, ok := componentUnits(s.Cluster())[name]; ok {
		name = unit
	}
	client, err := s.Fleet().Reconnected(ctx, req.Host)
	if err != nil {
		return container.LogFound{}, err
	}

	report := container.LogReport{Name: name, Lines: req.Lines,
		Previous: req.Previous, After: req.After}
	if req.Component == auditLog {
		if err := checkAuditRequest(s.Cluster(), req); err != nil {
			return container.LogFound{}, err
		}
		report.File = controlplane.AuditLog
	}
	results, err := client.Look(ctx, []resource.Report{report})
	if err != nil {
		return container.LogFound{}, err
	}

	var log container.LogFound
	if why := results.Get(report, &log); why != "" {
		if req.Component == "time" { // the host may run the distribution's chrony instead of Kubewright's
			req.Component = packagedChrony
			return Read(ctx, s, req)
		}
		return log, fmt.Errorf("%s: %s", req.Host, why)
	}
	return log, nil
}

// auditLog is the Component that selects the API server's audit log.
const auditLog = "audit"

// checkAuditRequest returns an error if the requested audit log cannot exist.
func checkAuditRequest(c *cluster.Cluster, req Request) error {
	switch {
	case c.Audit.Disabled:
		return errors.New("there is no audit log, because audit.disabled is true in the cluster file")
	case !slices.Contains(cluster.Names(c.With(v1alpha1.ControlPlane)), req.Host):
		return fmt.Errorf("%s has no audit log; only control plane nodes have one", req.Host)
	case req.Previous:
		return fmt.Errorf("--previous applies only to containers; earlier audit logs are in %s on %s",
			path.Dir(controlplane.AuditLog), req.Host)
	}
	return nil
}

// logLines is the number of lines that Logs collects per component.
const logLines = 3000

// ReadAll collects the logs of all components on a host.
func ReadAll(ctx context.Context, s *engine.Session, host string) ([]container.NamedLog, error) {
	client, err := s.Fleet().Connected(ctx, host)
	if err != nil {
		return nil, err
	}

	report := container.LogsReport{Lines: logLines}
	report.Units = append(slices.Sorted(maps.Values(componentUnits(s.Cluster()))), packagedChrony)
	found, err := client.Look(ctx, []resource.Report{report})
	if err != nil {
		return nil, err
	}

	var list []container.NamedLog
	if why := found.Get(report, &list); why != "" {
		return nil, fmt.Errorf("%s: %s", host, why)
	}
	return list, nil
}
