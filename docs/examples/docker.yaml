# Docker, with two load balancer hosts and two registry hosts behind one virtual IP. Build the bundle with
# "kubewright bundle build --with docker,registry".
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: "cp[1-3]", address: "192.0.2.[11-13]", roles: [control-plane]}
- {name: "lb[1-2]", address: "192.0.2.[21-22]", roles: [loadbalancer]}
- {name: "registry[1-2]", address: "192.0.2.[31-32]", roles: [registry]}
- {name: "worker[1-3]", address: "192.0.2.[41-43]", roles: [worker]}
runtime: {name: docker}
endpoint: {kind: keepalived, address: 192.0.2.100}
registry:
  users:
  - {username: admin, passwordFile: registry-password}
