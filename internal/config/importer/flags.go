package importer

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/config/importer/upstream"
)

var flagPattern = lazyRegexp(`(?s)^--?([a-z][a-z0-9_-]*)(?:[= ]\s*(.*))?$`)

// flags returns an action that applies rules to command-line flags. The flags may be a map, a list of name and value
// objects, a list of --name=value strings or a single command line. Each flag becomes its own node, so that the report
// lists it separately.
func flags(rules ...rule) action {
	return func(f *field, n *node) {
		if n.kind == scalar {
			splitCommandLine(n)
		}
		flagNodes := n.children()
		if n.kind == list {
			flagNodes = nil
			for _, item := range n.children() {
				nameFlag(item)
				if item.kind == mapping {
					flagNodes = append(flagNodes, item.children()...)
				}
			}
		}

		for _, flag := range flagNodes {
			flag.quoted = false // flags are always text; the target field decides the type
			if flag.kind == scalar && flag.empty() {
				flag.refuse("flags with an empty value are not carried over: add it manually if it is intended")
			}
		}
		apply(f, group(flagNodes), rules...)
	}
}

// splitCommandLine turns a node that holds a whole command line into a list with one item for each flag. "--name value"
// becomes "--name=value".
func splitCommandLine(n *node) {
	text, _ := n.text()
	args, ok := shellWords(text)
	if !ok {
		n.refuse("unclosed quote")
	}
	if n.refused {
		return
	}

	n.kind = list
	n.raw = ""
	for i, word := range args {
		isPreviousFlagValue := i > 0 && !strings.HasPrefix(word, "-") &&
			!strings.Contains(n.kids[len(n.kids)-1].raw, "=")
		if isPreviousFlagValue {
			n.kids[len(n.kids)-1].raw += "=" + word
		} else {
			n.kids = append(n.kids, &node{place: n.place, name: n.name, raw: word})
		}
	}
}

// nameFlag converts a list item into a mapping from the flag's name to its value. An item that already is such a
// mapping stays unchanged.
func nameFlag(item *node) {
	name := item.get("name")
	value := item.get("value")
	switch match := flagPattern().FindStringSubmatch(item.raw); {
	case match != nil: // "--name=value", or "--name" for true
		text := match[2]
		if text == "" && !strings.Contains(item.raw, "=") {
			text = "true"
		}
		// Remove the quotes around a value.
		if unquoted, ok := shellWords(text); ok && len(unquoted) == 1 && strings.ContainsAny(text[:1], `"'`) {
			text = unquoted[0]
		}
		item.kind = mapping
		item.raw = ""
		item.kids = []*node{{place: item.place, name: match[1], raw: text}}
	case len(item.kids) == 2 && name.peek() != "" && value != nil: // {name: ..., value: ...}
		value.moveInto(name.raw, name.place)
		item.kids = []*node{value}
	case name != nil || value != nil || item.kind != mapping: // a malformed {name, value}, or no flag at all
		item.ignored = true
		item.refuse("%s", cmp.Or(item.withheld(), "expected --name=value, or name and value"))
	}
}

const (
	flagGone = "supported versions of Kubernetes no longer have this flag"
	perNode  = "node-labels register-with-taints node-ip hostname-override"
	notOwn   = "Kubewright configures the kubelet's files, container runtime and credentials itself"

	servingCertificates = "kubelets always get serving certificates, and renew them"
	alwaysPull          = "AlwaysPullImages would keep the Pods with bundled images from starting; serve those from a " +
		"registry with \"kubewright bundle push\", then add it to apiServer.extraArgs.enable-admission-plugins"
)

