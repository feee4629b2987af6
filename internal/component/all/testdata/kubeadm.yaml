# kubeadm's configuration for cp1 in the cluster of TestLikeKubeadm. kubeadm.sh fills in the versions.
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.0.0.11, bindPort: 6443}
bootstrapTokens: [{token: abcdef.0123456789abcdef}]
timeouts: {kubernetesAPICall: 1s} # no API server is running
nodeRegistration:
  name: cp1
  criSocket: unix:///run/containerd/containerd.sock
  kubeletExtraArgs:
  - {name: node-ip, value: 10.0.0.11}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: test
kubernetesVersion: VERSION
controlPlaneEndpoint: api.test.internal:6443
encryptionAlgorithm: ECDSA-P256
networking: {podSubnet: 10.244.0.0/16, serviceSubnet: 10.96.0.0/16, dnsDomain: cluster.local}
etcd: {local: {imageTag: ETCD-0}}
