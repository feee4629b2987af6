package v1alpha1

// EndpointKind is how machines of the cluster find an API server that answers.
type EndpointKind string

// The kinds of endpoints.
const (
	// LocalEndpoint is a load balancer on loopback of each worker, and its own API server on each control plane.
	LocalEndpoint EndpointKind = "local"
	// ExternalEndpoint is an external load balancer, which the user runs.
	ExternalEndpoint EndpointKind = "external"
	// KeepalivedEndpoint is a virtual IP shared by hosts with load balancers.
	KeepalivedEndpoint EndpointKind = "keepalived"
)

// Endpoint is where the API is found: a DNS name that stays for the life of the cluster, with the port of the API
// servers.
type Endpoint struct {
	// Kind is local (default): each worker has its own load balancer on loopback. Or external: your load balancer is in
	// front of all API servers, and "kubewright endpoint config" prints a configuration for it. Or keepalived: several
	// hosts with load balancers share a virtual IP (VIP). Each control plane uses its own API server, whatever the
	// kind.
	Kind EndpointKind `json:"kind,omitempty"`
	// Name that hosts know the API by, a DNS name that they resolve in /etc/hosts; api.NAME.internal by default, NAME
	// being the cluster's, or the address if that is a DNS name that nodes use. It is in certificates and cannot be
	// changed later.
	Name string `json:"name,omitempty"`
	// Address of an external load balancer, an IP address or a DNS name; with keepalived the virtual IP, in the network
	// of the VRRP hosts. Kubeconfigs of users have it, and those of workers too unless local is true. It is in
	// certificates, and can be changed later.
	Address string `json:"address,omitempty"`
	// Port of an external load balancer; that of API servers by default. With another one local has to be true: nodes
	// use one name and one port for the API.
	Port int `json:"port,omitempty"`
	// Local gives each worker its own load balancer besides: then only users connect to the address. Without effect for
	// the kind local, which is that already; false by default.
	Local bool `json:"local,omitempty"`
	// Keepalived tunes the virtual IP. Set routerID if other VRRP routers share its network.
	Keepalived Keepalived `json:"keepalived,omitempty"`
}

// HealthPort is where load balancers of the kind keepalived serve on loopback whether an API server answers through
// them.
const HealthPort = 16444

// Keepalived are the options of a virtual IP shared by hosts with load balancers.
type Keepalived struct {
	// Role of the VRRP hosts, which also run the load balancers: loadbalancer or control-plane; loadbalancer by default
	// if some host has that role, control-plane otherwise.
	Role Role `json:"role,omitempty"`
	// RouterID is the virtual router ID (VRID) in its network, 1 to 255; its last byte by default.
	RouterID int `json:"routerID,omitempty"`
	// Interval of VRRP advertisements, 100ms to 990ms; 300ms by default. Another host takes over after four of them at
	// most.
	Interval string `json:"interval,omitempty"`
	// Priorities of hosts by name, 1 to 254: of the healthy ones, the one with the highest takes a VIP that no host
	// has. By default 100 for the first one in the file, and one less for each after it.
	Priorities map[string]int `json:"priorities,omitempty"`
	// Preempt says whether a host with a higher priority takes the address away from another when it comes back, for
	// which connections break; false by default.
	Preempt bool `json:"preempt,omitempty"`
	// BalancerPort is the one that load balancers have on control planes, where API servers have theirs; 16443 by
	// default. What comes to the address at the API's port is led there.
	BalancerPort int `json:"balancerPort,omitempty"`
	// Statistics turns on HAProxy's statistics page, over plain HTTP; none by default.
	Statistics Statistics `json:"statistics,omitempty"`
}

// Statistics is a page of a load balancer's that says of each API server how it is and how many connections it has,
// over plain HTTP.
type Statistics struct {
	// Port of the page, at the address of each load balancer's host; 9000 by default.
	Port int `json:"port,omitempty"`
	// Credentials to log in to the page with. Without them there is no page.
	Credentials Credentials `json:"credentials,omitempty"`
}

// Wanted says whether there is to be one: there is none without credentials.
func (s Statistics) Wanted() bool { return s.Credentials.Username != "" }

// Plugin is a network plugin.
type Plugin string

