package v1alpha1

// APIVersion and Kind are the required values of a cluster file's apiVersion and kind.
const (
	APIVersion = "kubewright.dev/v1alpha1"
	Kind       = "Cluster"
)

// SignerPort is the port on which control plane nodes sign renewed certificates for etcd and registry hosts, and send
// copies of backups to workers.
const SignerPort = 10270

// Cluster is the top level of a cluster file, which describes the desired state of one cluster.
type Cluster struct {
	// APIVersion is the format of this file: always kubewright.dev/v1alpha1.
	APIVersion string `json:"apiVersion"`
	// Kind is always Cluster.
	Kind string `json:"kind"`
	// Name of the cluster, a DNS label. It appears in kubeconfigs, certificates and confirmation prompts.
	Name string `json:"name"`
	// Include lists local YAML or JSON files with further fields, relative to this file. They are merged in order, and
	// this file's own values take precedence. A single path needs no list.
	Include []string `json:"include,omitempty"`
	// DeletionProtection makes every reset, and the removal of a host, chart, manifest or add-on, ask for the cluster's
	// name; off by default. The cluster stores the value, so omitting the field keeps it, and only false turns it off.
	DeletionProtection *bool `json:"deletionProtection,omitempty"`
	// Adopted marks a cluster that kubeadm built; "kubewright import --running" sets it. CIDRs that overlap, contain
	// hosts or have an unsuitable size are then warnings instead of errors.
	Adopted bool `json:"adopted,omitempty"`
	// AcceptRisks lists the dangerous settings that are intended, such as PublicRanges. Each is refused otherwise, with
	// an error that names its entry.
	AcceptRisks []Risk `json:"acceptRisks,omitempty"`
	// LiteralVariables lists the names that values may contain as $NAME or ${NAME}, such as a variable that a container
	// expands. Other names are refused, because Kubewright expands no variables.
	LiteralVariables []string `json:"literalVariables,omitempty"`
	// SSH sets the user, port, key and bastion for all hosts. Omit it if ~/.ssh/config sets them.
	SSH SSH `json:"ssh,omitempty"`
	// Hosts lists the machines and their roles. Three control plane nodes tolerate the loss of one. A host that is
	// removed from this list is drained and reset.
	Hosts []Host `json:"hosts"`
	// Pools give groups of hosts, such as GPU or storage nodes, their own labels, taints, settings and files.
	Pools []Pool `json:"pools,omitempty"`
	// HostPreparation configures the firewall, swap, SELinux, packages and kernel settings on every host. Use it for
	// the requirements of your workloads or storage.
	HostPreparation HostPreparation `json:"hostPreparation,omitempty"`
	// TimeSync runs chrony on the hosts. Set it unless something else keeps their clocks within two seconds of each
	// other.
	TimeSync TimeSync `json:"timeSync,omitempty"`
	// Runtime chooses the container runtime, its directory, and an HTTP proxy for image pulls.
	Runtime Runtime `json:"runtime,omitempty"`
	// Registries configures mirrors, CAs and credentials for image pulls. A public registry needs no entry.
	Registries []Registry `json:"registries,omitempty"`
	// Registry configures the cluster's own image registry, which runs on hosts with the registry role.
	Registry OwnRegistry `json:"registry,omitempty,omitzero"`
	// Files are copied to the hosts, such as systemd drop-ins or files that extraArgs refer to.
	Files []File `json:"files,omitempty"`
	// KubernetesVersion is the cluster's version, such as v1.37.3. Kubernetes 1.34 to 1.38 is accepted, but 1.34 is
	// untested and 1.38 is experimental; "kubewright version" lists the patches. Change it to upgrade. The default is
	// the version of the newest bundle in the store, and an experimental one only if there is no other. If that differs
	// from the running version, plan refuses to continue until you set this field.
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// Versions chooses a newer, untested patch of a component, such as a security fix. After a change, run "kubewright
	// bundle pull" or "bundle build" with --file. A bundle with other versions is refused.
	Versions Versions `json:"versions,omitempty,omitzero"`
	// Endpoint configures how workers and users reach the API. Set it if users need one address that survives the loss
	// of a control plane node.
	Endpoint Endpoint `json:"endpoint,omitempty"`
	// Network chooses the network plugin, and the Pod and Service CIDRs. Check before the first apply that the CIDRs
	// overlap none of your networks: they cannot be changed later.
	Network Network `json:"network,omitempty"`
	// Etcd sets etcd's directory, quota and ports, a second etcd for events, or an external etcd.
	Etcd EtcdOptions `json:"etcd,omitempty"`
	// ControlPlane sets whether control plane hosts register as Kubernetes nodes. Decide before the first apply.
	ControlPlane ControlPlaneOptions `json:"controlPlane,omitempty"`
	// APIServer sets the port, additional certificate names, admission settings and flags of kube-apiserver.
	APIServer APIServer `json:"apiServer,omitempty"`
	// ControllerManager sets flags of kube-controller-manager, such as node-monitor-grace-period. Values
	// for the controllers flag are added to Kubewright's list.
	ControllerManager Program `json:"controllerManager,omitempty"`
	// Scheduler sets flags of kube-scheduler.
	Scheduler Program `json:"scheduler,omitempty"`
	// KubeProxy chooses how Services are implemented. Turn it off if your network plugin replaces it; false is short
	// for {disabled: true}.
	KubeProxy KubeProxy `json:"kubeProxy,omitempty"`
	// Kubelet sets Pods per node, reserved resources, eviction and other kubelet settings, for all hosts.
	Kubelet Kubelet `json:"kubelet,omitempty"`
	// Certificates sets the key algorithm, certificate lifetimes and your own CAs. Increase a generation to rotate a
	// key.
	Certificates Certificates `json:"certificates,omitempty"`
	// Encryption configures encryption at rest in etcd. Secrets are encrypted by default.
	Encryption Encryption `json:"encryption,omitempty"`
	// Audit sets the policy and retention of the audit log, which is enabled by default.
	Audit Audit `json:"audit,omitempty"`
	// Monitoring lets Prometheus scrape etcd, kube-proxy, the scheduler and the controller manager; off by default.
	Monitoring Monitoring `json:"monitoring,omitempty"`
	// Backup sets the schedule, retention and S3 copies for backups of etcd and the cluster keys.
	Backup Backup `json:"backup,omitempty"`
	// Upgrade adds a pause to minor upgrades, during which you can still roll back.
	Upgrade Upgrade `json:"upgrade,omitempty"`
	// Rollout sets how many workers are changed at a time, and adds pauses, zones and commands that wait for storage.
	Rollout Rollout `json:"rollout,omitempty,omitzero"`
	// Addons configures CoreDNS and metrics-server, and turns on a DNS cache, local storage, LoadBalancer addresses and
	// an ingress controller.
	Addons Addons `json:"addons,omitempty"`
	// Patches change the objects of built-in add-ons, kube-proxy and the network plugin, or leave fields to an
	// autoscaler. They apply in order.
	Patches []Patch `json:"patches,omitempty"`
	// Manifests lists your own Kubernetes objects. Objects that are removed from an entry are deleted, except
	// Namespaces, CustomResourceDefinitions and volumes.
	Manifests []Manifest `json:"manifests,omitempty"`
	// Charts lists Helm charts. A chart that is removed from this list is uninstalled.
	Charts []Chart `json:"charts,omitempty"`
	// Decryption sets the command that decrypts values files, manifests, private keys, password files and entries of
	// files, such as those that SOPS encrypted.
	Decryption Decryption `json:"decryption,omitempty,omitzero"`
	// CloudProvider is external for clusters with an external cloud controller manager; none by default.
	CloudProvider string `json:"cloudProvider,omitempty"`
}

