package v1alpha1

import (
	"maps"
	"slices"
	"strings"
	"unicode"
)

var flagName = lazyRegexp(`^[a-z][a-z0-9]*(-[a-z0-9]+)*$`)

// managedSetting is a flag or configuration field that users cannot override, because other parts of the cluster depend
// on it.
type managedSetting struct {
	name    string // flag or field path; a trailing * matches any suffix
	instead string // cluster file field to use instead, or ""
	why     string // reason to show if instead is empty
}

// Reasons why a setting cannot be overridden.
const (
	certificates = "certificates and keys use kubeadm's paths"
	addresses    = "other components depend on this address and port"
	identities   = "the value differs for each host"
	credentials  = "the component uses the API credentials that Kubewright generates"
)

// Flags that extraArgs cannot set. The names are those of Kubernetes v1.37 and etcd v3.7.
var (
	etcdFlags = []managedSetting{
		{"name", "", identities},
		{"data-dir", "etcd.dataDir", ""},
		{"wal-dir", "etcd.dataDir", ""},
		{"quota-backend-bytes", "etcd.quota", ""},
		{"auto-compaction-retention", "etcd.compactionRetention", ""},
		{"auto-compaction-mode", "etcd.compactionMode", ""},
		{"initial-cluster*", "", "it is generated once, from the cluster's hosts"},
		{"initial-advertise-peer-urls", "", addresses},
		{"listen-client-urls", "", addresses},
		{"listen-client-http-urls", "", addresses},
		{"listen-peer-urls", "", addresses},
		{"listen-metrics-urls", "monitoring", ""},
		{"advertise-client-urls", "", addresses},
		{"discovery*", "", "the members are defined by the cluster's hosts"},
		{"force-new-cluster", "", "it would create a second, single-member cluster"},
		{"config-file", "", "etcd would ignore all flags"},
		{"cert-file", "", certificates},
		{"key-file", "", certificates},
		{"trusted-ca-file", "", certificates},
		{"client-cert-file", "", certificates},
		{"client-key-file", "", certificates},
		{"client-cert-auth", "", "any client with access to etcd has full control of the cluster"},
		{"auto-tls", "", certificates},
		{"peer-cert-file", "", certificates},
		{"peer-key-file", "", certificates},
		{"peer-trusted-ca-file", "", certificates},
		{"peer-client-cert-file", "", certificates},
		{"peer-client-key-file", "", certificates},
		{"peer-client-cert-auth", "", "any client with access to etcd has full control of the cluster"},
		{"peer-auto-tls", "", certificates},
	}
	apiServerFlags = []managedSetting{
		{"advertise-address", "hosts[].internalAddresses", ""},
		{"secure-port", "apiServer.port", ""},
		{"etcd-servers", "etcd.external.endpoints", ""},
		{"etcd-servers-overrides", "",
			"use etcd.events for events; other resources would be lost if they were moved to another etcd"},
		{"etcd-cafile", "", certificates},
		{"etcd-certfile", "", certificates},
		{"etcd-keyfile", "", certificates},
		{"etcd-prefix", "etcd.external.prefix", ""},
		{"service-cluster-ip-range", "network.serviceRanges", ""},
		{"client-ca-file", "", certificates},
		{"tls-cert-file", "apiServer.extraSANs", ""},
		{"tls-private-key-file", "apiServer.extraSANs", ""},
		{"cert-dir", "", certificates},
		{"kubelet-client-certificate", "", certificates},
		{"kubelet-client-key", "", certificates},
		{"kubelet-certificate-authority", "", certificates},
		{"proxy-client-*", "", certificates},
		{"requestheader-*", "", "aggregated API servers depend on these settings"},
		{"service-account-key-file", "", certificates},
		{"service-account-signing-key-file", "", certificates},
		{"service-account-signing-endpoint", "", certificates},
		{"encryption-provider-config*", "encryption", ""},
		{"audit-log-path", "audit", ""},
		{"audit-policy-file", "audit.policy", ""},
		{"audit-log-maxage", "audit.maxAge", ""},
		{"audit-log-maxbackup", "audit.maxBackup", ""},
		{"audit-log-maxsize", "audit.maxSize", ""},
		{"enable-bootstrap-token-auth", "", "hosts join with bootstrap tokens"},
		{"anonymous-auth", "", "anonymous access is limited to health endpoints and the discovery data that hosts need to join"},
		{"oidc-*", "apiServer.extraArgs.authentication-config", ""},
	}
	controllerManagerFlags = append([]managedSetting{
		{"cluster-cidr", "network.podRanges", ""},
		{"service-cluster-ip-range", "network.serviceRanges", ""},
		{"node-cidr-mask-size", "network.nodeMask", ""},
		{"node-cidr-mask-size-ipv4", "network.nodeMask", ""},
		{"node-cidr-mask-size-ipv6", "network.nodeMaskIPv6", ""},
		{"allocate-node-cidrs", "network.podRanges", ""},
		{"cluster-name", "name", ""},
		{"cluster-signing-cert-file", "", certificates},
		{"cluster-signing-key-file", "", certificates},
		{"cluster-signing-kube*", "", certificates},
		{"cluster-signing-legacy*", "", certificates},
		{"root-ca-file", "", certificates},
		{"service-account-private-key-file", "", certificates},
		{"cloud-provider", "cloudProvider", ""},
	}, managerFlags...)
	// managerFlags apply to both the scheduler and the controller manager.
	managerFlags = []managedSetting{
		{"kubeconfig", "", credentials},
		{"authentication-kubeconfig", "", credentials},
		{"authorization-kubeconfig", "", credentials},
		{"client-ca-file", "", certificates},
		{"requestheader-*", "", certificates},
		{"leader-elect", "", "only one instance may be active at a time"},
		{"secure-port", "", addresses},
	}
)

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
		{"staticPodPath", "", "the control plane runs from kubeadm's static Pod directory"},
		{"staticPodURL*", "", "the control plane runs from kubeadm's static Pod directory"},
		{"authentication.x509", "", certificates},
		{"authentication.anonymous", "", "any client with access to the kubelet can run commands on the node"},
		{"authentication.webhook.enabled", "", "Pods that monitor nodes authenticate with tokens"},
		{"authorization.mode", "", "any client with access to the kubelet can run commands on the node"},
		{"cgroupDriver", "", "it must match the container runtime's cgroup driver"},
		{"containerRuntimeEndpoint", "runtime.name", ""},
		{"imageServiceEndpoint", "runtime.name", ""},
		{"rotateCertificates", "", "certificates must be renewed before they expire"},
		{"serverTLSBootstrap", "", "certificates must be renewed before they expire"},
		{"tlsCertFile", "", certificates},
		{"tlsPrivateKeyFile", "", certificates},
		{"enableServer", "", addresses},
		{"address", "", addresses},
		{"port", "", addresses},
		{"healthzPort", "", addresses},
		{"healthzBindAddress", "", addresses},
	}
	kubeProxyFields = []managedSetting{
		{"apiVersion", "", "it is kubeproxy.config.k8s.io/v1alpha1"},
		{"kind", "", "it is KubeProxyConfiguration"},
		{"mode", "kubeProxy.mode", ""},
		{"clusterCIDR", "network.podRanges", ""},
		{"hostnameOverride", "", identities},
		{"clientConnection.kubeconfig", "", credentials},
		{"healthzBindAddress", "", addresses},
		{"metricsBindAddress", "monitoring", ""},
	}
)