// The network plugins.
const (
	Flannel   Plugin = "flannel"
	Calico    Plugin = "calico"
	Routed    Plugin = "routed"
	NoPlugin  Plugin = "none"
	VXLAN            = "vxlan"
	HostGW           = "host-gw"
	NFTables         = "nftables"
	IPTables         = "iptables"
	IPVS             = "ipvs"
	External         = "external"
	Secretbox        = "secretbox"
	AESGCM           = "aesgcm"
	AESCBC           = "aescbc"
	ECDSAP256        = "ECDSA-P256"
	ECDSAP384        = "ECDSA-P384"
	RSA2048          = "RSA-2048"
	RSA3072          = "RSA-3072"
	RSA4096          = "RSA-4096"
)

// Network is the network of Pods and Services.
type Network struct {
	// PodRanges are the Pod CIDRs, one for each address family, the first family being the one that Services have by
	// default; 10.244.0.0/16 by default.
	PodRanges []string `json:"podRanges,omitempty"`
	// ServiceRanges are the Service CIDRs, of the same families in the same order, at most 2^20 addresses each;
	// 10.96.0.0/16 by default.
	ServiceRanges []string `json:"serviceRanges,omitempty"`
	// NodeMask is the prefix length of each node's IPv4 Pod CIDR (node CIDR mask); 24 by default: enough for 253 Pods.
	NodeMask int `json:"nodeMask,omitempty"`
	// NodeMaskIPv6 is the same for IPv6; 64 by default.
	NodeMaskIPv6 int `json:"nodeMaskIPv6,omitempty"`
	// DNSDomain ends the names of Services; cluster.local by default. It cannot be changed later.
	DNSDomain string `json:"dnsDomain,omitempty"`
	// Plugin is flannel (default); calico; routed: your routers have a route to the Pod CIDR of each node, and there is
	// no overlay ("kubewright network routes" prints the routes); or none: then you install a network plugin before
	// nodes become ready.
	Plugin Plugin `json:"plugin,omitempty"`
	// Policy has Calico enforce NetworkPolicies beside flannel or routed; false by default. A change evicts all Pods.
	Policy bool `json:"policy,omitempty"`
	// Calico sets Calico's encapsulation, address blocks and version.
	Calico CalicoOptions `json:"calico,omitempty"`
	// Flannel chooses between an overlay and plain routes, where the plugin is flannel.
	Flannel FlannelOptions `json:"flannel,omitempty"`
	// Routed exempts networks from masquerading, where the plugin is routed.
	Routed RoutedOptions `json:"routed,omitempty"`
	// MTU of Pods' interfaces, 576 to 65535, and 1280 at least with IPv6; by default derived from that of the hosts'
	// interfaces.
	MTU int `json:"mtu,omitempty"`
	// Masquerade says whether traffic from Pods out of the cluster has their node's address as its source (SNAT); true
	// by default, and false with routed. False is for networks that have routes to Pods.
	Masquerade *bool `json:"masquerade,omitempty"`
}

// FlannelOptions are the options of flannel.
type FlannelOptions struct {
	// Backend is vxlan (default), or host-gw: routes and no overlay, for hosts in one network.
	Backend string `json:"backend,omitempty"`
	// Port of VXLAN; 8472 by default, as Linux has it.
	Port int `json:"port,omitempty"`
	// DirectRouting has VXLAN use routes between hosts in one network; false by default.
	DirectRouting bool `json:"directRouting,omitempty"`
}

// RoutedOptions are the options of routed.
type RoutedOptions struct {
	// Unmasqueraded are CIDRs that Pods reach with their own addresses although network.masquerade is true: networks
	// whose routers have routes to Pods, such as 198.51.100.0/24. Pod CIDRs always are.
	Unmasqueraded []string `json:"unmasqueraded,omitempty"`
}

