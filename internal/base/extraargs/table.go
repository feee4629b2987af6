package extraargs

// Reasons why a setting cannot be overridden.
const (
	FixedPaths     = "certificates and keys use kubeadm's paths"
	FixedAddress   = "other components depend on this address and port"
	PerHost        = "the value differs for each host"
	OwnCredentials = "the component uses the API credentials that Kubewright generates"
	StaticPodPath  = "the control plane runs from kubeadm's static Pod directory"
	KubeletAccess  = "any client with access to the kubelet can run commands on the node"
	CgroupDriver   = "it must match the container runtime's cgroup driver"
)

const managers = ControllerManager | Scheduler

// table lists the flags that do more than override Kubewright's value. The names are those of Kubernetes v1.37 and etcd
// v3.7. A flag has several rows only if programs refuse it for different reasons.
var table = []Flag{
	// Refused for etcd.
	{Name: "name", RefusedFor: Etcd, Why: PerHost},
	{Name: "data-dir", RefusedFor: Etcd, Instead: "etcd.dataDir"},
	{Name: "wal-dir", RefusedFor: Etcd, Instead: "etcd.dataDir"},
	{Name: "quota-backend-bytes", RefusedFor: Etcd, Instead: "etcd.quota"},
	{Name: "auto-compaction-retention", RefusedFor: Etcd, Instead: "etcd.compactionRetention"},
	{Name: "auto-compaction-mode", RefusedFor: Etcd, Instead: "etcd.compactionMode"},
	{Name: "initial-cluster*", RefusedFor: Etcd, Why: "it is generated once, from the cluster's hosts"},
	{Name: "initial-advertise-peer-urls", RefusedFor: Etcd, Why: FixedAddress},
	{Name: "listen-client-urls", RefusedFor: Etcd, Why: FixedAddress},
	{Name: "listen-client-http-urls", RefusedFor: Etcd, Why: FixedAddress},
	{Name: "listen-peer-urls", RefusedFor: Etcd, Why: FixedAddress},
	{Name: "listen-metrics-urls", RefusedFor: Etcd, Instead: "etcd.metricsAddress or monitoring"},
	{Name: "advertise-client-urls", RefusedFor: Etcd, Why: FixedAddress},
	{Name: "discovery*", RefusedFor: Etcd, Why: "the members are defined by the cluster's hosts"},
	{Name: "force-new-cluster", RefusedFor: Etcd, Why: "it would create a second, single-member cluster"},
	{Name: "config-file", RefusedFor: Etcd, Why: "etcd would ignore all flags"},
	{Name: "cert-file", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "key-file", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "trusted-ca-file", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "client-cert-file", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "client-key-file", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "client-cert-auth", RefusedFor: Etcd, Why: "any client with access to etcd has full control of the cluster"},
	{Name: "auto-tls", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "peer-cert-file", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "peer-key-file", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "peer-trusted-ca-file", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "peer-client-cert-file", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "peer-client-key-file", RefusedFor: Etcd, Why: FixedPaths},
	{Name: "peer-client-cert-auth", RefusedFor: Etcd,
		Why: "any client with access to etcd has full control of the cluster"},
	{Name: "peer-auto-tls", RefusedFor: Etcd, Why: FixedPaths},

	// Refused for the API server.
	{Name: "advertise-address", RefusedFor: APIServer, Instead: "hosts[].internalAddresses"},
	{Name: "secure-port", RefusedFor: APIServer, Instead: "apiServer.port"},
	{Name: "etcd-servers", RefusedFor: APIServer, Instead: "etcd.external.endpoints"},
	{Name: "etcd-servers-overrides", RefusedFor: APIServer,
		Why: "use etcd.events for events; other resources would be lost if they were moved to another etcd"},
	{Name: "etcd-cafile", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "etcd-certfile", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "etcd-keyfile", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "etcd-prefix", RefusedFor: APIServer, Instead: "etcd.external.prefix"},
	{Name: "tls-cert-file", RefusedFor: APIServer, Instead: "apiServer.extraSANs", Files: oneFile},
	{Name: "tls-private-key-file", RefusedFor: APIServer, Instead: "apiServer.extraSANs", Files: oneFile},
	{Name: "cert-dir", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "kubelet-client-certificate", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "kubelet-client-key", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "kubelet-certificate-authority", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "proxy-client-*", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "requestheader-*", RefusedFor: APIServer, Why: "aggregated API servers depend on these settings"},
	{Name: "service-account-key-file", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "service-account-signing-key-file", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "service-account-signing-endpoint", RefusedFor: APIServer, Why: FixedPaths},
	{Name: "encryption-provider-config*", RefusedFor: APIServer, Instead: "encryption"},
	{Name: "audit-log-path", RefusedFor: APIServer, Instead: "audit"},
	{Name: "audit-policy-file", RefusedFor: APIServer, Instead: "audit.policy"},
	{Name: "audit-log-maxage", RefusedFor: APIServer, Instead: "audit.maxAge"},
	{Name: "audit-log-maxbackup", RefusedFor: APIServer, Instead: "audit.maxBackup"},
	{Name: "audit-log-maxsize", RefusedFor: APIServer, Instead: "audit.maxSize"},
	{Name: "enable-bootstrap-token-auth", RefusedFor: APIServer, Why: "hosts join with bootstrap tokens"},
	{Name: "anonymous-auth", RefusedFor: APIServer,
		Why: "anonymous access is limited to health endpoints and the discovery data that hosts need to join"},
	{Name: "oidc-*", RefusedFor: APIServer, Instead: "apiServer.extraArgs.authentication-config"},

	// Refused for the controller manager.
	{Name: "cluster-cidr", RefusedFor: ControllerManager, Instead: "network.podRanges"},
	{Name: "node-cidr-mask-size", RefusedFor: ControllerManager, Instead: "network.nodeMask"},
	{Name: "node-cidr-mask-size-ipv4", RefusedFor: ControllerManager, Instead: "network.nodeMask"},
	{Name: "node-cidr-mask-size-ipv6", RefusedFor: ControllerManager, Instead: "network.nodeMaskIPv6"},
	{Name: "allocate-node-cidrs", RefusedFor: ControllerManager, Instead: "network.podRanges"},
	{Name: "cluster-name", RefusedFor: ControllerManager, Instead: "name"},
	{Name: "cluster-signing-cert-file", RefusedFor: ControllerManager, Why: FixedPaths},
	{Name: "cluster-signing-key-file", RefusedFor: ControllerManager, Why: FixedPaths},
	{Name: "cluster-signing-kube*", RefusedFor: ControllerManager, Why: FixedPaths},
	{Name: "cluster-signing-legacy*", RefusedFor: ControllerManager, Why: FixedPaths},
	{Name: "root-ca-file", RefusedFor: ControllerManager, Why: FixedPaths},
	{Name: "service-account-private-key-file", RefusedFor: ControllerManager, Why: FixedPaths},
	{Name: "cloud-provider", RefusedFor: ControllerManager, Instead: "cloudProvider"},

	// Refused for several programs.
	{Name: "kubeconfig", RefusedFor: managers, Why: OwnCredentials},
	{Name: "authentication-kubeconfig", RefusedFor: managers, Why: OwnCredentials},
	{Name: "authorization-kubeconfig", RefusedFor: managers, Why: OwnCredentials},
	{Name: "requestheader-*", RefusedFor: managers, Why: FixedPaths},
	{Name: "leader-elect", RefusedFor: managers, Why: "only one instance may be active at a time"},
	{Name: "secure-port", RefusedFor: managers, Why: FixedAddress},
	{Name: "service-cluster-ip-range", RefusedFor: APIServer | ControllerManager, Instead: "network.serviceRanges"},
	{Name: "client-ca-file", RefusedFor: APIServer | managers, Why: FixedPaths},

	// Merged with Kubewright's value, or able to disable a default.
	{Name: "api-audiences", List: true},
	{Name: "authorization-mode", List: true,
		Off: map[string]string{"AlwaysAllow": "every authenticated client, including every Pod, can do anything"}},
	{Name: "controllers", List: true, Off: controllersOff()},
	{Name: "disable-admission-plugins", Off: map[string]string{
		"NodeRestriction": "a kubelet can modify other nodes and delete their Pods",
	}},
	{Name: "enable-admission-plugins", List: true},
	{Name: "feature-gates", List: true, Off: map[string]string{
		"InitialCorruptCheck=false": "an etcd member with corrupt data starts and serves that data",
	}},
	{Name: "service-account-issuer", List: true, Repeated: true},

	// Paths of files to mount.
	{Name: "admission-control-config-file", Files: oneFile},
	{Name: "allow-metric-labels-manifest", Files: oneFile},
	{Name: "audit-webhook-config-file", Files: oneFile},
	{Name: "authentication-config", Files: oneFile},
	{Name: "authentication-token-webhook-config-file", Files: oneFile},
	{Name: "authorization-config", Files: oneFile},
	{Name: "authorization-policy-file", Files: oneFile},
	{Name: "authorization-webhook-config-file", Files: oneFile},
	{Name: "client-crl-file", Files: oneFile},
	{Name: "cloud-config", Files: oneFile},
	{Name: "config", Files: oneFile},
	{Name: "egress-selector-config-file", Files: oneFile},
	{Name: "leader-migration-config", Files: oneFile},
	{Name: "peer-ca-file", Files: oneFile},
	{Name: "peer-crl-file", Files: oneFile},
	{Name: "pv-recycler-pod-template-filepath-hostpath", Files: oneFile},
	{Name: "pv-recycler-pod-template-filepath-nfs", Files: oneFile},
	{Name: "service-serving-signer-cert", Files: oneFile},
	{Name: "service-serving-signer-key", Files: oneFile},
	{Name: "service-serving-trust-bundle", Files: oneFile},
	{Name: "storage-compression-config", Files: oneFile},
	{Name: "tls-sni-cert-key", Files: keyPair},
	{Name: "token-auth-file", Files: oneFile},
	{Name: "tracing-config-file", Files: oneFile},
}
