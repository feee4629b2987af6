# Kubewright cluster file. "kubewright explain" describes all fields,
# "kubewright validate" checks this file, "kubewright plan" previews changes.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
# endpoint.name defaults to api.NAME.internal and is fixed at creation.
name: prod
# SSH logins use the settings in ~/.ssh/config, or the user root. Any user with
# sudo rights also works.
#ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
# 3 control plane nodes tolerate the loss of 1.
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
# Ranges work too: {name: "w[4-9]", address: "198.51.100.[4-9]", roles: [worker]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: w2, address: 10.0.0.22, roles: [worker]}

## acceptRisks lists the dangerous settings that are intended, such as PublicRanges. Each is refused otherwise, with an error that names its entry.
#acceptRisks: []

## addons configures CoreDNS and metrics-server, and turns on a DNS cache, local storage, LoadBalancer addresses and an ingress controller.
#addons:
#  # coreDNS is the cluster DNS. Use it to set upstream servers or your own Corefile.
#  coreDNS:
#    # corefile is a file that replaces the default Corefile, relative to the cluster file.
#    corefile: ""
#    # disabled omits CoreDNS, so that you can install your own cluster DNS; false by default.
#    disabled: false
#    # extraLines holds lines that are added to the Corefile's main server block, such as rewrite rules.
#    extraLines: ""
#    # nodesPerReplica scales CoreDNS with the cluster: one replica for this many nodes in the cluster file, 1 to 5000, up to 100 replicas. 16 is a common value. If it is unset, the number of replicas is fixed.
#    nodesPerReplica:
#    # replicas of CoreDNS, 1 to 100; 2 by default, or 1 in a single-node cluster. With nodesPerReplica, it is the minimum.
#    replicas: 2
#    # serviceAddress is the cluster IP of the Service kube-dns. It replaces the tenth address of the Service CIDR that contains it. It cannot be changed later.
#    serviceAddress: ""
#    # upstream lists the IP addresses of name servers for names outside the cluster. The default comes from the node's /etc/resolv.conf.
#    upstream: []
#    # zones lists the domains that have their own name servers or records.
#    zones: []
#  # ingress serves Ingress and Gateway API objects; off by default.
#  ingress:
#    # address is Traefik's address, from addons.loadBalancer.addresses. Set it to create DNS records in advance. By default, MetalLB chooses one.
#    address: ""
#    # enabled runs Traefik; false by default. It gets an address from addons.loadBalancer if that is set, and otherwise listens on ports 80 and 443 of every worker.
#    enabled: false
#    # extraArgs are further flags for Traefik, without the leading dashes, such as log.level: DEBUG.
#    extraArgs: {}
#    # replicas of Traefik behind a LoadBalancer Service, 1 to 100; 2 by default, or 1 with a single worker.
#    replicas:
#  # loadBalancer gives addresses to Services of type LoadBalancer; off by default.
#  loadBalancer:
#    # addresses lists free addresses in the nodes' subnet: single addresses, ranges such as 192.0.2.200-192.0.2.220, or CIDRs. MetalLB announces them in layer 2 mode. The add-on is off while the list is empty.
#    addresses: []
#    # bgpPeers lists up to 64 routers to which nodes also announce the addresses over BGP. The addresses must then be IPv4, and can be outside the nodes' subnet.
#    bgpPeers: []
#  # localStorage provisions PersistentVolumes on the nodes' own disks; off by default.
#  localStorage:
#    # directory holds the volumes on each node; /opt/local-path-provisioner by default. A change affects only new volumes.
#    directory: ""
#    # enabled runs local-path-provisioner with the StorageClass local-path; false by default. It becomes the default class unless the cluster has one. A volume stays on one node, and its size is not enforced.
#    enabled: false
#  # metricsServer serves "kubectl top" and autoscalers.
#  metricsServer:
#    # disabled omits metrics-server, so that you can install your own metrics API; false by default.
#    disabled: false
#    # replicas of metrics-server, 1 to 100; 1 by default. With two, autoscalers still get metrics while one is down.
#    replicas: 1
#  # nodeLocalDNS is a DNS cache on each node; off by default. It lets Pod DNS queries bypass conntrack.
#  nodeLocalDNS:
#    # address of the cache on every node, in 169.254.0.0/16 or fd00::/8. The default is 169.254.20.10, or fd69:254:20::10 in an IPv6-only cluster.
#    address: ""
#    # enabled runs the cache; false by default. Pods started afterwards query the cache first, and fall back to the cluster DNS.
#    enabled: false

## adopted marks a cluster that kubeadm built; "kubewright import --running" sets it. CIDRs that overlap, contain hosts or have an unsuitable size are then warnings instead of errors.
#adopted: false