// SSH holds the SSH connection settings.
type SSH struct {
	// Port of the SSH server. The default comes from ~/.ssh/config, or is 22.
	Port int `json:"port,omitempty"`
	// User to log in as: root, or a user with sudo rights. The default comes from ~/.ssh/config, or is root.
	User string `json:"user,omitempty"`
	// Key is a private key file, relative to the cluster file; ~/ is your home directory. By default, the keys from
	// ssh-agent, ~/.ssh/config and ~/.ssh/id_* are tried.
	Key string `json:"key,omitempty"`
	// Bastion is a jump host, as [user@]address[:port]. The default is ProxyJump from ~/.ssh/config, or none.
	Bastion string `json:"bastion,omitempty"`
}

// Role is a function that a host performs in the cluster.
type Role string

// The roles.
const (
	ControlPlane Role = "control-plane"
	Etcd         Role = "etcd"
	Worker       Role = "worker"
	LoadBalancer Role = "loadbalancer"
	RegistryRole Role = "registry"
)

// Roles lists all roles in display order.
var Roles = []Role{ControlPlane, Etcd, Worker, LoadBalancer, RegistryRole}

// Host is a machine, or a range of machines that differ only in their names and addresses.
type Host struct {
	// Name of the host, a lowercase DNS name that becomes its hostname and Node name. A range such as worker[001-200]
	// defines several hosts; their addresses must then be ranges of the same length.
	Name string `json:"name"`
	// Address for SSH connections: an IP address, a range such as 192.0.2.[11-13], or a DNS name.
	Address string `json:"address"`
	// InternalAddresses are the IP addresses that other hosts use to reach this host, one per IP family. The first is
	// the node's primary IP. The default is address if the host has that IP address. For a DNS name or an address
	// behind NAT, they are detected on the host. Ranges are allowed.
	InternalAddresses []string `json:"internalAddresses,omitempty"`
	// KubeletSANs are additional DNS names and IP addresses allowed in the kubelet's serving certificate, such as those
	// that a cloud controller manager assigns to the node. Certificate requests for other names are not approved. Nor
	// are requests for another host's name or internal address, or a worker's request for a name of the API. Ranges are
	// allowed.
	KubeletSANs []string `json:"kubeletSANs,omitempty"`
	// SSH overrides the top-level ssh settings for this host.
	SSH SSH `json:"ssh,omitempty"`
	// Roles of the host, at least one. Control plane nodes also run etcd, unless any host has the etcd role.
	Roles []Role `json:"roles"`
	// Pool names the entry of pools whose settings the host gets; none by default.
	Pool string `json:"pool,omitempty"`
	// Labels for the Node, for use in node selectors and affinity.
	Labels map[string]string `json:"labels,omitempty"`
	// Taints for the Node, as objects or as key=value:NoSchedule. Control plane nodes without the worker role also get
	// node-role.kubernetes.io/control-plane:NoSchedule.
	Taints []Taint `json:"taints,omitempty"`
	// Runtime overrides the container runtime of the host's pool or of the cluster.
	Runtime HostRuntime `json:"runtime,omitempty,omitzero"`
}

