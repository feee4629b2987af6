package v1alpha1

// EndpointKind is the method by which hosts reach a healthy API server.
type EndpointKind string

// The kinds of endpoints.
const (
	// LocalEndpoint runs a load balancer on each worker's loopback interface. Control plane nodes use their own API
	// server.
	LocalEndpoint EndpointKind = "local"
	// ExternalEndpoint is an external load balancer, which the user runs.
	ExternalEndpoint EndpointKind = "external"
	// KeepalivedEndpoint is a virtual IP shared by hosts with load balancers.
	KeepalivedEndpoint EndpointKind = "keepalived"
)

// Endpoint configures the API endpoint: a DNS name that is fixed for the life of the cluster, with the API server port.
type Endpoint struct {
	// Kind is local (default), external or keepalived. With local, each worker runs its own load balancer on loopback.
	// With external, you run a load balancer in front of the API servers; "kubewright endpoint config" prints its
	// configuration. With keepalived, several hosts run load balancers and share a virtual IP (VIP). Control plane
	// nodes always use their own API server.
	Kind EndpointKind `json:"kind,omitempty"`
	// Name is the DNS name that hosts use for the API, resolved through /etc/hosts. The default is api.NAME.internal,
	// where NAME is the cluster name. If nodes connect to an external load balancer by DNS name, the default is
	// address. The name is in certificates and cannot be changed later.
	Name string `json:"name,omitempty"`
	// Address is the IP address or DNS name of the external load balancer. With keepalived, it is the virtual IP, in
	// the subnet of the VRRP hosts. Users connect to it, and so do workers unless local is true. It is added to the
	// certificates and can be changed later.
	Address string `json:"address,omitempty"`
	// Port of the external load balancer. The default is apiServer.port. Any other port requires local to be true,
	// because all nodes use the same name and port for the API.
	Port int `json:"port,omitempty"`
	// Local also runs a load balancer on each worker, so that only users connect to address; false by default. It has
	// no effect if kind is local.
	Local bool `json:"local,omitempty"`
	// Keepalived tunes the virtual IP. Set routerID if other VRRP routers share its network.
	Keepalived Keepalived `json:"keepalived,omitempty"`
}

// HealthPort is the loopback port on which a keepalived endpoint's load balancer reports whether it can reach an API
// server.
const HealthPort = 16444

// Keepalived configures a virtual IP that is shared by hosts with load balancers.
type Keepalived struct {
	// Role selects the VRRP hosts, which also run the load balancers: loadbalancer or control-plane. The default is
	// loadbalancer if any host has that role, and control-plane otherwise.
	Role Role `json:"role,omitempty"`
	// RouterID is the virtual router ID (VRID), 1 to 255, which must be unique in the subnet. The default is the last
	// byte of the virtual IP.
	RouterID int `json:"routerID,omitempty"`
	// Interface is the network interface that gets the virtual IP, such as eth1. By default, it is the one with the
	// host's internal address, which always carries the advertisements.
	Interface string `json:"interface,omitempty"`
	// Interval between VRRP advertisements, 100ms to 1s; 300ms by default. Failover takes at most four intervals.
	Interval string `json:"interval,omitempty"`
	// Priorities maps host names to VRRP priorities, 1 to 254. When no host holds the VIP, the healthy host with the
	// highest priority takes it. The default is 100 for the first host in the file, and one less for each following
	// host.
	Priorities map[string]int `json:"priorities,omitempty"`
	// Preempt lets a recovered host with a higher priority take the VIP back, which breaks open connections; false by
	// default.
	Preempt bool `json:"preempt,omitempty"`
	// BalancerPort is the load balancer's port on control plane nodes, where the API port is already in use; 16443 by
	// default. Traffic to the VIP on the API port is redirected to it.
	BalancerPort int `json:"balancerPort,omitempty"`
	// Statistics turns on HAProxy's statistics page, over plain HTTP; none by default.
	Statistics Statistics `json:"statistics,omitempty"`
}

