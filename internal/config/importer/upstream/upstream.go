// Package upstream knows the flags, feature gates and admission plugins that the supported Kubernetes versions accept.
// It must not depend on bundles or on the cluster file.
package upstream

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// upstreamTable lists the flags and feature gates of the supported Kubernetes versions, so that the importer needs no
// bundle. Each line has a scope, a name and the minor versions that accept it. "v1.37=true" marks a locked gate.
//
//go:embed upstream.txt
var upstreamTable string

// Scopes in upstreamTable for feature gates. The scope of a flag is the name of its program.
const KubernetesGates, EtcdGates = "kubernetes-gate", "etcd-gate"

// upstreamName identifies a flag or a feature gate.
type upstreamName struct{ scope, name string }

// upstream maps each name to the minor versions that accept it, and each version to the locked value or "".
var upstream = sync.OnceValue(func() map[upstreamName]map[string]string {
	all := map[upstreamName]map[string]string{}
	for line := range strings.Lines(upstreamTable) {
		if columns := strings.Fields(line); columns[0] != "#" {
			versions := map[string]string{}
			for _, column := range columns[2:] {
				minor, locked, _ := strings.Cut(column, "=")
				versions[minor] = locked
			}
			all[upstreamName{columns[0], columns[1]}] = versions
		}
	}
	return all
})

// Minor is a Kubernetes minor version, such as v1.37.
type Minor string

// MinorOf returns the minor version of a version such as v1.37.1.
func MinorOf(version string) Minor {
	version, _, _ = strings.Cut(version, "-") // a release candidate has one more dot
	return Minor(version[:max(0, strings.LastIndex(version, "."))])
}

// HasFlag reports whether any supported version of a program has a flag.
func HasFlag(program, flag string) bool { return upstream()[upstreamName{program, flag}] != nil }

// Has reports whether this version has a flag or a feature gate.
func (v Minor) Has(scope, name string) bool {
	_, has := upstream()[upstreamName{scope, name}][string(v)]
	return has
}

// FlagProblem returns the reason why a program would reject a flag, or "" if it accepts the flag.
func (v Minor) FlagProblem(program, flag string) string {
	if v.Has(program, flag) || v.Has(program, strings.ReplaceAll(flag, "_", "-")) {
		return ""
	}
	problem := fmt.Sprintf("%s for Kubernetes %s has no such flag: it was removed, or is misspelled", program, v)
	if stable := strings.TrimPrefix(flag, "experimental-"); v.Has(program, stable) {
		problem += "; use " + stable
	}
	return problem
}

// GateProblem returns the reason why programs would reject a feature gate with this value, or "" if they accept it.
func (v Minor) GateProblem(scope, gate, value string) string {
	locked, known := upstream()[upstreamName{scope, gate}][string(v)]
	switch on, err := strconv.ParseBool(value); {
	case !known:
		return fmt.Sprintf("Kubernetes %s has no feature gate %.80s: it was removed, or is misspelled", v, gate)
	case err != nil:
		return "expected true or false for this feature gate"
	case locked != "" && locked != strconv.FormatBool(on):
		return fmt.Sprintf("Kubernetes %s has locked the feature gate %s to %s", v, gate, locked)
	}
	return ""
}

// NoPSP is the advice for users of PodSecurityPolicy.
const NoPSP = "PodSecurityPolicy was removed in Kubernetes v1.25: set apiServer.podSecurity"

// AdmissionPluginProblem returns the reason why an admission plugin cannot be named in a flag, or "" if it can.
func AdmissionPluginProblem(plugin string) string {
	switch {
	case plugin == "PodSecurityPolicy":
		return NoPSP
	case slices.Contains([]string{"DenyEscalatingExec", "DenyExecOnPrivileged", "GenericAdmissionWebhook",
		"InitialResources", "Initializers", "PVCProtection", "PersistentVolumeLabel", "PodPreset",
		"SecurityContextDeny"}, plugin):
		return "the admission plugin " + plugin + " was removed from Kubernetes"
	}
	return ""
}
