package importer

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
const kubernetesGates, etcdGates = "kubernetes-gate", "etcd-gate"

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

// minorVersion is a Kubernetes minor version, such as v1.37.
type minorVersion string

func minorOf(version string) minorVersion {
	return minorVersion(version[:max(0, strings.LastIndex(version, "."))])
}

func (v minorVersion) has(scope, name string) bool {
	_, has := upstream()[upstreamName{scope, name}][string(v)]
	return has
}

// programs maps the sections of the cluster file that have extraArgs to their programs.
var programs = [][2]string{{"etcd", "etcd"}, {"apiServer", "kube-apiserver"},
	{"controllerManager", "kube-controller-manager"}, {"scheduler", "kube-scheduler"}}

// removeObsolete removes the flags and feature gates that would keep a program of the chosen version from starting.
func (c *conversion) removeObsolete() {
	v := minorOf(c.file.at("kubernetesVersion").String())
	if !v.has("kube-apiserver", "feature-gates") {
		c.note("Flags and feature gates were not checked against this Kubernetes version; " +
			"\"kubewright plan\" does that.")
		return
	}
	for _, p := range programs {
		section, program, gates := p[0], p[1], kubernetesGates
		if program == "etcd" {
			gates = etcdGates
		}
		args := c.file.at(section + ".extraArgs")
		for _, flag := range args.kids {
			if problem := v.flagProblem(program, flag.name); problem != "" {
				flag.remove(problem)
			}
		}
		for _, gate := range args.child("feature-gates").kids {
			name, value, _ := strings.Cut(strings.TrimPrefix(gate.String(), "kube:"), "=")
			if problem := v.gateProblem(gates, strings.TrimSpace(name), strings.TrimSpace(value)); problem != "" {
				gate.remove(problem)
			}
		}
	}
	for _, section := range []string{"kubelet", "kubeProxy"} {
		for _, gate := range c.file.at(section + ".config.featureGates").kids {
			if problem := v.gateProblem(kubernetesGates, gate.name, fmt.Sprint(gate.value)); problem != "" {
				gate.remove(problem)
			}
		}
	}
}

// flagProblem returns the reason why a program would reject a flag, or "" if it accepts the flag.
func (v minorVersion) flagProblem(program, flag string) string {
	if v.has(program, flag) || v.has(program, strings.ReplaceAll(flag, "_", "-")) {
		return ""
	}
	problem := fmt.Sprintf("%s for Kubernetes %s has no such flag: it was removed, or is misspelled", program, v)
	if stable := strings.TrimPrefix(flag, "experimental-"); v.has(program, stable) {
		problem += "; use " + stable
	}
	return problem
}

// gateProblem returns the reason why programs would reject a feature gate with this value, or "" if they accept it.
func (v minorVersion) gateProblem(scope, gate, value string) string {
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

// admissionPluginProblem returns the reason why an admission plugin cannot be named in a flag, or "" if it can.
func admissionPluginProblem(plugin string) string {
	switch {
	case plugin == "PodSecurityPolicy":
		return noPSP
	case slices.Contains([]string{"DenyEscalatingExec", "DenyExecOnPrivileged", "GenericAdmissionWebhook",
		"InitialResources", "Initializers", "PVCProtection", "PersistentVolumeLabel", "PodPreset",
		"SecurityContextDeny"}, plugin):
		return "the admission plugin " + plugin + " was removed from Kubernetes"
	}
	return ""
}
