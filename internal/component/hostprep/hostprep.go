// Package hostprep makes a machine fit to carry a cluster: its name, what it knows of others, packages, swap, kernel
// modules and parameters, limits, SELinux, firewall, time zone, journal, and files of the user's. It decides by the
// model and by what machines are; it does nothing itself, and knows nothing of clocks, container runtimes and
// Kubernetes but which packages, ports and parameters they need.
package hostprep

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Step is the name of the step on each host.
const Step = "host preparation"

// Steps are a step for each host that answered, and what blocks them.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	problems := problems(in)
	controlPlanes := in.Cluster.With(v1alpha1.ControlPlane)
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}
		s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step}}
		for _, part := range [][]resource.Resource{
			name(in.Cluster, h, f, controlPlanes),
			resolvConf(in.Cluster, h, f.DNS),
			executable(f),
			tools(in),
			packages(in, h, f),
			swap(in.Cluster.HostPreparation),
			modules(in.Cluster, h, f), // before the parameters that they bring
			sysctls(in.Cluster, h),
			sysctlConf(in.Cluster, h, f.SysctlConf),
			limits(in.Cluster.HostPreparation, f), // after fs.nr_open, above which none can be set
			security(in, h, f),
			timeZone(in.Cluster.HostPreparation, f),
			journal(in.Cluster.HostPreparation),
		} {
			s.Resources = append(s.Resources, part...)
		}
		usersFiles, wrong := usersFiles(in, h, s.Resources)
		s.Resources = append(s.Resources, usersFiles...)
		problems = append(problems, wrong...)
		s.Requires, s.Provides = in.First(h.Name), []plan.Goal{component.Prepared(h.Name)}
		steps = append(steps, s)
	}
	return steps, problems
}

// name is what the host is called, and what it calls those that it has to find without a name server.
func name(c *cluster.Cluster, h v1alpha1.Host, f facts.Host, known []v1alpha1.Host) []resource.Resource {
	var list []resource.Resource
	if *c.HostPreparation.Hostname {
		list = append(list, kernel.Hostname{Name: h.Name})
	}
	return append(list, files.HostsBlocks(files.Block{Name: "cluster", Text: etcHosts(c, h, known)},
		f.HostsTemplate)...)
}

// etcHosts are lines of /etc/hosts: the host itself, those that all have to know, control planes, and the endpoint.
// Never all hosts: one that comes or goes must not touch the others. The endpoint comes last, so that the name of a
// control plane's address is its own. On hosts that are led to others it is for their load balancer to say, once there
// is a way.
func etcHosts(c *cluster.Cluster, h v1alpha1.Host, known []v1alpha1.Host) string {
	if !slices.ContainsFunc(known, func(k v1alpha1.Host) bool { return k.Name == h.Name }) {
		known = slices.Concat([]v1alpha1.Host{h}, known)
	}
	var text strings.Builder
	for _, k := range known {
		for _, a := range k.InternalAddresses {
			fmt.Fprintf(&text, "%s %s\n", a, k.Name)
		}
	}
	if !c.UsesLoadBalancer(h) {
		for _, a := range c.EndpointAddresses(h) {
			fmt.Fprintf(&text, "%s %s\n", a, c.Endpoint.Name)
		}
	}
	return text.String()
}

// swap is off, now and after restarts, unless the cluster file lets it stay.
func swap(p v1alpha1.HostPreparation) []resource.Resource {
	if *p.Swap {
		return nil
	}
	return []resource.Resource{kernel.FstabSwap{}, kernel.Swap{}}
}

// timeZone is set if the cluster file names one. Debian's own programs read its name beside the link.
func timeZone(p v1alpha1.HostPreparation, f facts.Host) []resource.Resource {
	if p.TimeZone == "" {
		return nil
	}
	list := []resource.Resource{files.Link{Path: "/etc/localtime", Target: "/usr/share/zoneinfo/" + p.TimeZone,
		MustExist: true}}
	if f.Packages == "apt" {
		list = append(list, files.NewFile("/etc/timezone", p.TimeZone+"\n"))
	}
	return list
}

// journal is kept over restarts, so that what happened at night can be understood in the morning, and bounded. It is
// rotated by journald, logs of containers are by the kubelet; nothing that Kubewright installs writes logs of its own,
// so there is nothing for logrotate.
func journal(p v1alpha1.HostPreparation) []resource.Resource {
	const dir = "/var/log/journal"
	settings := files.NewFile("/etc/systemd/journald.conf.d/90-kubewright.conf", header("hostPreparation.journalSize")+
		"[Journal]\nStorage=persistent\nSystemMaxUse="+p.JournalSize+"\n")
	return []resource.Resource{
		files.Directory{Path: dir, Mode: 0o755 | fs.ModeSetgid, Group: "systemd-journal", Purge: true},
		settings,
		systemd.Unit{Name: "systemd-journald.service", Active: true, Enabled: true,
			RestartOn: []resource.ID{settings.ID()}},
	}
}

// header begins a file that belongs to Kubewright.
func header(field string) string {
	return "# Kubewright wrote this, and writes it again when it is changed here: change " + field +
		" in the cluster file.\n"
}

// usersFiles are the user's, for hosts with some roles. What Kubewright itself puts somewhere cannot be the user's.
func usersFiles(in component.Context, h v1alpha1.Host, ours []resource.Resource) ([]resource.Resource, []plan.Finding) {
	c, taken := in.Cluster, map[string]bool{}
	for _, r := range ours {
		taken[placeOf(r)] = true
	}
	later := in.ControlPlaneFiles(h)
	var list []resource.Resource
	var wrong []plan.Finding
	for _, f := range c.Files {
		file, wanted := component.UsersFile(f, h)
		if !wanted || component.IsDropIn(c, h, f.Path) ||
			slices.ContainsFunc(later, func(l files.File) bool { return l.Path == f.Path }) {
			continue
		}
		if taken[f.Path] {
			wrong = append(wrong, plan.Finding{Host: h.Name, Blocks: true, Message: "the cluster file puts " +
				f.Source + " at " + f.Path + ", which Kubewright writes itself",
				Remedy: "Take it out of files; hostPreparation says what can be set there"})
			continue
		}
		list = append(list, file)
	}
	return list, wrong
}

// placeOf is the path that a resource is about; empty if it is not about one.
func placeOf(r resource.Resource) string {
	switch r := r.(type) {
	case files.File:
		return r.Path
	case kernel.SysctlFile:
		return r.Path
	case files.Block:
		return r.Path
	case files.Link:
		return r.Path
	case files.Directory:
		return r.Path
	case kernel.Hostname:
		return "/etc/hostname"
	case kernel.FstabSwap:
		return "/etc/fstab"
	case kernel.SELinux:
		return "/etc/selinux/config"
	}
	return ""
}
