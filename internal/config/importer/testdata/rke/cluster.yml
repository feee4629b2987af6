# Values with SECRET in them must not be seen again.
cluster_name: Shop Prod
kubernetes_version: v1.28.9-rancher1-1
ssh_key_path: ~/.ssh/shop
x-plane: &plane
  user: admin
  port: "22"
  role: [controlplane, etcd]
  docker_socket: /var/run/docker.sock
nodes:
- <<: *plane
  address: 192.0.2.11
  internal_address: ""
- <<: *plane
  address: 192.0.2.12
- <<: *plane
  address: 192.0.2.13
  port: 2222
- address: edge.example.com
  internal_address: 192.0.2.21
  hostname_override: Edge_1
  user: admin
  role: [worker]
  ssh_key: |
    -----BEGIN OPENSSH PRIVATE KEY-----
    SECRET
    -----END OPENSSH PRIVATE KEY-----
  labels: {app: ingress, fast: true, node-role.kubernetes.io/edge: ""}
  taints:
  - {key: edge, value: "1", effect: NoSchedule}
  - {key: broken, effect: Sometimes}
bastion_host: {address: 192.0.2.2, user: jump, port: 22, ssh_key_path: ~/.ssh/jump}
private_registries:
- {url: registry.example.com:5000, user: robot, password: SECRET, is_default: true}
authentication:
  strategy: x509
  sans: [192.0.2.10, k8s.example.com]
network:
  plugin: canal
  mtu: 0
  options: {canal_flannel_backend_type: vxlan, canal_iface: eth1}
dns:
  upstreamnameservers: [192.0.2.53]
  nodelocal: {ip_address: 169.254.20.10}
ingress: {provider: nginx}
addons: |
  kind: Secret
  stringData: {a: SECRET}
system_images: {etcd: "", alpine: example/alpine}
services:
  etcd:
    extra_args: {quota-backend-bytes: 4294967296, auto-compaction-retention: 24, election-timeout: 5000}
    backup_config:
      interval_hours: 6
      retention: 12
      s3backupconfig:
        access_key: SECRET-ID
        secret_key: SECRET
        bucket_name: backups
        folder: shop/
        endpoint: s3.example.com
  kube-api:
    service_node_port_range: 30000-32767
    always_pull_images: true
    pod_security_configuration: restricted
    audit_log:
      enabled: true
      configuration: {max_age: 6, policy: {rules: [{level: Metadata}]}}
    secrets_encryption_config:
      enabled: true
      custom_config: {resources: [{providers: [{aescbc: {keys: [{name: k, secret: SECRET}]}}]}]}
    extra_args:
      enable-admission-plugins: NodeRestriction,PodSecurityPolicy
      audit-log-maxsize: 200
      anonymous-auth: false
      oidc-issuer-url: https://id.example.com
      insecure-port: 0
      v: 2
    extra_env: [AWS_SECRET_ACCESS_KEY=SECRET]
  kube-controller:
    cluster_cidr: 10.44.0.0/16
    extra_args: {node-cidr-mask-size: 23}
  kubelet:
    cluster_dns_server: 10.43.0.10
    extra_args:
      max-pods: 250
      cgroups-per-qos: True
      cgroup-driver: cgroupfs
      kube-reserved: cpu=1,memory=2Gi,gpu=1
      kube-reserved-cgroup: /runtime.service
      enforce-node-allocatable: pods,kube-reserved
      eviction-hard: memory.available<500Mi,nodefs.available<10%
      feature-gates: RotateKubeletServerCertificate=true
      kube-api-qps: "100"
      no-such-flag: 1
  kubeproxy:
    extra_args: {proxy-mode: ipvs, ipvs-strict-arp: true}
