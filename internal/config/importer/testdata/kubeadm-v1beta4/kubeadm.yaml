apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
certificateKey: SECRET
skipPhases: [addon/coredns, preflight]
localAPIEndpoint: {advertiseAddress: 192.0.2.11}
nodeRegistration:
  name: first
  criSocket: unix:///var/run/crio/crio.sock
  taints: []
  kubeletExtraArgs:
  - {name: node-labels, value: "zone=a,disk=ssd"}
  - {name: cloud-provider, value: external}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
discovery:
  bootstrapToken: {apiServerEndpoint: "k8s.example.com:8443", token: secret.0123456789abcdef}
nodeRegistration: {name: stranger}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: lab
kubernetesVersion: v1.36.4
controlPlaneEndpoint: k8s.example.com:8443
encryptionAlgorithm: RSA-3072
certificateValidityPeriod: 720h
networking: {podSubnet: 10.32.0.0/16, serviceSubnet: 10.33.0.0/20, dnsDomain: lab.local}
etcd:
  local: {dataDir: /data/etcd}
apiServer:
  certSANs: [api.example.com, not a name]
  extraArgs:
  - name: audit-log-maxage
    value: "7"
  - name: authentication-config
    value: /etc/kubernetes/oidc.yaml
  - {name: v, value: "2"}
  - {name: v, value: "4"}
  - {name: tracing-token, value: SECRET}
  extraVolumes:
  - {name: oidc, hostPath: /etc/kubernetes/oidc.yaml, mountPath: /etc/kubernetes/oidc.yaml}
  - {name: kms, hostPath: /run/kms, mountPath: /run/kms, pathType: DirectoryOrCreate}
scheduler:
  extraArgs: [{name: bind-address, value: 0.0.0.0}]
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: systemd
clusterDNS: [10.33.0.10]
maxPods: 200
systemReserved: {cpu: 1, memory: 1Gi}
authentication:
  anonymous: {enabled: false}
  webhook: {cacheTTL: 1m}
cpuManagerPolicyOptions: {full-pcpus-only: "true"}
reservedMemory:
- {numaNode: 0, limits: {memory: 1Gi}}
serializeImagePulls: false
containerLogMaxFiles: many
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: ipvs
metricsBindAddress: 0.0.0.0:10249
ipvs: {strictARP: true, scheduler: "", excludeCIDRs: null}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ResetConfiguration
