package converge

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/addon/nodelocaldns"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/monitoring"
	"github.com/kubewright/kubewright/internal/component/registry"
	"github.com/kubewright/kubewright/internal/component/timesync"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

// LogOf is what is to be read of a component on a host.
type LogOf struct {
	Host string
	// Component is "kubelet", "containerd", "endpoint" (the load balancer in front of the API), "time", "kernel", a
	// unit of systemd with its suffix ("sshd.service"), or the name of a container: "etcd", "kube-apiserver",
	// "coredns".
	Component string
	// Lines are how many at most, the last ones.
	Lines int
	// Previous is the container that ended last.
	Previous bool
	// After is where it was read up to before.
	After string
}

// unitsOf are components that are units of systemd.
func unitsOf(c *cluster.Cluster) map[string]string {
	units := map[string]string{"kubelet": kubeletUnit, "endpoint": loadbalancer.Unit, "time": timesync.Unit}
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
	}
	if c.HasRegistry() {
		units["registry"] = registry.Unit
	}
	return units
}

// packagedChrony keeps the time on hosts that have no chrony of ours.
const packagedChrony = "chrony.service"

// Log reads what a component said. It needs nothing of a host but its agent: neither an API server nor a kubelet.
func (s *Session) Log(ctx context.Context, of LogOf) (container.LogFound, error) {
	name := of.Component
	if unit, ok := unitsOf(s.o.Cluster)[name]; ok {
		name = unit
	}
	client, err := s.fleet.followed(ctx, of.Host)
	if err != nil {
		return container.LogFound{}, err
	}
	report := container.LogReport{Name: name, Lines: of.Lines,
		Previous: of.Previous, After: of.After}
	found, err := client.Look(ctx, []resource.Report{report})
	if err != nil {
		return container.LogFound{}, err
	}
	var l container.LogFound
	if why := found.Get(report.ID(), &l); why != "" {
		if of.Component == "time" {
			of.Component = packagedChrony
			return s.Log(ctx, of)
		}
		return l, fmt.Errorf("%s: %s", of.Host, why)
	}
	return l, nil
}

// logLines of each component are gathered.
const logLines = 3000

// Logs gathers what all components of a host said.
func (s *Session) Logs(ctx context.Context, host string) ([]container.NamedLog, error) {
	client, err := s.fleet.connected(ctx, host)
	if err != nil {
		return nil, err
	}
	report := container.LogsReport{Lines: logLines}
	report.Units = append(slices.Sorted(maps.Values(unitsOf(s.o.Cluster))), packagedChrony)
	found, err := client.Look(ctx, []resource.Report{report})
	if err != nil {
		return nil, err
	}
	var list []container.NamedLog
	if why := found.Get(report.ID(), &list); why != "" {
		return nil, fmt.Errorf("%s: %s", host, why)
	}
	return list, nil
}
