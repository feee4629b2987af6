apiVersion: k0sctl.k0sproject.io/v1beta1
kind: Cluster
metadata: {name: edge.lab}
spec:
  hosts:
  - role: controller
    ssh: &ssh
      address: 192.0.2.11
      user: ops
      keyPath: keys/lab
      bastion: {address: 192.0.2.2, user: jump}
    installFlags: ["--disable-components metrics-server,csr-approver", --debug]
  - role: controller+worker
    noTaints: true
    ssh: {<<: *ssh, address: 192.0.2.12}
  - role: controller+worker
    hostname: third
    privateAddress: 192.0.2.113
    openSSH: {address: 192.0.2.13, user: ops, options: {ForwardAgent: true}}
    environment: {HTTPS_PROXY: "http://me:SECRET@proxy.example.com"}
  - role: worker
    ssh: {address: 192.0.2.21, user: "${LOGIN}"}
    installFlags:
    - --labels=gpu=yes,zone=b
    - --taints=gpu:NoSchedule
    - --kubelet-extra-args="--node-ip=192.0.2.121 --max-pods 50"
    - --token=SECRET
    hooks: {apply: {before: [echo SECRET]}}
  - role: worker
    reset: true
    ssh: {address: 192.0.2.22}
  k0s:
    version: v1.37.2+k0s.0
    config:
      apiVersion: k0s.k0sproject.io/v1beta1
      kind: ClusterConfig
      spec:
        api:
          sans: [192.0.2.10]
          extraArgs: {event-ttl: 2h}
        storage:
          type: etcd
          kine: {dataSource: "mysql://k0s:SECRET@tcp(192.0.2.5)/k0s"}
        network:
          provider: calico
          calico: {mode: bird, overlay: CrossSubnet, mtu: 1400, wireguard: true}
          kubeProxy: {mode: ipvs, ipvs: {strictARP: true}}
          dualStack: {enabled: false, IPv6podCIDR: "fd00::/108"}
          controlPlaneLoadBalancing:
            enabled: true
            type: Keepalived
            keepalived:
              vrrpInstances:
              - {virtualIPs: [192.0.2.10/24, 192.0.2.9/24], authPass: SECRET, virtualRouterID: 51}
        extensions:
          helm: {charts: [{name: db, values: "password: SECRET"}]}
        telemetry: {enabled: false}