// Statistics configures HAProxy's statistics page, which shows the health and connection count of each API server over
// plain HTTP.
type Statistics struct {
	// Port of the page on each load balancer host; 9000 by default.
	Port int `json:"port,omitempty"`
	// Credentials for the page. Without them, the page is disabled.
	Credentials Credentials `json:"credentials,omitempty"`
}

// Wanted reports whether the statistics page is enabled, which requires credentials.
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
	WireGuard        = "wireguard"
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

// Network configures the Pod and Service networks.
type Network struct {
	// PodRanges are the Pod CIDRs, one per IP family; 10.244.0.0/16 by default. The first family is the default for
	// Services. They cannot be changed later.
	PodRanges []string `json:"podRanges,omitempty"`
	// ServiceRanges are the Service CIDRs, with the same IP families and order as podRanges, and at most 2^20 addresses
	// each; 10.96.0.0/16 by default. They cannot be changed later.
	ServiceRanges []string `json:"serviceRanges,omitempty"`
	// NodeMask is the prefix length of each node's IPv4 Pod CIDR (node CIDR mask); 24 by default. A /24 fits 253 Pods.
	NodeMask int `json:"nodeMask,omitempty"`
	// NodeMaskIPv6 is the prefix length of each node's IPv6 Pod CIDR; 64 by default.
	NodeMaskIPv6 int `json:"nodeMaskIPv6,omitempty"`
	// DNSDomain is the DNS suffix of Service names; cluster.local by default. It cannot be changed later.
	DNSDomain string `json:"dnsDomain,omitempty"`
	// Plugin is flannel (default), calico, routed or none. With routed, there is no overlay, and your routers need a
	// route to each node's Pod CIDR ("kubewright network routes" prints them). With none, nodes become ready only after
	// you install a network plugin. You cannot switch to or from calico later.
	Plugin Plugin `json:"plugin,omitempty"`
	// Policy enforces NetworkPolicies with flannel and routed; true by default. Policies that exist but were never
	// enforced need "--allow DormantPolicies" once. Calico enforces them instead if it already does, or if you set
	// true together with network.calico. Adding or removing Calico evicts all Pods; only false removes it.
	Policy *bool `json:"policy,omitempty"`
	// Calico sets Calico's encapsulation, address blocks and version.
	Calico CalicoOptions `json:"calico,omitempty"`
	// Flannel chooses an overlay, encryption or plain routes. It applies only if plugin is flannel.
	Flannel FlannelOptions `json:"flannel,omitempty"`
	// Routed exempts networks from masquerading. It applies only if plugin is routed.
	Routed RoutedOptions `json:"routed,omitempty"`
	// MTU of Pod interfaces, 576 to 65535 (at least 1280 with IPv6). By default, it is derived from the MTU of the
	// hosts' interfaces.
	MTU int `json:"mtu,omitempty"`
	// Masquerade rewrites the source address of Pod traffic that leaves the cluster to the node's address (SNAT); true
	// by default. With the routed plugin, the default is false. Use false only if your network has routes to Pods.
	Masquerade *bool `json:"masquerade,omitempty"`
}

// FlannelOptions configures flannel.
type FlannelOptions struct {
	// Backend is vxlan (default); wireguard, which encrypts Pod traffic between nodes; or host-gw, which uses routes
	// without an overlay and requires all hosts to be in one subnet.
	Backend string `json:"backend,omitempty"`
	// Port is the UDP port of the tunnel; 8472 for vxlan and 51820 for wireguard by default.
	Port int `json:"port,omitempty"`
	// DirectRouting bypasses VXLAN between hosts in the same subnet; false by default.
	DirectRouting bool `json:"directRouting,omitempty"`
}

// RoutedOptions configures the routed plugin.
type RoutedOptions struct {
	// Unmasqueraded lists destination CIDRs that are exempt from network.masquerade, such as 198.51.100.0/24. These
	// networks need routes to Pods. The Pod CIDRs are always exempt.
	Unmasqueraded []string `json:"unmasqueraded,omitempty"`
}