// EtcdOptions are those of etcd.
type EtcdOptions struct {
	// Quota is how large the database may become before it refuses writes, 128Mi to 16Gi; 8Gi by default, the largest
	// that etcd recommends.
	Quota string `json:"quota,omitempty"`
	// CompactionRetention is for how long old revisions are kept, such as 5m or 8h, or how many are with compactionMode
	// revision; 8h by default. The API server compacts every 5 minutes besides.
	CompactionRetention string `json:"compactionRetention,omitempty"`
	// CompactionMode is periodic (default), which keeps old revisions for a time, or revision, which keeps a number of
	// them.
	CompactionMode string `json:"compactionMode,omitempty"`
	// DataDir is the directory of the data; /var/lib/etcd by default. A dedicated SSD is recommended. It cannot be
	// changed later.
	DataDir string `json:"dataDir,omitempty"`
	// ClientPort is the one that API servers reach members at; 2379 by default. It cannot be changed later.
	ClientPort int `json:"clientPort,omitempty"`
	// PeerPort is the one that members reach each other at; 2380 by default. It cannot be changed later.
	PeerPort int `json:"peerPort,omitempty"`
	// ExtraArgs are flags of etcd, without dashes. They take the place of Kubewright's own of the same name, but for
	// those that other parts of the cluster rely on. The list feature-gates is added to Kubewright's own.
	ExtraArgs map[string]string `json:"extraArgs,omitempty"`
	// Events is a second etcd cluster, only for events, which are most of what large clusters write; none by default.
	// The other options of etcd apply to it, too.
	Events EtcdEvents `json:"events,omitempty"`
	// External is an external etcd, which API servers use and Kubewright does not manage; by default hosts of this file
	// run the members. It is fixed at creation: it can be neither added nor removed later.
	External ExternalEtcd `json:"external,omitempty"`
}

// ExternalEtcd is an external etcd, which the user runs.
type ExternalEtcd struct {
	// Endpoints are where its members answer clients, as control planes reach them: https://etcd1.example.com:2379.
	// They may change later, if they belong to the same etcd cluster.
	Endpoints []string `json:"endpoints,omitempty"`
	// CA is the file with the certificates of the CA of its servers, in PEM form; relative to the directory of the
	// cluster file, like the others.
	CA string `json:"ca,omitempty"`
	// Certificate is the file with the certificate that API servers show to it, in PEM form.
	Certificate string `json:"certificate,omitempty"`
	// Key is the file with the key of that certificate, in PEM form. It is put on control planes, and nowhere else.
	Key string `json:"key,omitempty"`
	// Prefix is what the names of all that the API stores begin with; /registry by default. Another cluster that uses
	// the same etcd has another one. It cannot be changed later.
	Prefix string `json:"prefix,omitempty"`
}

// Wanted says whether there is to be one.
func (e ExternalEtcd) Wanted() bool { return len(e.Endpoints) > 0 }

// ControlPlaneOptions are those of control planes.
type ControlPlaneOptions struct {
	// Standalone says that control plane hosts have no Node objects: their standalone kubelets run etcd and the control
	// plane; false by default. API servers then reach no Pods and Services but Pods with hostNetwork, which webhooks
	// and aggregated APIs need. It can be turned off later, but not on.
	Standalone bool `json:"standalone,omitempty"`
}

// MetricsPort is where metrics-server answers API servers on its host, if control planes have no Node objects.
const MetricsPort = 4443

// EtcdEvents is an etcd cluster for events.
type EtcdEvents struct {
	// Hosts that run its members, by name or as ranges such as cp[1-3]: 1, 3, 5 or 7 of those with the role
	// control-plane or etcd. They may run members of the other cluster, too. Those that have only the role etcd run
	// only events, if others that have it are not named here.
	Hosts []string `json:"hosts,omitempty"`
	// ClientPort is the one that API servers reach its members at; 2382 by default. It cannot be changed later.
	ClientPort int `json:"clientPort,omitempty"`
	// PeerPort is the one that its members reach each other at; 2383 by default. It cannot be changed later.
	PeerPort int `json:"peerPort,omitempty"`
	// DataDir is the directory of its data; /var/lib/etcd-events by default. It cannot be changed later.
	DataDir string `json:"dataDir,omitempty"`
}

// Wanted says whether there is to be one.
func (e EtcdEvents) Wanted() bool { return len(e.Hosts) > 0 }

// EventsMetricsPort is where members of the etcd cluster for events serve health and metrics on loopback.
const EventsMetricsPort = 2384

// EtcdMetricsPort is where members of etcd serve health and metrics on loopback, as kubeadm has it.
const EtcdMetricsPort = 2381