// extraArgs returns the action for a component's flags. rules map the flags that have dedicated fields, and the rest go
// to extraArgs. Validation later rejects the flags that Kubewright manages itself.
func extraArgs(component string, rules ...rule) action {
	return flags(append(rules,
		rule{"port address insecure-port insecure-bind-address logtostderr alsologtostderr log-dir log-file",
			notCarried(flagGone)},
		rule{"feature-gates", func(f *field, n *node) {
			for _, gate := range n.items() {
				f.at(component + ".extraArgs.feature-gates[]").take(gate)
			}
		}},
		rule{"cloud-config", notCarried(forTheCloud)},
		rule{"*", func(f *field, n *node) { f.at(component + ".extraArgs").child(n.name).take(n) }})...)
}

func apiServerFlags() action {
	return extraArgs("apiServer",
		rule{"secure-port", to("apiServer.port")},
		rule{"service-cluster-ip-range", to("network.serviceRanges")},
		rule{"audit-log-maxage", to("audit.maxAge")},
		rule{"audit-log-maxbackup", to("audit.maxBackup")},
		rule{"audit-log-maxsize", to("audit.maxSize")},
		rule{"audit-policy-file", notCarried(auditPolicy)},
		rule{"enable-admission-plugins", admissionPlugins("enable")},
		rule{"disable-admission-plugins", admissionPlugins("disable")},
		rule{"cloud-provider", cloudProvider()})
}

// admissionPlugins returns the action for the list of admission plugins to "enable" or to "disable".
func admissionPlugins(verb string) action {
	return func(f *field, n *node) {
		for _, plugin := range n.items() {
			switch problem := upstream.AdmissionPluginProblem(plugin.peek()); {
			case problem != "" && verb == "disable":
				plugin.explain(NotNeeded, "this admission plugin was removed from Kubernetes")
			case problem != "":
				plugin.refuse("%s", problem)
			case plugin.peek() == "AlwaysPullImages" && verb == "enable":
				plugin.refuse(alwaysPull)
			default:
				f.at("apiServer.extraArgs." + verb + "-admission-plugins[]").take(plugin)
			}
		}
	}
}

func controllerManagerFlags() action {
	return extraArgs("controllerManager",
		rule{"cluster-cidr", to("network.podRanges")},
		rule{"service-cluster-ip-range", to("network.serviceRanges")},
		rule{"node-cidr-mask-size node-cidr-mask-size-ipv4", to("network.nodeMask")},
		rule{"node-cidr-mask-size-ipv6", to("network.nodeMaskIPv6")},
		rule{"experimental-cluster-signing-duration", to("controllerManager.extraArgs.cluster-signing-duration")},
		rule{"pod-eviction-timeout", notCarried(flagGone + ": use the API server's default-unreachable-toleration-seconds")},
		rule{"cloud-provider", cloudProvider()})
}

func etcdFlags() action {
	return extraArgs("etcd",
		rule{"data-dir", to("etcd.dataDir")},
		rule{"quota-backend-bytes", to("etcd.quota")},
		rule{"auto-compaction-mode", to("etcd.compactionMode")},
		rule{"auto-compaction-retention", compactionRetention})
}

// compactionRetention appends "h" to a plain number, which etcd interprets as hours, unless the compaction mode is
// "revision".
func compactionRetention(f *field, n *node) {
	text, ok := n.text()
	if strings.Trim(text, "0123456789") == "" && f.at("etcd.compactionMode").String() != "revision" {
		text += "h"
	}
	if ok {
		f.at("etcd.compactionRetention").set(text, n)
	}
}

// nodeFlags returns the action for the kubelet flags that are specific to one host. kubeletFlags does not carry those
// over.
func nodeFlags() action {
	return flags(rule{"node-labels", to("labels")}, rule{"register-with-taints", taints},
		rule{"node-ip", internalAddresses}, rule{"hostname-override", hostName})
}

