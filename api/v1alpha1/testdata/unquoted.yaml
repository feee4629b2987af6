apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: 2026
hosts:
- name: 01
  address: 192.0.2.1
  roles: [control-plane, worker]
  labels: &labels {rack: 007, gpu: true, driver: 1.10, since: 2026-01-31}
  taints: [{key: gpu, value: true, effect: NoSchedule}]
- {name: 02, address: 192.0.2.2, roles: [worker], labels: {<<: *labels, rack: 0x1F}}
hostPreparation:
  sysctls: {vm.swappiness: 0}
registries:
- {host: registry.example, credentials: {username: 1001, passwordCommand: [secret, --raw, true, 7]}}
files:
- {source: a, path: /a, mode: 0600}
- {source: b, path: /b, mode: 644}
- {source: c, path: /c, mode: 0o755}
etcd: {quota: 2147483648, compactionMode: revision, compactionRetention: 1000}
apiServer:
  extraArgs: {v: 2, enable-aggregator-routing: true}
upgrade: {soak: 0}
kubelet:
  kubeReserved: {cpu: 1, pid: 1000}
  systemReserved: {cpu: 0.50}
  config: {reservedSystemCPUs: 0, cpuManagerPolicyOptions: {full-pcpus-only: true}}
kubeProxy:
  config: {conntrack: {tcpCloseWaitTimeout: 0}}