// APIServer are the options of API servers.
type APIServer struct {
	// Port that API servers and the endpoint have; 6443 by default. It cannot be changed later.
	Port int `json:"port,omitempty"`
	// ExtraSANs are further DNS names and IP addresses in their certificates: those by which users reach them.
	ExtraSANs []string `json:"extraSANs,omitempty"`
	// ExtraArgs are flags, without dashes. They take the place of Kubewright's own of the same name, but for those that
	// other parts of the cluster rely on. Lists are added to Kubewright's own: enable-admission-plugins,
	// authorization-mode, api-audiences and service-account-issuer. Of several issuers, with commas between, the first
	// signs tokens; those of the cluster's own are always accepted, too.
	ExtraArgs map[string]string `json:"extraArgs,omitempty"`
	// ExtraMounts are directories of the host that API servers see, for sockets and for files that others keep up to
	// date. Files that flags name need none.
	ExtraMounts []Mount `json:"extraMounts,omitempty"`
	// PodSecurity is which Pod Security Standard applies in namespaces whose labels name none.
	PodSecurity PodSecurity `json:"podSecurity,omitempty,omitzero"`
	// EventRateLimit is how many events a second each API server takes from one namespace, after a burst of ten times
	// as many; 200 by default. It keeps a flood of events from filling etcd.
	EventRateLimit int `json:"eventRateLimit,omitempty"`
}

// Program are the options of a program of the control plane.
type Program struct {
	// ExtraArgs are flags, without dashes. They take the place of Kubewright's own of the same name, but for those that
	// other parts of the cluster rely on. The controller manager's list controllers is added to Kubewright's own.
	ExtraArgs map[string]string `json:"extraArgs,omitempty"`
	// ExtraMounts are directories of the host that it sees, for sockets and for files that others keep up to date.
	// Files that flags name need none.
	ExtraMounts []Mount `json:"extraMounts,omitempty"`
}

// KubeProxy are the options of kube-proxy.
type KubeProxy struct {
	// Disabled leaves kube-proxy out, for a network plugin that replaces it; false by default.
	Disabled bool `json:"disabled,omitempty"`
	// Mode is nftables, iptables or ipvs. Without it, a new cluster gets nftables, or iptables if a node's kernel is
	// older than 5.13, and keeps that. With nftables, NodePorts answer only at a node's internal addresses, unless
	// config has nodePortAddresses.
	Mode string `json:"mode,omitempty"`
	// Config are fields of KubeProxyConfiguration (kubeproxy.config.k8s.io/v1alpha1). They take the place of
	// Kubewright's own, field by field.
	Config map[string]any `json:"config,omitempty"`
}

// Kubelet are the options of kubelets.
type Kubelet struct {
	// MaxPods of a node; 110 by default. A node's Pod CIDR must be large enough for them.
	MaxPods int `json:"maxPods,omitempty"`
	// ClusterDNS are the addresses of the DNS servers that Pods use; the tenth of each Service CIDR by default.
	ClusterDNS []string `json:"clusterDNS,omitempty"`
	// SystemReserved is what a node keeps for the system, by resource: {cpu: 500m, memory: 1Gi, ephemeral-storage:
	// 1Gi}; nothing by default.
	SystemReserved map[string]string `json:"systemReserved,omitempty"`
	// KubeReserved is what a node keeps for the kubelet and the container runtime, as in systemReserved; nothing by
	// default.
	KubeReserved map[string]string `json:"kubeReserved,omitempty"`
	// EnforceNodeAllocatable names what cgroups limit: pods to what is not reserved, kube-reserved the kubelet and the
	// container runtime (runtime.slice) to kubeReserved, system-reserved all other services (system.slice) to
	// systemReserved. kube-reserved-compressible and system-reserved-compressible set only the CPU weight. Without it,
	// only Pods are limited.
	EnforceNodeAllocatable []string `json:"enforceNodeAllocatable,omitempty"`
	// EvictionHard are thresholds at which Pods are evicted, by signal: {memory.available: 500Mi, nodefs.available:
	// 10%}; the kubelet's own by default.
	EvictionHard map[string]string `json:"evictionHard,omitempty"`
	// Config are fields of KubeletConfiguration (kubelet.config.k8s.io/v1beta1). They take the place of Kubewright's
	// own, field by field: what fields hold fields keep the others of theirs.
	Config map[string]any `json:"config,omitempty"`
}