// checkArgs validates the extraArgs of a component.
func (v *validation) checkArgs(field string, args map[string]string, own []managedSetting) {
	for _, name := range slices.Sorted(maps.Keys(args)) {
		at := join(field, name)
		if !flagName().MatchString(name) {
			v.reject(at, "a flag name without leading dashes, such as v", "%q is invalid", name)
		}
		if strings.ContainsFunc(args[name], unicode.IsControl) {
			v.reject(at, "one line", "the value has control characters")
		}
		v.rejectManaged(at, name, own)
	}
}

// checkConfig recursively rejects managed fields in a configuration.
func (v *validation) checkConfig(field, within string, config map[string]any, own []managedSetting) {
	for _, name := range slices.Sorted(maps.Keys(config)) {
		at := join(field, name)
		if v.rejectManaged(at, join(within, name), own) {
			continue
		}
		fields, ok := config[name].(map[string]any)
		switch {
		case ok:
			v.checkConfig(at, join(within, name), fields, own)
		case slices.ContainsFunc(own,
			func(o managedSetting) bool { return strings.HasPrefix(o.name, join(within, name)+".") }):
			v.reject(at, "a map", "the value has the wrong type")
		}
	}
}

// rejectManaged records a problem if name is a managed setting, and reports whether it is.
func (v *validation) rejectManaged(field, name string, own []managedSetting) bool {
	for _, o := range own {
		prefix, all := strings.CutSuffix(o.name, "*")
		switch {
		case o.name != name && !(all && strings.HasPrefix(name, prefix)):
			continue
		case o.instead != "":
			v.reject(field, o.instead+" instead", "this setting is managed by Kubewright")
		default:
			v.reject(field, "", "this setting is managed by Kubewright: %s", o.why)
		}
		return true
	}
	return false
}
