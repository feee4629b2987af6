// Package mounts prevents a cluster from using a directory whose disk is not mounted. It blocks hosts with a missing
// mount, and makes services depend on the mounts that hold their data. It performs no I/O.
package mounts

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/mount"
)

// Step is the name of the step on each host.
const Step = "mounts"

// Component returns the component that checks mounts as part of host preparation.
func Component() component.Component {
	return component.Component{Name: "mounts", Steps: Steps, PreparesHosts: true}
}

// Steps returns a step for each reachable host with state directories, and a blocking finding for each missing mount.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	var problems []plan.Finding
	for _, h := range in.Reachable(in.Cluster.Hosts) {
		f := in.Hosts[h.Name]
		dirs := directories(in.Cluster, h, f)
		problems = append(problems, findings(h.Name, f.Mounts, blockingHost(dirs))...)

		// The step checks the mounts again on the host, and makes the units that use the directories depend on them.
		list := append(checks(dirs, f.Mounts), dropIns(dirs, f.Mounts)...)
		if len(list) > 0 {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step}, Resources: list,
				Disruption: plan.Disruption{Rollout: in.Rollout(h)},
				Order:      plan.Order{Requires: in.First(h.Name), Provides: []plan.Goal{component.Prepared(h.Name)}}})
		}
	}

	for _, l := range in.Leaving {
		if l.Host != nil { // a reachable host is reset, which would miss the data on an unmounted disk
			problems = append(problems, Blockers(in.Cluster, l.Name, *l.Host)...)
		}
	}
	return steps, append(problems, bootstrapBlockers(in)...)
}

// checks returns resources that repeat the mount check on the host, where symbolic links can be resolved for
// directories that are new in the cluster file. It omits directories that a finding already reports.
func checks(dirs []directory, all facts.Mounts) []resource.Resource {
	var list []resource.Resource
	for _, d := range blockingHost(dirs) {
		if !all.Unmounted(d.path) {
			list = append(list, mount.Required{Dir: d.path})
		}
	}
	return list
}

// Blockers returns a finding for each missing mount of etcd, the runtime or the kubelet on a host. A missing mount of
// backups or of the registry blocks only that step.
func Blockers(c *cluster.Cluster, host string, f facts.Host) []plan.Finding {
	h := v1alpha1.Host{Name: host}
	if inFile := c.Host(host); inFile != nil {
		h = *inFile
	}
	return findings(host, f.Mounts, blockingHost(directories(c, h, f)))
}

// blockingHost returns the directories whose missing mount blocks all changes to the host.
func blockingHost(dirs []directory) []directory {
	return slices.DeleteFunc(slices.Clone(dirs), func(d directory) bool { return d.blocksOnlyItsStep })
}

// Findings returns a finding for each missing mount of any state directory on the given hosts.
func Findings(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	var list []plan.Finding
	for _, h := range c.Hosts {
		list = append(list, findings(h.Name, hosts[h.Name].Mounts, directories(c, h, hosts[h.Name]))...)
	}
	return list
}

// EtcdBlockers returns a finding for each missing mount of an etcd cluster's data directory, on hosts that run or
// should run a member.
func EtcdBlockers(e cluster.EtcdCluster, hosts map[string]facts.Host) []plan.Finding {
	var list []plan.Finding
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		f := hosts[name]
		dir := f.Kubernetes.EtcdOf(e.Name).DataDir
		if dir == "" && e.HasHost(name) {
			dir = e.DataDir
		}
		if dir != "" {
			list = append(list, findings(name, f.Mounts, []directory{{path: dir, data: "the data of " + e.Name}})...)
		}
	}
	return list
}

// bootstrapBlockers blocks the whole plan if etcd would be bootstrapped while a member's disk is missing: that disk may
// hold an existing cluster.
func bootstrapBlockers(in component.Context) []plan.Finding {
	if in.Running {
		return nil
	}
	missing := EtcdBlockers(in.Cluster.MainEtcd(), in.Hosts)
	if len(missing) == 0 {
		return nil
	}
	return []plan.Finding{{Severity: plan.Error, Reason: condition.DiskNotMounted, Remedy: "Mount the disk first",
		Message: "cannot bootstrap etcd: the unmounted disk of " + missing[0].Host + " may hold an existing cluster"}}
}

// findings returns one blocking finding for each missing mount of dirs, even if several directories share the mount.
func findings(host string, hostMounts facts.Mounts, dirs []directory) []plan.Finding {
	var list []plan.Finding
	reported := map[string]bool{}
	for _, d := range dirs {
		for _, m := range hostMounts.Missing(d.path) {
			if !reported[m.Point] {
				reported[m.Point] = true
				reason := condition.DiskNotMounted
				if d.blocksOnlyItsStep {
					reason = condition.StoreNotMounted
				}
				list = append(list, plan.Finding{Host: host, Severity: plan.Error, Reason: reason, Subject: m.Point,
					Message: mount.Problem(m, d.data+" ("+d.path+")"), Remedy: mount.Remedy(m)})
			}
		}
	}
	return list
}
