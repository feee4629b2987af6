# Docker, and two hosts with a load balancer and a registry each, behind one virtual IP. The bundle is that of
# "kubewright bundle build --with docker,registry".
# For production, have three control planes and separate workers; registries may have hosts of their own.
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
