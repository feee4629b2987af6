package runtime

import (
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// This file holds the code that an external Docker and an external CRI-O share. Kubewright checks them and loads
// images, but never installs, restarts or removes them.

func titleOf(runtime string) string {
	return map[string]string{v1alpha1.CRIO: "CRI-O", v1alpha1.Docker: "Docker"}[runtime]
}

// loginsAndDropIns returns the kubelet's registry credentials, and the user's drop-ins for a unit.
func loginsAndDropIns(c *cluster.Cluster, h v1alpha1.Host, unit string) []resource.Resource {
	list := kubeletLogins(c)
	for _, file := range component.DropIns(c, h, unit) {
		list = append(list, file)
	}
	return list
}

// externalCheck collects the findings about an external runtime.
type externalCheck struct {
	// service names both the runtime's unit and its section in the cluster file. inUse is the host's current runtime.
	name, service, inUse string
	findings             []plan.Finding
}

func (c *externalCheck) note(message, remedy string) {
	c.findings = append(c.findings, plan.Finding{Message: message, Remedy: remedy})
}

// unfit adds a reason why the runtime cannot run Pods. It does not block a host that already uses the runtime, so that
// the host can be repaired.
func (c *externalCheck) unfit(message, remedy string) {
	c.findings = append(c.findings,
		plan.Finding{Severity: plan.ErrorIf(c.inUse != c.name), Message: message, Remedy: remedy})
}

// responds reports whether the external runtime has reported its settings, and adds a finding otherwise. bundled is
// true if the host has a runtime from the bundle instead, and connectError is the reason why an installed runtime did
// not respond, if any.
func (c *externalCheck) responds(bundled, installed bool, connectError string) bool {
	switch field, title := "runtime."+c.service+".external", titleOf(c.name); {
	case bundled:
		c.findings = append(c.findings, plan.Finding{Severity: plan.Error,
			Message: field + " is true, but the host has Docker or CRI-O from the bundle",
			Remedy:  "Remove the host from the cluster, install " + title + ", and add it again"})
	case !installed:
		c.unfit(field+" is true, but the host has no "+c.service+".service", "Install "+title+", or remove "+field)
	case connectError != "":
		c.unfit("the host's "+title+" is not responding: "+connectError,
			`Run "systemctl enable --now `+c.service+`" on the host`)
	default:
		return true
	}
	return false
}

func (c *externalCheck) cgroupDriver(driver, remedy string) {
	if driver != "systemd" {
		c.unfit("the host's "+titleOf(c.name)+" uses the cgroup driver "+driver+", but the kubelet needs systemd",
			remedy)
	}
}

// ignoredSettings returns a warning about the settings that have no effect on an external runtime with the given data
// directory, because Kubewright does not write its configuration.
func ignoredSettings(c *cluster.Cluster, h v1alpha1.Host, root string) []plan.Finding {
	r := c.RuntimeOf(h)
	// A setting counts only if it differs from its default: the two directories below, and 3 concurrent downloads.
	ignored := map[string]bool{
		"runtime.root":                     r.Root != root && r.Root != "/var/lib/docker" && r.Root != "/var/lib/crio",
		"runtime.maxConcurrentDownloads":   r.MaxConcurrentDownloads != 3,
		"runtime.proxy":                    r.Proxy.URL != "",
		"the binaries of runtime.handlers": len(r.Handlers) > 0,
	}
	for _, name := range []string{"containerLogMaxSize", "containerLogMaxFiles"} {
		ignored["kubelet.config."+name] = r.Name == v1alpha1.Docker && c.KubeletOf(h).Config[name] != nil
	}

	for _, registry := range c.Registries {
		ignored["mirrors for "+registry.Host] = len(registry.Mirrors) > 0
		ignored["the CA for "+registry.Host] = len(registry.CAs) > 0 || registry.HostCAs != ""
		ignored["insecure for "+registry.Host] = registry.Insecure
	}

	maps.DeleteFunc(ignored, func(_ string, set bool) bool { return !set })
	if len(ignored) == 0 {
		return nil
	}
	return []plan.Finding{{Remedy: "Configure them in " + titleOf(r.Name) + " yourself", Standing: plan.StandingNew,
		Message: "these settings have no effect on the host's own " + titleOf(r.Name) + ": " +
			strings.Join(slices.Sorted(maps.Keys(ignored)), ", ")}}
}
