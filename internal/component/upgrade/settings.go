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
func (w State) CheckSettingsOnUpgradePath(c component.Context, wanted *bundle.Bundle) []plan.Finding {
	list := settings(c, withSettings(c, bundle.NewSet(wanted, w.Bundles...)))
	others, _ := w.intermediateBundles(wanted) // State.Stage reports missing bundles
	for _, b := range append([]*bundle.Bundle{wanted}, others...) {
		for _, warning := range b.UntestedWarnings() {
			list = lists.AppendNew(list, plan.Finding{Message: warning})
		}
		if b.Kubernetes != c.Bundle.Kubernetes { // the components check the current bundle themselves
			s := bundle.NewSet(b)
			list = slices.Concat(list, network.Lacking(c.Cluster, s), runtime.Lacking(c.Cluster, s),
				registry.Lacking(c.Cluster, s), addons.Lacking(c.Cluster, s))
		}
	}

	for _, b := range others {
		list = append(list, settings(c, withSettings(c, bundle.NewSet(b, w.Bundles...)))...)
	}

	// Also check the older version: during the upgrade, the control planes emulate it and everything else still runs
	// it.
	if c.NextBundle != nil {
		list = append(list, settings(c, withSettings(c, c.Bundle))...)
	}
	return list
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
	s := settingsCheck{bundle: wanted, unchanged: c.Running && !transition.Upgrades(c),
		emulated: c.NextBundle != nil && wanted.Kubernetes == c.Bundle.Kubernetes}
	f := c.Cluster.Cluster
	for _, o := range component.AllOptions(c.Cluster) {
		of := "kubernetes"
		if o.Program == "etcd" {
			of = "etcd"
		}
		s.flags(of, o.Program, o.Field+".extraArgs", o.Args)
	}

	if s.emulated {
		s.alphaAPIs(f.APIServer.ExtraArgs["runtime-config"])
	}
	for prefix, p := range f.Scopes {
		if prefix == "" || !maps.Equal(p.Kubelet.ExtraArgs, f.Kubelet.ExtraArgs) {
			s.flags("kubernetes", "kubelet", prefix+"kubelet.extraArgs", p.Kubelet.ExtraArgs)
		}
		if prefix == "" || !reflect.DeepEqual(p.Kubelet.Config, f.Kubelet.Config) {
			s.config("kubelet", prefix+"kubelet.config", "KubeletConfiguration", p.Kubelet.Config)
		}
	}

	if !f.KubeProxy.Disabled {
		s.config("kube-proxy", "kubeProxy.config", "KubeProxyConfiguration", f.KubeProxy.Config)
	}
	if len(s.unchecked) > 0 && wanted.Pulled() {
		s.warn(strings.Join(s.unchecked, ", "), "not checked against Kubernetes %s, because the workstation that "+
			"pulled the bundle could not run its binaries; an unknown flag or feature gate prevents a program from "+
			"starting. To have them checked, pull the bundle on a %s workstation", wanted.Kubernetes, wanted.Platform)
	}
	return s.problems
}

type settingsCheck struct {
	bundle    *bundle.Bundle
	unchanged bool // the cluster is running and keeps its version
	emulated  bool // newer control planes will emulate this version
	problems  []plan.Finding
	unchecked []string // fields that set flags of a program whose flags were not recorded
}

// refuse adds a blocking finding for a setting that a program would reject or ignore.
func (s *settingsCheck) refuse(at, remedy, format string, a ...any) {
	s.warn(at, format, a...)
	p := &s.problems[len(s.problems)-1]
	p.Blocks = true
	p.Remedy = remedy
}

func (s *settingsCheck) warn(at, format string, a ...any) {
	s.problems = append(s.problems, plan.Finding{Message: at + " in the cluster file: " + fmt.Sprintf(format, a...)})
}

