# Control plane hosts without Node objects behind a virtual IP, with Calico, a DNS cache, and custom ports and CIDRs.
# Build the bundle with: kubewright bundle build --with calico
#
# Differences from a setup from binaries:
# - Only CAs last 100 years, because hosts renew the other certificates. Keys have one size, and subjects are kubeadm's.
# - NodePorts keep their default range, because 1-65535 would let a Service take the port of sshd.
# - Reservations limit only Pods, because 512Mi is too little as a hard limit for all system services.
# - The usual sysctls and limits are defaults; docs/reference/kernel-parameters.md explains those that are left out.
# - CoreDNS scales at each apply, which is when nodes are added, so it needs no autoscaler.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: standalone
kubernetesVersion: v1.37.3
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: "cp[1-3]", address: "192.0.2.[11-13]", roles: [control-plane]}
- {name: "worker[1-2]", address: "192.0.2.[21-22]", roles: [worker]}
controlPlane: {standalone: true}
endpoint: {kind: keepalived, address: 192.0.2.100}
apiServer: {port: 7443}
etcd: {clientPort: 4001}
certificates:
  algorithm: RSA-2048
  authorityValidity: 876000h
  authorities:
    kubelet: {generation: 1}    # a separate CA for the client certificates that API servers present to kubelets
network:
  podRanges: [172.18.0.0/16]
  serviceRanges: [10.96.128.0/17]    # or 192.168.0.0/16, if none of your networks uses it
  plugin: calico
  calico: {encapsulation: ipip}
kubeProxy:
  mode: ipvs
  config: {ipvs: {scheduler: rr}}
  # metricsAddress: 0.0.0.0    # only on a trusted network, because it has no authentication
kubelet:
  kubeReserved: {cpu: 500m, memory: 512Mi}
  systemReserved: {cpu: 500m, memory: 512Mi}
  evictionHard: {memory.available: 300Mi}
  extraArgs: {v: 2}
  config: {serializeImagePulls: false, imageGCHighThresholdPercent: 80, imageGCLowThresholdPercent: 70}
addons:
  coreDNS: {serviceAddress: 10.96.128.2, nodesPerReplica: 16}
  nodeLocalDNS: {enabled: true}
registries:
- {host: docker.io, mirrors: ["https://mirror.example.com/v2/docker.io"]}
- {host: quay.io, mirrors: ["https://mirror.example.com/v2/quay.io"]}
