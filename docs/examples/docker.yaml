# Docker, and two hosts with a load balancer and a registry each, behind one virtual IP. Build the bundle with
# "kubewright bundle build --with docker,registry".
# For production, use three control plane hosts and separate workers. Registries can also run on dedicated hosts.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: cp1, address: 192.0.2.11, roles: [control-plane, worker]}
- {name: lb1, address: 192.0.2.21, roles: [loadbalancer, registry]}
- {name: lb2, address: 192.0.2.22, roles: [loadbalancer, registry]}
runtime: {name: docker}
endpoint: {kind: keepalived, address: 192.0.2.100}
registry:
  users:
  - {username: admin, passwordFile: registry-password}
