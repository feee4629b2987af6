package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/component/registry"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// CheckSettingsOnUpgradePath checks the cluster file's settings against every Kubernetes version that an upgrade passes
// through, starting with the target version. It also warns about those versions that are untested.
func (state State) CheckSettingsOnUpgradePath(c component.Context, wanted *bundle.Bundle) []plan.Finding {
	findings := settings(c, withSettings(c, bundle.NewSet(wanted, state.Bundles...)))
	intermediate, _ := state.intermediateBundles(wanted) // State.Stage reports missing bundles
	for _, b := range append([]*bundle.Bundle{wanted}, intermediate...) {
		for _, warning := range b.UntestedWarnings() {
			findings = lists.AppendNew(findings, plan.Finding{Message: warning})
		}
		if b.Kubernetes != c.Bundle.Kubernetes { // the components check the current bundle themselves
			set := bundle.NewSet(b)
			findings = slices.Concat(findings, network.Lacking(c.Cluster, set), runtime.Lacking(c.Cluster, set),
				registry.Lacking(c.Cluster, set), addons.Lacking(c.Cluster, set))
		}
	}

	for _, b := range intermediate {
		findings = append(findings, settings(c, withSettings(c, bundle.NewSet(b, state.Bundles...)))...)
	}

	// Also check the older version: during the upgrade, the control planes emulate it and everything else still runs
	// it.
	if c.NextBundle != nil {
		findings = append(findings, settings(c, withSettings(c, c.Bundle))...)
	}
	return findings
}

// withSettings returns the bundle against which the cluster file's settings are checked: the reference or, if that has
// no recorded settings, the first control plane's bundle that has. Workers do not count, because a rejected setting
// blocks all hosts.
func withSettings(c component.Context, s *bundle.Set) *bundle.Bundle {
	reference, _ := s.For("")
	candidates := []*bundle.Bundle{reference}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		candidates = append(candidates, c.BundleFrom(s, h))
	}
	for _, b := range candidates {
		if known, _ := b.Settings("kubernetes"); known != nil {
			return b
		}
	}
	return reference
}

// settings reports the flags, feature gates and fields in the cluster file that the bundle's binaries reject or ignore.
// It skips programs whose settings were not recorded; for a pulled bundle, it warns about that.
func settings(c component.Context, wanted *bundle.Bundle) []plan.Finding {
	check := settingsCheck{bundle: wanted, keepsVersion: c.Running && !transition.Upgrades(c),
		emulated: c.NextBundle != nil && wanted.Kubernetes == c.Bundle.Kubernetes}
	spec := c.Cluster.Cluster
	for _, options := range component.AllOptions(c.Cluster) {
		bundlePart := "kubernetes"
		if options.Program == "etcd" {
			bundlePart = "etcd"
		}
		check.flags(bundlePart, options.Program, options.Field+".extraArgs", options.Args)
	}

	if check.emulated {
		check.alphaAPIs(spec.APIServer.ExtraArgs["runtime-config"])
	}
	for prefix, scope := range spec.Scopes {
		// The empty prefix is the top level. Other scopes are checked only where they differ from it, so that an
		// inherited mistake is reported once.
		if prefix == "" || !maps.Equal(scope.Kubelet.ExtraArgs, spec.Kubelet.ExtraArgs) {
			check.flags("kubernetes", "kubelet", prefix+"kubelet.extraArgs", scope.Kubelet.ExtraArgs)
		}
		if prefix == "" || !reflect.DeepEqual(scope.Kubelet.Config, spec.Kubelet.Config) {
			check.config("kubelet", prefix+"kubelet.config", "KubeletConfiguration", scope.Kubelet.Config)
		}
	}

	if !spec.KubeProxy.Disabled {
		check.config("kube-proxy", "kubeProxy.config", "KubeProxyConfiguration", spec.KubeProxy.Config)
	}
	if len(check.unchecked) > 0 && wanted.Pulled() {
		fields := strings.Join(check.unchecked, ", ")
		check.warn(fields, "not checked against Kubernetes %s, because the workstation that "+
			"pulled the bundle could not run its binaries; an unknown flag or feature gate prevents a program from "+
			"starting. To have them checked, pull the bundle on a %s workstation", wanted.Kubernetes, wanted.Platform)
	}
	return check.problems
}

