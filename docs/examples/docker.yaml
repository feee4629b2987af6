# Docker, with two load balancer hosts and two registry hosts behind one virtual IP. Build the bundle with
# "kubewright bundle build --with docker,registry".
#
# Differences from a setup with kubeadm and Harbor:
# - The built-in registry is basic: it has TLS, replication and projects, but no web interface or scanning.
#   If you need those, keep your Harbor; see docs/configure/mirrors.md.
# - VRRP has no password, which would travel in clear text; hosts accept only their peers. A host that recovers does not
#   take the virtual IP back, because that breaks connections.
# - SELinux is permissive, which needs no reboot. The firewall stays on, with ports opened.
# - Static addresses, the locale, package mirrors and the kernel belong to your OS installation.
# - The usual sysctls are defaults; docs/reference/kernel-parameters.md explains those that are left out.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
kubernetesVersion: v1.37.3
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: "cp[1-3]", address: "192.0.2.[11-13]", roles: [control-plane]}
- {name: "lb[1-2]", address: "192.0.2.[21-22]", roles: [loadbalancer]}
- {name: "registry[1-2]", address: "192.0.2.[31-32]", roles: [registry]}
- {name: "worker[1-3]", address: "192.0.2.[41-43]", roles: [worker]}
hostPreparation:
  selinux: permissive
  timeZone: Asia/Shanghai
  ulimits: {softOpenFiles: 65536, memlock: unlimited}
timeSync: {servers: [ntp.example.com], serverHosts: ["lb[1-2]"]}
runtime: {name: docker, maxConcurrentDownloads: 10}
kubelet:
  config: {containerLogMaxSize: 300Mi, containerLogMaxFiles: 2}    # Docker's log rotation
kubeProxy: {mode: ipvs}
endpoint:
  kind: keepalived
  address: 192.0.2.100
  keepalived:
    interface: eth0
    routerID: 51
    interval: 1s
    statistics:
      port: 9999
      credentials: {username: admin, passwordFile: statistics-password}
registries:
- {host: docker.io, mirrors: ["https://mirror.example.com"]}
registry:
  users:
  - {username: admin, passwordFile: registry-password}    # the first user can push everywhere
  - {username: ci, passwordFile: ci-password, projects: [team]}
