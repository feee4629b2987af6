apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod-1
acceptRisks: [PublicRanges]
literalVariables: [POD_IP]
ssh:
  port: 2222
  user: admin
  key: ~/.ssh/cluster
  bastion: jump@bastion.example:22
hosts:
- name: cp[1-3]
  address: 10.0.0.[11-13]
  internalAddresses: ["10.1.0.[11-13]", "fd00:1::[11-13]"]
  roles: [control-plane]
- &worker
  name: worker[001-200]
  address: 10.0.8.1-10.0.8.200
  internalAddresses: [10.1.8.1-10.1.8.200, "fd00:1::8:1-fd00:1::8:c8"]
  roles: [worker]
  labels: {zone: a, example.com/disk: ssd}
  taints:
  - {key: dedicated, value: gpu, effect: NoSchedule}
- <<: *worker
  name: spare
  address: spare.example.com
  internalAddresses:
  ssh: {user: root, port: 22}
- name: lb1
  address: 10.0.0.5
  roles: [loadbalancer]
hostPreparation:
  hostname: false
  swap: true
  firewall: leave
  selinux: leave
  kernelModules: [ip_vs, nbd]
  packages: [xfsprogs]
  sysctls:
    net.ipv4.tcp_timestamps: "0"
    vm.swappiness: ""
    net/ipv4/conf/eth0.100/rp_filter: "2"
  openFiles: 65536
  ulimits: {softOpenFiles: 4096, nproc: 65535, memlock: unlimited, core: 0}
  hostAliases: [{ip: 10.0.0.50, hostnames: [registry.example.com, registry]}]
  timeZone: Europe/Berlin
  journalSize: 500M
timeSync:
  mode: chrony
  servers: [ntp.example.com, 10.0.0.1]
  serverHosts: ["cp[1-3]", lb1]
runtime:
  name: containerd
  root: /data/containerd
  maxConcurrentDownloads: 10
registries:
- host: docker.io
  mirrors: [https://mirror.example.com/hub, "http://10.0.0.9:5000"]
- host: registry.example.com:5000
  ca: registry-ca.pem
  credentials: {username: puller, passwordCommand: [pass, show, registry]}
- host: lab.example.com
  insecure: true
files:
- {source: motd, path: /etc/motd}
- {source: audit.rules, path: /etc/audit/rules.d/cluster.rules, mode: "0640", owner: root:adm, roles: [control-plane]}
- {source: worker.rules, path: /etc/audit/rules.d/cluster.rules, roles: [worker]}
kubernetesVersion: v1.37.1
versions: {etcd: v3.7.5, runc: v1.5.4}
endpoint:
  kind: keepalived
  name: api.prod.example
  address: 10.0.0.100
  local: true
  keepalived:
    role: loadbalancer
    routerID: 51
    interval: 500ms
    priorities: {lb1: 120}
    preempt: true
    balancerPort: 8443
    statistics: {port: 9999, credentials: {username: admin, passwordFile: statistics}}
network:
  podRanges: [172.18.0.0/16, "fd00:10:244::/52"]
  serviceRanges: [192.168.0.0/16, "fd00:10:96::/112"]
  nodeMask: 25
  nodeMaskIPv6: 62
  dnsDomain: prod.local
  plugin: flannel
  flannel: {backend: vxlan, port: 4789, directRouting: true}
  mtu: 1400
  masquerade: false
etcd:
  quota: 4Gi
  compactionRetention: 5m
  compactionMode: periodic
  dataDir: /data/etcd
  clientPort: 4001
  peerPort: 7001
  extraArgs: {heartbeat-interval: "200", snapshot-count: "20000"}
apiServer:
  port: 7443
  extraSANs: [api.example.com, "*.api.example.com", 203.0.113.5, "2001:db8::5"]
  extraArgs: {tls-min-version: VersionTLS13, profiling: "false"}
controllerManager:
  extraArgs: {concurrent-deployment-syncs: "10", cluster-signing-duration: 4380h}
scheduler:
  extraArgs: {v: "4"}
kubeProxy:
  disabled: false
  mode: ipvs
  config:
    ipvs: {scheduler: rr, strictARP: true}
    clientConnection: {qps: 20.5, burst: 40}
    featureGates: &gates {ContextualLogging: true}
kubelet:
  maxPods: 120
  clusterDNS: [169.254.20.10, 192.168.0.10, "fd00:10:96::a"]
  systemReserved: {cpu: 500m, memory: 1Gi, ephemeral-storage: 1.5Gi, pid: "1000"}
  kubeReserved: {cpu: "1", memory: 2Gi}
  evictionHard: {memory.available: 500Mi, nodefs.available: 10%, imagefs.inodesFree: 5.5%}
  config:
    serializeImagePulls: false
    featureGates: {<<: *gates, NodeSwap: true}
    imageMinimumGCAge: 5m
    allowedUnsafeSysctls: [net.core.somaxconn, kernel.msg*]
    containerLogMaxFiles: 3
    authentication: {webhook: {cacheTTL: 2m}}
    memorySwap:
    logging: {verbosity: 2}
certificates:
  algorithm: RSA-4096
  validity: 17520h
  authorityValidity: 876000h
encryption:
  provider: aesgcm
  resources: [secrets, configmaps, "*.example.com"]
audit:
  disabled: false
  policy: audit-policy.yaml
  maxAge: 7
  maxBackup: 3
  maxSize: 50
addons:
  coreDNS:
    disabled: false
    replicas: 3
    nodesPerReplica: 16
    upstream: [10.0.0.1, "2001:db8::53"]
  metricsServer:
    disabled: false
    replicas: 2
cloudProvider: external