## apiServer sets the port, additional certificate names, admission settings and flags of kube-apiserver.
#apiServer:
#  # eventRateLimit is the number of events per second that each API server accepts from one namespace, with a burst of ten times as many; 200 by default. It prevents a flood of events from filling etcd.
#  eventRateLimit: 200
#  # extraArgs are kube-apiserver flags, without leading dashes. They override Kubewright's defaults, but flags that other components depend on are rejected. Values for enable-admission-plugins, authorization-mode, api-audiences and service-account-issuer are added to Kubewright's lists. With several comma-separated issuers, new tokens use the first; tokens from the cluster's default issuer are always accepted.
#  extraArgs: {}
#  # extraMounts are host directories to mount in the API server Pod, for sockets or for files that other programs update. Files that flags refer to are mounted automatically.
#  extraMounts: []
#  # extraSANs are additional DNS names and IP addresses for the API server certificates. List every address that users connect to.
#  extraSANs: []
#  # podSecurity sets the Pod Security Standards for namespaces without Pod Security labels.
#  podSecurity:
#    # enforce is the standard that new Pods must meet: privileged (default) allows everything, baseline prevents Pods from taking over their node, and restricted is the strictest. Running Pods are not affected.
#    enforce: "privileged"
#    # exemptNamespaces are never checked, regardless of their labels. kube-system and kube-flannel are always exempt.
#    exemptNamespaces: []
#    # warn is the standard whose violations produce a client warning and an audit annotation. The default is baseline, or restricted if enforce is restricted.
#    warn: "baseline"
#  # port of the API servers and the endpoint; 6443 by default. It cannot be changed later.
#  port: 6443

## audit sets the policy and retention of the audit log, which is enabled by default.
#audit:
#  # disabled turns off the audit log; false by default.
#  disabled: false
#  # maxAge is the number of days to keep log files, 1 to 3650; 30 by default.
#  maxAge: 30
#  # maxBackup is the number of rotated log files to keep, 1 to 1000; 10 by default.
#  maxBackup: 10
#  # maxSize is the maximum size of a log file in megabytes, 1 to 10000; 100 by default.
#  maxSize: 100
#  # policy is an audit policy file (audit.k8s.io/v1 Policy), relative to the cluster file. The default policy logs request metadata, without request or response bodies.
#  policy: ""

## backup sets the schedule, retention and S3 copies for backups of etcd and the cluster keys.
#backup:
#  # copies keeps encrypted copies of the newest backups on up to three workers or, if no worker has one, on the workstation. The default is true, unless s3 or directory is set. The workers are in different zones if possible. They keep the newest three backups and one for each of three hours and two days, as long as 1% of the disk stays free beyond the kubelet's eviction threshold.
#  copies: true
#  # directory is a dedicated directory for backups on control plane nodes; /var/lib/kubewright/backups by default. A node that is reset or leaves the control plane deletes the default directory, but not a custom one.
#  directory: "/var/lib/kubewright/backups"
#  # disabled stops new backups, and keeps existing ones; false by default.
#  disabled: false
#  # heartbeatURL is the source of a secret URL that a control plane node requests after each backup that has reached all stores, unless etcd members differ. A service such as Healthchecks or Uptime Kuma can then alert you when the requests stop.
#  heartbeatURL:
#    # command is a program and its arguments. It runs on the workstation and prints the URL.
#    command: []
#    # env is the environment variable that holds the URL when Kubewright runs.
#    env: ""
#    # file contains the URL, and is relative to the cluster file. Set exactly one of file, env and command.
#    file: ""
#  # recipients are the public keys whose secret keys can decrypt backups: age keys (age1…), or SSH keys (ssh-ed25519 or ssh-rsa). By default, they are a key that the first apply creates on the workstation, and the SSH key of that apply.
#  recipients: []
#  # retention sets how many hourly, daily and weekly backups are kept. The newest backup and the newest tested one are always kept.
#  retention:
#    # daily is the number of daily backups to keep; 7 by default.
#    daily: 7
#    # hourly is the number of hourly backups to keep; 48 by default.
#    hourly: 48
#    # weekly is the number of weekly backups to keep; 0 by default.
#    weekly:
#  # s3 lists buckets that receive a copy of each backup, so that backups survive the loss of all hosts.
#  s3: []
#  # schedule is the backup schedule in cron syntax, in the hosts' time zone, such as "30 */6 * * *". The default is "0 * * * *" (hourly).
#  schedule: "0 * * * *"