type settingsCheck struct {
	bundle       *bundle.Bundle
	keepsVersion bool // the cluster is running and keeps its version
	emulated     bool // newer control planes will emulate this version
	problems     []plan.Finding
	unchecked    []string // fields that set flags of a program whose flags were not recorded
}

// refuse adds a blocking finding for a setting that a program would reject or ignore.
func (s *settingsCheck) refuse(at, remedy, format string, a ...any) {
	s.warn(at, format, a...)
	p := &s.problems[len(s.problems)-1]
	p.Severity = plan.Error
	p.Remedy = remedy
}

func (s *settingsCheck) warn(at, format string, a ...any) {
	s.problems = append(s.problems, plan.Finding{Message: at + " in the cluster file: " + fmt.Sprintf(format, a...)})
}

// flags reports the flags in args that a program does not have or has deprecated. bundlePart names the part of the
// bundle that holds the program, and field is the path of args in the cluster file. If the bundle has no record of the
// program's flags, field is added to s.unchecked instead.
func (s *settingsCheck) flags(bundlePart, program, field string, args map[string]string) {
	known, version := s.bundle.Settings(bundlePart)
	if known == nil || known.Flags[program] == nil {
		if len(args) > 0 {
			s.unchecked = append(s.unchecked, field)
		}
		return
	}

	programVersion := program + " " + version
	// During a minor upgrade, the control plane programs already run the newer binaries, and only emulate this version.
	emulates := s.emulated && bundlePart == "kubernetes" && program != "kubelet"
	for _, name := range slices.Sorted(maps.Keys(args)) {
		flagPath := field + "." + name
		flag, found := known.Flags[program][name]
		switch {
		case emulates: // skip the check: the newer Kubernetes binary reads the flags
		case !found && known.Partial:
			s.warn(flagPath,
				"the help of %s does not list --%s: unless it is a hidden flag, the program will not start",
				programVersion, name)
		case !found:
			s.refuse(flagPath, fmt.Sprintf("Remove or correct the flag; \"%s --help\" lists the valid ones", program),
				"%s has no flag --%s and would not start", programVersion, name)
		case flag.Deprecated != "":
			s.warn(flagPath, "--%s of %s is deprecated and may be removed in a later version: %s", name, programVersion,
				flag.Deprecated)
		}

		if name == "feature-gates" {
			s.featureGatesFlag(known, program, version, flagPath, args[name], emulates)
		}
	}
}

// featureGatesFlag checks the value of a program's --feature-gates, such as "A=true,B=false". fieldPath is the flag's
// path in the cluster file. emulates is true if a newer binary will emulate this version.
func (s *settingsCheck) featureGatesFlag(known *bundle.Settings, program, version, fieldPath, gates string,
	emulates bool) {
	for gate := range strings.SplitSeq(gates, ",") {
		gate, value, _ := strings.Cut(strings.TrimSpace(gate), "=")
		enabled, err := strconv.ParseBool(strings.TrimSpace(value))
		if err != nil {
			continue // the program itself reports the invalid value
		}
		gate = strings.TrimPrefix(gate, "kube:")
		s.gate(known, program+" "+version, fieldPath, gate, enabled)
		if emulates && enabled && known.Gates[gate].Stage == "ALPHA" {
			s.warn(fieldPath, "Kubernetes does not support the alpha feature %s while emulating %s: data that the "+
				"feature stores during the upgrade may not survive a rollback", gate, version)
		}
	}
}