// kubeletFlags returns the action for the cluster-wide kubelet flags. Most become fields of the kubelet's
// configuration.
func kubeletFlags() action {
	return flags(
		rule{perNode, notCarried("this is a per-host setting: set the host's labels, taints, internalAddresses or name")},
		rule{"max-pods", to("kubelet.maxPods")},
		rule{"kube-reserved", to("kubelet.kubeReserved")},
		rule{"system-reserved", to("kubelet.systemReserved")},
		rule{"eviction-hard", to("kubelet.evictionHard")},
		rule{"enforce-node-allocatable", to("kubelet.enforceNodeAllocatable")},
		rule{"cluster-domain", to("network.dnsDomain")},
		rule{"cluster-dns", to("kubelet.clusterDNS")},
		rule{"provider-id", to("kubelet.config.providerID")},
		rule{"anonymous-auth", to("kubelet.config.authentication.anonymous.enabled")},
		rule{"authentication-token-webhook", to("kubelet.config.authentication.webhook.enabled")},
		rule{"authorization-mode", to("kubelet.config.authorization.mode")},
		rule{"rotate-server-certificates", only("true", servingCertificates)},
		rule{"cloud-provider", cloudProvider()},
		rule{"v", to("kubelet.config.logging.verbosity")},
		rule{"image-gc-high-threshold", to("kubelet.config.imageGCHighThresholdPercent")},
		rule{"image-gc-low-threshold", to("kubelet.config.imageGCLowThresholdPercent")},
		rule{"event-qps", to("kubelet.config.eventRecordQPS")},
		rule{"registry-qps", to("kubelet.config.registryPullQPS")},
		rule{"reserved-cpus", func(f *field, n *node) {
			n.quoted = true // keep it a string, even if it is a single number
			f.at("kubelet.config.reservedSystemCPUs").take(n)
		}},
		rule{"feature-gates eviction-soft eviction-soft-grace-period eviction-minimum-reclaim",
			configField("kubelet", "{}")},
		rule{"tls-cipher-suites allowed-unsafe-sysctls", configField("kubelet", "[]")},
		rule{"root-dir", directory("kubelet.rootDir")},
		rule{"image-credential-provider-* housekeeping-interval runtime-cgroups", // these have no configuration field
			func(f *field, n *node) { f.at("kubelet.extraArgs").child(n.name).take(n) }},
		rule{"container-runtime* *kubeconfig config cert-dir pod-infra-container-image network-plugin cni-*",
			notCarried(notOwn)},
		rule{"*", configField("kubelet", "")})
}

func kubeProxyFlags() action {
	return flags(
		rule{"proxy-mode", to("kubeProxy.mode")},
		rule{"cluster-cidr", to("network.podRanges")},
		rule{"ipvs-scheduler", to("kubeProxy.config.ipvs.scheduler")},
		rule{"ipvs-strict-arp", to("kubeProxy.config.ipvs.strictARP")},
		rule{"masquerade-all", to("kubeProxy.config.iptables.masqueradeAll")},
		rule{"conntrack-max-per-core", to("kubeProxy.config.conntrack.maxPerCore")},
		rule{"nodeport-addresses", to("kubeProxy.config.nodePortAddresses[]")},
		rule{"v", to("kubeProxy.config.logging.verbosity")},
		rule{"feature-gates", configField("kubeProxy", "{}")},
		rule{"*", configField("kubeProxy", "")})
}

// configField returns an action that maps a flag to the configuration field with the corresponding name, such as
// kube-api-qps to kubeAPIQPS. If there is no such field, validation reports the flag. shape is the suffix for field.at:
// "[]" for a list, "{}" for a map, or empty.
func configField(component, shape string) action {
	return func(f *field, n *node) {
		// Split at everything but digits and lower-case letters, and convert to camel case with upper-case acronyms.
		parts := strings.FieldsFunc(n.name, func(r rune) bool { return r < '0' || (r > '9' && r < 'a') || r > 'z' })
		for i := 1; i < len(parts); i++ {
			if strings.Contains(" api cfs cidr gc qos qps ", " "+parts[i]+" ") {
				parts[i] = strings.ToUpper(parts[i])
			}
			parts[i] = strings.ToUpper(parts[i][:1]) + parts[i][1:]
		}

		target := f.at(component + ".config." + strings.Join(parts, "") + shape)
		target.ifUnknown = "the importer knows no configuration field for this flag: if there is one, set it in " +
			component + ".config"
		program := cases{"kubelet": "kubelet", "kubeProxy": "kube-proxy"}[component]
		if !upstream.HasFlag(program, n.name) {
			target.ifUnknown = program + " has no such flag in any supported version: it was removed, or is misspelled"
		}
		target.take(n)
	}
}