## certificates sets the key algorithm, certificate lifetimes and your own CAs. Increase a generation to rotate a key.
#certificates:
#  # algorithm for keys: ECDSA-P256 (default), ECDSA-P384, RSA-2048, RSA-3072 or RSA-4096. Use RSA only if a client or a policy requires it.
#  algorithm: "ECDSA-P256"
#  # authorities sets the generation of each CA, and any CAs that you supply.
#  authorities:
#    # etcd is the CA for etcd members and their clients.
#    etcd:
#      # certificate is a file with your own CA certificate for this generation, relative to the cluster file. An intermediate CA can be followed by its chain. By default, Kubewright generates a CA.
#      certificate: ""
#      # distrust blocks all generations up to this number immediately, without waiting for clients to stop using them; none by default.
#      distrust:
#      # forget stops serving cross-certificates for all generations up to this number, so clients that trust only those CAs can no longer verify API servers; none by default.
#      forget:
#      # generation is the version of the CA's key; 1 by default. Increase it and apply to rotate the CA.
#      generation:
#      # key is the file with the private key for certificate; none by default. You can remove it once the cluster has the CA.
#      key: ""
#    # frontProxy is the CA for the client certificates that API servers present to aggregated API servers.
#    frontProxy:
#      # certificate is a file with your own CA certificate for this generation, relative to the cluster file. An intermediate CA can be followed by its chain. By default, Kubewright generates a CA.
#      certificate: ""
#      # distrust blocks all generations up to this number immediately, without waiting for clients to stop using them; none by default.
#      distrust:
#      # forget stops serving cross-certificates for all generations up to this number, so clients that trust only those CAs can no longer verify API servers; none by default.
#      forget:
#      # generation is the version of the CA's key; 1 by default. Increase it and apply to rotate the CA.
#      generation:
#      # key is the file with the private key for certificate; none by default. You can remove it once the cluster has the CA.
#      key: ""
#    # kubelet is an optional CA for the client certificates that API servers present to kubelets. Kubelets then accept no other client certificates. Set generation or certificate to enable it; by default, the Kubernetes CA is used.
#    kubelet:
#      # certificate is a file with your own CA certificate for this generation, relative to the cluster file. An intermediate CA can be followed by its chain. By default, Kubewright generates a CA.
#      certificate: ""
#      # distrust blocks all generations up to this number immediately, without waiting for clients to stop using them; none by default.
#      distrust:
#      # forget stops serving cross-certificates for all generations up to this number, so clients that trust only those CAs can no longer verify API servers; none by default.
#      forget:
#      # generation is the version of the CA's key; 1 by default. Increase it and apply to rotate the CA.
#      generation:
#      # key is the file with the private key for certificate; none by default. You can remove it once the cluster has the CA.
#      key: ""
#    # kubernetes is the CA for API servers, kubelets and users.
#    kubernetes:
#      # certificate is a file with your own CA certificate for this generation, relative to the cluster file. An intermediate CA can be followed by its chain. By default, Kubewright generates a CA.
#      certificate: ""
#      # distrust blocks all generations up to this number immediately, without waiting for clients to stop using them; none by default.
#      distrust:
#      # forget stops serving cross-certificates for all generations up to this number, so clients that trust only those CAs can no longer verify API servers; none by default.
#      forget:
#      # generation is the version of the CA's key; 1 by default. Increase it and apply to rotate the CA.
#      generation:
#      # key is the file with the private key for certificate; none by default. You can remove it once the cluster has the CA.
#      key: ""
#  # authorityValidity is the lifetime of CAs, such as 87600h (default), which is ten years.
#  authorityValidity: "87600h"
#  # serviceAccounts sets the generation of the key that signs service account tokens.
#  serviceAccounts:
#    # distrust blocks all generations up to this number immediately, without waiting for clients to stop using them; none by default.
#    distrust:
#    # generation is the version of the key; 1 by default. Increase it and apply to rotate the key.
#    generation:
#  # validity is the lifetime of certificates, such as 90d. The default is 8760h, which is one year.
#  validity: "8760h"

## charts lists Helm charts. A chart that is removed from this list is uninstalled.
#charts: []

## cloudProvider is external for clusters with an external cloud controller manager; none by default.
#cloudProvider: ""

## controlPlane sets whether control plane hosts register as Kubernetes nodes. Decide before the first apply.
#controlPlane:
#  # standalone runs etcd and the control plane under standalone kubelets, so control plane hosts have no Node objects; false by default. API servers can then reach only Pods with hostNetwork, so webhooks and aggregated APIs must use it. It can be turned off later, but not on.
#  standalone: false

## controllerManager sets flags of kube-controller-manager, such as node-monitor-grace-period. Values for the controllers flag are added to Kubewright's list.
#controllerManager:
#  # extraArgs are flags for this component, without leading dashes. They override Kubewright's defaults, but flags that other components depend on are rejected.
#  extraArgs: {}
#  # extraMounts are host directories to mount in the component's Pod, for sockets or for files that other programs update. Files that flags refer to are mounted automatically.
#  extraMounts: []

## decryption sets the command that decrypts values files, manifests, private keys, password files and entries of files, such as those that SOPS encrypted.
#decryption:
#  # command is a program and its arguments, such as [sops, -d]. It gets a file's path as its last argument, and prints the plain text. It runs in the directory of the cluster file.
#  command: []
#  # skip lists the endings of paths that stay encrypted, because a program in the cluster decrypts them.
#  skip: []
#  # suffixes lists the endings of paths that need the command, such as .age. SOPS files need no entry, because they are recognized by their content.
#  suffixes: []

## deletionProtection makes every reset, and the removal of a host, chart, manifest or add-on, ask for the cluster's name; off by default. The cluster stores the value, so omitting the field keeps it, and only false turns it off.
#deletionProtection: false

## encryption configures encryption at rest in etcd. Secrets are encrypted by default.
#encryption:
#  # generation is the version of the encryption key; 1 by default. Increase it and apply to rotate the key.
#  generation:
#  # provider is secretbox (default), aesgcm, aescbc, or none. A running cluster can switch to any provider except aesgcm.
#  provider: "secretbox"
#  # resources to encrypt, such as secrets or configmaps, "*.apps" for a whole group, or "*.*" for everything; [secrets] by default. When the list changes, apply rewrites the affected objects.
#  resources: ["secrets"]