// EtcdOptions configures etcd.
type EtcdOptions struct {
	// Quota is the database size at which etcd rejects writes, 128Mi to 16Gi; 8Gi by default. etcd recommends at most
	// 8Gi.
	Quota string `json:"quota,omitempty"`
	// CompactionRetention is how long old revisions are kept, such as 5m or 8h; 8h by default. If compactionMode is
	// revision, it is the number of revisions to keep. The API server also compacts every 5 minutes.
	CompactionRetention string `json:"compactionRetention,omitempty"`
	// CompactionMode is periodic (default), which keeps old revisions for a time, or revision, which keeps a number of
	// them.
	CompactionMode string `json:"compactionMode,omitempty"`
	// DataDir is etcd's data directory; /var/lib/etcd by default. A dedicated SSD is recommended. It cannot be changed
	// later.
	DataDir string `json:"dataDir,omitempty"`
	// ClientPort is the port for connections from API servers; 2379 by default. It cannot be changed later.
	ClientPort int `json:"clientPort,omitempty"`
	// PeerPort is the port for connections between members; 2380 by default. It cannot be changed later.
	PeerPort int `json:"peerPort,omitempty"`
	// MetricsAddress is 0.0.0.0 or "::" to serve metrics to the network without authentication, on port 2381 (2384 for
	// events).
	MetricsAddress string `json:"metricsAddress,omitempty"`
	// ExtraArgs are etcd flags, without leading dashes. They override Kubewright's defaults, but flags that other
	// components depend on are rejected. Values for feature-gates are added to Kubewright's list.
	ExtraArgs map[string]string `json:"extraArgs,omitempty"`
	// Events runs a separate etcd cluster for Kubernetes events, which make up most writes in large clusters; none by
	// default. The other etcd options also apply to it.
	Events EtcdEvents `json:"events,omitempty"`
	// External uses an etcd cluster that Kubewright does not manage. By default, hosts in this file run etcd. It cannot
	// be added or removed later.
	External ExternalEtcd `json:"external,omitempty"`
}

// ExternalEtcd is an external etcd, which the user runs.
type ExternalEtcd struct {
	// Endpoints are the members' client URLs, as reachable from the control plane nodes, such as
	// https://etcd1.example.com:2379. They can be changed later if they belong to the same etcd cluster.
	Endpoints []string `json:"endpoints,omitempty"`
	// EventsEndpoints are the client URLs of a second etcd that stores only events, and accepts the same credentials.
	// Kubewright does not check its health.
	EventsEndpoints []string `json:"eventsEndpoints,omitempty"`
	// CA is a PEM file with the CA certificates for the etcd servers, relative to the cluster file.
	CA string `json:"ca,omitempty"`
	// Certificate is a PEM file with the client certificate that API servers present to etcd, relative to the cluster
	// file.
	Certificate string `json:"certificate,omitempty"`
	// Key is a PEM file with the private key for certificate, relative to the cluster file. It is copied only to
	// control plane nodes.
	Key string `json:"key,omitempty"`
	// Prefix is the etcd key prefix for all API objects; /registry by default. Clusters that share an etcd need
	// different prefixes. It cannot be changed later.
	Prefix string `json:"prefix,omitempty"`
}

// Wanted reports whether an external etcd is configured.
func (e ExternalEtcd) Wanted() bool { return len(e.Endpoints) > 0 }

// ControlPlaneOptions configures the control plane hosts.
type ControlPlaneOptions struct {
	// Standalone runs etcd and the control plane under standalone kubelets, so control plane hosts have no Node
	// objects; false by default. API servers can then reach only Pods with hostNetwork, so webhooks and aggregated APIs
	// must use it. It can be turned off later, but not on.
	Standalone bool `json:"standalone,omitempty"`
}

// MetricsPort is the host port of metrics-server when the control plane hosts have no Node objects.
const MetricsPort = 4443

