package hostprep

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

const (
	ipForward = "net.ipv4.ip_forward"
	// allForwarding is another name of ipForward: writing either one changes both.
	allForwarding = "net.ipv4.conf.all.forwarding"
)

// Overrides warns about each line of the host's own configuration that undoes a kernel parameter or a module that the
// cluster needs, now or later.
func Overrides(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	var list []plan.Finding
	for _, q := range wanted(c, h, f) {
		list = append(list, q.overrides(c, h, f)...)
	}
	list = append(list, disabledModules(c, h, f)...)
	for i := range list {
		list[i].Reason = condition.KernelOverridden
		list[i].Host = h.Name
	}
	return list
}

// ForwardingOff returns an error finding if a node does not forward packets of an IP family that its Pods use.
func ForwardingOff(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) (finding plan.Finding, off bool) {
	disabled := map[string]bool{
		ipForward:      c.PodsUseIPv4() && f.KernelConfig.NoForwarding,
		ipv6Forwarding: c.PodsUseIPv6() && f.KernelConfig.NoIPv6Forwarding,
	}
	if (!disabled[ipForward] && !disabled[ipv6Forwarding]) || f.Identity.Cluster == "" || !c.IsNode(h) {
		return finding, false // forwarding is on, or the host is not a node of the cluster yet
	}

	params := wanted(c, h, f)
	i := slices.IndexFunc(params, func(q parameter) bool { return disabled[q.name] && q.value == "1" })
	if i < 0 {
		return finding, false // the cluster file overrides the parameter
	}
	finding = plan.Finding{Severity: plan.Error, Reason: condition.ForwardingOff, Host: h.Name,
		Message: "IP forwarding is off (" + params[i].name + " = 0), so Pods on this node are cut off from other nodes",
		Remedy:  "Run \"kubewright apply\" to turn it on"}
	if culprits := params[i].overrides(c, h, f); len(culprits) > 0 {
		finding.Message += "; " + culprits[0].Message
		finding.Remedy = "Remove that line, and run \"kubewright apply\" to turn forwarding on"
	}
	return finding, true
}

// overrides returns a finding for each of the host's own configuration files that gives the kernel parameter q a wrong
// value: the files in sysctl.d, /etc/sysctl.conf, and the sysctl file of ufw.
func (q parameter) overrides(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	config := f.KernelConfig
	var list []plan.Finding
	removeAdvice := fmt.Sprintf("Remove the line, or set hostPreparation.sysctls: {%s: VALUE} if it is intended",
		q.name)
	add := func(file facts.ConfigFile, s facts.Setting, when, remedy string) {
		neededValue := q.value
		if q.limit {
			neededValue = "at least " + neededValue
		}
		if s.Name != q.name { // the line sets q through a glob pattern or an alias
			neededValue += " for " + q.name
		}
		list = append(list, plan.Finding{Remedy: remedy, Message: fmt.Sprintf(
			"%s:%d sets %s = %s %s, but the cluster needs %s", file.Path, s.Line, s.Name, s.Value, when, neededValue)})
	}

	if file, s, set := q.atBoot(config.SysctlD); set && !q.accepts(s.Value) {
		add(file, s, "at every boot and on \"sysctl --system\"", removeAdvice)
	}
	if s, set := q.lastIn(config.SysctlConf.Settings); set && !s.Managed && !q.accepts(s.Value) {
		remedy := removeAdvice
		if !copiesSysctlConf(c, h) { // Kubewright appends nothing to a sysctl.conf that the cluster file supplies
			remedy += ". Until then, \"kubewright apply\" appends a line that takes precedence"
		}
		add(config.SysctlConf, s, "on \"sysctl -p\" and \"sysctl --system\"", remedy)
	}

	if s, set := q.lastIn(config.UFW.Settings); set && !q.accepts(s.Value) {
		add(config.UFW, s, "whenever ufw starts or reloads", removeAdvice)
	}

	// Look for the origin of a wrong current value only if nothing above explains it, the host has been prepared, and
	// the parameter is required.
	isNewHost := f.Identity.Cluster == ""
	isOptional := q.harmless != ""
	if len(list) > 0 || isNewHost || isOptional {
		return list
	}

	// A file with a lower precedence still takes effect if it is loaded alone, with "sysctl -p FILE".
	for _, file := range config.SysctlD {
		if s, set := q.lastIn(file.Settings); set && s.Current && !q.accepts(s.Value) {
			add(file, s, "(the current value)", removeAdvice+". \"kubewright apply\" corrects the current value")
		}
	}
	return list
}

