package v1alpha1

// APIVersion and Kind are what a cluster file begins with.
const (
	APIVersion = "kubewright.dev/v1alpha1"
	Kind       = "Cluster"
)

// SignerPort is where control planes sign the certificates that etcd and registry hosts renew.
const SignerPort = 10270

// Cluster is a cluster file.
type Cluster struct {
	// APIVersion is the format of this file: always kubewright.dev/v1alpha1.
	APIVersion string `json:"apiVersion"`
	// Kind is always Cluster.
	Kind string `json:"kind"`
	// Name of the cluster: a DNS label. It names the cluster in kubeconfigs, certificates and questions.
	Name string `json:"name"`
	// SSH sets user, port, key and bastion for all hosts. Leave it out if ~/.ssh/config has them.
	SSH SSH `json:"ssh,omitempty"`
	// Hosts are the machines and their roles. Three control planes survive the loss of one. A host that is taken out of
	// this list is drained and reset.
	Hosts []Host `json:"hosts"`
	// HostPreparation sets firewall, swap, SELinux, packages and kernel settings of every host. Use it for what your
	// workloads or storage need.
	HostPreparation HostPreparation `json:"hostPreparation,omitempty"`
	// TimeSync runs chrony on hosts. Set it unless something else keeps their clocks within two seconds.
	TimeSync TimeSync `json:"timeSync,omitempty"`
	// Runtime chooses the container runtime, its directory, and an HTTP proxy for image pulls.
	Runtime Runtime `json:"runtime,omitempty"`
	// Registries are mirrors, CAs and logins for image pulls. A public registry needs no entry.
	Registries []Registry `json:"registries,omitempty"`
	// Registry is the cluster's own image registry, on hosts with that role.
	Registry OwnRegistry `json:"registry,omitempty,omitzero"`
	// Files are copied to hosts: systemd drop-ins, or files that flags in extraArgs name.
	Files []File `json:"files,omitempty"`
	// KubernetesVersion is the version of the cluster, such as v1.37.3; that of the newest bundle in the store by
	// default. Change it to upgrade. Without it, plan refuses to go on once the newest bundle is of another version.
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// Endpoint is how workers and users reach the API. Set it if users need one address that survives the loss of a
	// control plane.
	Endpoint Endpoint `json:"endpoint,omitempty"`
	// Network chooses the network plugin, and the Pod and Service CIDRs. Check before the first apply that the CIDRs
	// overlap none of your networks: they cannot be changed later.
	Network Network `json:"network,omitempty"`
	// Etcd sets etcd's directory, quota and ports, a second etcd for events, or an external etcd.
	Etcd EtcdOptions `json:"etcd,omitempty"`
	// ControlPlane decides whether control plane hosts are nodes. Choose before the first apply.
	ControlPlane ControlPlaneOptions `json:"controlPlane,omitempty"`
	// APIServer sets the port of the API, more names for its certificates, and flags of kube-apiserver.
	APIServer APIServer `json:"apiServer,omitempty"`
	// ControllerManager sets flags of kube-controller-manager, such as node-monitor-grace-period.
	ControllerManager Program `json:"controllerManager,omitempty"`
	// Scheduler sets flags of kube-scheduler.
	Scheduler Program `json:"scheduler,omitempty"`
	// KubeProxy chooses how Services are implemented. Turn it off if your network plugin replaces it; false is short
	// for {disabled: true}.
	KubeProxy KubeProxy `json:"kubeProxy,omitempty"`
	// Kubelet sets Pods per node, reserved resources, eviction and other kubelet settings, for all hosts.
	Kubelet Kubelet `json:"kubelet,omitempty"`
	// Certificates sets key algorithm and lifetimes, and your own CAs. Its generations drive rotations.
	Certificates Certificates `json:"certificates,omitempty"`
	// Encryption is encryption at rest in etcd. Secrets are encrypted unless you say otherwise.
	Encryption Encryption `json:"encryption,omitempty"`
	// Audit sets policy and retention of the audit log, which is on unless you disable it.
	Audit Audit `json:"audit,omitempty"`
	// Monitoring lets Prometheus read etcd, kube-proxy, the scheduler and the controller manager; off by default.
	Monitoring Monitoring `json:"monitoring,omitempty"`
	// Backup sets schedule, retention and S3 copies of the backups of etcd and the keys. Set recipients and s3 to
	// survive the loss of all control planes.
	Backup Backup `json:"backup,omitempty"`
	// Upgrade lets a minor upgrade pause while it can still be undone.
	Upgrade Upgrade `json:"upgrade,omitempty"`
	// Addons are the components installed into the cluster: CoreDNS, metrics-server, and a DNS cache on request.
	Addons Addons `json:"addons,omitempty"`
	// CloudProvider is external for clusters with an external cloud controller manager; none by default.
	CloudProvider string `json:"cloudProvider,omitempty"`
}

