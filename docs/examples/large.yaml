# A large cluster: CRI-O, Calico, and two etcd clusters on dedicated hosts, one of them for events.
# Build the bundle with: kubewright bundle build --with cri-o --with calico
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: large
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: "cp[1-3]", address: "192.0.2.[11-13]", roles: [control-plane]}
- {name: "etcd[1-3]", address: "192.0.2.[21-23]", roles: [etcd]}
- {name: "events[1-3]", address: "192.0.2.[31-33]", roles: [etcd]}
- {name: "worker[1-200]", address: "192.0.2.[51-250]", roles: [worker]}
etcd:
  events: {hosts: ["events[1-3]"]}
runtime: {name: cri-o}
network:
  plugin: calico
  calico: {encapsulation: vxlan-cross-subnet, blockSize: 26}
registries:
# Docker Hub images come from the project "hub" of your registry.
- host: docker.io
  mirrors: ["https://registry.example.com:5000/v2/hub"]
- host: registry.example.com:5000
  ca: registry-ca.pem
  credentials: {username: hub, passwordFile: registry-password}