// EtcdEvents is an etcd cluster for events.
type EtcdEvents struct {
	// Hosts lists the hosts that run the events cluster, by name or as ranges such as cp[1-3]. List 1, 3, 5 or 7 hosts
	// with the control-plane or etcd role. They can also run the main etcd. Dedicated etcd hosts listed here run only
	// the events cluster, unless no other host has the etcd role.
	Hosts []string `json:"hosts,omitempty"`
	// ClientPort is the port for connections from API servers; 2382 by default. It cannot be changed later.
	ClientPort int `json:"clientPort,omitempty"`
	// PeerPort is the port for connections between members; 2383 by default. It cannot be changed later.
	PeerPort int `json:"peerPort,omitempty"`
	// DataDir is the data directory of the events cluster; /var/lib/etcd-events by default. It cannot be changed later.
	DataDir string `json:"dataDir,omitempty"`
}

// Wanted reports whether a separate etcd cluster for events is configured.
func (e EtcdEvents) Wanted() bool { return len(e.Hosts) > 0 }

// EventsMetricsPort is the loopback port for the health and metrics endpoints of the events etcd.
const EventsMetricsPort = 2384

// EtcdMetricsPort is the loopback port for etcd's health and metrics endpoints, the same as with kubeadm.
const EtcdMetricsPort = 2381

// APIServer configures kube-apiserver.
type APIServer struct {
	// Port of the API servers and the endpoint; 6443 by default. It cannot be changed later.
	Port int `json:"port,omitempty"`
	// ExtraSANs are additional DNS names and IP addresses for the API server certificates. List every address that
	// users connect to.
	ExtraSANs []string `json:"extraSANs,omitempty"`
	// ExtraArgs are kube-apiserver flags, without leading dashes. They override Kubewright's defaults, but flags that
	// other components depend on are rejected. Values for enable-admission-plugins, authorization-mode, api-audiences
	// and service-account-issuer are added to Kubewright's lists. With several comma-separated issuers, new tokens use
	// the first; tokens from the cluster's default issuer are always accepted.
	ExtraArgs map[string]string `json:"extraArgs,omitempty"`
	// ExtraMounts are host directories to mount in the API server Pod, for sockets or for files that other programs
	// update. Files that flags refer to are mounted automatically.
	ExtraMounts []Mount `json:"extraMounts,omitempty"`
	// PodSecurity sets the Pod Security Standards for namespaces without Pod Security labels.
	PodSecurity PodSecurity `json:"podSecurity,omitempty,omitzero"`
	// EventRateLimit is the number of events per second that each API server accepts from one namespace, with a burst
	// of ten times as many; 200 by default. It prevents a flood of events from filling etcd.
	EventRateLimit int `json:"eventRateLimit,omitempty"`
}

// Program configures the controller manager or the scheduler.
type Program struct {
	// ExtraArgs are flags for this component, without leading dashes. They override Kubewright's defaults, but flags
	// that other components depend on are rejected.
	ExtraArgs map[string]string `json:"extraArgs,omitempty"`
	// ExtraMounts are host directories to mount in the component's Pod, for sockets or for files that other programs
	// update. Files that flags refer to are mounted automatically.
	ExtraMounts []Mount `json:"extraMounts,omitempty"`
}

// KubeProxy configures kube-proxy.
type KubeProxy struct {
	// Disabled omits kube-proxy, for a network plugin that replaces it; false by default.
	Disabled bool `json:"disabled,omitempty"`
	// Mode is nftables, iptables or ipvs. If it is unset, a new cluster uses nftables, or iptables if any node's kernel
	// is older than 5.13, and keeps that mode. With nftables, NodePorts are reachable only on a node's internal
	// addresses, unless config sets nodePortAddresses.
	Mode string `json:"mode,omitempty"`
	// MetricsAddress is 0.0.0.0 or "::" to serve metrics to the network without authentication, on port 10249.
	MetricsAddress string `json:"metricsAddress,omitempty"`
	// Config holds KubeProxyConfiguration fields (kubeproxy.config.k8s.io/v1alpha1), which override Kubewright's
	// defaults field by field.
	Config map[string]any `json:"config,omitempty"`
}

