# A large cluster: CRI-O, Calico, and two etcd clusters on dedicated hosts, one of them for events.
# Build the bundle with: kubewright bundle build --with cri-o --with calico
# Configure your load balancer with the output of: kubewright endpoint config
#
# Differences from a setup with kubeadm:
# - CRI-O comes from the bundle, so hosts need no repository. Use crictl, not podman.
#   For a maintained CRI-O from packages, set runtime.crio.external; see docs/configure/cri-o.md.
# - Calico runs without its operator and API server, because Kubewright upgrades it.
# - There is no imageRepository, because the bundle brings the system images.
# - Kubewright runs both etcd clusters, so it renews their certificates, and backs up the main one.
# - /etc/hosts does not list the workers, because nodes connect by address. The firewall stays on, with ports opened.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: large
kubernetesVersion: v1.37.3
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: "cp[1-3]", address: "192.0.2.[11-13]", roles: [control-plane]}
- {name: "etcd[1-3]", address: "192.0.2.[21-23]", roles: [etcd]}
- {name: "events[1-3]", address: "192.0.2.[31-33]", roles: [etcd]}
- {name: "worker[1-200]", address: "192.0.2.[51-250]", roles: [worker]}
endpoint: {kind: external, address: 192.0.2.10}
etcd:
  events: {hosts: ["events[1-3]"]}
runtime: {name: cri-o}
network:
  serviceRanges: [10.96.0.0/12]
  plugin: calico
  calico: {encapsulation: vxlan-cross-subnet, blockSize: 26}
registries:
# Docker Hub images come from the project "hub" of your registry.
- host: docker.io
  mirrors: ["https://registry.example.com:5000/v2/hub"]
- host: registry.example.com:5000
  ca: registry-ca.pem
  credentials: {username: hub, passwordFile: registry-password}