## endpoint configures how workers and users reach the API. Set it if users need one address that survives the loss of a control plane node.
#endpoint:
#  # address is the IP address or DNS name of the external load balancer. With keepalived, it is the virtual IP, in the subnet of the VRRP hosts. Users connect to it, and so do workers unless local is true. It is added to the certificates and can be changed later.
#  address: ""
#  # keepalived tunes the virtual IP. Set routerID if other VRRP routers share its network.
#  keepalived:
#    # balancerPort is the load balancer's port on control plane nodes, where the API port is already in use; 16443 by default. Traffic to the VIP on the API port is redirected to it.
#    balancerPort:
#    # interface is the network interface that gets the virtual IP, such as eth1. By default, it is the one with the host's internal address, which always carries the advertisements.
#    interface: ""
#    # interval between VRRP advertisements, 100ms to 1s; 300ms by default. Failover takes at most four intervals.
#    interval: ""
#    # preempt lets a recovered host with a higher priority take the VIP back, which breaks open connections; false by default.
#    preempt: false
#    # priorities maps host names to VRRP priorities, 1 to 254. When no host holds the VIP, the healthy host with the highest priority takes it. The default is 100 for the first host in the file, and one less for each following host.
#    priorities: {}
#    # role selects the VRRP hosts, which also run the load balancers: loadbalancer or control-plane. The default is loadbalancer if any host has that role, and control-plane otherwise.
#    role: ""
#    # routerID is the virtual router ID (VRID), 1 to 255, which must be unique in the subnet. The default is the last byte of the virtual IP.
#    routerID:
#    # statistics turns on HAProxy's statistics page, over plain HTTP; none by default.
#    statistics:
#      # credentials for the page. Without them, the page is disabled.
#      credentials:
#        # passwordCommand is a program and its arguments. It runs on the workstation and prints the password.
#        passwordCommand: []
#        # passwordEnv is the environment variable that holds the password when Kubewright runs.
#        passwordEnv: ""
#        # passwordFile is a file that contains the password, relative to the cluster file. Set exactly one of passwordFile, passwordEnv and passwordCommand.
#        passwordFile: ""
#        # username to log in as.
#        username: ""
#      # port of the page on each load balancer host; 9000 by default.
#      port:
#  # kind is local (default), external or keepalived. With local, each worker runs its own load balancer on loopback. With external, you run a load balancer in front of the API servers; "kubewright endpoint config" prints its configuration. With keepalived, several hosts run load balancers and share a virtual IP (VIP). Control plane nodes always use their own API server.
#  kind: "local"
#  # local also runs a load balancer on each worker, so that only users connect to address; false by default. It has no effect if kind is local.
#  local: false
#  # name is the DNS name that hosts use for the API, resolved through /etc/hosts. The default is api.NAME.internal, where NAME is the cluster name. If nodes connect to an external load balancer by DNS name, the default is address. The name is in certificates and cannot be changed later.
#  name: "api.prod.internal"
#  # port of the external load balancer. The default is apiServer.port. Any other port requires local to be true, because all nodes use the same name and port for the API.
#  port:

## etcd sets etcd's directory, quota and ports, a second etcd for events, or an external etcd.
#etcd:
#  # clientPort is the port for connections from API servers; 2379 by default. It cannot be changed later.
#  clientPort: 2379
#  # compactionMode is periodic (default), which keeps old revisions for a time, or revision, which keeps a number of them.
#  compactionMode: "periodic"
#  # compactionRetention is how long old revisions are kept, such as 5m or 8h; 8h by default. If compactionMode is revision, it is the number of revisions to keep. The API server also compacts every 5 minutes.
#  compactionRetention: "8h"
#  # dataDir is etcd's data directory; /var/lib/etcd by default. A dedicated SSD is recommended. It cannot be changed later.
#  dataDir: "/var/lib/etcd"
#  # events runs a separate etcd cluster for Kubernetes events, which make up most writes in large clusters; none by default. The other etcd options also apply to it.
#  events:
#    # clientPort is the port for connections from API servers; 2382 by default. It cannot be changed later.
#    clientPort:
#    # dataDir is the data directory of the events cluster; /var/lib/etcd-events by default. It cannot be changed later.
#    dataDir: ""
#    # hosts lists the hosts that run the events cluster, by name or as ranges such as cp[1-3]. List 1, 3, 5 or 7 hosts with the control-plane or etcd role. They can also run the main etcd. Dedicated etcd hosts listed here run only the events cluster, unless no other host has the etcd role.
#    hosts: []
#    # peerPort is the port for connections between members; 2383 by default. It cannot be changed later.
#    peerPort:
#  # external uses an etcd cluster that Kubewright does not manage. By default, hosts in this file run etcd. It cannot be added or removed later.
#  external:
#    # ca is a PEM file with the CA certificates for the etcd servers, relative to the cluster file.
#    ca: ""
#    # certificate is a PEM file with the client certificate that API servers present to etcd, relative to the cluster file.
#    certificate: ""
#    # endpoints are the members' client URLs, as reachable from the control plane nodes, such as https://etcd1.example.com:2379. They can be changed later if they belong to the same etcd cluster.
#    endpoints: []
#    # eventsEndpoints are the client URLs of a second etcd that stores only events, and accepts the same credentials. Kubewright does not check its health.
#    eventsEndpoints: []
#    # key is a PEM file with the private key for certificate, relative to the cluster file. It is copied only to control plane nodes.
#    key: ""
#    # prefix is the etcd key prefix for all API objects; /registry by default. Clusters that share an etcd need different prefixes. It cannot be changed later.
#    prefix: ""
#  # extraArgs are etcd flags, without leading dashes. They override Kubewright's defaults, but flags that other components depend on are rejected. Values for feature-gates are added to Kubewright's list.
#  extraArgs: {}
#  # metricsAddress is 0.0.0.0 or "::" to serve metrics to the network without authentication, on port 2381 (2384 for events).
#  metricsAddress: ""
#  # peerPort is the port for connections between members; 2380 by default. It cannot be changed later.
#  peerPort: 2380
#  # quota is the database size at which etcd rejects writes, 128Mi to 16Gi; 8Gi by default. etcd recommends at most 8Gi.
#  quota: "8Gi"

