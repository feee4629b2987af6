// Package timesync keeps clocks together by chrony: some hosts ask servers outside and serve time to the others, which
// ask them. It decides by the model and by what machines are, and does nothing itself. Certificates and leases of a
// cluster need clocks that agree within two seconds.
package timesync

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Step is the name of the step on each host.
const Step = "time synchronisation"

// Input is what steps are made of.
type Input struct {
	component.Context
	// Provided says whether a host gets the packages that it needs; where it does not, chrony has to be there. May be
	// nil: all do.
	Provided func(host string) bool
}

// chrony is the mode in which this package does something.
const chrony = "chrony"

// Steps are a step for each host that answered and whose clock may be set, and what is wrong with clocks.
func Steps(in Input) ([]plan.Step, []plan.Finding) {
	servers := Servers(in)
	var asked []plan.StepID // that others wait for
	for _, s := range servers {
		if _, answered := in.Hosts[s.Name]; answered {
			asked = append(asked, plan.StepID{Host: s.Name, Name: Step})
		}
	}
	serves := map[string]bool{}
	for _, s := range servers {
		serves[s.Name] = true
	}
	var steps []plan.Step
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered || !in.runs(f) {
			continue
		}
		d := daemonOf(in.Context, f)
		s := plan.Step{
			StepID:    plan.StepID{Host: h.Name, Name: Step},
			Resources: d.resources(configuration(in.Cluster.TimeSync, h, servers, serves[h.Name], d.drift)),
			Ensures:   []resource.Probe{d.right(serves[h.Name])},
			Needs:     []plan.Goal{component.Prepared(h.Name)},
		}
		if !serves[h.Name] && len(asked) > 0 {
			s.Requires = []plan.Condition{{Name: "a host serves time", Of: asked, AtLeast: 1}}
		}
		steps = append(steps, s)
	}
	return steps, Problems(in)
}

// runs says whether chrony is to run on a host that answered: where the clock may be set, and there is somebody to ask.
func (in *Input) runs(f facts.Host) bool {
	t := in.Cluster.TimeSync
	return t.Mode == chrony && f.SetClock && (len(t.Servers) > 0 || slices.ContainsFunc(in.Cluster.Hosts, in.isServer))
}

// Replaces are the packages that chrony may take the place of: Debian has at most one program that keeps the clock on a
// host.
func Replaces() map[string][]string {
	return map[string][]string{"chrony": {"systemd-timesyncd", "ntp", "ntpsec", "openntpd"}}
}

// Servers are the hosts that serve time to others: those of the cluster file; the control planes, if it names none, nor
// servers outside. A host whose clock may not be set cannot; of one that did not answer that is not known, and others
// are told to ask it.
func Servers(in Input) []v1alpha1.Host {
	return slices.DeleteFunc(slices.Clone(in.Cluster.Hosts), func(h v1alpha1.Host) bool { return !in.isServer(h) })
}

func (in *Input) isServer(h v1alpha1.Host) bool {
	t := &in.Cluster.TimeSync
	named := slices.Contains(t.ServerHosts, h.Name) ||
		len(t.ServerHosts)+len(t.Servers) == 0 && slices.Contains(h.Roles, v1alpha1.ControlPlane)
	if t.Mode != chrony || !named {
		return false
	}
	f, answered := in.Hosts[h.Name]
	return !answered || f.SetClock
}

// configuration is chrony.conf(5) of a host.
func configuration(t v1alpha1.TimeSync, h v1alpha1.Host, servers []v1alpha1.Host, serves bool, drift string) string {
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	line(
		"# Kubewright wrote this, and writes it again when it is changed here: change timeSync in the cluster file, " +
			"or put more into /etc/chrony/conf.d.")
	if serves || len(servers) == 0 {
		for _, s := range t.Servers {
			line("server %s iburst", s)
		}
	}
	for _, s := range servers {
		if s.Name != h.Name {
			// servers ask each other, too, so that they agree when nobody outside answers
			line("server %s iburst", address(s))
		}
	}
	if serves {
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
	line("driftfile %s", drift)
	line("confdir /etc/chrony/conf.d")
	return text.String()
}

// address that other hosts reach a host by.
func address(h v1alpha1.Host) string {
	if len(h.InternalAddresses) > 0 {
		return h.InternalAddresses[0]
	}
	return h.Address
}