// SSH is how a host is reached.
type SSH struct {
	// Port of sshd; what ~/.ssh/config says by default, or 22.
	Port int `json:"port,omitempty"`
	// User to log in as: root, or one that may use sudo; what ~/.ssh/config says by default, or root.
	User string `json:"user,omitempty"`
	// Key is the file of a private key, relative to the cluster file; ~/ is your home directory. By default ssh-agent,
	// ~/.ssh/config and ~/.ssh/id_* are tried.
	Key string `json:"key,omitempty"`
	// Bastion is a host to go through: [user@]address[:port]; what ~/.ssh/config says by default (ProxyJump), or none.
	Bastion string `json:"bastion,omitempty"`
}

// Role is what a host does in the cluster.
type Role string

// The roles.
const (
	ControlPlane Role = "control-plane"
	Etcd         Role = "etcd"
	Worker       Role = "worker"
	LoadBalancer Role = "loadbalancer"
	RegistryRole Role = "registry"
)

// Roles are all roles, in the order in which they are shown.
var Roles = []Role{ControlPlane, Etcd, Worker, LoadBalancer, RegistryRole}

// Host is a machine, or a range of machines that differ in their names and addresses only.
type Host struct {
	// Name of the host: a DNS name in lower case, which becomes its host name and its node's name. A range such as
	// worker[001-200] stands for as many hosts; its addresses must be ranges of as many, too.
	Name string `json:"name"`
	// Address that Kubewright reaches it by: an IP address, a range such as 192.0.2.[11-13], or a DNS name.
	Address string `json:"address"`
	// InternalAddresses are the IP addresses that other hosts reach it by, one for each address family; its address by
	// default, if that is an IP address, and otherwise found out on the host. The first is its node's. Ranges as in
	// address.
	InternalAddresses []string `json:"internalAddresses,omitempty"`
	// KubeletSANs are further DNS names and IP addresses that the serving certificate of its kubelet may hold: those
	// that a cloud controller manager gives its node. A request for any other is not approved, nor one for the name
	// or an internal address of another host, nor a worker's for a name of the API. Ranges as in address.
	KubeletSANs []string `json:"kubeletSANs,omitempty"`
	// SSH overrides the cluster's ssh for this host.
	SSH SSH `json:"ssh,omitempty"`
	// Roles of the host, at least one. A control plane carries a member of etcd unless some host has the role etcd.
	Roles []Role `json:"roles"`
	// Labels of its node, for node selectors and affinity.
	Labels map[string]string `json:"labels,omitempty"`
	// Taints of its node. Control planes that are not workers have node-role.kubernetes.io/control-plane:NoSchedule,
	// too.
	Taints []Taint `json:"taints,omitempty"`
	// Runtime overrides the cluster's container runtime.
	Runtime HostRuntime `json:"runtime,omitempty,omitzero"`
}

// HostRuntime is the container runtime of one host.
type HostRuntime struct {
	// Name is containerd, cri-o or docker; the cluster's by default.
	Name string `json:"name,omitempty"`
	// Root is the directory of images and containers; the cluster's by default, or that of the runtime itself if the
	// host has another runtime than the cluster.
	Root string `json:"root,omitempty"`
}

// TaintEffect is what becomes of Pods that don't tolerate a taint.
type TaintEffect string

// The effects.
const (
	NoSchedule       TaintEffect = "NoSchedule"
	PreferNoSchedule TaintEffect = "PreferNoSchedule"
	NoExecute        TaintEffect = "NoExecute"
)

// Taint keeps Pods off a node that don't tolerate it.
type Taint struct {
	// Key that tolerations of Pods have to match.
	Key string `json:"key"`
	// Value of the taint; may be empty.
	Value string `json:"value,omitempty"`
	// Effect on Pods that do not tolerate it: NoSchedule keeps new ones away, PreferNoSchedule only tries to, and
	// NoExecute also evicts running ones.
	Effect TaintEffect `json:"effect"`
}

