package status

import (
	"path"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// probeRemedy returns the remedy for the first of the probes that fails on a host, or "" if all pass. It comes from the
// escalation that apply uses.
func (v *statusData) probeRemedy(host string, probes ...resource.Probe) string {
	for _, p := range probes {
		if why := v.unhealthy[host][p.ID().String()]; why.Failed() {
			return p.Escalation(why).Remedy()
		}
	}
	return ""
}

// staticPods returns the static Pods of a host, or none if they are unknown. Other findings report that error.
func (v *statusData) staticPods(host string) []staticpod.Found {
	var pods []staticpod.Found
	_ = v.found[host].Get(staticpod.Report{}, &pods)
	return pods
}

// optionsOfManifest returns the options of the program whose manifest on h has the given file name, or nil if
// Kubewright does not write that file.
func (v *statusData) optionsOfManifest(h v1alpha1.Host, file string) *component.Options {
	for _, etcd := range v.cluster.EtcdClusters() {
		if etcd.HasHost(h.Name) && file == etcd.Name+".yaml" {
			return new(component.OptionsOf(v.cluster, "etcd"))
		}
	}
	for _, program := range component.ControlPlanePods() {
		if slices.Contains(h.Roles, v1alpha1.ControlPlane) && file == program+".yaml" {
			return new(component.OptionsOf(v.cluster, program))
		}
	}
	return nil
}

// podRemedy returns the remedy for an unhealthy etcd member or control plane component. It looks for the cause in this
// order: a missing or invalid manifest, an unhealthy static Pod, a failing probe.
func (v *statusData) podRemedy(host, name string) string {
	logHint := `"kubewright logs ` + host + " " + name + `" shows the log`
	if v.program(host, name).Reason == condition.NotFound {
		return applyRepairs
	}

	for _, p := range v.staticPods(host) {
		options := v.optionsOfManifest(*v.cluster.Host(host), p.File)
		writtenByKubewright := options != nil
		invalidOwnManifest := p.None && writtenByKubewright // None is true if the file does not define a Pod
		if p.Name == name && invalidOwnManifest {
			return `Run "kubewright apply" to write ` + path.Join(staticpod.Dir, p.File) + " again. Instead of " +
				"editing it, " + options.WhereToSet()
		}
		if p.Name == name && !p.Copy && p.Unhealthy.Failed() {
			return staticpod.Runs{Name: name}.Escalation(p.Unhealthy).Remedy() + "; " + logHint
		}
	}

	_, probes := v.all.Health(v.cluster, *v.cluster.Host(host))
	for _, p := range probes {
		if remedy := v.probeRemedy(host, p); p.ID().Name == name && remedy != "" {
			return remedy + "; " + logHint
		}
	}
	return resource.Escalation{Advice: component.UnhealthyPodAdvice, SeePlan: true}.Remedy() + "; " + logHint
}

// hostRemedy returns the remedy for a failing probe on a host that can make its node unhealthy, or "" if there is none.
func (v *statusData) hostRemedy(h v1alpha1.Host) string {
	_, probes := v.all.Health(v.cluster, h)
	return v.probeRemedy(h.Name, slices.DeleteFunc(probes, func(p resource.Probe) bool {
		_, timer := p.(systemd.Activates)
		return timer || slices.Contains(component.ControlPlanePods(), p.ID().Name)
	})...)
}

// addAuditFindings warns of each API server whose audit log is no longer written.
func (c *checker) addAuditFindings() {
	for _, h := range c.cluster.CoreHosts() {
		for _, p := range c.staticPods(h.Name) {
			if p.LostLog != "" {
				c.warn(condition.AuditLogLost, h.Name, p.Name+": "+p.LostLog,
					`Run "kubewright apply" to restart `+p.Name+
						". It rotates the log itself, so exclude the file from logrotate and cleanup jobs")
			}
		}
	}
}
