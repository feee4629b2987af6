// Package hostprep plans the preparation of hosts: hostname, /etc/hosts, packages, swap, kernel modules and parameters,
// limits, SELinux, firewall, time zone, journal and user-supplied files. It derives steps from the cluster model and
// host facts and performs no I/O. About time synchronization, container runtimes and Kubernetes it knows only which
// packages, ports and parameters they need.
package hostprep

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Step is the name of the step on each host.
const Step = "host preparation"

// Steps returns a step for each reachable host, and the findings of the preflight checks.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	problems := problems(in)
	controlPlanes := in.Cluster.With(v1alpha1.ControlPlane)
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}

		s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step},
			Disruption: plan.Disruption{Rollout: in.Rollout(h)}}
		for _, part := range [][]resource.Resource{
			hostNames(in.Cluster, h, f, controlPlanes),
			resolvConf(in.Cluster, h, f.DNS),
			execMounts(f),
			firewallRules(in, h, f), // before the tools and packages, which hosts fetch from each other
			tools(in, h),
			packages(in, h, f),
			swap(in.Cluster.PreparationOf(h)),
			modules(in.Cluster, h, f), // before the sysctls that they provide
			sysctls(in.Cluster, h, f),
			sysctlConf(in.Cluster, h, f),
			limits(in.Cluster.PreparationOf(h), f), // after fs.nr_open, which caps the open files limit
			selinux(in, h, f),
			forwarding(in, h, f), // after the ports, which are permanent by then and survive a reload of firewalld
			networkManager(in.Cluster, h, f),
			timeZone(in.Cluster.PreparationOf(h), f),
			journal(in.Cluster.PreparationOf(h)),
		} {
			s.Resources = append(s.Resources, part...)
		}

		usersFiles, conflicts := usersFiles(in, h, s.Resources)
		s.Resources = append(s.Resources, usersFiles...)
		problems = append(problems, conflicts...)
		s.Requires = in.First(h.Name)
		s.Provides = []plan.Goal{component.Prepared(h.Name)}
		steps = append(steps, s)
	}
	return steps, problems
}

// hostNames returns the resources for the hostname and for the /etc/hosts entries that must resolve without DNS.
func hostNames(c *cluster.Cluster, h v1alpha1.Host, f facts.Host, known []v1alpha1.Host) []resource.Resource {
	var list []resource.Resource
	if *c.PreparationOf(h).Hostname {
		list = append(list, kernel.Hostname{Name: h.Name})
	}
	// The aliases come last, so that a reverse lookup of a node's address still returns the node's name.
	block := files.Block{Name: "cluster", Text: etcHosts(c, h, known) + aliasLines(c.PreparationOf(h).HostAliases)}
	return append(list, files.HostsBlocks(block, f.HostsTemplate)...)
}

// aliasLines returns the /etc/hosts lines for the cluster file's host aliases.
func aliasLines(aliases []v1alpha1.HostAlias) string {
	var text strings.Builder
	for _, a := range aliases {
		fmt.Fprintf(&text, "%s %s\n", a.IP, strings.Join(a.Hostnames, " "))
	}
	return text.String()
}

// etcHosts returns the /etc/hosts lines for the host itself, the control plane nodes and the endpoint. It never lists
// all hosts, so that adding or removing a worker does not change other hosts. The endpoint comes last, so that a
// reverse lookup of a control plane node's address returns the node's name. On hosts that use a load balancer, that
// component adds the endpoint once the API is reachable through it.
func etcHosts(c *cluster.Cluster, h v1alpha1.Host, listedHosts []v1alpha1.Host) string {
	if !slices.ContainsFunc(listedHosts, func(listed v1alpha1.Host) bool { return listed.Name == h.Name }) {
		listedHosts = slices.Concat([]v1alpha1.Host{h}, listedHosts)
	}
	var text strings.Builder
	for _, listed := range listedHosts {
		for _, a := range listed.InternalAddresses {
			fmt.Fprintf(&text, "%s %s\n", a, listed.Name)
		}
	}

	if !c.UsesLoadBalancer(h) {
		for _, a := range c.EndpointAddresses(h) {
			fmt.Fprintf(&text, "%s %s\n", a, c.Endpoint.Name)
		}
	}
	return text.String()
}

// swap returns the resources that turn swap off, now and at boot, unless the cluster file allows swap.
func swap(p v1alpha1.HostPreparation) []resource.Resource {
	if *p.Swap {
		return nil
	}
	return []resource.Resource{kernel.FstabSwap{}, kernel.Swap{}}
}

// timeZone returns the resources that set the time zone, if the cluster file specifies one. Debian's tools also read
// /etc/timezone.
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

// journal returns the resources that make the journal persistent across reboots and limit its size. logrotate is not
// needed: journald rotates the journal, the kubelet rotates container logs, and nothing else that Kubewright installs
// writes log files.
func journal(p v1alpha1.HostPreparation) []resource.Resource {
	const dir = "/var/log/journal"
	text := header("hostPreparation.journalSize") + "[Journal]\nStorage=persistent\n"
	if p.JournalSize != string(v1alpha1.Leave) {
		text += "SystemMaxUse=" + p.JournalSize + "\n"
	}
	settings := files.NewFile("/etc/systemd/journald.conf.d/90-kubewright.conf", text)
	return []resource.Resource{
		files.Directory{Path: dir, Mode: 0o755 | fs.ModeSetgid, Group: "systemd-journal", Purge: true},
		settings,
		systemd.Unit{Name: "systemd-journald.service", Active: true, Enabled: true,
			RestartOn: []resource.ID{settings.ID()}},
	}
}

// header returns the first line of a file that Kubewright manages.
func header(field string) string {
	return files.Header + ": change " + field +
		" in the cluster file.\n"
}

// usersFiles returns the user-supplied files for h, and a blocking finding for each one whose path Kubewright manages
// itself.
func usersFiles(in component.Context, h v1alpha1.Host,
	managed []resource.Resource) ([]resource.Resource, []plan.Finding) {
	c := in.Cluster
	managedPaths := map[string]bool{}
	for _, r := range managed {
		managedPaths[managedPath(r)] = true
	}

	controlPlaneFiles := component.ControlPlaneFiles(in, h)
	var list []resource.Resource
	var conflicts []plan.Finding
	for _, f := range c.Files {
		file, wanted := component.UsersFile(f, h)
		// Later steps write the drop-ins and the files of the control plane.
		if !wanted || component.IsDropIn(c, h, f.Path) ||
			slices.ContainsFunc(controlPlaneFiles, func(l files.File) bool { return l.Path == f.Path }) {
			continue
		}
		if managedPaths[f.Path] {
			conflicts = append(conflicts,
				plan.Finding{Host: h.Name, Severity: plan.Error, Message: "the cluster file copies " +
					f.Source + " to " + f.Path + ", a path that Kubewright manages",
					Remedy: "Remove the entry from files, and use the settings in hostPreparation instead"})
			continue
		}
		list = append(list, file)
	}
	return list, conflicts
}

// managedPath returns the path that a resource manages, or "" if it has none.
func managedPath(r resource.Resource) string {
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