// TimeSync is how clocks are kept together. Certificates and leases need clocks that agree within two seconds.
type TimeSync struct {
	// Mode is chrony, or leave for hosts whose clocks are somebody else's business; a clock that is off is refused all
	// the same. By default it is chrony if servers or serverHosts are given, and leave otherwise: what keeps the clocks
	// of hosts usually does it well. With chrony and neither of them, control planes serve time to all and follow each
	// other.
	Mode string `json:"mode,omitempty"`
	// Servers outside of the cluster, by address or DNS name.
	Servers []string `json:"servers,omitempty"`
	// ServerHosts are names of hosts that ask the servers and serve time to all other hosts; control planes by default,
	// if there are no servers outside. Ranges as in hosts.
	ServerHosts []string `json:"serverHosts,omitempty"`
}

// Runtime is the container runtime.
type Runtime struct {
	// Name is containerd, cri-o or docker; containerd by default. If it is changed later, hosts are drained and change
	// in turn.
	Name string `json:"name,omitempty"`
	// Root is the directory of images and containers, and for nothing else, such as /data/containerd where /data is
	// mounted; by default /var/lib/containerd, /var/lib/crio or /var/lib/docker. Only containerd's can
	// be changed later: each host stops its Pods while its images are copied there.
	Root string `json:"root,omitempty"`
	// MaxConcurrentDownloads of layers of one image; 3 by default. Raise it for a fast link to a distant registry.
	// CRI-O ignores it.
	MaxConcurrentDownloads int `json:"maxConcurrentDownloads,omitempty"`
	// Proxy is an HTTP proxy that images are pulled through. Pods and kubelets do not use it.
	Proxy Proxy `json:"proxy,omitempty"`
	// Docker chooses between the bundle's Docker and the host's own, where the runtime is docker.
	Docker DockerRuntime `json:"docker,omitempty,omitzero"`
}

// Proxy is an HTTP proxy that images are pulled through.
type Proxy struct {
	// URL of the proxy, for both HTTP and HTTPS: http://proxy.example:3128, or https://.
	URL string `json:"url,omitempty"`
	// Credentials to log in to the proxy with.
	Credentials Credentials `json:"credentials,omitempty"`
	// NoProxy are registries and mirrors that are reached directly: domains with their subdomains, IP addresses, either
	// with or without a port, or CIDRs. Kubewright adds loopback, the host itself, the API endpoint, Pod and Service
	// CIDRs, .svc and the cluster's DNS domain. It adds no other hosts, so that a new host restarts nothing.
	NoProxy []string `json:"noProxy,omitempty"`
}

// Registry is what is to be known of an image registry.
type Registry struct {
	// Host as it stands in image names, with its port if it has one: docker.io, registry.example:5000.
	Host string `json:"host"`
	// Mirrors are asked first, in this order: https://mirror.example[/path], or http://.
	Mirrors []string `json:"mirrors,omitempty"`
	// CA is a file of certificates, relative to the cluster file, that are trusted for it and its mirrors.
	CA string `json:"ca,omitempty"`
	// Insecure skips the verification of its certificate; false by default. Prefer ca.
	Insecure bool `json:"insecure,omitempty"`
	// Credentials that hosts log in with, for all Pods. If the registry refuses them an image, the Pod's
	// imagePullSecrets are tried.
	Credentials *Credentials `json:"credentials,omitempty"`
}

// Credentials are a name and where its password is found. The password itself never stands in the cluster file.
type Credentials struct {
	// Username to log in as.
	Username string `json:"username"`
	// PasswordFile holds the password, relative to the cluster file. One of it, passwordEnv and passwordCommand.
	PasswordFile string `json:"passwordFile,omitempty"`
	// PasswordEnv is the environment variable that holds the password when Kubewright runs.
	PasswordEnv string `json:"passwordEnv,omitempty"`
	// PasswordCommand prints the password: a program and its arguments.
	PasswordCommand []string `json:"passwordCommand,omitempty"`
}

// File is a user-supplied file to install on hosts.
type File struct {
	// Source is the file here, relative to the cluster file.
	Source string `json:"source"`
	// Path is where hosts have it. containerd or the kubelet is restarted when one of its files comes, changes or goes:
	// drop-ins below /etc/systemd/system, files in /etc/containerd/conf.d, /etc/default/kubelet,
	// /etc/sysconfig/kubelet.
	Path string `json:"path"`
	// Mode is its permissions in octal; "0644" by default.
	Mode string `json:"mode,omitempty"`
	// Owner is its user and group, by name; root:root by default.
	Owner string `json:"owner,omitempty"`
	// Roles of hosts that have it; all hosts by default.
	Roles []Role `json:"roles,omitempty"`
}