## files are copied to the hosts, such as systemd drop-ins or files that extraArgs refer to.
#files: []

## hostPreparation configures the firewall, swap, SELinux, packages and kernel settings on every host. Use it for the requirements of your workloads or storage.
#hostPreparation:
#  # firewall sets the action for hosts that run firewalld or ufw: open (default) opens the cluster's ports, disable stops the firewall, and leave changes nothing, so you must open the ports yourself.
#  firewall: "open"
#  # hostAliases are added to /etc/hosts on every host, such as {ip: 192.0.2.50, hostnames: [registry.example.com]}, with at most 1000 names in all. Pods see them only if they use the host network.
#  hostAliases: []
#  # hostname sets each host's hostname to its name in this file; true by default. Turn it off if something else manages hostnames.
#  hostname: true
#  # journalSize is the maximum disk space for the systemd journal, such as 1G (default), or leave to keep the host's limit.
#  journalSize: "1G"
#  # kernelModules are loaded in addition to the modules that Kubewright needs.
#  kernelModules: []
#  # openFiles is the hard limit on open files for services, sessions and containers, 1024 to 1073741824; 1048576 by default. For the soft limit, see ulimits.softOpenFiles.
#  openFiles: 1048576
#  # packageManagers sets additional packages and the package source, separately for apt, dnf and zypper.
#  packageManagers:
#    # apt is for Debian and Ubuntu.
#    apt:
#      # key is a file with the repository's ASCII-armored OpenPGP public key. It is required if source is a URL.
#      key: ""
#      # packages are installed on these hosts in addition to hostPreparation.packages.
#      packages: []
#      # source is bundle (apt only), host for the repositories already configured on the host, or a repository URL. The default is bundle if the bundle has packages for the host's distribution, and host otherwise.
#      source: ""
#      # suite is the part after the URL in apt's sources.list, such as "bookworm main". Omit it for a flat repository.
#      suite: ""
#    # dnf is for RHEL, Rocky, Alma and openEuler.
#    dnf:
#      # key is a file with the repository's ASCII-armored OpenPGP public key. It is required if source is a URL.
#      key: ""
#      # packages are installed on these hosts in addition to hostPreparation.packages.
#      packages: []
#      # source is bundle (apt only), host for the repositories already configured on the host, or a repository URL. The default is bundle if the bundle has packages for the host's distribution, and host otherwise.
#      source: ""
#      # suite is the part after the URL in apt's sources.list, such as "bookworm main". Omit it for a flat repository.
#      suite: ""
#    # zypper is for SLES and openSUSE.
#    zypper:
#      # key is a file with the repository's ASCII-armored OpenPGP public key. It is required if source is a URL.
#      key: ""
#      # packages are installed on these hosts in addition to hostPreparation.packages.
#      packages: []
#      # source is bundle (apt only), host for the repositories already configured on the host, or a repository URL. The default is bundle if the bundle has packages for the host's distribution, and host otherwise.
#      source: ""
#      # suite is the part after the URL in apt's sources.list, such as "bookworm main". Omit it for a flat repository.
#      suite: ""
#  # packages are installed by each host's package manager, such as xfsprogs for XFS volumes. They come from the bundle (see "kubewright bundle show --packages") unless packageManagers sets another source. If neither covers a host, install the packages there yourself: a missing package blocks a new host, and an existing host gets a warning.
#  packages: []
#  # selinux sets the mode on hosts with SELinux: permissive, enforcing, or leave to keep the current mode. It is required to add a host that enforces SELinux; other hosts stay permissive. Only enforcing confines containers; it is experimental, and needs a container policy on the hosts.
#  selinux: ""
#  # shareBundle lets hosts fetch the bundle from each other during a run, on port 10275/tcp, so that the workstation uploads it only once; true by default. If it is false, or the port is blocked, the workstation uploads to every host.
#  shareBundle: true
#  # swap allows swap to stay enabled; false by default. Otherwise, swap is disabled, including after reboots.
#  swap: false
#  # sysctls are set in addition to Kubewright's kernel parameters, and override those with the same name. An empty value leaves a parameter unmanaged. fs.nr_open must be at least openFiles.
#  sysctls: {}
#  # timeZone of hosts, such as Europe/Berlin; unchanged by default.
#  timeZone: ""
#  # ulimits sets other resource limits, such as memlock: unlimited. They apply to new sessions and new Pods.
#  ulimits:
#    # core limits the size of core dumps for services, sessions and containers: 0, unlimited, or a size such as 512Mi. If it is unset, containers are unlimited, and other processes keep the host's limit.
#    core: ""
#    # memlock limits locked memory for services, sessions and containers: unlimited, or a size of at least 64Ki. If it is unset, root's sessions are unlimited, and other processes keep the host's limit.
#    memlock: ""
#    # nproc limits each user's processes and threads in login sessions, 4096 to 4194304; 655350 by default. It does not apply to services and containers.
#    nproc:
#    # softOpenFiles is the soft limit on open files (nofile) for services, sessions and containers, from 1024 (default) to hostPreparation.openFiles. A higher value can break programs that use select(2).
#    softOpenFiles:

## include lists local YAML or JSON files with further fields, relative to this file. They are merged in order, and this file's own values take precedence. A single path needs no list.
#include: []

## kubeProxy chooses how Services are implemented. Turn it off if your network plugin replaces it; false is short for {disabled: true}.
#kubeProxy:
#  # config holds KubeProxyConfiguration fields (kubeproxy.config.k8s.io/v1alpha1), which override Kubewright's defaults field by field.
#  config: {}
#  # disabled omits kube-proxy, for a network plugin that replaces it; false by default.
#  disabled: false
#  # metricsAddress is 0.0.0.0 or "::" to serve metrics to the network without authentication, on port 10249.
#  metricsAddress: ""
#  # mode is nftables, iptables or ipvs. If it is unset, a new cluster uses nftables, or iptables if any node's kernel is older than 5.13, and keeps that mode. With nftables, NodePorts are reachable only on a node's internal addresses, unless config sets nodePortAddresses.
#  mode: ""

## kubelet sets Pods per node, reserved resources, eviction and other kubelet settings, for all hosts.
#kubelet:
#  # clusterDNS lists the addresses of the DNS servers that Pods use. The default is the address of CoreDNS in each Service CIDR.
#  clusterDNS: []
#  # config holds KubeletConfiguration fields (kubelet.config.k8s.io/v1beta1), which override Kubewright's defaults. Nested objects are merged.
#  config: {}
#  # enforceNodeAllocatable lists the limits to enforce with cgroups. pods limits Pods to the allocatable resources. kube-reserved limits the kubelet and the container runtime (runtime.slice) to kubeReserved. system-reserved limits all other services (system.slice) to systemReserved. kube-reserved-compressible and system-reserved-compressible set only the CPU weight. By default, only Pods are limited.
#  enforceNodeAllocatable: []
#  # evictionHard sets the hard eviction thresholds by signal, such as {memory.available: 500Mi, nodefs.available: 10%}. If it is unset, the kubelet's defaults apply.
#  evictionHard: {}
#  # extraArgs are kubelet flags, without leading dashes, for settings that config lacks. Flags that Kubewright manages are rejected.
#  extraArgs: {}
#  # kubeReserved reserves resources for the kubelet and the container runtime, in the same format as systemReserved; none by default.
#  kubeReserved: {}
#  # maxPods is the maximum number of Pods per node; 110 by default. Each node's Pod CIDR must have enough addresses.
#  maxPods: 110
#  # rootDir is a dedicated directory for Pod volumes, plugins and the kubelet's state; /var/lib/kubelet by default. It cannot be changed on a host that has joined.
#  rootDir: ""
#  # systemReserved reserves resources for the operating system, such as {cpu: 500m, memory: 1Gi, ephemeral-storage: 1Gi}; none by default.
#  systemReserved: {}

## literalVariables lists the names that values may contain as $NAME or ${NAME}, such as a variable that a container expands. Other names are refused, because Kubewright expands no variables.
#literalVariables: []

## manifests lists your own Kubernetes objects. Objects that are removed from an entry are deleted, except Namespaces, CustomResourceDefinitions and volumes.
#manifests: []

## monitoring lets Prometheus scrape etcd, kube-proxy, the scheduler and the controller manager; off by default.
#monitoring:
#  # credentials that Prometheus uses on port 10271 of each host (basic authentication over plain HTTP). They give access only to metrics. Without them, the port is closed.
#  credentials:
#    # passwordCommand is a program and its arguments. It runs on the workstation and prints the password.
#    passwordCommand: []
#    # passwordEnv is the environment variable that holds the password when Kubewright runs.
#    passwordEnv: ""
#    # passwordFile is a file that contains the password, relative to the cluster file. Set exactly one of passwordFile, passwordEnv and passwordCommand.
#    passwordFile: ""
#    # username to log in as.
#    username: ""