// HostRuntime is the container runtime of one host.
type HostRuntime struct {
	// Name is containerd, cri-o or docker. The default is the top-level runtime.name.
	Name string `json:"name,omitempty"`
	// Root is the directory for images and containers. The default is the top-level runtime.root or, if this host uses
	// a different runtime, that runtime's standard directory.
	Root string `json:"root,omitempty"`
}

// TaintEffect is the effect of a taint on Pods that do not tolerate it.
type TaintEffect string

// The effects.
const (
	NoSchedule       TaintEffect = "NoSchedule"
	PreferNoSchedule TaintEffect = "PreferNoSchedule"
	NoExecute        TaintEffect = "NoExecute"
)

// Taint keeps Pods off a node unless they tolerate it.
type Taint struct {
	// Key that a Pod's toleration must match.
	Key string `json:"key"`
	// Value of the taint; may be empty.
	Value string `json:"value,omitempty"`
	// Effect on Pods that do not tolerate the taint: NoSchedule blocks new Pods, PreferNoSchedule avoids them if
	// possible, and NoExecute also evicts running Pods.
	Effect TaintEffect `json:"effect"`
}

// TimeSync configures clock synchronization. Certificates and leases need clocks that agree within two seconds.
type TimeSync struct {
	// Mode is chrony, or leave to keep the hosts' existing time synchronization. Excessive clock skew is refused in
	// both modes. The default is chrony if servers or serverHosts is set, and leave otherwise. With chrony and neither
	// field, the control plane nodes synchronize with each other and serve time to all hosts.
	Mode string `json:"mode,omitempty"`
	// Servers are NTP servers outside the cluster, by IP address or DNS name.
	Servers []string `json:"servers,omitempty"`
	// ServerHosts are the hosts that query the servers and serve time to all other hosts. If servers is empty, the
	// default is the control plane nodes. Ranges are allowed.
	ServerHosts []string `json:"serverHosts,omitempty"`
}

