# A cluster file of Kubewright. "kubewright explain" says what else there is,
# "kubewright validate" what is wrong, "kubewright plan" what would be done.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
# endpoint.name, which is fixed at creation, is api.NAME.internal by default.
name: prod
# Hosts are logged in to as ~/.ssh/config says, or as root. Any user who may use
# sudo will do.
#ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
# Of 3 control planes, 1 may fail.
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
# Ranges will do: {name: "w[4-9]", address: "198.51.100.[4-9]", roles: [worker]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: w2, address: 10.0.0.22, roles: [worker]}

## addons are the components installed into the cluster: CoreDNS, metrics-server, and a DNS cache on request.
#addons:
#  # coreDNS is the cluster DNS. Set it to name upstream servers, or to bring your own Corefile.
#  coreDNS:
#    # corefile takes the place of Kubewright's own: a file, relative to the cluster file.
#    corefile: ""
#    # disabled leaves CoreDNS out, for a cluster DNS that you install; false by default.
#    disabled: false
#    # replicas of CoreDNS, 1 to 100; 2 by default, or 1 where there is one node. Raise it for large clusters.
#    replicas: 2
#    # upstream are name servers that are asked for names outside of the cluster, by address; those of the node's /etc/resolv.conf by default.
#    upstream: []
#  # metricsServer serves "kubectl top" and autoscalers.
#  metricsServer:
#    # disabled leaves metrics-server out, for a metrics API that you install; false by default.
#    disabled: false
#    # replicas of metrics-server, 1 to 100; 1 by default. With two, autoscalers have metrics while one is down.
#    replicas: 1
#  # nodeLocalDNS is a DNS cache on each node; none by default. It keeps DNS queries of Pods out of conntrack.
#  nodeLocalDNS:
#    # address that it has on every node, in 169.254.0.0/16 or fd00::/8; 169.254.20.10 by default, or fd69:254:20::10 where Pods have only IPv6.
#    address: ""
#    # enabled runs it; false by default. Pods that start from then on ask it first, then the cluster's DNS.
#    enabled: false

## apiServer sets the port of the API, more names for its certificates, and flags of kube-apiserver.
#apiServer:
#  # eventRateLimit is how many events a second each API server takes from one namespace, after a burst of ten times as many; 200 by default. It keeps a flood of events from filling etcd.
#  eventRateLimit: 200
#  # extraArgs are flags, without dashes. They take the place of Kubewright's own of the same name, but for those that other parts of the cluster rely on. Lists are added to Kubewright's own: enable-admission-plugins, authorization-mode, api-audiences and service-account-issuer. Of several issuers, with commas between, the first signs tokens; those of the cluster's own are always accepted, too.
#  extraArgs: {}
#  # extraMounts are directories of the host that API servers see, for sockets and for files that others keep up to date. Files that flags name need none.
#  extraMounts: []
#  # extraSANs are further DNS names and IP addresses in their certificates: those by which users reach them.
#  extraSANs: []
#  # podSecurity is which Pod Security Standard applies in namespaces whose labels name none.
#  podSecurity:
#    # enforce is the standard below which new Pods are rejected: privileged (default), which allows everything; baseline, which keeps Pods from taking over their node; or restricted. Pods that run stay.
#    enforce: "privileged"
#    # exemptNamespaces are never checked, whatever their labels say. kube-system and kube-flannel always are exempt.
#    exemptNamespaces: []
#    # warn is the standard below which clients get a warning and the audit log an annotation; by default baseline, or restricted where that is enforced.
#    warn: "baseline"
#  # port that API servers and the endpoint have; 6443 by default. It cannot be changed later.
#  port: 6443

## audit sets policy and retention of the audit log, which is on unless you disable it.
#audit:
#  # disabled turns it off; false by default.
#  disabled: false
#  # maxAge is for how many days files are kept, 1 to 3650; 30 by default.
#  maxAge: 30
#  # maxBackup is how many old files are kept, 1 to 1000; 10 by default.
#  maxBackup: 10
#  # maxSize of a file in megabytes, 1 to 10000; 100 by default.
#  maxSize: 100
#  # policy is a file that says what is recorded (audit.k8s.io/v1 Policy), relative to the cluster file; by default who did what, without contents.
#  policy: ""