// config returns an action that copies a key to the field with the same name in a component's configuration.
func config(component string) action {
	return func(f *field, n *node) {
		if ignoreUnset(n); !n.ignored {
			f.at(component + ".config").child(n.name).take(n)
		}
	}
}

// ignoreUnset hides the zeros that kubeadm and k0s print for fields that are not set. In a cluster file they would
// override Kubewright's defaults, such as the time for a graceful node shutdown.
func ignoreUnset(n *node) {
	zeroMatters := n.name == "tcpEstablishedTimeout" || n.name == "tcpCloseWaitTimeout"
	if (n.peek() == "0s" && !zeroMatters) || (n.peek() == "0" &&
		slices.Contains([]string{"flushFrequency", "infoBufferSize", "verbosity", "burst", "qps"}, n.name)) {
		n.ignored = true
		n.explain(NotNeeded, zeroIsDefault)
	}
	for _, k := range n.children() {
		ignoreUnset(k)
	}
}

func kubeProxyConfiguration() action {
	return in(rule{"apiVersion kind", notNeeded(isFormat)}, rule{"mode", to("kubeProxy.mode")},
		rule{"clusterCIDR", to("network.podRanges")}, rule{"*", config("kubeProxy")})
}

// gateSections lists the sections of the cluster file that accept Kubernetes feature gates.
var gateSections = []string{"apiServer", "controllerManager", "scheduler", "kubelet", "kubeProxy"}

// featureGate sets a feature gate in sections of the cluster file. value is the node with true or false, and from are
// all source keys of the gate.
func featureGate(f *field, name string, value *node, sections []string, from ...*node) {
	enabled, ok := parseBool(value.peek())
	if !ok || name == "" {
		for _, n := range from {
			n.refuse("%s", cmp.Or(n.withheld(), "expected a feature gate with true or false"))
		}
		return
	}

	for _, section := range sections {
		if section == "kubelet" || section == "kubeProxy" {
			gate := f.at(section + ".config.featureGates{}").child(name)
			gate.typ = reflect.TypeFor[bool]()
			gate.set(strconv.FormatBool(enabled), from...)
		} else {
			f.at(section+".extraArgs.feature-gates[]").set(name+"="+strconv.FormatBool(enabled), from...)
		}
	}
}

// kubeletConfiguration returns the action for a KubeletConfiguration. Settings without a dedicated field go to
// kubelet.config.
func kubeletConfiguration() action {
	carry := in(
		rule{"apiVersion kind", notNeeded(isFormat)},
		rule{"maxPods systemReserved kubeReserved evictionHard enforceNodeAllocatable",
			func(f *field, n *node) { f.at("kubelet").child(n.name).take(n) }},
		rule{"clusterDomain", to("network.dnsDomain")},
		rule{"clusterDNS", to("kubelet.clusterDNS")},
		rule{"cgroupDriver", only("systemd", "Kubewright uses the systemd cgroup driver")},
		rule{"*", config("kubelet")})
	return func(f *field, n *node) {
		for _, k := range n.find("evictionHard enforceNodeAllocatable resolvConf") {
			// An explicit {}, [] or "" is meaningful for these keys, unlike null, and apply would skip it as empty.
			if k.empty() && (k.kind != scalar || k.quoted) {
				k.refuse("an empty value disables the kubelet's default, which is not supported; the default stays in effect")
			}
		}
		carry(f, n)
	}
}
