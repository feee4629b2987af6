// Package timesync plans time synchronization with chrony. Some hosts follow external servers and serve time to the
// other hosts. A cluster's certificates and leases need clocks that agree within two seconds. The package derives steps
// from the cluster model and host facts, and performs no I/O.
package timesync

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Step is the name of the step on each host.
const Step = "time synchronisation"

// Input holds the data from which the steps are built.
type Input struct {
	component.Context
	// Provided reports whether Kubewright can install packages on a host. If it cannot, chrony must already be
	// installed. A nil Provided means true for all hosts.
	Provided func(host string) bool
}

// chrony is the only mode in which this package changes hosts.
const chrony = "chrony"

// Steps returns a step for each reachable host that should run chrony, and findings about the clocks.
func Steps(in Input) ([]plan.Step, []plan.Finding) {
	servers := Servers(in)
	var serverSteps []plan.StepID // the time servers' steps, which other hosts wait for
	for _, s := range servers {
		if _, answered := in.Hosts[s.Name]; answered {
			serverSteps = append(serverSteps, plan.StepID{Host: s.Name, Name: Step})
		}
	}

	isServer := map[string]bool{}
	for _, s := range servers {
		isServer[s.Name] = true
	}

	var steps []plan.Step
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered || !in.runs(f) {
			continue
		}
		hostDaemon := daemonOf(in.Context, h, f)
		s := plan.Step{
			StepID:     plan.StepID{Host: h.Name, Name: Step},
			Disruption: plan.Disruption{Rollout: in.Rollout(h)},
			Resources: hostDaemon.resources(configuration(in.Cluster.TimeSync, h, servers, isServer[h.Name],
				hostDaemon.drift)),
			Health: plan.Health{Ensures: []resource.Probe{hostDaemon.syncProbe(isServer[h.Name])}},
			Order:  plan.Order{Needs: []plan.Goal{component.Prepared(h.Name)}},
		}

		if !isServer[h.Name] && len(serverSteps) > 0 {
			s.Requires = []plan.Prerequisite{{Name: "a host serves time", Of: serverSteps, AtLeast: 1}}
		}
		steps = append(steps, s)
	}
	return steps, Problems(in)
}

// runs reports whether a reachable host should run chrony: its clock can be set, and a time server is available.
func (in *Input) runs(f facts.Host) bool {
	t := in.Cluster.TimeSync
	return t.Mode == chrony && f.SetClock && (len(t.Servers) > 0 || slices.ContainsFunc(in.Cluster.Hosts, in.isServer))
}

// Replaces returns the packages that chrony may replace. Debian allows only one time daemon per host.
func Replaces() map[string][]string {
	return map[string][]string{"chrony": {"systemd-timesyncd", "ntp", "ntpsec", "openntpd"}}
}

// Servers returns the hosts that serve time to the others. These are timeSync.serverHosts, or the control plane nodes
// if neither serverHosts nor external servers are set. Hosts whose clocks cannot be set are excluded. Unreachable hosts
// are included, because that is unknown for them.
func Servers(in Input) []v1alpha1.Host {
	return slices.DeleteFunc(slices.Clone(in.Cluster.Hosts), func(h v1alpha1.Host) bool { return !in.isServer(h) })
}

func (in *Input) isServer(h v1alpha1.Host) bool {
	t := &in.Cluster.TimeSync
	named := slices.Contains(t.ServerHosts, h.Name) ||
		(len(t.ServerHosts)+len(t.Servers) == 0 && slices.Contains(h.Roles, v1alpha1.ControlPlane))
	if t.Mode != chrony || !named {
		return false
	}
	f, answered := in.Hosts[h.Name]
	return !answered || f.SetClock
}

// configuration returns the chrony.conf(5) for a host. Time servers follow the external servers, and other hosts follow
// the time servers if there are any. isServer is true if h is one of servers, and driftFile is the path of chrony's
// drift file.
func configuration(t v1alpha1.TimeSync, h v1alpha1.Host, servers []v1alpha1.Host, isServer bool,
	driftFile string) string {
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	line(files.Header + ": change timeSync in the cluster file, " +
		"or put more into /etc/chrony/conf.d.")
	if isServer || len(servers) == 0 {
		for _, s := range t.Servers {
			line("server %s iburst", s)
		}
	}

	for _, s := range servers {
		if s.Name != h.Name {
			// Time servers also poll each other, so that they agree when no external server is reachable.
			line("server %s iburst", address(s))
		}
	}

	if isServer {
		line(
			"# Hosts may ask it. When nobody outside answers, one of the hosts that serve time is right, and the " +
				"others follow it.")
		line("allow")
		line("local stratum 10 orphan")
	}

	line(
		"# A clock that is off by more than a second is set at any time: virtual machines that were stopped have to " +
			"be right soon after.")
	line("makestep 1 -1")
	line("rtcsync")
	line("driftfile %s", driftFile)
	line("confdir /etc/chrony/conf.d")
	return text.String()
}

// address returns the address at which other hosts reach h.
func address(h v1alpha1.Host) string {
	if len(h.InternalAddresses) > 0 {
		return h.InternalAddresses[0]
	}
	return h.Address
}
