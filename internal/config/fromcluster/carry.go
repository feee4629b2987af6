package fromcluster

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/kubewright/kubewright/internal/base/extraargs"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
)

// sections maps the programs in static Pods to their sections of the cluster file.
var sections = map[string]string{etcd: "etcd", apiServer: "apiServer", controllerManager: "controllerManager",
	scheduler: "scheduler"}

// dedicatedField is a field of the cluster file that holds exactly one setting.
type dedicatedField struct {
	name string
	// convert turns the text of a flag into the field's value. It is nil if the value needs no conversion.
	convert func(string) any
}

func asList(text string) any { return extraargs.Entries(text) }

func asNumber(text string) any {
	if n, err := strconv.Atoi(text); err == nil {
		return n
	}
	return text // validation rejects it
}

// addressAt returns a conversion that removes a port and the scheme http. Validation rejects what has others.
func addressAt(port string) func(string) any {
	return func(text string) any {
		return strings.Trim(strings.TrimSuffix(strings.TrimPrefix(text, "http://"), ":"+port), "[]")
	}
}

// networkFields holds the fields that other fields are validated against, and dedicatedFields all others.
var (
	networkFields = map[string]dedicatedField{
		keyOf(apiServer, "--secure-port"):                      {"apiServer.port", asNumber},
		keyOf(apiServer, "--service-cluster-ip-range"):         {"network.serviceRanges", asList},
		keyOf(controllerManager, "--cluster-cidr"):             {"network.podRanges", asList},
		keyOf(controllerManager, "--node-cidr-mask-size-ipv4"): {"network.nodeMask", asNumber},
		keyOf(controllerManager, "--node-cidr-mask-size-ipv6"): {"network.nodeMaskIPv6", asNumber},
		keyOf(kubeletConfig, "clusterDomain"):                  {"network.dnsDomain", nil},
	}
	dedicatedFields = map[string]dedicatedField{
		keyOf(etcd, "--data-dir"):                         {"etcd.dataDir", nil},
		keyOf(etcd, "--quota-backend-bytes"):              {"etcd.quota", nil},
		keyOf(etcd, "--auto-compaction-mode"):             {"etcd.compactionMode", nil},
		keyOf(etcd, "--auto-compaction-retention"):        {"etcd.compactionRetention", nil},
		keyOf(apiServer, "--audit-log-maxage"):            {"audit.maxAge", asNumber},
		keyOf(apiServer, "--audit-log-maxbackup"):         {"audit.maxBackup", asNumber},
		keyOf(apiServer, "--audit-log-maxsize"):           {"audit.maxSize", asNumber},
		keyOf(controllerManager, "--cloud-provider"):      {"cloudProvider", nil},
		keyOf(kubeletUnit, "--cloud-provider"):            {"cloudProvider", nil},
		keyOf(kubeletUnit, "--root-dir"):                  {"kubelet.rootDir", nil},
		keyOf(containerdConfig, "root"):                   {"runtime.root", nil},
		keyOf(proxyConfig, "mode"):                        {"kubeProxy.mode", nil},
		keyOf(dnsDeployment.String(), "spec", "replicas"): {"addons.coreDNS.replicas", nil},
		keyOf(dnsService.String(), "spec", "clusterIP"):   {"addons.coreDNS.serviceAddress", nil},
		keyOf(etcd, "--listen-metrics-urls"):              {"etcd.metricsAddress", addressAt("2381")},
		keyOf(proxyConfig, "metricsBindAddress"):          {"kubeProxy.metricsAddress", addressAt("10249")},

		keyOf(containerdConfig, "plugins", transferPlugin, downloads): {"runtime.maxConcurrentDownloads", nil},
	}
)

func (f dedicatedField) edit(s setting) edit {
	if f.convert == nil {
		return setField(f.name, s.value)
	}
	return setField(f.name, f.convert(fmt.Sprint(s.value)))
}

// editsFor returns the edits that carry lost settings into a cluster file. Validation may still reject them.
// Three kinds of settings have no field, and are collected in one file each: kubelet flags that extraArgs refuses,
// limits in containerd's unit, and containerd's configuration. The host's packageManager decides where the flags go.
func editsFor(lost []setting, packageManager string) (edits []edit) {
	var flags, limits []string
	var dropIn any
	for _, s := range lost {
		e := attachmentFor(s)
		if e == nil && !s.mayBeSecret() {
			e = fieldFor(s)
		}
		switch {
		case e != nil:
			edits = append(edits, *e)
		case s.mayBeSecret(): // never copied, so it remains an obstacle
		case s.area == containerdConfig && fitsDropIn(s):
			dropIn = put(dropIn, s.path, s.value)
		case s.area == containerdUnit && strings.HasPrefix(s.field(), "Limit"): // containers inherit these
			limits = append(limits, fmt.Sprintf("%s=%s\n", s.field(), s.value))
		case s.area == kubeletUnit && fitsExtraArgs(s):
			flags = append(flags, fmt.Sprintf("--%s=%s", s.flag(), s.value))
		}
	}

	if len(flags) > 0 {
		target := debianKubeletFlags
		if oneOf(packageManager, "dnf zypper") {
			target = rpmKubeletFlags
		}
		edits = append(edits,
			hostFile(target, attachment{"kubelet.env", `KUBELET_EXTRA_ARGS="` + strings.Join(flags, " ") + "\"\n"}))
	}

	if len(limits) > 0 {
		edits = append(edits, hostFile("/etc/systemd/system/"+containerdUnit+".d/00-imported.conf",
			attachment{"containerd-limits.conf", "[Service]\n" + strings.Join(limits, "")}))
	}

	// The drop-in has version 3 of containerd's configuration. Settings that cannot be encoded remain obstacles.
	if text, err := toml.Marshal(put(dropIn, []string{"version"}, 3)); dropIn != nil && err == nil {
		edits = append(edits,
			hostFile(path.Dir(containerdDropIns)+"/00-imported.toml", attachment{"containerd.toml", string(text)}))
	}
	return edits
}

