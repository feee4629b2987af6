apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: mistakes
hosts:
- {name: c1, address: 10.0.0.1, roles: [control-plane]}
- {name: "w[1-4]", address: "10.96.0.[1-4]", roles: [worker]}
- {name: w5, address: w5.example, roles: [worker], internalAddresses: [10.244.0.7]}
- {name: e1, address: 10.0.0.9, roles: [etcd]}
kubernetesVersion: "1.37"
endpoint: {kind: vip, name: w5.example}
network:
  podRanges: [10.244.0.0/22, 10.245.0.0/16, "fd00::1/48", 10.0.0.0/33]
  serviceRanges: [10.0.0.0/8, 127.0.0.0/16]
  nodeMask: 30
  nodeMaskIPv6: 8
  dnsDomain: Local
  plugin: cilium
  flannel: {backend: udp, port: 0}
  mtu: 500
etcd: {quota: 64Mi, compactionMode: both, dataDir: /var/lib/containerd/etcd, extraArgs: {data-dir: /x, name: a, initial-cluster-state: new, Bad: "", v: "1\n2"}}
apiServer:
  port: 10250
  extraSANs: [a_b, "*.1.2.3.4", "", 10.0.0.256, "fe80::1%eth0"]
  extraArgs: {--v: "4", secure-port: "1", service-cluster-ip-range: x, audit-log-path: "-", etcd-servers: x, tls-cert-file: x, oidc-issuer-url: x, anonymous-auth: "true"}
controllerManager: {extraArgs: {cluster-cidr: x, cluster-signing-cert-file: x, leader-elect: "false"}}
scheduler: {extraArgs: {kubeconfig: x}}
kubeProxy: {mode: ebpf, config: {mode: ipvs, clusterCIDR: x, clientConnection: {kubeconfig: x}, ipvs: {syncPeriod: 2001-01-01}}}
kubelet:
  maxPods: 2000
  clusterDNS: [8.8.8.8, 10.0.0.1, name, 10.0.0.10, 10.0.0.10]
  systemReserved: {gpu: "1", cpu: lots, memory: "1e9"}
  evictionHard: {memory.free: 1Gi, memory.available: "0", nodefs.available: 110%}
  config:
    clusterDomain: x
    authentication: {x509: {clientCAFile: /x}, webhook: {enabled: false, cacheTTL: 1m}}
    authorization: AlwaysAllow
    featureGates: &f {A: .nan, B: !!binary aGk=, C: 99999999999999999999, D: [], E: [~], F: 0x10, 1: x}
    again: &again {self: *again}
certificates: {algorithm: DSA, validity: 10y, authorityValidity: 1m}
encryption: {provider: none, resources: [Secrets, "*", secrets, secrets]}
audit: {maxAge: 0, maxBackup: 5000, maxSize: -1}
addons:
  coreDNS: {replicas: 0, corefile: Corefile, upstream: [127.0.0.53, dns.example]}
  metricsServer: {replicas: 1000}
cloudProvider: aws