## backup sets schedule, retention and S3 copies of the backups of etcd and the keys. Set recipients and s3 to survive the loss of all control planes.
#backup:
#  # directory of control planes for their backups, and for nothing else; /var/lib/kubewright/backups by default. Resetting a control plane deletes this directory; another directory is kept.
#  directory: "/var/lib/kubewright/backups"
#  # disabled stops taking backups, and deletes none; false by default.
#  disabled: false
#  # recipients are public keys of age, such as age1…, whose owners can open backups. Without one, no backup can be opened once all control planes are lost.
#  recipients: []
#  # retention keeps the newest backup of each of the last hours, days and weeks that have any.
#  retention:
#    # daily is how many daily backups are kept.
#    daily:
#    # hourly is how many hourly backups are kept; 48 by default, if none of the three is given.
#    hourly: 48
#    # weekly is how many weekly backups are kept.
#    weekly:
#  # s3 are buckets that get copies, so that backups outlive the control planes.
#  s3: []
#  # schedule is when a backup is taken, as cron has it, by the time zone of hosts: "30 */6 * * *"; "0 * * * *", every hour, by default.
#  schedule: "0 * * * *"

## certificates sets key algorithm and lifetimes, and your own CAs. Its generations drive rotations.
#certificates:
#  # algorithm of keys: ECDSA-P256 (default), ECDSA-P384, RSA-2048, RSA-3072 or RSA-4096. Take RSA only if a client or a policy requires it.
#  algorithm: "ECDSA-P256"
#  # authorities are the CAs: their generations, and those that you bring.
#  authorities:
#    # etcd signs for etcd members and their clients.
#    etcd:
#      # certificate is a file with your own CA for this generation, relative to the cluster file; by default Kubewright makes one. An intermediate CA may have its chain behind it.
#      certificate: ""
#      # distrust is the newest generation that is shut out without waiting for those who use it; none by default.
#      distrust:
#      # forget is the newest generation by which clients need not recognize API servers any more; none by default.
#      forget:
#      # generation counts its keys; 1 by default. A higher one has apply rotate it.
#      generation:
#      # key is the file with its private key; none by default. It can be left out once the cluster has the CA.
#      key: ""
#    # frontProxy signs what API servers show to aggregated API servers.
#    frontProxy:
#      # certificate is a file with your own CA for this generation, relative to the cluster file; by default Kubewright makes one. An intermediate CA may have its chain behind it.
#      certificate: ""
#      # distrust is the newest generation that is shut out without waiting for those who use it; none by default.
#      distrust:
#      # forget is the newest generation by which clients need not recognize API servers any more; none by default.
#      forget:
#      # generation counts its keys; 1 by default. A higher one has apply rotate it.
#      generation:
#      # key is the file with its private key; none by default. It can be left out once the cluster has the CA.
#      key: ""
#    # kubelet signs what API servers show to kubelets, which then accept no other client certificates. It exists once it has a generation or a certificate; by default the Kubernetes CA does its work.
#    kubelet:
#      # certificate is a file with your own CA for this generation, relative to the cluster file; by default Kubewright makes one. An intermediate CA may have its chain behind it.
#      certificate: ""
#      # distrust is the newest generation that is shut out without waiting for those who use it; none by default.
#      distrust:
#      # forget is the newest generation by which clients need not recognize API servers any more; none by default.
#      forget:
#      # generation counts its keys; 1 by default. A higher one has apply rotate it.
#      generation:
#      # key is the file with its private key; none by default. It can be left out once the cluster has the CA.
#      key: ""
#    # kubernetes signs for API servers, kubelets and users.
#    kubernetes:
#      # certificate is a file with your own CA for this generation, relative to the cluster file; by default Kubewright makes one. An intermediate CA may have its chain behind it.
#      certificate: ""
#      # distrust is the newest generation that is shut out without waiting for those who use it; none by default.
#      distrust:
#      # forget is the newest generation by which clients need not recognize API servers any more; none by default.
#      forget:
#      # generation counts its keys; 1 by default. A higher one has apply rotate it.
#      generation:
#      # key is the file with its private key; none by default. It can be left out once the cluster has the CA.
#      key: ""
#  # authorityValidity is that of CAs, such as 87600h (default), ten years.
#  authorityValidity: "87600h"
#  # serviceAccounts is the key that signs tokens of service accounts.
#  serviceAccounts:
#    # distrust is the newest generation that is shut out without waiting for those who use it; none by default.
#    distrust:
#    # generation counts its keys; 1 by default. A higher one has apply rotate it.
#    generation:
#  # validity of certificates, such as 8760h (default), one year.
#  validity: "8760h"