// atBoot returns the last line that sets q after Kubewright's own file in sysctl.d.
func (q parameter) atBoot(configFiles []facts.ConfigFile) (file facts.ConfigFile, line facts.Setting, set bool) {
	// A glob pattern does not set a parameter that any file names explicitly, so collect the explicit names of q.
	// Kubewright's file always names q. Other files may name allForwarding, which is an alias of ipForward.
	explicit := []facts.Setting{{Name: q.name}}
	for _, f := range configFiles {
		for _, s := range f.Settings {
			if q.name == ipForward && s.Name == allForwarding {
				explicit = append(explicit, s)
			}
		}
	}

	for _, f := range configFiles {
		if path.Base(f.Path) < path.Base(facts.SysctlFilePath) {
			continue // files are applied in order of name, so Kubewright's file overrides this one
		}
		for _, s := range f.Settings {
			if q.setBy(s, explicit) {
				file = f
				line = s
				set = true
			}
		}
	}
	return file, line, set
}

// lastIn returns the line that determines q if one file is loaded alone.
func (q parameter) lastIn(settings []facts.Setting) (line facts.Setting, set bool) {
	for _, s := range slices.Backward(settings) {
		if q.setBy(s, settings) {
			return s, true
		}
	}
	return line, false
}

// setBy reports whether s sets q. A glob pattern skips the parameters that any of the other lines names explicitly.
func (q parameter) setBy(s facts.Setting, others []facts.Setting) bool {
	sets := func(name string) bool {
		return s.Name == name || (globMatches(s.Name, name) &&
			!slices.ContainsFunc(others, func(o facts.Setting) bool { return o.Name == name }))
	}
	return s.Value != "" && (sets(q.name) || (q.name == ipForward && sets(allForwarding)))
}

// globMatches reports whether pattern is a glob(7) pattern that matches a parameter. Both use dot notation.
func globMatches(pattern, name string) bool {
	if !strings.ContainsAny(pattern, "*?[") {
		return false
	}
	toPath := strings.NewReplacer(".", "/", "/", ".", "[!", "[^")
	matches, _ := path.Match(toPath.Replace(pattern), toPath.Replace(name)) // a malformed pattern matches nothing
	return matches
}

// accepts reports whether value is good enough for q.
func (q parameter) accepts(value string) bool {
	return kernel.Sysctl{Value: q.value, AtLeast: q.limit}.SatisfiedBy(value)
}

// disabledModules warns about the lines that disable a module that the cluster needs. "modprobe NAME" ignores a
// blacklist, but systemd-modules-load obeys it, so the problem often appears only after the next boot.
func disabledModules(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if !f.LoadModules || len(f.KernelConfig.DisabledModules) == 0 {
		return nil
	}
	needed := map[string]bool{}
	for _, r := range modules(c, h, f) {
		if m, ok := r.(kernel.Module); ok && m.Optional != onlyForIPVS { // skip the optional IPVS modules
			needed[strings.ReplaceAll(m.Name, "-", "_")] = true // modprobe treats "-" and "_" alike
		}
	}

	var list []plan.Finding
	for _, file := range f.KernelConfig.DisabledModules {
		for _, s := range file.Settings {
			if !needed[s.Name] {
				continue
			}
			remedy := "Remove the line, or the module will be missing after the next boot"
			if file.Path == "/proc/cmdline" {
				remedy = "Remove the module from the kernel command line in the boot loader's configuration, and reboot"
			}
			list = append(list, plan.Finding{Remedy: remedy, Message: fmt.Sprintf(
				"%s:%d disables the kernel module %s (%s), which the cluster needs",
				file.Path, s.Line, s.Name, s.Value)})
		}
	}
	return list
}
