apiVersion: kubekey.kubesphere.io/v1alpha2
kind: Cluster
metadata: {name: shop}
spec:
  hosts:
  - {name: node1, address: 192.0.2.11, internalAddress: 192.0.2.111, user: ops, password: SECRET}
  - {name: node2, address: 192.0.2.12, user: ops, port: 2222, privateKey: SECRET}
  - {name: node3, internalAddress: 192.0.2.13, user: ops, privateKeyPath: ~/.ssh/shop, timeout: 60}
  - {name: node4, address: 192.0.2.14, user: ops, arch: arm64, labels: {disk: ssd}}
  - {name: harbor, address: 192.0.2.30, user: ops, password: SECRET}
  roleGroups:
    etcd: ["node[1:3]"]
    control-plane: ["node[1:3]"]
    worker: [node3, node4]
    registry: [harbor]
  controlPlaneEndpoint: {internalLoadbalancer: kube-vip, domain: api.shop.example, address: 192.0.2.10, port: 6443}
  system:
    ntpServers: [time.example.org, node1]
    timezone: Asia/Shanghai
    debs: [nfs-common]
    rpms: [nfs-utils]
    preInstall: [{name: disks, bash: ./disks.sh}]
  kubernetes:
    version: v1.36.4
    clusterName: cluster.local
    autoRenewCerts: true
    containerManager: containerd
    maxPods: 200
    apiserverArgs: [event-ttl=2h]
    kubeletArgs: [--serialize-image-pulls=false]
    featureGates: {TTLAfterFinished: true, RotateKubeletServerCertificate: true}
    kubeProxyConfiguration:
      ipvs: {excludeCIDRs: [192.0.2.0/24]}
  etcd: {type: kubekey, dataDir: /data/etcd, electionTimeout: 5000, backupPeriod: 360, keepBackupNumber: 8}
  network:
    plugin: calico
    calico: {ipipMode: Never, vxlanMode: CrossSubnet, vethMTU: 0}
    flannel: {backendMode: vxlan}
    kubePodsCIDR: 10.233.64.0/18
    multusCNI: {enabled: false}
  registry:
    privateRegistry: images.example.org
    registryMirrors: ["https://mirror.example.org"]
    insecureRegistries: []
    auths:
      images.example.org: {username: robot, password: SECRET, skipTLSVerify: true, plainHTTP: false}
  addons: []
---
apiVersion: installer.kubesphere.io/v1alpha1
kind: ClusterConfiguration
spec:
  authentication: {jwtSecret: SECRET}
  console: {port: 30880}
  devops: {enabled: false}