## cloudProvider is external for clusters with an external cloud controller manager; none by default.
#cloudProvider: ""

## controlPlane decides whether control plane hosts are nodes. Choose before the first apply.
#controlPlane:
#  # standalone says that control plane hosts have no Node objects: their standalone kubelets run etcd and the control plane; false by default. API servers then reach no Pods and Services but Pods with hostNetwork, which webhooks and aggregated APIs need. It can be turned off later, but not on.
#  standalone: false

## controllerManager sets flags of kube-controller-manager, such as node-monitor-grace-period.
#controllerManager:
#  # extraArgs are flags, without dashes. They take the place of Kubewright's own of the same name, but for those that other parts of the cluster rely on. The controller manager's list controllers is added to Kubewright's own.
#  extraArgs: {}
#  # extraMounts are directories of the host that it sees, for sockets and for files that others keep up to date. Files that flags name need none.
#  extraMounts: []

## encryption is encryption at rest in etcd. Secrets are encrypted unless you say otherwise.
#encryption:
#  # generation counts the keys; 1 by default. A higher one has apply rotate the key.
#  generation:
#  # provider is secretbox (default), aesgcm, aescbc, or none. A running cluster can change to any but aesgcm.
#  provider: "secretbox"
#  # resources that are encrypted, such as secrets or configmaps, "*.apps" for all of a group, or "*.*" for all; [secrets] by default. When they change, apply rewrites their objects.
#  resources: ["secrets"]

## endpoint is how workers and users reach the API. Set it if users need one address that survives the loss of a control plane.
#endpoint:
#  # address of an external load balancer, an IP address or a DNS name; with keepalived the virtual IP, in the network of the VRRP hosts. Kubeconfigs of users have it, and those of workers too unless local is true. It is in certificates, and can be changed later.
#  address: ""
#  # keepalived tunes the virtual IP. Set routerID if other VRRP routers share its network.
#  keepalived:
#    # balancerPort is the one that load balancers have on control planes, where API servers have theirs; 16443 by default. What comes to the address at the API's port is led there.
#    balancerPort:
#    # interval of VRRP advertisements, 100ms to 990ms; 300ms by default. Another host takes over after four of them at most.
#    interval: ""
#    # preempt says whether a host with a higher priority takes the address away from another when it comes back, for which connections break; false by default.
#    preempt: false
#    # priorities of hosts by name, 1 to 254: of the healthy ones, the one with the highest takes a VIP that no host has. By default 100 for the first one in the file, and one less for each after it.
#    priorities: {}
#    # role of the VRRP hosts, which also run the load balancers: loadbalancer or control-plane; loadbalancer by default if some host has that role, control-plane otherwise.
#    role: ""
#    # routerID is the virtual router ID (VRID) in its network, 1 to 255; its last byte by default.
#    routerID:
#    # statistics turns on HAProxy's statistics page, over plain HTTP; none by default.
#    statistics:
#      # credentials to log in to the page with. Without them there is no page.
#      credentials:
#        # passwordCommand prints the password: a program and its arguments.
#        passwordCommand: []
#        # passwordEnv is the environment variable that holds the password when Kubewright runs.
#        passwordEnv: ""
#        # passwordFile holds the password, relative to the cluster file. One of it, passwordEnv and passwordCommand.
#        passwordFile: ""
#        # username to log in as.
#        username: ""
#      # port of the page, at the address of each load balancer's host; 9000 by default.
#      port:
#  # kind is local (default): each worker has its own load balancer on loopback. Or external: your load balancer is in front of all API servers, and "kubewright endpoint config" prints a configuration for it. Or keepalived: several hosts with load balancers share a virtual IP (VIP). Each control plane uses its own API server, whatever the kind.
#  kind: "local"
#  # local gives each worker its own load balancer besides: then only users connect to the address. Without effect for the kind local, which is that already; false by default.
#  local: false
#  # name that hosts know the API by, a DNS name that they resolve in /etc/hosts; api.NAME.internal by default, NAME being the cluster's, or the address if that is a DNS name that nodes use. It is in certificates and cannot be changed later.
#  name: "api.prod.internal"
#  # port of an external load balancer; that of API servers by default. With another one local has to be true: nodes use one name and one port for the API.
#  port:

## etcd sets etcd's directory, quota and ports, a second etcd for events, or an external etcd.
#etcd:
#  # clientPort is the one that API servers reach members at; 2379 by default. It cannot be changed later.
#  clientPort: 2379
#  # compactionMode is periodic (default), which keeps old revisions for a time, or revision, which keeps a number of them.
#  compactionMode: "periodic"
#  # compactionRetention is for how long old revisions are kept, such as 5m or 8h, or how many are with compactionMode revision; 8h by default. The API server compacts every 5 minutes besides.
#  compactionRetention: "8h"
#  # dataDir is the directory of the data; /var/lib/etcd by default. A dedicated SSD is recommended. It cannot be changed later.
#  dataDir: "/var/lib/etcd"
#  # events is a second etcd cluster, only for events, which are most of what large clusters write; none by default. The other options of etcd apply to it, too.
#  events:
#    # clientPort is the one that API servers reach its members at; 2382 by default. It cannot be changed later.
#    clientPort:
#    # dataDir is the directory of its data; /var/lib/etcd-events by default. It cannot be changed later.
#    dataDir: ""
#    # hosts that run its members, by name or as ranges such as cp[1-3]: 1, 3, 5 or 7 of those with the role control-plane or etcd. They may run members of the other cluster, too. Those that have only the role etcd run only events, if others that have it are not named here.
#    hosts: []
#    # peerPort is the one that its members reach each other at; 2383 by default. It cannot be changed later.
#    peerPort:
#  # external is an external etcd, which API servers use and Kubewright does not manage; by default hosts of this file run the members. It is fixed at creation: it can be neither added nor removed later.
#  external:
#    # ca is the file with the certificates of the CA of its servers, in PEM form; relative to the directory of the cluster file, like the others.
#    ca: ""
#    # certificate is the file with the certificate that API servers show to it, in PEM form.
#    certificate: ""
#    # endpoints are where its members answer clients, as control planes reach them: https://etcd1.example.com:2379. They may change later, if they belong to the same etcd cluster.
#    endpoints: []
#    # key is the file with the key of that certificate, in PEM form. It is put on control planes, and nowhere else.
#    key: ""
#    # prefix is what the names of all that the API stores begin with; /registry by default. Another cluster that uses the same etcd has another one. It cannot be changed later.
#    prefix: ""
#  # extraArgs are flags of etcd, without dashes. They take the place of Kubewright's own of the same name, but for those that other parts of the cluster rely on. The list feature-gates is added to Kubewright's own.
#  extraArgs: {}
#  # peerPort is the one that members reach each other at; 2380 by default. It cannot be changed later.
#  peerPort: 2380
#  # quota is how large the database may become before it refuses writes, 128Mi to 16Gi; 8Gi by default, the largest that etcd recommends.
#  quota: "8Gi"

## files are copied to hosts: systemd drop-ins, or files that flags in extraArgs name.
#files: []