func hostFile(target string, a attachment) edit {
	return setField("files", a, entryWith("path", target), "source")
}

// fitsExtraArgs reports whether a kubelet flag needs no quotes, and leaves Kubewright's own settings in effect.
func fitsExtraArgs(s setting) bool {
	return s.flag() != "" && !overridesKubewright(s) && !strings.ContainsAny(fmt.Sprint(s.value), " \t\"'\\$`")
}

// overridesKubewright reports whether a setting is a kubelet flag that must have Kubewright's value.
func overridesKubewright(s setting) bool {
	return s.area == kubeletUnit && oneOf(s.flag(), "config kubeconfig bootstrap-kubeconfig cert-dir root-dir node-ip "+
		"hostname-override tls-cert-file tls-private-key-file container-runtime-endpoint port healthz-port "+
		"image-service-endpoint")
}

// attachmentFor returns the edit for a setting whose value is stored outside the cluster file, or nil.
func attachmentFor(s setting) *edit {
	text, _ := s.value.(string)
	entry := entryWith("host", s.path[0])
	switch {
	case s.area == auditPolicy && text != "":
		return new(setField("audit.policy", attachment{"audit-policy.yaml", text}))
	case s.key() == keyOf(dnsConfigMap.String(), "data", "Corefile"):
		return new(setField("addons.coreDNS.corefile", attachment{"Corefile", text}))
	// A registry setting's path is the registry's host, followed by the field. A file with a private key is not copied.
	case s.area == registry && s.path[1] == "ca" && parseCertificate(text) != nil &&
		!strings.Contains(text, "PRIVATE KEY"):
		return new(setField("registries", attachment{"ca-" + identifier(s.leaf()) + ".crt", text}, entry, "ca"))
	case s.area == registry && s.path[1] == "credentials":
		if user, _, ok := basicLogin(text); ok {
			variable := "REGISTRY_PASSWORD_" + strings.ToUpper(identifier(s.path[0]))
			return new(setField("registries", map[string]any{"username": user, "passwordEnv": variable}, entry,
				"credentials"))
		}
	}
	return nil
}

// identifier makes text from a host safe for the name of a file or variable.
func identifier(text string) string { return regexp.MustCompile(`\W`).ReplaceAllString(text, "_") }

// fieldFor returns the edit that puts a setting's value into the cluster file, or nil if there is no field for it.
func fieldFor(s setting) *edit {
	for _, table := range []map[string]dedicatedField{networkFields, dedicatedFields} {
		if f, found := table[s.key()]; found {
			return new(f.edit(s))
		}
	}

	volume, _ := s.value.(mount)
	switch section := sections[s.area]; {
	case section != "" && s.flag() != "":
		return new(setField(section+".extraArgs", s.value, s.flag()))
	case section != "" && volume.directory && volume.HostPath == s.leaf():
		return new(setField(section+".extraMounts", volume.Writable, entryWith("path", volume.HostPath), "writable"))
	case s.area == kubeletUnit && fitsExtraArgs(s) && !isRefusedKubeletFlag(s.flag()):
		return new(setField("kubelet.extraArgs", s.value, s.flag()))
	case s.area == apiCertificate:
		return new(setField("apiServer.extraSANs", s.leaf(), entryOf(s.leaf())))
	case s.area == kubeletConfig && oneOf(s.path[0], "maxPods clusterDNS systemReserved kubeReserved evictionHard"):
		return new(setField("kubelet", s.value, s.path...))
	case s.area == kubeletConfig:
		return new(setField("kubelet.config", s.value, s.path...))
	case s.area == proxyConfig:
		return new(setField("kubeProxy.config", s.value, s.path...))
	case s.area == runtimeChoice:
		return new(setField("runtime", s.value, s.path...))
	case s.area == preparation:
		return new(setField("hostPreparation", s.value, s.path...))
	case s.area == registry && oneOf(s.path[1], "mirrors insecure"):
		return new(setField("registries", s.value, entryWith("host", s.path[0]), s.path[1]))
	}

	// A setting of an API object becomes an entry in patches.
	ref, isObject := lists.Find(comparedObjects(), func(ref kube.Ref) bool { return ref.String() == s.area })
	// A budget cannot have both minAvailable and Kubewright's maxUnavailable.
	if !isObject || isImmutable(s) || s.leaf() == "minAvailable" {
		return nil
	}
	target := entryWith("target", map[string]any{"kind": ref.Kind, "name": ref.Name})
	return new(setField("patches", s.value, slices.Concat([]string{target, "patch"}, s.path)...))
}

// isRefusedKubeletFlag reports whether a flag starts with one of the names that kubelet.extraArgs refuses.
func isRefusedKubeletFlag(flag string) bool {
	return slices.ContainsFunc(extraargs.Refused(extraargs.Kubelet),
		func(f extraargs.Flag) bool { return strings.HasPrefix(flag, strings.TrimSuffix(f.Name, "*")) })
}

// isImmutable reports whether a setting is a field of an API object that no patch may change.
func isImmutable(s setting) bool {
	return len(s.path) > 1 && s.path[0] == "spec" && oneOf(s.path[1], "selector clusterIP")
}