// flags checks the flags of a program.
func (s *settingsCheck) flags(of, program, field string, args map[string]string) {
	known, version := s.bundle.Settings(of)
	if known == nil || known.Flags[program] == nil {
		if len(args) > 0 {
			s.unchecked = append(s.unchecked, field)
		}
		return
	}

	who := program + " " + version
	emulates := s.emulated && of == "kubernetes" && program != "kubelet"
	for _, name := range slices.Sorted(maps.Keys(args)) {
		at := field + "." + name
		flag, found := known.Flags[program][name]
		switch {
		case emulates: // skip the check: the newer Kubernetes binary reads the flags
		case !found && known.Partial:
			s.warn(at, "the help of %s does not list --%s: unless it is a hidden flag, the program will not start", who,
				name)
		case !found:
			s.refuse(at, fmt.Sprintf("Remove or correct the flag; \"%s --help\" lists the valid ones", program),
				"%s has no flag --%s and would not start", who, name)
		case flag.Deprecated != "":
			s.warn(at, "--%s of %s is deprecated and may be removed in a later version: %s", name, who, flag.Deprecated)
		}

		if name == "feature-gates" {
			s.featureGatesFlag(known, program, version, at, args[name], emulates)
		}
	}
}

// featureGatesFlag checks the value of a program's --feature-gates, such as "A=true,B=false".
func (s *settingsCheck) featureGatesFlag(known *bundle.Settings, program, version, at, gates string, emulates bool) {
	for gate := range strings.SplitSeq(gates, ",") {
		gate, value, _ := strings.Cut(strings.TrimSpace(gate), "=")
		on, err := strconv.ParseBool(strings.TrimSpace(value))
		if err != nil {
			continue // the program itself reports the invalid value
		}
		gate = strings.TrimPrefix(gate, "kube:")
		s.gate(known, program+" "+version, at, gate, on)
		if emulates && on && known.Gates[gate].Stage == "ALPHA" {
			s.warn(at, "Kubernetes does not support the alpha feature %s while emulating %s: data that the "+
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

	_, overridden := enabled["api/alpha"]
	for _, key := range slices.Sorted(maps.Keys(enabled)) {
		_, rest, _ := strings.Cut(key, "/")
		version, _, _ := strings.Cut(rest, "/")
		if enabled[key] && (strings.Contains(version, "alpha") || (key == "api/all" && !overridden)) {
			keys = append(keys, key)
		}
	}
	return keys
}

// gate checks a feature gate.
func (s *settingsCheck) gate(known *bundle.Settings, who, at, name string, on bool) {
	gate, found := known.Gates[name]
	switch {
	case !found && known.Partial:
		s.warn(at, "the help of %s does not list the feature gate %s: unless the gate is stable or deprecated, the "+
			"program will not start",
			who, name)
	case !found:
		s.refuse(at, "Remove it: feature gates are deleted once their feature is stable or abandoned",
			"%s has no feature gate %s and would not start", who, name)
	case gate.Locked && on != gate.Default:
		s.refuse(at, "Remove it",
			"%s has the feature gate %s locked to %t and would not start", who, name, gate.Default)
	case gate.Stage == "DEPRECATED":
		s.warn(at, "the feature gate %s of %s is deprecated and may be removed in a later version", name, who)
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

// fields checks the fields of a configuration recursively.
func (s *settingsCheck) fields(who, field string, value any, known bundle.Fields) {
	switch value := value.(type) {
	case []any:
		for i, one := range value {
			s.fields(who, fmt.Sprintf("%s[%d]", field, i), one, known)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			at := field + "." + name
			below, found := known[name]
			if every, any := known["*"]; any {
				below = every
				found = true
			}

			switch {
			case found:
				s.fields(who, at, value[name], below)
			case s.unchanged:
				s.warn(at, "unknown field: %s ignores it", who)
			default:
				s.refuse(at, "Remove the field, or correct its name", "unknown field: %s would ignore it", who)
			}
		}
	}
}