## hostPreparation sets firewall, swap, SELinux, packages and kernel settings of every host. Use it for what your workloads or storage need.
#hostPreparation:
#  # firewall is what to do where firewalld or ufw runs: open (default) opens the cluster's ports, disable stops it, and with leave you open them yourself.
#  firewall: "open"
#  # hostname sets each host's name to its name in this file; true by default. Turn it off if something else owns host names.
#  hostname: true
#  # journalSize is the disk space that the journal may take, such as 1G (default).
#  journalSize: "1G"
#  # kernelModules are loaded in addition to those that clusters need.
#  kernelModules: []
#  # openFiles is the limit of open files of services, sessions and containers, 1024 to 1073741824; 1048576 by default. They begin with 1024, and may raise it so far.
#  openFiles: 1048576
#  # packageManagers names more packages, and the source of all, for hosts with apt, dnf or zypper.
#  packageManagers:
#    # apt is for Debian and Ubuntu.
#    apt:
#      # key is a file with the armored OpenPGP public key that signatures are checked with. A URL requires it.
#      key: ""
#      # packages are installed on these hosts in addition to hostPreparation.packages.
#      packages: []
#      # source is bundle (apt only), host for the sources that the host is configured with, or the URL of a repository. Without it, the bundle is used where it has packages for the host's distribution, and otherwise host.
#      source: ""
#      # suite is what follows the URL in apt's sources.list, such as "bookworm main". A flat repository has none.
#      suite: ""
#    # dnf is for RHEL, Rocky, Alma and openEuler.
#    dnf:
#      # key is a file with the armored OpenPGP public key that signatures are checked with. A URL requires it.
#      key: ""
#      # packages are installed on these hosts in addition to hostPreparation.packages.
#      packages: []
#      # source is bundle (apt only), host for the sources that the host is configured with, or the URL of a repository. Without it, the bundle is used where it has packages for the host's distribution, and otherwise host.
#      source: ""
#      # suite is what follows the URL in apt's sources.list, such as "bookworm main". A flat repository has none.
#      suite: ""
#    # zypper is for SLES and openSUSE.
#    zypper:
#      # key is a file with the armored OpenPGP public key that signatures are checked with. A URL requires it.
#      key: ""
#      # packages are installed on these hosts in addition to hostPreparation.packages.
#      packages: []
#      # source is bundle (apt only), host for the sources that the host is configured with, or the URL of a repository. Without it, the bundle is used where it has packages for the host's distribution, and otherwise host.
#      source: ""
#      # suite is what follows the URL in apt's sources.list, such as "bookworm main". A flat repository has none.
#      suite: ""
#  # packages are installed by each host's package manager, such as xfsprogs for volumes with XFS. They come from the bundle ("kubewright bundle show --packages" lists what it has) unless packageManagers says otherwise. A host that neither covers only gets a warning.
#  packages: []
#  # selinux is what to do where it is enforcing: permissive (default), or leave. A cluster under an enforcing policy was not tried.
#  selinux: "permissive"
#  # swap lets swap stay on; false by default: it is turned off, also after reboots.
#  swap: false
#  # sysctls are set in addition to those that clusters need, and instead of them where they have the same name. An empty value leaves one as it is. fs.nr_open is openFiles at least.
#  sysctls: {}
#  # timeZone of hosts, such as Europe/Berlin; unchanged by default.
#  timeZone: ""

## kubeProxy chooses how Services are implemented. Turn it off if your network plugin replaces it; false is short for {disabled: true}.
#kubeProxy:
#  # config are fields of KubeProxyConfiguration (kubeproxy.config.k8s.io/v1alpha1). They take the place of Kubewright's own, field by field.
#  config: {}
#  # disabled leaves kube-proxy out, for a network plugin that replaces it; false by default.
#  disabled: false
#  # mode is nftables, iptables or ipvs. Without it, a new cluster gets nftables, or iptables if a node's kernel is older than 5.13, and keeps that. With nftables, NodePorts answer only at a node's internal addresses, unless config has nodePortAddresses.
#  mode: ""

## kubelet sets Pods per node, reserved resources, eviction and other kubelet settings, for all hosts.
#kubelet:
#  # clusterDNS are the addresses of the DNS servers that Pods use; the tenth of each Service CIDR by default.
#  clusterDNS: []
#  # config are fields of KubeletConfiguration (kubelet.config.k8s.io/v1beta1). They take the place of Kubewright's own, field by field: what fields hold fields keep the others of theirs.
#  config: {}
#  # enforceNodeAllocatable names what cgroups limit: pods to what is not reserved, kube-reserved the kubelet and the container runtime (runtime.slice) to kubeReserved, system-reserved all other services (system.slice) to systemReserved. kube-reserved-compressible and system-reserved-compressible set only the CPU weight. Without it, only Pods are limited.
#  enforceNodeAllocatable: []
#  # evictionHard are thresholds at which Pods are evicted, by signal: {memory.available: 500Mi, nodefs.available: 10%}; the kubelet's own by default.
#  evictionHard: {}
#  # kubeReserved is what a node keeps for the kubelet and the container runtime, as in systemReserved; nothing by default.
#  kubeReserved: {}
#  # maxPods of a node; 110 by default. A node's Pod CIDR must be large enough for them.
#  maxPods: 110
#  # systemReserved is what a node keeps for the system, by resource: {cpu: 500m, memory: 1Gi, ephemeral-storage: 1Gi}; nothing by default.
#  systemReserved: {}