## network chooses the network plugin, and the Pod and Service CIDRs. Check before the first apply that the CIDRs overlap none of your networks: they cannot be changed later.
#network:
#  # calico sets Calico's encapsulation, address blocks and version.
#  calico:
#    # blockSize is the prefix length of the IPv4 address blocks that nodes claim on demand, 20 to 32; 26 by default. It cannot be changed later.
#    blockSize:
#    # blockSizeIPv6 is the prefix length of the IPv6 address blocks, 116 to 128; 122 by default.
#    blockSizeIPv6:
#    # encapsulation is vxlan (default), vxlan-cross-subnet, ipip, ipip-cross-subnet, or none. The cross-subnet modes encapsulate only traffic between subnets. With ipip, ipip-cross-subnet and none, nodes exchange routes over BGP.
#    encapsulation: ""
#    # manifest is the calico-typha.yaml of another Calico release, relative to the cluster file. Its CRDs, ClusterRoles and images replace the built-in ones, and nodes pull the images from their registries. It is experimental.
#    manifest: ""
#    # typha is the number of Typha replicas, 1 to 20. Typha watches the API server on behalf of all nodes. The default is none below 50 nodes, and otherwise 3 plus one for every 250 nodes.
#    typha:
#  # dnsDomain is the DNS suffix of Service names; cluster.local by default. It cannot be changed later.
#  dnsDomain: "cluster.local"
#  # flannel chooses an overlay, encryption or plain routes. It applies only if plugin is flannel.
#  flannel:
#    # backend is vxlan (default); wireguard, which encrypts Pod traffic between nodes; or host-gw, which uses routes without an overlay and requires all hosts to be in one subnet.
#    backend: "vxlan"
#    # directRouting bypasses VXLAN between hosts in the same subnet; false by default.
#    directRouting: false
#    # port is the UDP port of the tunnel; 8472 for vxlan and 51820 for wireguard by default.
#    port: 8472
#  # masquerade rewrites the source address of Pod traffic that leaves the cluster to the node's address (SNAT); true by default. With the routed plugin, the default is false. Use false only if your network has routes to Pods.
#  masquerade: true
#  # mtu of Pod interfaces, 576 to 65535 (at least 1280 with IPv6). By default, it is derived from the MTU of the hosts' interfaces.
#  mtu:
#  # nodeMask is the prefix length of each node's IPv4 Pod CIDR (node CIDR mask); 24 by default. A /24 fits 253 Pods.
#  nodeMask: 24
#  # nodeMaskIPv6 is the prefix length of each node's IPv6 Pod CIDR; 64 by default.
#  nodeMaskIPv6: 64
#  # plugin is flannel (default), calico, routed or none. With routed, there is no overlay, and your routers need a route to each node's Pod CIDR ("kubewright network routes" prints them). With none, nodes become ready only after you install a network plugin. You cannot switch to or from calico later.
#  plugin: "flannel"
#  # podRanges are the Pod CIDRs, one per IP family; 10.244.0.0/16 by default. The first family is the default for Services. They cannot be changed later.
#  podRanges: ["10.244.0.0/16"]
#  # policy enforces NetworkPolicies with flannel and routed; true by default. Policies that exist but were never enforced need "--allow DormantPolicies" once. Calico enforces them instead if it already does, or if you set true together with network.calico. Adding or removing Calico evicts all Pods; only false removes it.
#  policy: true
#  # routed exempts networks from masquerading. It applies only if plugin is routed.
#  routed:
#    # unmasqueraded lists destination CIDRs that are exempt from network.masquerade, such as 198.51.100.0/24. These networks need routes to Pods. The Pod CIDRs are always exempt.
#    unmasqueraded: []
#  # serviceRanges are the Service CIDRs, with the same IP families and order as podRanges, and at most 2^20 addresses each; 10.96.0.0/16 by default. They cannot be changed later.
#  serviceRanges: ["10.96.0.0/16"]

## patches change the objects of built-in add-ons, kube-proxy and the network plugin, or leave fields to an autoscaler. They apply in order.
#patches: []

## pools give groups of hosts, such as GPU or storage nodes, their own labels, taints, settings and files.
#pools: []

## registries configures mirrors, CAs and credentials for image pulls. A public registry needs no entry.
#registries: []

## registry configures the cluster's own image registry, which runs on hosts with the registry role.
#registry:
#  # address is the DNS name or IP address used in image names. All nodes must be able to reach the registry there. The default is endpoint.address, so this field is required if endpoint.kind is local.
#  address: ""
#  # dataDir is the directory for images; /var/lib/kubewright-registry by default. Kubewright never deletes the images, even in a reset.
#  dataDir: ""
#  # mirrorOf lists the registries for which nodes try this registry first. The default covers the bundle's images: docker.io, ghcr.io, kubewright.dev and registry.k8s.io. With Docker, which can mirror only Docker Hub, it is docker.io. Use [] for none.
#  mirrorOf: []
#  # port of the registry, at address and on each registry host; 5000 by default.
#  port:
#  # public lets anyone who can reach the registry pull without a login. If it is not set, pulls require a login, but a public registry from an earlier release stays so while "kubewright status" fails.
#  public: false
#  # pullCredentials define the read-only user that nodes log in as. By default, Kubewright generates one.
#  pullCredentials:
#    # passwordCommand is a program and its arguments. It runs on the workstation and prints the password.
#    passwordCommand: []
#    # passwordEnv is the environment variable that holds the password when Kubewright runs.
#    passwordEnv: ""
#    # passwordFile is a file that contains the password, relative to the cluster file. Set exactly one of passwordFile, passwordEnv and passwordCommand.
#    passwordFile: ""
#    # username to log in as.
#    username: ""
#  # users can pull all images. At least one is required. The first is an administrator, and "kubewright bundle push" uses its login.
#  users: []