// Kubelet configures the kubelet.
type Kubelet struct {
	// MaxPods is the maximum number of Pods per node; 110 by default. Each node's Pod CIDR must have enough addresses.
	MaxPods int `json:"maxPods,omitempty"`
	// ClusterDNS lists the addresses of the DNS servers that Pods use. The default is the address of CoreDNS in each
	// Service CIDR.
	ClusterDNS []string `json:"clusterDNS,omitempty"`
	// SystemReserved reserves resources for the operating system, such as {cpu: 500m, memory: 1Gi, ephemeral-storage:
	// 1Gi}; none by default.
	SystemReserved map[string]string `json:"systemReserved,omitempty"`
	// KubeReserved reserves resources for the kubelet and the container runtime, in the same format as systemReserved;
	// none by default.
	KubeReserved map[string]string `json:"kubeReserved,omitempty"`
	// EnforceNodeAllocatable lists the limits to enforce with cgroups. pods limits Pods to the allocatable resources.
	// kube-reserved limits the kubelet and the container runtime (runtime.slice) to kubeReserved. system-reserved
	// limits all other services (system.slice) to systemReserved. kube-reserved-compressible and
	// system-reserved-compressible set only the CPU weight. By default, only Pods are limited.
	EnforceNodeAllocatable []string `json:"enforceNodeAllocatable,omitempty"`
	// EvictionHard sets the hard eviction thresholds by signal, such as {memory.available: 500Mi, nodefs.available:
	// 10%}. If it is unset, the kubelet's defaults apply.
	EvictionHard map[string]string `json:"evictionHard,omitempty"`
	// RootDir is a dedicated directory for Pod volumes, plugins and the kubelet's state; /var/lib/kubelet by default.
	// It cannot be changed on a host that has joined.
	RootDir string `json:"rootDir,omitempty"`
	// ExtraArgs are kubelet flags, without leading dashes, for settings that config lacks. Flags that Kubewright
	// manages are rejected.
	ExtraArgs map[string]string `json:"extraArgs,omitempty"`
	// Config holds KubeletConfiguration fields (kubelet.config.k8s.io/v1beta1), which override Kubewright's defaults.
	// Nested objects are merged.
	Config map[string]any `json:"config,omitempty"`
}

// Certificates configures how keys and certificates are generated. Existing ones are not affected until they are
// renewed.
type Certificates struct {
	// Algorithm for keys: ECDSA-P256 (default), ECDSA-P384, RSA-2048, RSA-3072 or RSA-4096. Use RSA only if a client or
	// a policy requires it.
	Algorithm string `json:"algorithm,omitempty"`
	// Validity is the lifetime of certificates, such as 90d. The default is 8760h, which is one year.
	Validity string `json:"validity,omitempty"`
	// AuthorityValidity is the lifetime of CAs, such as 87600h (default), which is ten years.
	AuthorityValidity string `json:"authorityValidity,omitempty"`
	// Authorities sets the generation of each CA, and any CAs that you supply.
	Authorities Authorities `json:"authorities,omitempty"`
	// ServiceAccounts sets the generation of the key that signs service account tokens.
	ServiceAccounts ServiceAccounts `json:"serviceAccounts,omitempty"`
}

// Encryption configures encryption at rest in etcd.
type Encryption struct {
	// Provider is secretbox (default), aesgcm, aescbc, or none. A running cluster can switch to any provider except
	// aesgcm.
	Provider string `json:"provider,omitempty"`
	// Resources to encrypt, such as secrets or configmaps, "*.apps" for a whole group, or "*.*" for everything;
	// [secrets] by default. When the list changes, apply rewrites the affected objects.
	Resources []string `json:"resources,omitempty"`
	// Generation is the version of the encryption key; 1 by default. Increase it and apply to rotate the key.
	Generation int `json:"generation,omitempty"`
}

