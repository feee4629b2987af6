# RKE-style: Docker, a load balancer on each worker and your own for users, enforced reservations, and rolling snapshots
# in a local directory. Build the bundle with: kubewright bundle build --with docker
# Configure your load balancer with the output of: kubewright endpoint config --format nginx
#
# Differences from RKE:
# - The cgroup driver is systemd, because cgroupfs would give the host two cgroup managers. The kubelet is a service
#   instead of a container, and shares runtime.slice with Docker.
# - Docker comes from the bundle. To keep your own, set runtime.docker.external.
# - NetworkPolicies are enforced without Calico. addons.ingress is off, because it needs another part in the bundle.
# As with RKE, you install the load balancer, and add or remove workers by editing this file.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: reserved
kubernetesVersion: v1.37.3
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: "cp[1-3]", address: "192.0.2.[11-13]", roles: [control-plane]}
- {name: "worker[1-4]", address: "192.0.2.[21-24]", roles: [worker]}
runtime: {name: docker}
endpoint: {kind: external, address: 192.0.2.10, local: true}
apiServer:
  extraSANs: [k8s.example.com]
kubelet:
  kubeReserved: {cpu: 1, memory: 2Gi, ephemeral-storage: 1Gi}
  systemReserved: {cpu: 1, memory: 1Gi, ephemeral-storage: 1Gi}
  evictionHard: {memory.available: 500Mi, nodefs.available: 10%}
  enforceNodeAllocatable: [pods, kube-reserved, system-reserved]
backup:
  schedule: "0 */6 * * *"
  retention: {hourly: 4, daily: 7}
  directory: /srv/snapshots