## rollout sets how many workers are changed at a time, and adds pauses, zones and commands that wait for storage.
#rollout:
#  # afterReady is like beforeDrain, but runs when the host is back in service. The next host waits for it.
#  afterReady: []
#  # beforeDrain is a program and its arguments. It runs on the workstation before a healthy host is drained or changed: in the cluster file's directory, without a shell, and with the host's name in KUBEWRIGHT_HOST. If it fails, the rollout stops.
#  beforeDrain: []
#  # canaryPause is the time to wait after the first host of each pool or role, such as 5m; none by default.
#  canaryPause: ""
#  # commandTimeout limits each run of beforeDrain and afterReady; 30m by default.
#  commandTimeout: ""
#  # drainTimeout limits the drain of a node, and the wait for its workloads afterwards, such as 1h. The default is 10m, or 30m for a reboot.
#  drainTimeout: ""
#  # maxSkipped limits the unreachable or NotReady workers that a command skips: a number, or a percentage that is rounded down; 0 by default. If more are down when the command starts, none is skipped. Pools cannot set it.
#  maxSkipped: ""
#  # maxUnavailable is how many workers are changed at a time after the canary: a number, or a percentage that is rounded down to no less than one worker; 10% by default. Hosts with other roles are always changed one at a time.
#  maxUnavailable: ""
#  # oneZoneAtATime keeps hosts in different zones from being changed at the same time; off by default. Workers then need the label topology.kubernetes.io/zone in this file.
#  oneZoneAtATime: false

## runtime chooses the container runtime, its directory, and an HTTP proxy for image pulls.
#runtime:
#  # crio applies only if the runtime is cri-o.
#  crio:
#    # external uses a CRI-O that you install, configure and upgrade. Hosts also need skopeo. By default, CRI-O is installed from the bundle.
#    external: false
#  # docker chooses between the bundle's Docker and one that is already installed. It applies only if the runtime is docker.
#  docker:
#    # external uses a Docker that you install and configure on the hosts; Kubewright adds only cri-dockerd. By default, Docker is installed from the bundle.
#    external: false
#  # handlers are additional runtimes for GPUs or sandboxes. Each gets a RuntimeClass that selects the nodes that have it. Docker does not support them.
#  handlers: []
#  # maxConcurrentDownloads is the number of layers downloaded in parallel for each image; 3 by default. Raise it for a fast link to a distant registry. CRI-O ignores it.
#  maxConcurrentDownloads: 3
#  # name is containerd, cri-o or docker; containerd by default. If you change it later, the hosts are drained and migrated in a rolling update.
#  name: "containerd"
#  # proxy is an HTTP proxy for image pulls. Pods and kubelets do not use it.
#  proxy:
#    # credentials for the proxy.
#    credentials:
#      # passwordCommand is a program and its arguments. It runs on the workstation and prints the password.
#      passwordCommand: []
#      # passwordEnv is the environment variable that holds the password when Kubewright runs.
#      passwordEnv: ""
#      # passwordFile is a file that contains the password, relative to the cluster file. Set exactly one of passwordFile, passwordEnv and passwordCommand.
#      passwordFile: ""
#      # username to log in as.
#      username: ""
#    # noProxy lists registries and mirrors that bypass the proxy: domains (including their subdomains) or IP addresses, with an optional port, or CIDRs. Kubewright adds loopback, the host itself, the API endpoint, the Pod and Service CIDRs, .svc and the cluster's DNS domain. It does not add the other hosts, so that adding a host restarts nothing.
#    noProxy: []
#    # url of the proxy for both HTTP and HTTPS traffic, such as http://proxy.example:3128. The scheme can also be https.
#    url: ""
#  # root is a dedicated directory for images and containers, such as /data/containerd if /data is a mount point. The default is /var/lib/containerd, /var/lib/crio or /var/lib/docker. It can be changed later only with containerd: each host stops its Pods while its images are copied.
#  root: "/var/lib/containerd"

## scheduler sets flags of kube-scheduler.
#scheduler:
#  # extraArgs are flags for this component, without leading dashes. They override Kubewright's defaults, but flags that other components depend on are rejected.
#  extraArgs: {}
#  # extraMounts are host directories to mount in the component's Pod, for sockets or for files that other programs update. Files that flags refer to are mounted automatically.
#  extraMounts: []

## timeSync runs chrony on the hosts. Set it unless something else keeps their clocks within two seconds of each other.
#timeSync:
#  # mode is chrony, or leave to keep the hosts' existing time synchronization. Excessive clock skew is refused in both modes. The default is chrony if servers or serverHosts is set, and leave otherwise. With chrony and neither field, the control plane nodes synchronize with each other and serve time to all hosts.
#  mode: "leave"
#  # serverHosts are the hosts that query the servers and serve time to all other hosts. If servers is empty, the default is the control plane nodes. Ranges are allowed.
#  serverHosts: []
#  # servers are NTP servers outside the cluster, by IP address or DNS name.
#  servers: []

## upgrade adds a pause to minor upgrades, during which you can still roll back.
#upgrade:
#  # soak is how long the control plane runs the new binaries while emulating the old version, before the upgrade continues, such as 24h; 0s by default. To roll back during this time, restore the old kubernetesVersion and apply.
#  soak: "0s"

## versions chooses a newer, untested patch of a component, such as a security fix. After a change, run "kubewright bundle pull" or "bundle build" with --file. A bundle with other versions is refused.
#versions:
#  # cni is the version of the CNI plugins, such as v1.9.2.
#  cni: ""
#  # containerd is the version of containerd, such as v2.4.4.
#  containerd: ""
#  # coredns is the version of CoreDNS, such as v1.14.7.
#  coredns: ""
#  # etcd is the version of etcd, such as v3.7.5.
#  etcd: ""
#  # flannel is the version of flannel, such as v0.28.12.
#  flannel: ""
#  # runc is the version of runc, such as v1.5.4.
#  runc: ""