// Audit configures the API server audit log, which is written to /var/log/kubernetes/audit on control plane nodes.
type Audit struct {
	// Disabled turns off the audit log; false by default.
	Disabled bool `json:"disabled,omitempty"`
	// Policy is an audit policy file (audit.k8s.io/v1 Policy), relative to the cluster file. The default policy logs
	// request metadata, without request or response bodies.
	Policy string `json:"policy,omitempty"`
	// MaxAge is the number of days to keep log files, 1 to 3650; 30 by default.
	MaxAge int `json:"maxAge,omitempty"`
	// MaxBackup is the number of rotated log files to keep, 1 to 1000; 10 by default.
	MaxBackup int `json:"maxBackup,omitempty"`
	// MaxSize is the maximum size of a log file in megabytes, 1 to 10000; 100 by default.
	MaxSize int `json:"maxSize,omitempty"`
}

// Addons configures the components that Kubewright installs in the cluster.
type Addons struct {
	// CoreDNS is the cluster DNS. Use it to set upstream servers or your own Corefile.
	CoreDNS CoreDNS `json:"coreDNS,omitempty"`
	// NodeLocalDNS is a DNS cache on each node; off by default. It lets Pod DNS queries bypass conntrack.
	NodeLocalDNS NodeLocalDNS `json:"nodeLocalDNS,omitempty"`
	// MetricsServer serves "kubectl top" and autoscalers.
	MetricsServer MetricsServer `json:"metricsServer,omitempty"`
	// LocalStorage provisions PersistentVolumes on the nodes' own disks; off by default.
	LocalStorage LocalStorage `json:"localStorage,omitempty,omitzero"`
	// LoadBalancer gives addresses to Services of type LoadBalancer; off by default.
	LoadBalancer ServiceLoadBalancer `json:"loadBalancer,omitempty,omitzero"`
	// Ingress serves Ingress and Gateway API objects; off by default.
	Ingress Ingress `json:"ingress,omitempty,omitzero"`
}

// CoreDNS configures the cluster DNS.
type CoreDNS struct {
	// Disabled omits CoreDNS, so that you can install your own cluster DNS; false by default.
	Disabled bool `json:"disabled,omitempty"`
	// ServiceAddress is the cluster IP of the Service kube-dns. It replaces the tenth address of the Service CIDR that
	// contains it. It cannot be changed later.
	ServiceAddress string `json:"serviceAddress,omitempty"`
	// Replicas of CoreDNS, 1 to 100; 2 by default, or 1 in a single-node cluster. With nodesPerReplica, it is the
	// minimum.
	Replicas int `json:"replicas,omitempty"`
	// NodesPerReplica scales CoreDNS with the cluster: one replica for this many nodes in the cluster file, 1 to 5000,
	// up to 100 replicas. 16 is a common value. If it is unset, the number of replicas is fixed.
	NodesPerReplica int `json:"nodesPerReplica,omitempty"`
	// Corefile is a file that replaces the default Corefile, relative to the cluster file.
	Corefile string `json:"corefile,omitempty"`
	// Upstream lists the IP addresses of name servers for names outside the cluster. The default comes from the node's
	// /etc/resolv.conf.
	Upstream []string `json:"upstream,omitempty"`
	// ExtraLines holds lines that are added to the Corefile's main server block, such as rewrite rules.
	ExtraLines string `json:"extraLines,omitempty"`
	// Zones lists the domains that have their own name servers or records.
	Zones []DNSZone `json:"zones,omitempty"`
}

// MetricsServer configures metrics-server.
type MetricsServer struct {
	// Disabled omits metrics-server, so that you can install your own metrics API; false by default.
	Disabled bool `json:"disabled,omitempty"`
	// Replicas of metrics-server, 1 to 100; 1 by default. With two, autoscalers still get metrics while one is down.
	Replicas int `json:"replicas,omitempty"`
}

// Upgrade configures upgrades to a new Kubernetes minor version.
type Upgrade struct {
	// Soak is how long the control plane runs the new binaries while emulating the old version, before the upgrade
	// continues, such as 24h; 0s by default. To roll back during this time, restore the old kubernetesVersion and
	// apply.
	Soak string `json:"soak,omitempty"`
}