## monitoring lets Prometheus read etcd, kube-proxy, the scheduler and the controller manager; off by default.
#monitoring:
#  # credentials that Prometheus shows (basic authentication, over plain HTTP) at port 10271 of each host. They give access to metrics and nothing else. Without them, nothing listens there.
#  credentials:
#    # passwordCommand prints the password: a program and its arguments.
#    passwordCommand: []
#    # passwordEnv is the environment variable that holds the password when Kubewright runs.
#    passwordEnv: ""
#    # passwordFile holds the password, relative to the cluster file. One of it, passwordEnv and passwordCommand.
#    passwordFile: ""
#    # username to log in as.
#    username: ""

## network chooses the network plugin, and the Pod and Service CIDRs. Check before the first apply that the CIDRs overlap none of your networks: they cannot be changed later.
#network:
#  # calico sets Calico's encapsulation, address blocks and version.
#  calico:
#    # blockSize is the prefix length of the blocks of IPv4 addresses that nodes take as they need them, 20 to 32; 26 by default. It cannot be changed later.
#    blockSize:
#    # blockSizeIPv6 is the same for IPv6, 116 to 128; 122 by default.
#    blockSizeIPv6:
#    # encapsulation is vxlan (default), vxlan-cross-subnet, ipip, ipip-cross-subnet, or none. Cross-subnet encapsulates only what passes a router. With IPIP and none, nodes exchange routes by BGP.
#    encapsulation: ""
#    # manifest is calico-typha.yaml of another release of Calico, relative to the cluster file. Its CRDs, ClusterRoles and images replace those that come with Kubewright; nodes pull the images. None by default.
#    manifest: ""
#    # typha is how many Pods of Typha watch the API for all nodes, 1 to 20. By default there are none below 50 nodes, then 3, and one more for each 250 nodes.
#    typha:
#  # dnsDomain ends the names of Services; cluster.local by default. It cannot be changed later.
#  dnsDomain: "cluster.local"
#  # flannel chooses between an overlay and plain routes, where the plugin is flannel.
#  flannel:
#    # backend is vxlan (default), or host-gw: routes and no overlay, for hosts in one network.
#    backend: "vxlan"
#    # directRouting has VXLAN use routes between hosts in one network; false by default.
#    directRouting: false
#    # port of VXLAN; 8472 by default, as Linux has it.
#    port: 8472
#  # masquerade says whether traffic from Pods out of the cluster has their node's address as its source (SNAT); true by default, and false with routed. False is for networks that have routes to Pods.
#  masquerade: true
#  # mtu of Pods' interfaces, 576 to 65535, and 1280 at least with IPv6; by default derived from that of the hosts' interfaces.
#  mtu:
#  # nodeMask is the prefix length of each node's IPv4 Pod CIDR (node CIDR mask); 24 by default: enough for 253 Pods.
#  nodeMask: 24
#  # nodeMaskIPv6 is the same for IPv6; 64 by default.
#  nodeMaskIPv6: 64
#  # plugin is flannel (default); calico; routed: your routers have a route to the Pod CIDR of each node, and there is no overlay ("kubewright network routes" prints the routes); or none: then you install a network plugin before nodes become ready.
#  plugin: "flannel"
#  # podRanges are the Pod CIDRs, one for each address family, the first family being the one that Services have by default; 10.244.0.0/16 by default.
#  podRanges: ["10.244.0.0/16"]
#  # policy has Calico enforce NetworkPolicies beside flannel or routed; false by default. A change evicts all Pods.
#  policy: false
#  # routed exempts networks from masquerading, where the plugin is routed.
#  routed:
#    # unmasqueraded are CIDRs that Pods reach with their own addresses although network.masquerade is true: networks whose routers have routes to Pods, such as 198.51.100.0/24. Pod CIDRs always are.
#    unmasqueraded: []
#  # serviceRanges are the Service CIDRs, of the same families in the same order, at most 2^20 addresses each; 10.96.0.0/16 by default.
#  serviceRanges: ["10.96.0.0/16"]

## registries are mirrors, CAs and logins for image pulls. A public registry needs no entry.
#registries: []

