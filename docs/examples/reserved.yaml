# RKE-style: a load balancer on each worker, reserved resources, and rolling snapshots in a local directory.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: reserved
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: "cp[1-3]", address: "192.0.2.[11-13]", roles: [control-plane]}
- {name: "worker[1-5]", address: "192.0.2.[21-25]", roles: [worker]}
endpoint: {kind: local}
apiServer:
  extraSANs: [k8s.example.com]
kubelet:
  kubeReserved: {cpu: 1, memory: 2Gi, ephemeral-storage: 1Gi}
  systemReserved: {cpu: 1, memory: 1Gi, ephemeral-storage: 1Gi}
  evictionHard: {memory.available: 500Mi, nodefs.available: 10%}
  enforceNodeAllocatable: [pods]    # add kube-reserved and system-reserved to limit those services, too
backup:
  schedule: "0 */6 * * *"
  retention: {hourly: 4, daily: 7}
  directory: /srv/snapshots