// Runtime is the container runtime.
type Runtime struct {
	// Name is containerd, cri-o or docker; containerd by default. If you change it later, the hosts are drained and
	// migrated in a rolling update.
	Name string `json:"name,omitempty"`
	// Root is a dedicated directory for images and containers, such as /data/containerd if /data is a mount point. The
	// default is /var/lib/containerd, /var/lib/crio or /var/lib/docker. It can be changed later only with containerd:
	// each host stops its Pods while its images are copied.
	Root string `json:"root,omitempty"`
	// MaxConcurrentDownloads is the number of layers downloaded in parallel for each image; 3 by default. Raise it for
	// a fast link to a distant registry. CRI-O ignores it.
	MaxConcurrentDownloads int `json:"maxConcurrentDownloads,omitempty"`
	// Proxy is an HTTP proxy for image pulls. Pods and kubelets do not use it.
	Proxy Proxy `json:"proxy,omitempty"`
	// Docker chooses between the bundle's Docker and one that is already installed. It applies only if the runtime is
	// docker.
	Docker DockerRuntime `json:"docker,omitempty,omitzero"`
	// CRIO applies only if the runtime is cri-o.
	CRIO CRIORuntime `json:"crio,omitempty,omitzero"`
	// Handlers are additional runtimes for GPUs or sandboxes. Each gets a RuntimeClass that selects the nodes that have
	// it. Docker does not support them.
	Handlers []RuntimeHandler `json:"handlers,omitempty"`
}

// Proxy is an HTTP proxy for image pulls.
type Proxy struct {
	// URL of the proxy for both HTTP and HTTPS traffic, such as http://proxy.example:3128. The scheme can also be
	// https.
	URL string `json:"url,omitempty"`
	// Credentials for the proxy.
	Credentials Credentials `json:"credentials,omitempty"`
	// NoProxy lists registries and mirrors that bypass the proxy: domains (including their subdomains) or IP addresses,
	// with an optional port, or CIDRs. Kubewright adds loopback, the host itself, the API endpoint, the Pod and Service
	// CIDRs, .svc and the cluster's DNS domain. It does not add the other hosts, so that adding a host restarts
	// nothing.
	NoProxy []string `json:"noProxy,omitempty"`
}

// Registry configures access to an image registry.
type Registry struct {
	// Host of the registry as it appears in image names, including any port, such as docker.io or
	// registry.example:5000.
	Host string `json:"host"`
	// Mirrors are tried in order, before the registry itself. Each is a URL such as https://mirror.example; http is
	// also allowed. For a project, as in Harbor, append /v2/PROJECT. Any other path is put before /v2/.
	Mirrors []string `json:"mirrors,omitempty"`
	// CA is a file with CA certificates to trust for the registry and its mirrors, relative to the cluster file.
	CA string `json:"ca,omitempty"`
	// Insecure skips TLS certificate verification; false by default. Prefer ca. For a registry without TLS, add
	// http://HOST to mirrors.
	Insecure bool `json:"insecure,omitempty"`
	// Credentials are used for the image pulls of all Pods. If the registry denies access to an image, the Pod's
	// imagePullSecrets are tried.
	Credentials *Credentials `json:"credentials,omitempty"`
}

// Credentials are a user name and the source of its password. The password itself is never stored in the cluster file.
type Credentials struct {
	// Username to log in as.
	Username string `json:"username"`
	// PasswordFile is a file that contains the password, relative to the cluster file. Set exactly one of passwordFile,
	// passwordEnv and passwordCommand.
	PasswordFile string `json:"passwordFile,omitempty"`
	// PasswordEnv is the environment variable that holds the password when Kubewright runs.
	PasswordEnv string `json:"passwordEnv,omitempty"`
	// PasswordCommand is a program and its arguments. It runs on the workstation and prints the password.
	PasswordCommand []string `json:"passwordCommand,omitempty"`
}

// File is a user-supplied file to install on hosts.
type File struct {
	// Source is the file on the workstation, relative to the cluster file.
	Source string `json:"source"`
	// Path is the destination on the hosts. containerd or the kubelet is restarted when one of its configuration files
	// is added, changed or removed: drop-ins under /etc/systemd/system, files in /etc/containerd/conf.d,
	// /etc/default/kubelet and /etc/sysconfig/kubelet.
	Path string `json:"path"`
	// Mode is the file's permissions in octal. The default is "0600" for a file that is encrypted or contains a private
	// key in PEM format, and otherwise "0644".
	Mode string `json:"mode,omitempty"`
	// Owner is the file's user and group, by name; root:root by default.
	Owner string `json:"owner,omitempty"`
	// Roles limits the file to hosts with one of these roles; all hosts by default.
	Roles []Role `json:"roles,omitempty"`
}
