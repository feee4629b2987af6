# Control plane hosts without Node objects behind a virtual IP, with Calico, a DNS cache, and custom ports and CIDRs.
# Build the bundle with: kubewright bundle build --with calico
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: standalone
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: "cp[1-3]", address: "192.0.2.[11-13]", roles: [control-plane]}
- {name: "worker[1-2]", address: "192.0.2.[21-22]", roles: [worker]}
controlPlane: {standalone: true}
endpoint: {kind: keepalived, address: 192.0.2.100}
apiServer: {port: 7443}
etcd: {clientPort: 4001}
certificates:
  authorities:
    kubelet: {generation: 1}    # a separate CA for the client certificates that API servers present to kubelets
network:
  podRanges: [172.18.0.0/16]
  serviceRanges: [192.168.0.0/16]
  plugin: calico
  calico: {encapsulation: ipip}
kubeProxy: {mode: ipvs}
kubelet:
  kubeReserved: {cpu: 500m, memory: 512Mi}
  systemReserved: {cpu: 500m, memory: 512Mi}
  evictionHard: {memory.available: 300Mi}
  config: {serializeImagePulls: false, imageGCHighThresholdPercent: 80, imageGCLowThresholdPercent: 70}
addons:
  nodeLocalDNS: {enabled: true}