## registry is the cluster's own image registry, on hosts with that role.
#registry:
#  # address in image names: a DNS name or IP address that leads to the registry from all nodes; endpoint.address by default. An endpoint of kind local has none, so it is required then.
#  address: ""
#  # dataDir is the directory of images; /var/lib/kubewright-registry by default. Kubewright never deletes them, not even in a reset.
#  dataDir: ""
#  # mirrorOf are the registries whose images nodes look for here first; by default those of the bundle's images: docker.io, ghcr.io, kubewright.dev and registry.k8s.io; with Docker, which mirrors no other, docker.io. [] is none.
#  mirrorOf: []
#  # port at that address and on each of these hosts; 5000 by default.
#  port:
#  # pullCredentials make pulls need a login. They are one more user, who may only pull, and as whom nodes log in. Without them, anybody who reaches the registry may pull.
#  pullCredentials:
#    # passwordCommand prints the password: a program and its arguments.
#    passwordCommand: []
#    # passwordEnv is the environment variable that holds the password when Kubewright runs.
#    passwordEnv: ""
#    # passwordFile holds the password, relative to the cluster file. One of it, passwordEnv and passwordCommand.
#    passwordFile: ""
#    # username to log in as.
#    username: ""
#  # users may push, pull and delete; at least one. "kubewright bundle push" logs in as the first.
#  users: []

## runtime chooses the container runtime, its directory, and an HTTP proxy for image pulls.
#runtime:
#  # docker chooses between the bundle's Docker and the host's own, where the runtime is docker.
#  docker:
#    # external says that hosts have a Docker of their own, which you install and configure. Kubewright adds only cri-dockerd. False by default: Docker comes from the bundle.
#    external: false
#  # maxConcurrentDownloads of layers of one image; 3 by default. Raise it for a fast link to a distant registry. CRI-O ignores it.
#  maxConcurrentDownloads: 3
#  # name is containerd, cri-o or docker; containerd by default. If it is changed later, hosts are drained and change in turn.
#  name: "containerd"
#  # proxy is an HTTP proxy that images are pulled through. Pods and kubelets do not use it.
#  proxy:
#    # credentials to log in to the proxy with.
#    credentials:
#      # passwordCommand prints the password: a program and its arguments.
#      passwordCommand: []
#      # passwordEnv is the environment variable that holds the password when Kubewright runs.
#      passwordEnv: ""
#      # passwordFile holds the password, relative to the cluster file. One of it, passwordEnv and passwordCommand.
#      passwordFile: ""
#      # username to log in as.
#      username: ""
#    # noProxy are registries and mirrors that are reached directly: domains with their subdomains, IP addresses, either with or without a port, or CIDRs. Kubewright adds loopback, the host itself, the API endpoint, Pod and Service CIDRs, .svc and the cluster's DNS domain. It adds no other hosts, so that a new host restarts nothing.
#    noProxy: []
#    # url of the proxy, for both HTTP and HTTPS: http://proxy.example:3128, or https://.
#    url: ""
#  # root is the directory of images and containers, and for nothing else, such as /data/containerd where /data is mounted; by default /var/lib/containerd, /var/lib/crio or /var/lib/docker. Only containerd's can be changed later: each host stops its Pods while its images are copied there.
#  root: "/var/lib/containerd"

## scheduler sets flags of kube-scheduler.
#scheduler:
#  # extraArgs are flags, without dashes. They take the place of Kubewright's own of the same name, but for those that other parts of the cluster rely on. The controller manager's list controllers is added to Kubewright's own.
#  extraArgs: {}
#  # extraMounts are directories of the host that it sees, for sockets and for files that others keep up to date. Files that flags name need none.
#  extraMounts: []

## timeSync runs chrony on hosts. Set it unless something else keeps their clocks within two seconds.
#timeSync:
#  # mode is chrony, or leave for hosts whose clocks are somebody else's business; a clock that is off is refused all the same. By default it is chrony if servers or serverHosts are given, and leave otherwise: what keeps the clocks of hosts usually does it well. With chrony and neither of them, control planes serve time to all and follow each other.
#  mode: "leave"
#  # serverHosts are names of hosts that ask the servers and serve time to all other hosts; control planes by default, if there are no servers outside. Ranges as in hosts.
#  serverHosts: []
#  # servers outside of the cluster, by address or DNS name.
#  servers: []

## upgrade lets a minor upgrade pause while it can still be undone.
#upgrade:
#  # soak is how long control planes run the new binaries, which behave as the older version, before the rest follows: 24h, for instance; 0s, not at all, by default. As long as they do, the older version in this file leads back.
#  soak: "0s"
