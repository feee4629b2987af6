package v1alpha1

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/kubewright/kubewright/internal/base/extraargs"
)

var flagName = lazyRegexp(`^[a-z][a-z0-9]*(-[a-z0-9]+)*$`)

// managedSetting is a flag or configuration field that users cannot override, because other parts of the cluster depend
// on it.
type managedSetting struct {
	name    string // flag or field path; a trailing * matches any suffix
	instead string // cluster file field to use instead, or ""
	why     string // reason to show if instead is empty
}

// managedFlags returns the flags that the extraArgs of a program cannot set.
func managedFlags(program extraargs.Programs) []managedSetting {
	var list []managedSetting
	for _, f := range extraargs.Refused(program) {
		list = append(list, managedSetting{f.Name, f.Instead, f.Why})
	}
	return list
}

// Fields that kubelet.config and kubeProxy.config cannot set.
var (
	kubeletFields = []managedSetting{
		{"apiVersion", "", "it is kubelet.config.k8s.io/v1beta1"},
		{"kind", "", "it is KubeletConfiguration"},
		{"clusterDomain", "network.dnsDomain", ""},
		{"clusterDNS", "kubelet.clusterDNS", ""},
		{"maxPods", "kubelet.maxPods", ""},
		{"systemReserved", "kubelet.systemReserved", ""},
		{"kubeReserved", "kubelet.kubeReserved", ""},
		{"evictionHard", "kubelet.evictionHard", ""},
		{"registerWithTaints", "hosts[].taints", ""},
		{"registerNode", "", "node registration is determined by the host's roles"},
		{"podCIDR", "network.podRanges", ""},
		{"staticPodPath", "", extraargs.StaticPodPath},
		{"staticPodURL*", "", extraargs.StaticPodPath},
		{"authentication.x509", "", extraargs.FixedPaths},
		{"authentication.anonymous", "", extraargs.KubeletAccess},
		{"authentication.webhook.enabled", "", "Pods that monitor nodes authenticate with tokens"},
		{"authorization.mode", "", extraargs.KubeletAccess},
		{"cgroupDriver", "", extraargs.CgroupDriver},
		{"containerRuntimeEndpoint", "runtime.name", ""},
		{"imageServiceEndpoint", "runtime.name", ""},
		{"rotateCertificates", "", "certificates must be renewed before they expire"},
		{"serverTLSBootstrap", "", "certificates must be renewed before they expire"},
		{"tlsCertFile", "", extraargs.FixedPaths},
		{"tlsPrivateKeyFile", "", extraargs.FixedPaths},
		{"enableServer", "", extraargs.FixedAddress},
		{"address", "", extraargs.FixedAddress},
		{"port", "", extraargs.FixedAddress},
		{"healthzPort", "", extraargs.FixedAddress},
		{"healthzBindAddress", "", extraargs.FixedAddress},
	}
	kubeProxyFields = []managedSetting{
		{"apiVersion", "", "it is kubeproxy.config.k8s.io/v1alpha1"},
		{"kind", "", "it is KubeProxyConfiguration"},
		{"mode", "kubeProxy.mode", ""},
		{"clusterCIDR", "network.podRanges", ""},
		{"hostnameOverride", "", extraargs.PerHost},
		{"clientConnection.kubeconfig", "", extraargs.OwnCredentials},
		{"healthzBindAddress", "", extraargs.FixedAddress},
		{"metricsBindAddress", "kubeProxy.metricsAddress or monitoring", ""},
	}
)

// protections maps each value of a flag that turns off a protection to its risk.
var protections = map[string]Risk{
	"AlwaysAllow":               NoAuthorization,
	"NodeRestriction":           NoNodeRestriction,
	"InitialCorruptCheck=false": NoCorruptionCheck,
}

// checkArgs validates the extraArgs of a component. It rejects the flags that Kubewright manages, refuses
// values that turn off a default protection, and warns about those that turn off a feature.
func (v *validation) checkArgs(field string, args map[string]string, program extraargs.Programs) {
	managed := managedFlags(program)
	for _, name := range slices.Sorted(maps.Keys(args)) {
		at := join(field, name)
		if !flagName().MatchString(name) {
			v.reject(at, flagNameHint(name, v.empty[at]), "%q is invalid", name)
		}
		if strings.ContainsFunc(args[name], unicode.IsControl) {
			v.reject(at, "one line", "the value has control characters")
		}
		v.rejectManaged(at, name, managed)

		consequenceByValue := extraargs.Lookup(name).Off // has the values that turn something off
		for entry := range strings.SplitSeq(args[name], ",") {
			entry = strings.TrimSpace(entry)
			consequence := consequenceByValue[entry]
			if consequence == "" {
				continue
			}
			wrong := fmt.Sprintf("with %s, %s", entry, consequence)
			if risk, isProtection := protections[entry]; isProtection {
				v.refuseRisk(risk, at, "the flag without "+entry, wrong)
			} else {
				v.warn(at, "", wrong)
			}
		}
	}
}

// checkKubeletArgs also rejects the values that systemd would split or unquote when it expands the kubelet's flags.
func (v *validation) checkKubeletArgs(args map[string]string) {
	const field = "kubelet.extraArgs"
	v.checkArgs(field, args, extraargs.Kubelet)
	special := func(r rune) bool { return !unicode.IsPrint(r) || strings.ContainsRune(` "'\`, r) }
	for _, name := range slices.Sorted(maps.Keys(args)) {
		if at := join(field, name); !v.hasProblem(at) && strings.ContainsFunc(args[name], special) {
			v.reject(at, "a value without spaces, quotes or backslashes", "systemd would not pass the value unchanged")
		}
	}
}

// checkConfig recursively rejects the managed fields in a component's configuration. field is the path of config in the
// cluster file, and configPath is its path in the component's configuration, which is "" at the top.
func (v *validation) checkConfig(field, configPath string, config map[string]any, managed []managedSetting) {
	for _, name := range slices.Sorted(maps.Keys(config)) {
		at := join(field, name)
		settingPath := join(configPath, name)
		if v.rejectManaged(at, settingPath, managed) {
			continue
		}

		isNestedHere := func(s managedSetting) bool { return strings.HasPrefix(s.name, settingPath+".") }
		fields, isMap := config[name].(map[string]any)
		switch {
		case isMap:
			v.checkConfig(at, settingPath, fields, managed)
		case slices.ContainsFunc(managed, isNestedHere):
			// A value other than a map would replace the managed fields that are nested here.
			v.reject(at, "a map", "the value has the wrong type")
		}
	}
}

// rejectManaged records a problem if name is a managed setting, and reports whether it is.
func (v *validation) rejectManaged(field, name string, managed []managedSetting) bool {
	for _, setting := range managed {
		prefix, isWildcard := strings.CutSuffix(setting.name, "*")
		matches := setting.name == name || (isWildcard && strings.HasPrefix(name, prefix))
		switch {
		case !matches:
			continue
		case setting.instead != "":
			v.reject(field, setting.instead+" instead", "this setting is managed by Kubewright")
		default:
			v.reject(field, "", "this setting is managed by Kubewright: %s", setting.why)
		}
		return true
	}
	return false
}
