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
	// APIVersion is kubewright.dev/v1alpha1.
	APIVersion string `json:"apiVersion"`
	// Kind is Cluster.
	Kind string `json:"kind"`
	// Name of the cluster: a DNS label. It names the cluster in kubeconfigs, certificates and questions.
	Name string `json:"name"`
	// SSH is how all hosts are reached, unless a host says otherwise.
	SSH SSH `json:"ssh,omitempty"`
	// Hosts are the machines of the cluster.
	Hosts []Host `json:"hosts"`
	// HostPreparation is what is made true of every host before anything runs on it.
	HostPreparation HostPreparation `json:"hostPreparation,omitempty"`
	// TimeSync is how clocks are kept together.
	TimeSync TimeSync `json:"timeSync,omitempty"`
	// Runtime is the container runtime.
	Runtime Runtime `json:"runtime,omitempty"`
	// Registries are the image registries that need something said about them.
	Registries []Registry `json:"registries,omitempty"`
	// Registry is the cluster's own image registry, on hosts with that role.
	Registry OwnRegistry `json:"registry,omitempty,omitzero"`
	// Files are user-supplied files to install on hosts.
	Files []File `json:"files,omitempty"`
	// KubernetesVersion is the version of the cluster, such as v1.37.1; that of the newest bundle in the store by
	// default. What is in use is better said here: otherwise a new bundle is an upgrade request.
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// Endpoint is where the API is found.
	Endpoint Endpoint `json:"endpoint,omitempty"`
	// Network is the network of Pods and Services.
	Network Network `json:"network,omitempty"`
	// Etcd are the options of etcd.
	Etcd EtcdOptions `json:"etcd,omitempty"`
	// ControlPlane are the options of hosts with that role.
	ControlPlane ControlPlaneOptions `json:"controlPlane,omitempty"`
	// APIServer are the options of API servers.
	APIServer APIServer `json:"apiServer,omitempty"`
	// ControllerManager are the options of controller managers.
	ControllerManager Program `json:"controllerManager,omitempty"`
	// Scheduler are the options of schedulers.
	Scheduler Program `json:"scheduler,omitempty"`
	// KubeProxy are the options of kube-proxy; false is short for {disabled: true}.
	KubeProxy KubeProxy `json:"kubeProxy,omitempty"`
	// Kubelet are the options of kubelets.
	Kubelet Kubelet `json:"kubelet,omitempty"`
	// Certificates are how keys and certificates are made.
	Certificates Certificates `json:"certificates,omitempty"`
	// Encryption is what etcd holds encrypted.
	Encryption Encryption `json:"encryption,omitempty"`
	// Audit is the audit log of API servers.
	Audit Audit `json:"audit,omitempty"`
	// Monitoring lets Prometheus read etcd, kube-proxy, the scheduler and the controller manager; off by default.
	Monitoring Monitoring `json:"monitoring,omitempty"`
	// Backup is how the cluster's state and keys are saved.
	Backup Backup `json:"backup,omitempty"`
	// Upgrade is how the cluster is upgraded to another minor version of Kubernetes.
	Upgrade Upgrade `json:"upgrade,omitempty"`
	// Addons are what runs in every cluster.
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
	// Address that Kubewright reaches it by: an IP address, a range such as 10.0.0.[11-13], or a DNS name.
	Address string `json:"address"`
	// InternalAddresses are the IP addresses that other hosts reach it by, one for each address family; its address by
	// default, if that is an IP address, and otherwise found out on the host. The first is its node's. Ranges as in
	// address.
	InternalAddresses []string `json:"internalAddresses,omitempty"`
	// KubeletSANs are further DNS names and IP addresses that the serving certificate of its kubelet may hold: those
	// that a cloud controller manager gives its node. A request for any other is not approved, nor one for the name
	// or an internal address of another host, nor a worker's for a name of the API. Ranges as in address.
	KubeletSANs []string `json:"kubeletSANs,omitempty"`
	// SSH overrides how it is reached.
	SSH SSH `json:"ssh,omitempty"`
	// Roles of the host, at least one. A control plane carries a member of etcd unless some host has the role etcd.
	Roles []Role `json:"roles"`
	// Labels of its node.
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
	// Key of the taint.
	Key string `json:"key"`
	// Value of the taint; may be empty.
	Value string `json:"value,omitempty"`
	// Effect is NoSchedule, PreferNoSchedule or NoExecute.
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
	// MaxConcurrentDownloads of layers of one image; 3 by default.
	MaxConcurrentDownloads int `json:"maxConcurrentDownloads,omitempty"`
	// Proxy is an HTTP proxy that images are pulled through. Pods and kubelets do not use it.
	Proxy Proxy `json:"proxy,omitempty"`
	// Docker holds for hosts whose runtime is docker.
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
	// Insecure says that its certificate is not verified; false by default.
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
