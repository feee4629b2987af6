apiVersion: kubeadm.k8s.io/v1beta2
kind: InitConfiguration
bootstrapTokens:
- token: secret.0123456789abcdef
  ttl: 24h0m0s
localAPIEndpoint: {advertiseAddress: 192.0.2.11, bindPort: 6443}
nodeRegistration:
  name: master-1
  criSocket: /var/run/dockershim.sock
  taints:
  - {key: node-role.kubernetes.io/master, effect: NoSchedule}
---
apiVersion: kubeadm.k8s.io/v1beta2
kind: ClusterConfiguration
kubernetesVersion: v1.20.4
controlPlaneEndpoint: 192.0.2.11:6443
imageRepository: registry.example.com/k8s
dns: {type: CoreDNS}
scheduler: {}
etcd:
  external:
    endpoints: ["https://192.0.2.31:2379", "https://192.0.2.32:2379", "https://192.0.2.33:2379"]
    caFile: /etc/etcd/ca.crt
    certFile: /etc/etcd/client.crt
    keyFile: /etc/etcd/client.key
apiServer:
  timeoutForControlPlane: 4m0s
  extraArgs:
    etcd-servers-overrides: /events#https://192.0.2.34:2379
controllerManager:
  extraArgs: {experimental-cluster-signing-duration: 87600h, pod-eviction-timeout: 1m}