// alphaAPIs warns of the entries in the API server's --runtime-config that enable alpha APIs, which are unsupported
// while it emulates an older version.
func (s *settingsCheck) alphaAPIs(config string) {
	for _, entry := range enabledAlphaAPIs(config) {
		s.warn("apiServer.extraArgs.runtime-config", "Kubernetes does not support alpha APIs (%s) while emulating %s: "+
			"objects that they store during the upgrade may not survive a rollback", entry, s.bundle.Kubernetes)
	}
}

// enabledAlphaAPIs returns the keys of a --runtime-config value that enable alpha APIs. A key is GROUP/VERSION,
// GROUP/VERSION/RESOURCE or a selector such as api/alpha, which overrides api/all. A key without a value enables.
func enabledAlphaAPIs(config string) (keys []string) {
	enabled := map[string]bool{}
	for entry := range strings.SplitSeq(config, ",") {
		key, value, _ := strings.Cut(entry, "=")
		enabled[strings.TrimSpace(key)], _ = strconv.ParseBool(cmp.Or(strings.TrimSpace(value), "true"))
	}

	_, hasAlphaSelector := enabled["api/alpha"]
	for _, key := range slices.Sorted(maps.Keys(enabled)) {
		_, rest, _ := strings.Cut(key, "/")
		version, _, _ := strings.Cut(rest, "/")
		if enabled[key] && (strings.Contains(version, "alpha") || (key == "api/all" && !hasAlphaSelector)) {
			keys = append(keys, key)
		}
	}
	return keys
}

// gate refuses a feature gate that the program does not have or has locked to the other value, and warns about a
// deprecated gate. programVersion and fieldPath name the program and the setting in messages.
func (s *settingsCheck) gate(known *bundle.Settings, programVersion, fieldPath, name string, enabled bool) {
	gate, found := known.Gates[name]
	switch {
	case !found && known.Partial:
		s.warn(fieldPath,
			"the help of %s does not list the feature gate %s: unless the gate is stable or deprecated, the "+
				"program will not start",
			programVersion, name)
	case !found:
		s.refuse(fieldPath, "Remove it: feature gates are deleted once their feature is stable or abandoned",
			"%s has no feature gate %s and would not start", programVersion, name)
	case gate.Locked && enabled != gate.Default:
		s.refuse(fieldPath, "Remove it",
			"%s has the feature gate %s locked to %t and would not start", programVersion, name, gate.Default)
	case gate.Stage == "DEPRECATED":
		s.warn(fieldPath, "the feature gate %s of %s is deprecated and may be removed in a later version", name,
			programVersion)
	}
}

// config checks the configuration file of a program.
func (s *settingsCheck) config(program, field, kind string, config map[string]any) {
	known, version := s.bundle.Settings("kubernetes")
	if known == nil || known.Configurations[kind] == nil {
		return
	}
	who := program + " " + version
	s.fields(who, field, config, known.Configurations[kind])
	gates, _ := config["featureGates"].(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(gates)) {
		if on, ok := gates[name].(bool); ok {
			s.gate(known, who, field+".featureGates."+name, name, on)
		}
	}
}

// fields reports, recursively, the fields in value that a program's configuration does not have. They block a new
// cluster or a version change, and are only warnings otherwise. field is the path of value in the cluster file.
func (s *settingsCheck) fields(programVersion, field string, value any, known bundle.Fields) {
	switch value := value.(type) {
	case []any:
		for i, item := range value {
			s.fields(programVersion, fmt.Sprintf("%s[%d]", field, i), item, known)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			childPath := field + "." + name
			knownChildren, isKnown := known[name]
			if valueFields, isMap := known["*"]; isMap { // a map with arbitrary keys
				knownChildren = valueFields
				isKnown = true
			}

			switch {
			case isKnown:
				s.fields(programVersion, childPath, value[name], knownChildren)
			case s.keepsVersion:
				s.warn(childPath, "unknown field: %s ignores it", programVersion)
			default:
				s.refuse(childPath, "Remove the field, or correct its name", "unknown field: %s would ignore it",
					programVersion)
			}
		}
	}
}