// Certificates are how keys and certificates are made. What is there already stays until it is renewed.
type Certificates struct {
	// Algorithm of keys: ECDSA-P256 (default), ECDSA-P384, RSA-2048, RSA-3072 or RSA-4096. Take RSA only if a client or
	// a policy requires it.
	Algorithm string `json:"algorithm,omitempty"`
	// Validity of certificates, such as 8760h (default), one year.
	Validity string `json:"validity,omitempty"`
	// AuthorityValidity is that of CAs, such as 87600h (default), ten years.
	AuthorityValidity string `json:"authorityValidity,omitempty"`
	// Authorities are the CAs: their generations, and those that you bring.
	Authorities Authorities `json:"authorities,omitempty"`
	// ServiceAccounts is the key that signs tokens of service accounts.
	ServiceAccounts ServiceAccounts `json:"serviceAccounts,omitempty"`
}

// Encryption is what etcd holds encrypted.
type Encryption struct {
	// Provider is secretbox (default), aesgcm, aescbc, or none. A running cluster can change to any but aesgcm.
	Provider string `json:"provider,omitempty"`
	// Resources that are encrypted, such as secrets or configmaps, "*.apps" for all of a group, or "*.*" for all;
	// [secrets] by default. When they change, apply rewrites their objects.
	Resources []string `json:"resources,omitempty"`
	// Generation counts the keys; 1 by default. A higher one has apply rotate the key.
	Generation int `json:"generation,omitempty"`
}

// Audit is the audit log of API servers, in /var/log/kubernetes/audit on control planes.
type Audit struct {
	// Disabled turns it off; false by default.
	Disabled bool `json:"disabled,omitempty"`
	// Policy is a file that says what is recorded (audit.k8s.io/v1 Policy), relative to the cluster file; by default
	// who did what, without contents.
	Policy string `json:"policy,omitempty"`
	// MaxAge is for how many days files are kept, 1 to 3650; 30 by default.
	MaxAge int `json:"maxAge,omitempty"`
	// MaxBackup is how many old files are kept, 1 to 1000; 10 by default.
	MaxBackup int `json:"maxBackup,omitempty"`
	// MaxSize of a file in megabytes, 1 to 10000; 100 by default.
	MaxSize int `json:"maxSize,omitempty"`
}

// Addons are what runs in every cluster.
type Addons struct {
	// CoreDNS is the cluster DNS. Set it to name upstream servers, or to bring your own Corefile.
	CoreDNS CoreDNS `json:"coreDNS,omitempty"`
	// NodeLocalDNS is a DNS cache on each node; none by default. It keeps DNS queries of Pods out of conntrack.
	NodeLocalDNS NodeLocalDNS `json:"nodeLocalDNS,omitempty"`
	// MetricsServer serves "kubectl top" and autoscalers.
	MetricsServer MetricsServer `json:"metricsServer,omitempty"`
}

// CoreDNS are the options of the cluster's name service.
type CoreDNS struct {
	// Disabled leaves CoreDNS out, for a cluster DNS that you install; false by default.
	Disabled bool `json:"disabled,omitempty"`
	// Replicas of CoreDNS, 1 to 100; 2 by default, or 1 where there is one node. Raise it for large clusters.
	Replicas int `json:"replicas,omitempty"`
	// Corefile takes the place of Kubewright's own: a file, relative to the cluster file.
	Corefile string `json:"corefile,omitempty"`
	// Upstream are name servers that are asked for names outside of the cluster, by address; those of the node's
	// /etc/resolv.conf by default.
	Upstream []string `json:"upstream,omitempty"`
}

// MetricsServer are the options of metrics-server.
type MetricsServer struct {
	// Disabled leaves metrics-server out, for a metrics API that you install; false by default.
	Disabled bool `json:"disabled,omitempty"`
	// Replicas of metrics-server, 1 to 100; 1 by default. With two, autoscalers have metrics while one is down.
	Replicas int `json:"replicas,omitempty"`
}

// Upgrade is how the cluster goes to another minor version of Kubernetes.
type Upgrade struct {
	// Soak is how long control planes run the new binaries, which behave as the older version, before the rest follows:
	// 24h, for instance; 0s, not at all, by default. As long as they do, the older version in this file leads back.
	Soak string `json:"soak,omitempty"`
}
